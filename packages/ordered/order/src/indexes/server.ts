// Answers the queries about indexes for all groups that this node leads. A query must see every
// change that was answered before it began.
//
//   request ──► the leaderships are confirmed ──► read and merge
//           ──► wait until what was read is committed ──► answer
//
// So the node must first confirm that it still leads the groups. Raft does that with a round of
// heartbeats (section 6.4 of Ongaro's dissertation). But it is enough to show in any way that a
// majority was in the leader's term after the query had begun, since no later leader can have been
// elected by then. A request therefore names the terms of its sender's own members. With three
// voters, that member and the leader are a majority. For the groups that are not confirmed this
// way, this node asks each voter's node once, in a "round". A round wakes no quiescent group.
// Requests that arrive together share one.
//
// A request is routed by its first group, and gets NOT_HERE unless this node serves that one. Other
// groups that it does not serve are reported as `missed`. A slot is one group's part of an index,
// and its stamp is the position of the last log entry that may have changed it. A watch is a long
// poll, which ends when a stamp differs from the one in the request.

import type { Millis } from '@halley/basics'
import type { Failure, NodeId } from '@halley/model'
import type { GroupMessageOf, Send } from '../group-messages.ts'
import type { LocalGroups } from '../groups/local-groups.ts'
import type { Service } from '../objects/service.ts'
import { failed, NOT_HERE, POLL_MS, type Result } from '../questions.ts'
import type { Leader } from '../raft/leader.ts'
import {
  allVoters,
  isMajority,
  type MemberId,
  type Members,
  NONCE_DIGITS,
  nodeOf
} from '../raft/members.ts'
import type { NodeParts } from '../shared-parts.ts'
import { EMPTY_ANSWER, type IndexRequest, type TermCheck } from './format.ts'
import { readIndex, type Source } from './reads.ts'

export interface IndexServerInit extends NodeParts {
  readonly groups: () => LocalGroups | undefined
  readonly send: Send
}

/** A group that this node leads, in one term. */
interface Led {
  readonly group: number
  readonly leader: Leader
  readonly service: Service
  /** The terms that the request names have confirmed the leadership already. */
  readonly isConfirmed: boolean
}

/** A request that is not answered yet. `until` is when its wait for a commit or a change ends. */
interface Asker {
  readonly request: IndexRequest
  readonly reply: (result: Result) => void
  /** The groups of the request that this node may answer for. */
  led: readonly Led[]
  until: Millis
}

interface Round {
  readonly askers: readonly Asker[]
  readonly until: Millis
  /** The groups without a majority so far, and the members that have agreed. */
  readonly open: Map<number, { readonly leader: Leader; readonly agreed: MemberId[] }>
  /** The nodes that have yet to answer. */
  readonly asked: Map<NodeId, TermCheck[]>
}

/** The most requests that may wait for a round or a commit. */
const ASKERS = 2_000
/** The most watches that may be open. */
const WATCHES = 20_000

const BUSY: Failure = {
  code: 'BUSY',
  message: 'too many queries wait for the majorities of their groups; try again in a moment',
  details: { allowed: ASKERS }
}

export class IndexServer {
  readonly #init: IndexServerInit
  /** The requests that wait for the next `flush` to begin their round. */
  #arrived: Asker[] = []
  readonly #rounds = new Map<number, Round>()
  /** The requests that were read, and wait until what they have read is committed. */
  readonly #uncommitted = new Set<Asker>()
  /** The open watches, in the order in which they time out. `#watchesById` has them by index. */
  readonly #watches = new Set<Asker>()
  readonly #watchesById = new Map<string, Set<Asker>>()
  /** The watched indexes that have changed in this step. */
  readonly #changed = new Set<string>()
  /** The answers of unfinished counts, which wait for the next tick. */
  readonly #paused: (() => void)[] = []
  /** The number of askers in `#arrived` and in `#rounds`. */
  #confirming = 0
  #nextRound: number

  constructor(init: IndexServerInit) {
    this.#init = init
    this.#nextRound = init.boot
  }

  get deadline(): Millis {
    if (this.#paused.length > 0) return 0
    if (this.#rounds.size + this.#uncommitted.size + this.#watches.size === 0)
      return Number.POSITIVE_INFINITY
    const firsts = [this.#rounds, this.#uncommitted, this.#watches].map(
      (all) => all.values().next().value
    )
    return Math.min(...firsts.map((first) => first?.until ?? Number.POSITIVE_INFINITY))
  }

  /** The terms of this node's members in these groups. */
  termsOf(groups: readonly number[]): TermCheck[] {
    const local = this.#init.groups()
    return groups.flatMap((group) => {
      const [raft, epoch = 0] = [local?.groupOf(group)?.raft, local?.epochOf(group)]
      return raft === undefined
        ? []
        : { group, epoch, term: raft.term, nonce: raft.id.slice(0, NONCE_DIGITS) }
    })
  }

  /**
   * @param from the node that has sent the request, or passed it on. Terms count only for its own
   *   members
   * @param mayRead whether the asking node may read what the group stores
   */
  ask(
    from: NodeId,
    request: IndexRequest,
    mayRead: (group: number) => boolean,
    reply: Asker['reply']
  ): void {
    if (this.#confirming + this.#uncommitted.size >= ASKERS || this.#watches.size >= WATCHES)
      return reply(failed(BUSY))
    const local = this.#init.groups()
    const terms = new Map(request.terms.map((one) => [one.group, one]))
    const led: Led[] = []
    for (const group of request.groups) {
      const { raft, service } = local?.groupOf(group) ?? {}
      if (!raft?.leader || !service?.servesIndex(request.question.id) || !mayRead(group)) continue
      const { epoch, term, nonce } = terms.get(group) ?? {}
      // The sender's member, if it is in this leader's term. A member's id is its nonce and its
      // node.
      const sender =
        term === raft.term && epoch === local?.epochOf(group) ? nonce + from : undefined
      const isConfirmed = isMajority(
        raft.leader.members,
        (member) => member === raft.id || member === sender
      )
      led.push({ group, leader: raft.leader, service, isConfirmed })
    }
    const asker = { request, reply, led, until: 0 }
    if (led.every(({ isConfirmed }) => isConfirmed)) return this.#serve(asker)
    this.#arrived.push(asker)
    this.#confirming++
  }

  changed(id: string): void {
    if (this.#watchesById.has(id)) this.#changed.add(id)
  }

  receive(from: NodeId, message: GroupMessageOf<'confirm' | 'confirmed'>): void {
    const { round: number } = message
    if (message.type === 'confirm') {
      // These two messages concern many groups, so their own `group` and `epoch` are left at 0.
      const denied = message.checks.filter((check) => !this.#holds(check)).map(({ group }) => group)
      return this.#init.send(from, { type: 'confirmed', group: 0, epoch: 0, round: number, denied })
    }
    const round = this.#rounds.get(number)
    const checks = round?.asked.get(from)
    if (round === undefined || checks === undefined) return
    round.asked.delete(from)
    for (const { group, nonce } of checks)
      if (!message.denied.includes(group)) agree(round, group, nonce + from)
    if (round.open.size === 0 || round.asked.size === 0) this.#endRound(number, round)
  }

  tick(): void {
    const now = this.#init.now()
    if (now < this.deadline) return
    for (const reply of this.#paused.splice(0)) reply()
    for (const [number, round] of this.#rounds)
      if (round.until <= now) this.#endRound(number, round)
    for (const asker of this.#uncommitted)
      if (asker.until <= now && this.#uncommitted.delete(asker)) asker.reply(NOT_HERE)
    for (const asker of this.#watches) {
      if (asker.until > now) break
      this.#endWatch(asker)
    }
  }

  /** To be called at the end of each step. */
  flush(): void {
    if (this.#arrived.length > 0) this.#beginRound(this.#arrived.splice(0))
    if (this.#changed.size === 0) return
    for (const id of this.#changed)
      for (const asker of this.#watchesById.get(id) ?? [])
        if (this.#isOutdated(asker)) this.#endWatch(asker)
    this.#changed.clear()
  }

  // ── confirming ──

  #beginRound(askers: readonly Asker[]): void {
    const { self, options, now, send } = this.#init
    const round: Round = {
      askers,
      until: now() + options.heartbeatMs,
      open: new Map(),
      asked: new Map()
    }
    for (const { led } of askers)
      for (const { group, leader, isConfirmed } of led)
        if (!isConfirmed) round.open.set(group, { leader, agreed: [] })
    for (const [group, { leader }] of round.open) {
      const epoch = this.#init.groups()?.epochOf(group) ?? 0
      for (const { member, node, nonce } of votersOf(leader.members)) {
        const check = { group, epoch, term: leader.term, nonce }
        if (node !== self) round.asked.getOrInsertComputed(node, () => []).push(check)
        else if (this.#holds(check)) agree(round, group, member)
      }
    }
    const number = this.#nextRound++
    this.#rounds.set(number, round)
    if (round.open.size === 0) return this.#endRound(number, round)
    for (const [node, checks] of round.asked)
      send(node, { type: 'confirm', group: 0, epoch: 0, round: number, checks })
  }

  /** Whether this node has the member that the check names, in that epoch and term. */
  #holds({ group, epoch, term, nonce }: TermCheck): boolean {
    const groups = this.#init.groups()
    const raft = groups?.groupOf(group)?.raft
    return raft?.term === term && raft.id.startsWith(nonce) && groups?.epochOf(group) === epoch
  }

  #endRound(number: number, { askers, open }: Round): void {
    this.#rounds.delete(number)
    this.#confirming -= askers.length
    // A round of heartbeats will show whether another member leads the groups that were not
    // confirmed.
    for (const { leader } of open.values()) leader.unquiesce()
    for (const asker of askers) {
      asker.led = asker.led.filter(
        ({ group, service, isConfirmed }) =>
          (isConfirmed || !open.has(group)) && service.servesIndex(asker.request.question.id)
      )
      this.#serve(asker)
    }
  }

  #serve(asker: Asker): void {
    const { options, now } = this.#init
    const { request, reply, led } = asker
    if (led[0]?.group !== request.groups[0]) return reply(NOT_HERE)
    for (const { service } of led) service.indexes.follow()
    asker.until = now() + (request.question.op === 'watch' ? POLL_MS : options.electionMs)
    if (request.question.op === 'watch') this.#watch(asker)
    else this.#read(asker)
  }

  // ── reading ──

  #read(asker: Asker): void {
    const { request, led } = asker
    const { question } = request
    const sources = led.map(({ group, service: { indexes } }): Source => {
      return { group, indexes, slot: indexes.slotOf(question.id) }
    })
    const result: Result = {
      kind: 'indexed',
      missed: missedBy(asker),
      rest: [],
      ...readIndex(sources, request)
    }
    // An unfinished count is answered at the next tick. If this node had asked itself, the rest
    // would otherwise run without a break.
    const reply: Asker['reply'] =
      result.rest.length === 0 ? asker.reply : () => this.#paused.push(() => asker.reply(result))
    // The answer waits only until the last change of the index is committed, not for later entries.
    const behind = led.filter(({ leader }, at) => (sources[at]?.slot?.stamp ?? 0) > leader.commit)
    if (behind.length === 0) return reply(result)
    this.#uncommitted.add(asker)
    let left = behind.length
    for (const { leader } of behind)
      leader.afterCommit(() => {
        if (--left === 0 && this.#uncommitted.delete(asker)) reply(result)
      })
  }

  // ── watching ──

  #watch(asker: Asker): void {
    const { id } = asker.request.question
    this.#watches.add(asker)
    this.#watchesById.getOrInsertComputed(id, () => new Set()).add(asker)
    if (this.#isOutdated(asker)) this.#endWatch(asker)
  }

  #isOutdated(asker: Asker): boolean {
    const { question } = asker.request
    return (
      question.op === 'watch' && stampsOf(asker).some((stamp, at) => stamp !== question.stamps[at])
    )
  }

  #endWatch(asker: Asker): void {
    const { id } = asker.request.question
    this.#watches.delete(asker)
    this.#watchesById.get(id)?.delete(asker)
    if (this.#watchesById.get(id)?.size === 0) this.#watchesById.delete(id)
    asker.led = asker.led.filter(({ service }) => service.servesIndex(id))
    if (asker.led[0]?.group !== asker.request.groups[0]) return asker.reply(NOT_HERE)
    asker.reply({
      kind: 'indexed',
      ...EMPTY_ANSWER,
      missed: missedBy(asker),
      rest: [],
      stamps: stampsOf(asker)
    })
  }
}

/** Counts a member's confirmation. A group leaves `open` once a majority has confirmed it. */
function agree({ open }: Round, group: number, member: MemberId): void {
  const tally = open.get(group)
  if (tally === undefined) return
  tally.agreed.push(member)
  if (isMajority(tally.leader.members, (voter) => tally.agreed.includes(voter))) open.delete(group)
}

const VOTERS = new WeakMap<Members, readonly { member: MemberId; node: NodeId; nonce: string }[]>()

function votersOf(members: Members) {
  const split = (member: MemberId) => ({
    member,
    node: nodeOf(member),
    nonce: member.slice(0, NONCE_DIGITS)
  })
  return VOTERS.getOrInsertComputed(members, () => allVoters(members).map(split))
}

function missedBy({ request, led }: Asker): number[] {
  if (led.length === request.groups.length) return []
  const served = new Set(led.map(({ group }) => group))
  return request.groups.filter((group) => !served.has(group))
}

/**
 * The stamp of each group's part of the index (format.ts), in the order of the request. It is 1 if
 * the group does not have the index yet, and 0 only for a group that this node no longer serves.
 */
function stampsOf({ request, led }: Asker): number[] {
  const services = new Map(led.map(({ group, service }) => [group, service]))
  return request.groups.map((group) => {
    const service = services.get(group)
    return service?.servesIndex(request.question.id)
      ? (service.indexes.slotOf(request.question.id)?.stamp ?? 1)
      : 0
  })
}
