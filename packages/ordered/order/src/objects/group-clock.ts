// The two clocks of a Raft group, as its leader keeps them. Every entry records both.
//
// `time` is for handlers, timers and lifetimes. It runs by the leader's monotonic clock, between
// two bounds. The lower bound is the latest time that a majority of the voters' wall clocks has
// reached. The upper bound is the earliest time that a majority has not passed. A clock that was
// not measured lately (`?`) may show anything.
//
//   the voters' clocks       the bounds        so the time
//   12:00  12:00  14:00      12:00 to 12:00    ignores the wrong clock
//   12:00    ?    14:00      12:00 to 14:00    continues as it was
//   14:00    ?    14:00      14:00 to 14:00    follows the majority
//
// The time is in doubt when a term begins, when the leader's wall clock leaps forwards (its machine
// may have slept), and when the bounds demand a leap. The group then serves nothing until the
// clocks are measured again, which takes one round trip.
// If the time has to go back by less than five minutes, it runs at half speed instead.
// A new leader that has measured only two clocks, which disagree, takes the earlier one, unless
// that lies before the group's last change.
//
// `age` is for receipts and leases. It adds up how long leaders have led, and no wall clock can
// advance it.
import type { ClusterClocks, Millis } from '@halley/basics'
import type { NodeId } from '@halley/model'
import {
  allVoters,
  type MemberId,
  type Members,
  nodeOf,
  reachedByMajority
} from '../raft/members.ts'
import type { RaftMessage } from '../raft/messages.ts'
import type { LeaderParts } from '../shared-parts.ts'

/** Clocks within this distance agree. A larger correction is a leap. */
const LEAP_MS = 1_000

/** How often a leader measures the clock of a member that it writes to. */
const MEASURE_MS = 1_000
/** How long a sample of a clock counts. */
const FRESH_MS = 3_000

/** How often the time is compared with the samples, while the leader's own clocks agree. */
const CORRECT_MS = 50

/**
 * How often a follower measures its leader's clock. That sample breaks a tie if the leader fails.
 */
const FOLLOWER_MEASURE_MS = 60_000

/**
 * If the first majority that has answered disagrees about the time, the leader waits this long for
 * the other voters before it ends the doubt.
 */
const PATIENCE_MS = 1_000

/**
 * If the leader's wall clock is this close to the group's time, it is used as the time, because it
 * is more precise than any sample.
 */
const CLOSE_MS = 250

/**
 * A leap of the leader's wall clock is ignored if that clock is wrong by more than this. Otherwise
 * a clock that runs very fast would keep the time in doubt.
 */
const WRONG_MS = 60_000

/**
 * A correction backwards by less than this may mean that the leader's monotonic clock is fast, so
 * it is applied to `age` too.
 */
const DRIFT_MS = 15_000

/**
 * A correction backwards by more than this sets the time back at once. Waiting for the clocks to
 * catch up would stop all timers for too long.
 */
const SET_BACK_MS = 300_000

/**
 * Measures a member's clock along with a message to it. A candidate thereby knows the clocks as
 * soon as it has the votes.
 */
export function measureWith(clocks: ClusterClocks, to: NodeId, { type }: RaftMessage): void {
  clocks.measure(to, type === 'append' || type === 'vote' ? MEASURE_MS : FOLLOWER_MEASURE_MS)
}

export class GroupClock {
  readonly #init: LeaderParts
  /** The group's time minus the monotonic clock. Undefined until the first doubt has ended. */
  #offset: Millis | undefined
  /** The leader's wall clock minus the monotonic clock, when they were last read. */
  #ownOffset: Millis = 0
  /**
   * Set while the time is in doubt. `at`: when the doubt began. Only samples that were asked for at
   * `since` or later can end it.
   */
  #doubt: { readonly at: Millis; readonly since: Millis } | undefined
  #time: Millis
  #age: Millis
  /** The group's age when the monotonic clock showed 0. */
  readonly #ageOffset: Millis
  /** By how much the monotonic clock has outrun the voters' wall clocks. */
  #gainedMs: Millis = 0
  #correctedAt: Millis = Number.NEGATIVE_INFINITY
  #correctedFor: Members | undefined
  #updatedAt: Millis | undefined

  /** @param stored what the last entry has recorded */
  constructor(init: LeaderParts, stored: { readonly time: Millis; readonly age: Millis }) {
    this.#init = init
    this.#time = stored.time
    this.#age = stored.age
    this.#ageOffset = stored.age - init.now()
  }

  /** Nothing may be decided by `time` unless this holds. */
  get isKnown(): boolean {
    this.#update()
    return this.#offset !== undefined && this.#doubt === undefined
  }

  get time(): Millis {
    this.#update()
    return Math.floor(this.#time)
  }

  get age(): Millis {
    this.#update()
    return Math.floor(this.#age)
  }

  /**
   * Advances both clocks to now, after correcting the offset if that is due. `age` never goes back,
   * and `time` only by more than SET_BACK_MS.
   */
  #update(): void {
    const { leader, clocks, wall } = this.#init
    const now = this.#init.now()
    // A batch reads the clock many times within one step.
    if (
      now === this.#updatedAt &&
      this.#doubt === undefined &&
      leader.members === this.#correctedFor
    )
      return
    this.#updatedAt = now
    const { voters, outgoing, isForming } = leader.members
    // A group with one voter follows the wall clock that most nodes of the cluster agree on.
    const own = voters.length === 1 && outgoing === undefined ? wall() : clocks.own()
    // The correction is skipped if one was made lately and the leader's clocks have kept step,
    // since the samples are renewed only once a second.
    const isSteady = Math.abs(own - now - this.#ownOffset) <= 1 && this.#doubt === undefined
    const isCorrect =
      isSteady && leader.members === this.#correctedFor && now - this.#correctedAt < CORRECT_MS
    // A group that is forming lacks most of its voters, so its time is not corrected yet.
    if (!isForming && !isCorrect) {
      this.#correct(now, own)
      this.#correctedAt = now
      this.#correctedFor = leader.members
    }
    this.#ownOffset = own - now
    const age = Math.max(this.#age, this.#ageOffset + now - this.#gainedMs)
    // The time at half speed. It is shown while it is ahead of the `agreed` time, which thus
    // catches up, unless the gap exceeds SET_BACK_MS.
    const slowed = this.#time + (age - this.#age) / 2
    this.#age = age
    if (this.#offset === undefined) return
    const agreed = Math.abs(this.#ownOffset - this.#offset) <= CLOSE_MS ? own : now + this.#offset
    this.#time = Math.max(0, agreed, slowed - agreed > SET_BACK_MS ? 0 : slowed)
  }

  /**
   * Moves the offset into the voters' bounds. A small correction applies at once. Any other begins
   * a doubt, which ends when a majority has answered.
   */
  #correct(now: Millis, own: Millis): void {
    const offset = this.#offset
    if (offset === undefined) this.#doubt ??= this.#beginDoubt(now, MEASURE_MS)
    else if (this.#doubt === undefined) {
      const hasLeapt =
        own - now - this.#ownOffset > LEAP_MS && Math.abs(this.#ownOffset - offset) < WRONG_MS
      const corrected = clamp(offset, this.#bounds(own - now, now - FRESH_MS))
      if (!hasLeapt && Math.abs(corrected - offset) <= LEAP_MS) return this.#adopt(corrected)
      this.#doubt = this.#beginDoubt(now, 0)
    }
    // The time is in doubt here. The bounds are infinite until a majority has answered, and wider
    // than LEAP_MS if its clocks disagree.
    const bounds = this.#bounds(own - now, now - FRESH_MS)
    const width = bounds.most - bounds.least
    if (!Number.isFinite(width) || (width > LEAP_MS && now - this.#doubt.at < PATIENCE_MS)) return
    this.#doubt = undefined
    this.#adopt(clamp(offset ?? this.#firstOffset(now, own), bounds))
  }

  /**
   * Measures the other voters' clocks. With a `maxAgeMs` of 0, as after a leap, only new samples
   * can end the doubt. At the start of a term, earlier ones count too.
   */
  #beginDoubt(now: Millis, maxAgeMs: Millis): { at: Millis; since: Millis } {
    const { self, leader, clocks } = this.#init
    for (const node of allVoters(leader.members).map(nodeOf))
      if (node !== self) clocks.measure(node, maxAgeMs)
    leader.unquiesce()
    return { at: now, since: maxAgeMs === 0 ? now : Number.NEGATIVE_INFINITY }
  }

  /** Sets the offset, and passes a correction on to `age` through `#gainedMs` (see DRIFT_MS). */
  #adopt(offset: Millis): void {
    const backMs = (this.#offset ?? offset) - offset
    if (backMs < DRIFT_MS) this.#gainedMs = Math.max(0, this.#gainedMs + backMs)
    this.#offset = offset
  }

  /**
   * The offset with which a term begins if the voters that answer disagree. It is the median of the
   * clocks of all nodes, within the bounds that the voters' samples give, however old. Of two
   * medians the earlier is taken, since it ends no lifetime early. But if that lies before the last
   * entry's time, it is known to be wrong, and the later is taken.
   */
  #firstOffset(now: Millis, own: Millis): Millis {
    const peers = Array.from(this.#init.clocks.samples.values(), (one) => one.wall - one.heardAt)
    const all = [own - now, ...peers].sort((a, b) => a - b)
    const [earlier, later] = [all[(all.length - 1) >> 1] as Millis, all[all.length >> 1] as Millis]
    const median = now + earlier < this.#time - LEAP_MS ? later : earlier
    return clamp(median, this.#bounds(own - now, Number.NEGATIVE_INFINITY))
  }

  /**
   * The bounds of the offset, by the samples that arrived at `since` or later. A peer read its
   * clock at some moment between the question and the answer. So the time of the answer gives its
   * lowest possible offset, and the time of the question its highest.
   */
  #bounds(ownOffset: Millis, since: Millis): Bounds {
    const { self, leader, clocks } = this.#init
    const asked = this.#doubt?.since ?? -Infinity
    const offsetOf = (member: MemberId, end: 'askedAt' | 'heardAt'): Millis | undefined => {
      const node = nodeOf(member)
      if (node === self) return ownOffset
      const sample = clocks.samples.get(node)
      return sample && sample.heardAt >= since && sample.askedAt >= asked
        ? sample.wall - sample[end]
        : undefined
    }
    return {
      least: reachedByMajority(
        leader.members,
        (member) => offsetOf(member, 'heardAt') ?? -Infinity
      ),
      most: -reachedByMajority(
        leader.members,
        (member) => -(offsetOf(member, 'askedAt') ?? Infinity)
      )
    }
  }
}

interface Bounds {
  readonly least: Millis
  readonly most: Millis
}

function clamp(value: Millis, { least, most }: Bounds): Millis {
  return Math.min(Math.max(value, least), most)
}
