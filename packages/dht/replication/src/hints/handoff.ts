// Hinted handoff (Dynamo, section 4.6). When one of a key's replicas (its homes) is down, another
// node, a fallback, keeps the copy with a hint that names that home. This file delivers such
// copies: it reads each one, sends it to its home, and drops the hint once the copy is durable
// there.
//
//   kept ──► the home is up ──► sent ──► durable there ──► the hint is dropped
//     ▲                          └──► refused, lost ──┐
//     └──────────── again after handoffRetryMs ◄──────┘
//
// After a refusal, the home's other copies continue at once. After a failure that concerns them
// all, such as BUSY, they wait too.
//
// After the handoff the copy itself stays here as a leftover, until it is garbage-collected
// (repair/leftovers.ts).
//
// Homes that never come back. Once the overlay no longer counts such a node among the key's homes,
// the copy goes to the current homes. Otherwise it would stay where no reader looks. The same
// happens if the node is back, but refuses the copy as that of a former home.
//
// Copies older than the grace time, for which tombstones are kept. The object may have been deleted
// and its tombstone purged, so a handoff could bring it back. The hint is dropped instead, and the
// homes are asked what they know before they get the copy (repair/vouching.ts). The exception is a
// copy with a hint for every home. As far as this node knows, no home ever received it. It may be
// the only copy, so it is handed over. The coordinator's copy gets these hints at once if the write
// reached no other home. Any other copy gets them at half the grace time, if all its homes are down
// while this node hears from other nodes: it was probably written on this side of a long partition.
//
// No room. A fallback without room for the hint refuses the copy (BUSY) before anything is stored,
// and the coordinator asks the next fallback. If none is left, the coordinator keeps a hinted copy
// itself. If it has no room either, there is no hint: the write counts the copies that it got, and
// the home gets its own through anti-entropy (repair/exchanges.ts). A coordinator that is not a
// home and has no room stands in for no home, so its copy is a leftover that the write does not
// count.
import { type Deadline, Deadlines, LruMap, type Millis } from '@halley/basics'
import { type Failure, type Key, type NodeId, type ObjectRecord, ownQuorum } from '@halley/model'
import type { BackgroundParts } from '../parts.ts'
import { isAgeing, isOld } from '../replica/grace.ts'
import { type Delivery, Hints, type HomeHints } from './hints.ts'

export interface HandoffInit extends BackgroundParts {
  /** Whether this node has lately heard from another one. */
  readonly hearsOthers: () => boolean
}

/** The homes for which this node keeps copies: for operators. */
export interface HintsState {
  /** How many hints this node keeps in total. */
  readonly copies: number
  /** Homes that they are for. */
  readonly homes: number
  /** The limits: hints in total, and for one home. */
  readonly allowed: {
    /** The most hints that it keeps in total. */
    readonly copies: number
    /** The most hints that it keeps for one home. */
    readonly copiesOfOneHome: number
  }
  /** The homes with the most copies, MAX_SHOWN of them. */
  readonly kept: readonly (Omit<HomeHints, 'since'> & {
    /**
     * How long the oldest has been kept, in milliseconds; or how long this node has been running,
     * if that is less.
     */
    readonly oldestMs: number
    /** Whether this node considers the home up. */
    readonly up: boolean
    /** Milliseconds until the next attempt; it comes sooner if the home comes back. */
    readonly nextTryMs: number
  })[]
}

const MAX_SHOWN = 100

/** How many keys are remembered for `needsCheck`. Each delivery attempt records them again. */
const KEYS_TO_CHECK = 1_024

/** The counter for the reason why a hint was dropped. */
type HintEnd = 'hintsDelivered' | 'hintsRehomed' | 'hintsGivenUp'

/**
 * What has stopped a delivery: something about this copy, or something that the home's other copies
 * would meet, too.
 */
type Obstacle = 'copy' | 'home'

export class Handoff {
  /** Other parts only read this table. */
  readonly hints: Hints
  readonly #init: HandoffInit
  /** For each home with hints: when to try again. */
  readonly #retries = new Deadlines<NodeId>()
  readonly #retryAt = new Map<NodeId, Millis>()
  /**
   * Deliveries that wait for the throttle. Each takes a place there in `advance`, and must free it
   * by one `throttle.ended()`, however it ends.
   */
  readonly #waiting: (() => void)[] = []
  readonly #toCheck = new LruMap<Key, true>(KEYS_TO_CHECK)

  constructor(init: HandoffInit) {
    this.#init = init
    this.hints = new Hints(init.options)
  }

  /**
   * A copy is durable here, with a hint for `home`. It is handed over at once if the home is up
   * after all.
   */
  keep(home: NodeId, key: Key): void {
    this.#add(home, key)
    if (!this.#init.isDown(home)) this.homeIsUp(home)
  }

  /**
   * Gives this node's copy a hint for a home that has not received it. If there is no room for the
   * hint, or the disk refuses it, the copy is still here, and a read or an exchange brings it to
   * its home.
   */
  keepForUnserved(home: NodeId, key: Key): void {
    if (!this.hasRoom(home, key)) return
    this.#init.replica.write(
      key,
      { hint: home },
      { stored: () => this.#add(home, key), refused: () => {} }
    )
  }

  /** A hint that was stored before this start. */
  restore(home: NodeId, key: Key): void {
    this.hints.add(home, key, this.#init.now())
    this.#scheduleRetry(home)
  }

  /**
   * Sends the home what is kept for it, a few copies at a time.
   * @param withRefused whether copies that it has refused before are sent too
   */
  homeIsUp(home: NodeId, withRefused = true): void {
    for (const delivery of this.hints.deliver(home, withRefused))
      this.#waiting.push(() =>
        this.#read(delivery, (record) => this.#send([home], delivery, record, 'hintsDelivered'))
      )
    this.advance()
  }

  /** Begins waiting deliveries, as far as the throttle allows. */
  advance(): void {
    while (this.#waiting.length > 0 && this.#init.throttle.begin()) this.#waiting.shift()?.()
  }

  deadline(): Deadline | undefined {
    return this.#retries.next()
  }

  tick(now: Millis): void {
    for (const home of this.#retries.due(now)) {
      this.#retryAt.delete(home)
      if (!this.hints.has(home)) continue
      this.#scheduleRetry(home)
      this.#sendNext(home)
    }
  }

  /**
   * Whether the kept copy has to be compared with those of all homes. That is so if a home has
   * refused to take it from this node (../replica/senders.ts), or if it has waited for half the
   * grace time. The call resets the flag.
   */
  needsCheck(key: Key): boolean {
    return this.#toCheck.take(key) === true
  }

  /** Whether there is room to keep a copy of this key for `home`. If not, that is counted. */
  hasRoom(home: NodeId, key: Key): boolean {
    const hasRoom = this.hints.hasRoom(home, key)
    if (!hasRoom) this.#init.counts.add('hintsRefused')
    return hasRoom
  }

  /** The failure to answer with if there is no room to keep a copy of this key for `home`. */
  refusal(home: NodeId, key: Key): Failure | undefined {
    if (this.hasRoom(home, key)) return undefined
    const { hintsAtMost, hintsOfOneHomeAtMost } = this.#init.options
    const message = `this node keeps ${this.hints.size} copies for others; ${hintsAtMost} are allowed, and ${hintsOfOneHomeAtMost} for one of them`
    return { code: 'BUSY', message, details: { used: this.hints.size, allowed: hintsAtMost } }
  }

  /**
   * The hints as operators see them.
   * @param isDown given by the caller, because `HandoffInit.isDown` would report each home that is
   *   down as missed
   */
  state(isDown: (node: NodeId) => boolean): HintsState {
    const { options, now } = this.#init
    const all = this.hints.all().sort((a, b) => b.copies - a.copies)
    return {
      copies: this.hints.size,
      homes: all.length,
      allowed: { copies: options.hintsAtMost, copiesOfOneHome: options.hintsOfOneHomeAtMost },
      kept: all.slice(0, MAX_SHOWN).map(({ home, copies, since, sending }) => ({
        home,
        copies,
        sending,
        up: !isDown(home),
        oldestMs: now() - since,
        nextTryMs: Math.max(0, (this.#retryAt.get(home) ?? now()) - now())
      }))
    }
  }

  #add(home: NodeId, key: Key): void {
    if (this.hints.add(home, key, this.#init.now())) this.#init.counts.add('hintsKept')
    this.#scheduleRetry(home)
  }

  #scheduleRetry(home: NodeId): void {
    if (this.#retryAt.has(home)) return
    const { now, options } = this.#init
    const at = now() + options.handoffRetryMs
    this.#retryAt.set(home, at)
    this.#retries.set(at, 'hand off again', home)
  }

  /**
   * Starts the next deliveries for the home. While the home is down, copies of keys that it is no
   * longer a home of go to the current homes.
   */
  #sendNext(home: NodeId, withRefused = true): void {
    if (!this.#init.isDown(home)) return this.homeIsUp(home, withRefused)
    const now = this.#init.now()
    for (const delivery of this.hints.deliver(home, withRefused))
      this.#waiting.push(() => this.#rehome(delivery, now))
    this.advance()
  }

  /**
   * Sends the copy to the key's current homes if the hinted node is no longer one of them.
   * Otherwise the hint stays for the next attempt.
   */
  #rehome(delivery: Delivery, now: Millis): void {
    const { preferences, options, self, isDown } = this.#init
    preferences.find(delivery.key, now, (list) =>
      this.#read(delivery, (record) => {
        // A node that knows no other is probably cut off. Its hints are the only record that the
        // copy was never delivered.
        const isAlone = list.every((node) => node === self)
        const homes = isAlone
          ? [delivery.home]
          : list.slice(0, (ownQuorum(record) ?? options.quorum).n)
        if (!homes.includes(delivery.home)) {
          const others = homes.filter((node) => node !== self)
          return this.#send(others, delivery, record, 'hintsRehomed')
        }
        if (this.#isStranded(homes, record))
          for (const home of homes)
            if (!this.hints.keepsFor(home, delivery.key)) this.keepForUnserved(home, delivery.key)
        // If the home is up, it has refused this copy, so the copy is the obstacle.
        const obstacle = isDown(delivery.home) ? 'home' : 'copy'
        this.hints.failed(delivery, obstacle === 'copy')
        this.#release(delivery, obstacle)
      })
    )
  }

  /** Whether the copy will probably outlive the grace time before it can reach a home. */
  #isStranded(homes: readonly NodeId[], record: ObjectRecord): boolean {
    const { options, wall, isDown, hearsOthers } = this.#init
    return isAgeing(record, options.graceMs, wall()) && hearsOthers() && homes.every(isDown)
  }

  /**
   * Reads the kept copy. One that is older than the grace time is given up, unless it is kept for
   * every home.
   */
  #read(delivery: Delivery, handOver: (record: ObjectRecord) => void): void {
    const { options, now, wall, preferences, self, replica } = this.#init
    const { key } = delivery
    const refused = (): void => {
      this.#failed(delivery, 'copy')
      this.#release(delivery, 'copy')
    }
    replica.read(key, {
      onCopy: ({ record }) => {
        if (isAgeing(record, options.graceMs, wall())) this.#toCheck.set(key, true)
        if (!isOld(record, options.graceMs, wall())) return handOver(record)
        preferences.find(key, now(), (list) => {
          const homes = list
            .slice(0, (ownQuorum(record) ?? options.quorum).n)
            .filter((node) => node !== self)
          // A node that knows no other one cannot tell who the homes are.
          if (list.every((node) => node === self)) refused()
          else if (homes.every((home) => this.hints.keepsFor(home, key))) handOver(record)
          else this.#end(delivery, 'hintsGivenUp')
        })
      },
      refused
    })
  }

  /**
   * The hint is dropped once all recipients have the copy. If any of them fails, it is tried again
   * later.
   */
  #send(
    recipients: readonly NodeId[],
    delivery: Delivery,
    record: ObjectRecord,
    reason: HintEnd
  ): void {
    const { key } = delivery
    let pending = recipients.length
    let failed: Obstacle | undefined
    const finish = (): void => {
      if (failed === undefined) this.#end(delivery, reason)
      else this.#release(delivery, failed)
    }
    if (pending === 0) finish()
    const answered = (obstacle?: Obstacle): void => {
      if (obstacle !== undefined && failed === undefined) this.#failed(delivery, obstacle)
      failed ??= obstacle
      if (--pending === 0) finish()
    }
    for (const node of recipients) {
      this.#init.remote.write(node, { key, record }, Number.POSITIVE_INFINITY, {
        stored: () => answered(),
        failed: (failure) => {
          const isRefused = failure?.code === 'NOT_A_HOME'
          if (isRefused) this.#toCheck.set(key, true)
          // If the copy goes to its current homes, one that is silent may not be needed for the
          // next copy.
          const concernsAll =
            failure === undefined ? reason === 'hintsDelivered' : failure.code === 'BUSY'
          // The hinted home was the only recipient. `#rehome` takes the delivery over, with its
          // place in the throttle.
          if (isRefused && reason === 'hintsDelivered') this.#rehome(delivery, this.#init.now())
          else answered(concernsAll ? 'home' : 'copy')
        }
      })
    }
  }

  #end(delivery: Delivery, reason: HintEnd): void {
    const { home, key } = delivery
    if (this.hints.delivered(delivery)) {
      this.#init.counts.add(reason)
      const restoreHint = (): void => this.restore(home, key)
      this.#init.replica.write(key, { unhint: home }, { stored: () => {}, refused: restoreHint })
    }
    this.#init.throttle.ended()
    this.#sendNext(home)
  }

  #failed(delivery: Delivery, obstacle: Obstacle): void {
    this.#init.counts.add('handoffsFailed')
    this.hints.failed(delivery, obstacle === 'copy')
  }

  /** Frees a failed delivery's place in the throttle. */
  #release({ home }: Delivery, obstacle: Obstacle): void {
    this.#init.throttle.ended()
    if (obstacle === 'copy') this.#sendNext(home, false)
  }
}
