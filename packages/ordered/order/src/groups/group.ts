// This node's member of one Raft group. While the node is the leader, the member also runs the
// group's service, which serves objects, and its reconfiguration, which changes the members. After
// a start, the messages of elections pass through a check for a rolled-back disk (probation.ts).
import type { Millis, Prng } from '@halley/basics'
import type { NodeId } from '@halley/model'
import type { Pair } from '../disk/journal.ts'
import { groupKeys, isLocalDamage, LOST, SUSPECT } from '../disk/layout.ts'
import type { GroupMessageBody, GroupStatus, Send } from '../group-messages.ts'
import type { IndexParts } from '../indexes/group-indexes.ts'
import { measureWith } from '../objects/group-clock.ts'
import type { OrderedEvent } from '../objects/run.ts'
import { Service } from '../objects/service.ts'
import type { Sweeps } from '../objects/sweeps.ts'
import type { NodeTransport } from '../outbox/transport.ts'
import type { Leader, RaftTimes } from '../raft/leader.ts'
import { allVoters, type MemberId, nodeOf } from '../raft/members.ts'
import type { MessageOf, RaftMessage } from '../raft/messages.ts'
import { isBehind, Raft } from '../raft/raft.ts'
import type { GroupParts, NodeParts } from '../shared-parts.ts'
import type { PeerAllowances } from './allowances.ts'
import type { Assignment } from './assignment.ts'
import { Probation } from './probation.ts'
import { Reconfiguration } from './reconfiguration.ts'
import { electionMsOf } from './round-trips.ts'

/** What all groups of a node share. */
export interface SharedParts extends NodeParts {
  /** The resource limits of other nodes. `inform` tells a node those of this one. */
  readonly allowances: PeerAllowances
  readonly inform: (node: NodeId) => void
  readonly prng: Prng
  readonly send: Send
  readonly run: (event: OrderedEvent) => void
  readonly transport: NodeTransport
  readonly indexing: IndexParts
  readonly sweeps: Sweeps
  /** Called when this node learns who leads one of its groups. */
  readonly led: (group: number, epoch: number, term: number, leader: NodeId) => void
}

export interface GroupInit extends SharedParts, GroupParts {
  readonly member: MemberId
  readonly assignment: Assignment
}

/** How often the election messages that wait in `#ballots` are judged again. */
const BALLOT_CHECK_MS = 50

/** The most entries of `#ballots`. Only a hostile node that invents members can fill it. */
const BALLOTS = 100

export class Group {
  readonly raft: Raft
  readonly #init: GroupInit
  readonly #times: RaftTimes & { electionMs: Millis }
  /** The leader that has last asked this member to take over, and its term. */
  #handover: { readonly from: MemberId; readonly term: number } | undefined
  /** The parts that exist only while this member is the leader. */
  #reign:
    | {
        readonly leader: Leader
        readonly service: Service
        readonly reconfiguration: Reconfiguration
      }
    | undefined
  /**
   * The check for a rolled-back disk. It lasts from the start until this member first hears from a
   * leader.
   */
  #probation: Probation | undefined
  /**
   * Vote requests and votes that wait for the verdict of `#probation`: the latest of each sender.
   */
  readonly #ballots = new Map<
    string,
    readonly [from: MemberId, message: MessageOf<'vote' | 'voted'>]
  >()

  /** @throws Damaged */
  constructor(init: GroupInit) {
    const { member, group, epoch, options } = init
    this.#init = init
    this.#times = {
      heartbeatMs: options.heartbeatMs,
      electionMs: options.electionMs,
      restMs: options.restMs
    }
    this.raft = new Raft({
      ...init,
      keys: groupKeys(group),
      times: this.#times,
      send: (to, message, mayWait = false) => {
        measureWith(init.clocks, nodeOf(to), message)
        init.send(
          nodeOf(to),
          { type: 'raft', group, epoch, from: member, to, rpc: message },
          mayWait
        )
      },
      leaderChanged: () => this.#leaderChanged(),
      applied: () => this.service?.applied()
    })
    const others = allVoters(init.log.configuration.members).filter((voter) => voter !== member)
    if (others.length > 0)
      this.#probation = new Probation([...new Set(others.map(nodeOf))], options)
  }

  get service(): Service | undefined {
    return this.#reign?.service
  }

  get reconfiguration(): Reconfiguration | undefined {
    return this.#reign?.reconfiguration
  }

  get deadline(): Millis {
    const at = Math.min(this.raft.deadline, this.service?.deadline ?? Number.POSITIVE_INFINITY)
    return this.#ballots.size === 0 ? at : Math.min(at, this.#init.now() + BALLOT_CHECK_MS)
  }

  get status(): GroupStatus {
    const { id: member, term, log, leaderId } = this.raft
    const { members } = log.configuration
    const reign = this.#reign
    const leading = reign && {
      isServing: reign.service.isServing,
      isFresh: reign.leader.isFresh,
      backlog: reign.service.outbox.pending.backlog,
      states: allVoters(members).map((voter) => reign.reconfiguration.stateOf(voter))
    }
    return { member, term, last: log.last, members, leader: leaderId && nodeOf(leaderId), leading }
  }

  /** The value under a key of the replicated state. At a follower it may be a moment old. */
  read(key: string): Uint8Array | undefined {
    return (this.service ?? this.raft.log).read(key)
  }

  receive(from: MemberId, message: RaftMessage): void {
    const { raft } = this
    if (message.type === 'campaign') this.#handover = { from, term: message.term }
    if (this.#probation === undefined || (message.type !== 'vote' && message.type !== 'voted'))
      return raft.receive(from, message)
    // The other voters may be waiting for this member's longer log.
    if (message.type === 'vote' && isBehind(message.last, raft.log.last)) raft.leaderLost()
    if (this.#ballots.size < BALLOTS) this.#ballots.set(`${message.type} ${from}`, [from, message])
    // Asks the other members how long their logs are. Their answers come to `heard`.
    for (const node of this.#probation?.others ?? [])
      this.#send(node, { type: 'find', creates: false })
    this.#judgeBallots()
  }

  /** Another node has reported its state. */
  heard(node: NodeId, status: GroupStatus | undefined): void {
    if (this.#probation === undefined) return
    const isMember = status?.member !== undefined
    if (isMember && this.#probation.others.includes(node)) this.raft.observe(status.term)
    this.#probation.heard(node, isMember ? status.last : undefined, this.#init.now())
    this.#judgeBallots()
  }

  /**
   * Passes each waiting vote request or vote to Raft, or drops it, once `#probation` has a verdict.
   */
  #judgeBallots(): void {
    for (const [name, [from, message]] of this.#ballots) {
      const candidate = message.type === 'vote' ? message.last : this.raft.log.last
      const verdict =
        this.#probation === undefined || this.#probation.admits(candidate, this.#init.now())
      if (verdict !== undefined) this.#ballots.delete(name)
      if (verdict === true) this.raft.receive(from, message)
    }
  }

  /**
   * Called at `deadline`. Starts an election if one is due and allowed, and runs objects' timers.
   */
  tick(mayCampaign: boolean): void {
    this.#judgeBallots()
    if (mayCampaign) this.raft.tick()
    this.service?.tick()
  }

  /**
   * Called for each heartbeat. The group quiesces (beats rarely) if neither its service nor its
   * reconfiguration has anything to do.
   */
  beat(): void {
    const { clocks, options, log } = this.#init
    this.#times.electionMs = electionMsOf(clocks, options, log.configuration.members)
    this.raft.beat(this.service?.mayQuiesce === true && this.reconfiguration?.mayQuiesce === true)
    this.service?.beat()
    this.reconfiguration?.beat()
  }

  /**
   * Sends what the inputs so far have led to. The rooms may begin events in their flush, so the
   * leader flushes again after them.
   */
  flush(): void {
    this.reconfiguration?.poke()
    do this.raft.leader?.flush()
    while (this.service?.rooms.flush())
  }

  #leaderChanged(): void {
    const { group, epoch, led, counts } = this.#init
    const { leader, leaderId, term } = this.raft
    this.service?.close()
    this.#reign = leader && this.#lead(leader)
    if (leader !== undefined) counts.add('leaderships')
    if (leaderId !== undefined) {
      this.#probation = undefined
      led(group, epoch, term, nodeOf(leaderId))
    }
    this.#init.touched()
  }

  #lead(leader: Leader) {
    const reconfiguration = new Reconfiguration({
      ...this.#init,
      leader,
      predecessor: this.#handover?.term === leader.term - 1 ? this.#handover.from : undefined,
      hasRequests: (): boolean => service.outbox.pending.hasRequests,
      send: (to, message) => this.#send(to, message)
    })
    // A leader with a damaged state leaves the group, and is invited again as a newcomer. A group's
    // only member cannot leave. `tryRetire` returns whether the leader will.
    const tryRetire = (): boolean => reconfiguration.retire()
    const service = new Service({
      ...this.#init,
      leader,
      damaged: tryRetire,
      refused: (code) => reconfiguration.yieldFor(code)
    })
    // Damaged values are not copied to a follower. It gets SUSPECT instead if another member may
    // have the value, and LOST if none can.
    leader.inspect = (member, pairs) => {
      if (!pairs.some(([, value]) => isLocalDamage(value))) return pairs
      const marker = tryRetire() ? SUSPECT : LOST
      // The follower waits for a leader with an undamaged state, unless this leader needs its vote
      // to remove itself.
      if (marker === SUSPECT && !reconfiguration.needsToRetire(member)) return undefined
      return pairs.map(([key, value]): Pair => [key, isLocalDamage(value) ? marker : value])
    }
    return { leader, service, reconfiguration }
  }

  #send(to: NodeId, message: GroupMessageBody): void {
    const { send, group, epoch } = this.#init
    send(to, { ...message, group, epoch })
  }
}
