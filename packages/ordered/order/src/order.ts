// The core of ordered objects (docs/build/ordered.md). This file only connects the parts below, and
// dispatches messages to them. A key's hash chooses one of a fixed number of groups. Each group is
// a Raft log, whose leader runs the handlers and logs their outcomes.
//
//   a client's request
//     └──► origin/router ──► groups/local-groups ──► objects/service ──► the objects core
//          origin/watchers           │                     │
//          origin/status-poll   groups/reconfiguration ──► raft/ ──► disk/journal
//
// A service also delivers the messages and webhooks of its objects (outbox/), and keeps the indexes
// of their classes (indexes/).
//
// The groups are created once, at the first ordered request, by a node that most others agree on
// (groups/creation.ts). Until then this core sends nothing, stores nothing and has no deadline.
//
// Terms that Raft does not have:
//
//   group set  a cluster's groups, which are created together and once: an id, and their number
//   member     a node's part in one group, with its Raft state. A node that loses its disk becomes
//              a new member, never the old one.
//   epoch      the number of a group's forced recoveries. Terms are compared only within one epoch.
//   receipt    the stored response to a request, for its retries
//   exporter   a node that is trusted like a member (`mayExport`): any in a private cluster, and
//              those of `--allow-export` on an open network
//   witnesses  the members on a group's preference list, whose word decides whether an untrusted
//              node may speak for it (groups/witnesses.ts)
//   allowances a node's resource limits. Nodes exchange them, so that a leader can hand over to a
//              member that allows more
//   stray      a member that hears from no leader, and names itself in a `find`

import { Counts, createPrng, type Deadline, LruMap, type Millis } from '@halley/basics'
import {
  type Caller,
  type ClientRequest,
  type Failure,
  type Key,
  type Message,
  type NodeId,
  OUTAGE_MS,
  OUTCOME_UNKNOWN,
  orderedKey,
  sha256,
  TRANSITION_MS
} from '@halley/model'
import { type Condition, conditionOf, storedBytesOf } from './condition.ts'
import { storesData } from './disk/contents.ts'
import type { Change, Disk } from './disk/journal.ts'
import type { GroupSet } from './disk/layout.ts'
import { membersOn } from './disk/members.ts'
import type { GroupMessage, GroupMessageOf } from './group-messages.ts'
import { type Allowances, PeerAllowances } from './groups/allowances.ts'
import { Creation, type CreationFacts } from './groups/creation.ts'
import type { Electorate } from './groups/electorate.ts'
import { epochAfter } from './groups/epoch.ts'
import type { Group } from './groups/group.ts'
import { groupOf } from './groups/group-of.ts'
import { LocalGroups } from './groups/local-groups.ts'
import { Stopping } from './groups/stopping.ts'
import { Witnesses } from './groups/witnesses.ts'
import { Background } from './indexes/background.ts'
import { askAllGroups } from './indexes/fan-out.ts'
import type { AnyIndexQuestion, IndexAnswer, IndexCatalog } from './indexes/format.ts'
import { IndexServer } from './indexes/server.ts'
import { Positions } from './objects/revisions.ts'
import type { OrderedEvent } from './objects/run.ts'
import { Sweeps } from './objects/sweeps.ts'
import { ORDER_COUNTS } from './options.ts'
import { ClientRequests } from './origin/client-requests.ts'
import { failureOf, Router } from './origin/router.ts'
import { type GroupView, StatusPoll } from './origin/status-poll.ts'
import { Watches } from './origin/watchers.ts'
import type { DeadKind } from './outbox/dead-letters.ts'
import type { Backlog, Delivery } from './outbox/format.ts'
import { NodeTransport, type OutboxEffect } from './outbox/transport.ts'
import {
  type AnswerTo,
  declarationOf,
  failed,
  NOT_HERE,
  type Question,
  type Result
} from './questions.ts'
import { NONCE_DIGITS, nodeOf } from './raft/members.ts'
import { RecentQueries } from './recent-queries.ts'
import type { NodeParts } from './shared-parts.ts'
import { Unsent } from './unsent.ts'
import { decodePacket, encodePackets, whyUnreadable } from './wire/group-messages.ts'

export type OrderEffect =
  | OutboxEffect
  | { readonly type: 'message.send'; readonly to: NodeId; readonly message: Message }
  /** One atomic write, answered by `written` or `unwritten`. No other follows before that. */
  | { readonly type: 'order.write'; readonly changes: readonly Change[] }
  /** For the node's log: a group's data is damaged, or a peer belongs to another group set. */
  | {
      readonly type: 'order.damaged'
      readonly group: number
      readonly unreadable: string | undefined
    }
  | { readonly type: 'order.foreign'; readonly peer: NodeId }

export interface OrderInit extends Omit<NodeParts, 'counts' | 'mayExport'> {
  readonly disk: Disk
  readonly electorate: () => Electorate
  /** Checks the caller's signature (its proof) on a request from another node. */
  readonly prove: (request: ClientRequest, caller: Caller) => Caller | Failure
  /** This node's limits. Default: it compares none. */
  readonly allowances?: Allowances
  /** Default: all nodes may. */
  readonly mayExport?: NodeParts['mayExport']
  /**
   * Whether a node may read the indexes of groups of which it is no member. Default: only exporters
   * may.
   */
  readonly mayQuery?: (node: NodeId) => boolean
  /**
   * The indexes that classes have, by this node's copy of the catalog. Default: it knows of none.
   */
  readonly indexes?: (() => IndexCatalog | undefined) | undefined
  /** Has the objects core run an event. */
  readonly run: (event: OrderedEvent) => void
  /** A watched key may have changed. */
  readonly onChange: (key: Key) => void
  readonly emit: (effect: OrderEffect) => void
}

/** How long after a refused write the members start again, from what the disk has. */
const REOPEN_MS = 1_000

export class Order {
  readonly counts = new Counts(ORDER_COUNTS)
  readonly watches: Watches
  readonly transport: NodeTransport
  creationFacts: CreationFacts = { isAlone: false }
  readonly #init: OrderInit & NodeParts
  readonly #router: Router
  readonly #requests: ClientRequests
  readonly #statusPoll: StatusPoll
  readonly #creation: Creation
  readonly #indexServer: IndexServer
  readonly #background: Background
  readonly #sweeps = new Sweeps()
  #witnesses: Witnesses
  readonly #allowances: PeerAllowances
  /** The nodes that were told this node's allowances over their current connection. */
  readonly #informed = new LruMap<NodeId, true>(1_024)
  /**
   * This node's members of all groups. Undefined after a refused write, and between `abandon` and
   * `reopen`.
   */
  #members: LocalGroups | undefined
  #reopenAt: Millis = Number.POSITIVE_INFINITY
  #groupSet: GroupSet | undefined
  /** When another node told this one of the group set. */
  #learnedAt: Millis = Number.NEGATIVE_INFINITY
  /** The group set that another node reported while this one had no `#members` to adopt it. */
  #reported: GroupSet | undefined
  /** The id of the group set that this node has abandoned. Its packets may still arrive. */
  #abandoned: string | undefined
  /** Cache of `holdsData`. Undefined until that is asked. */
  #holdsData: boolean | undefined
  #stopping: Stopping | undefined
  readonly #unsent = new Unsent()
  /** Messages that this node has sent to itself. `settle` handles them. */
  #ownMessages: GroupMessage[] = []
  readonly #queries = new RecentQueries()
  /** The peers that were already reported as belonging to another group set. */
  readonly #foreigners = new LruMap<NodeId, true>(100)
  /** Counts the seeds that were derived from the node's secret, so that each is different. */
  #drawn = 0
  #tickedAt: Millis = Number.NEGATIVE_INFINITY

  constructor({ mayExport = () => true, ...given }: OrderInit) {
    const init = { ...given, mayExport, counts: this.counts }
    const groupSet = (): GroupSet | undefined => this.#groupSet
    const creationFacts = (): CreationFacts => this.creationFacts
    this.#init = init
    this.#router = new Router({
      ...init,
      groupSet,
      creationFacts,
      missing: () => this.#creation.missing,
      send: this.#send
    })
    this.#requests = new ClientRequests({
      ...init,
      router: this.#router,
      groups: () => this.groups
    })
    this.#creation = new Creation({
      ...init,
      prng: createPrng(`${init.secret} creation`),
      creationFacts,
      journal: () => this.#members?.journal,
      send: (to, message) => this.#send(to, { ...message, group: 0, epoch: 0 }),
      create: () => this.#members?.create()
    })
    this.#indexServer = new IndexServer({ ...init, groups: () => this.#members, send: this.#send })
    this.#background = new Background(init.now)
    this.#allowances = new PeerAllowances(init.allowances ?? [])
    this.#witnesses = this.#newWitnesses()
    this.transport = new NodeTransport(this.#router, init.emit)
    this.#statusPoll = new StatusPoll({
      router: this.#router,
      groupSet,
      now: init.now,
      isTrusted: init.mayExport,
      positionOf: (group, epoch, index) => {
        const member = this.#members?.groupOf(group)
        if (member === undefined || this.#members?.epochOf(group) !== epoch) return undefined
        return new Positions(member, epoch, member.raft.log.last.index).of(index)
      }
    })
    this.watches = new Watches({ router: this.#router, groupSet, onChange: init.onChange })
    this.#open()
  }

  #newWitnesses(): Witnesses {
    return new Witnesses({
      ...this.#init,
      memberOf: (group) => this.#members?.groupOf(group)?.raft,
      mayBeCreator: (node) =>
        node === this.creationFacts.creator || this.#init.now() < this.#learnedAt + TRANSITION_MS,
      ask: (node, group) => this.#send(node, { type: 'find', group, epoch: 0, creates: false })
    })
  }

  /** Whether a client's write is on this node's disk, or is being written (disk/contents.ts). */
  get holdsData(): boolean {
    // The keys of all groups begin with G or H (disk/layout.ts).
    this.#holdsData ??= Iterator.from(this.#init.disk.scan({ after: 'G', before: 'I' })).some(
      storesData
    )
    return this.#holdsData
  }

  /** The number of groups, if this node knows of them. */
  get groups(): number | undefined {
    return this.#groupSet?.groups
  }

  /**
   * The number of groups in which this node has a member. The node should not leave the cluster
   * until this is 0.
   */
  get members(): number {
    return this.#members?.size ?? membersOn(this.#init.disk)
  }

  get leaderless(): number {
    return this.#members?.leaderless ?? 0
  }

  /**
   * The messages and webhooks that wait in the groups which this node leads, and the failed ones
   * that those groups keep as dead letters.
   */
  get backlog(): Omit<Backlog, 'oldest'> & { readonly failed: Record<DeadKind, number> } {
    const outboxes = this.#localGroups.flatMap(({ service }) => service?.outbox ?? [])
    const all = outboxes.flatMap(({ pending }) => pending.backlog ?? [])
    const kept = (kind: DeadKind): number =>
      outboxes.reduce((sum, { dead }) => sum + dead.counts[kind], 0)
    return {
      failed: { webhook: kept('webhook'), message: kept('message'), answer: kept('answer') },
      sends: all.reduce((sum, { sends }) => sum + sends, 0),
      oldestMs: Math.max(0, ...all.map(({ oldestMs }) => oldestMs))
    }
  }

  get condition(): Condition {
    return conditionOf(this.#localGroups, this.#init.options, this.#init.wall())
  }

  /** As in `condition`, but cheap enough to ask every second. */
  get storageUsed(): number {
    const storedBytes = this.#localGroups.reduce((sum, group) => sum + storedBytesOf(group), 0)
    return storedBytes / this.#init.options.storageBytes
  }

  get #localGroups(): Group[] {
    return Array.from(
      { length: this.groups ?? 0 },
      (_, group) => this.#members?.groupOf(group) ?? []
    ).flat()
  }

  // ── clients and operators ──

  /** A request of this node's client. Returns a function that cancels it. */
  request(...request: Parameters<ClientRequests['start']>): () => void {
    return this.#requests.start(...request)
  }

  /**
   * Asks the leader of a group a question (questions.ts), or the leaders of all groups about an
   * index.
   */
  ask<Asked extends Question>(
    question: Asked,
    done: (answer: AnswerTo<Asked> | Failure) => void
  ): void {
    this.#ask(question, done as (answer: object) => void)
  }

  #ask(question: Question, done: (answer: object) => void): void {
    const { result } = declarationOf(question.kind)
    if (question.kind === 'index') return this.#askAboutIndex(question.question, done)
    this.#router.ask(question, 'key' in question ? question.key : question.group, (outcome) =>
      done('kind' in outcome && outcome.kind === result ? outcome : failureOf(outcome))
    )
  }

  #askAboutIndex(question: AnyIndexQuestion, done: (answer: IndexAnswer | Failure) => void): void {
    if (this.groups === undefined) return done(NO_GROUPS)
    askAllGroups(this.#router, this.#indexServer, this.groups, question, (answer) =>
      done('all' in answer ? answer : failureOf(answer))
    )
  }

  /** Reports the state of the groups. There are none if they were never created. */
  statusPoll(done: (groups: readonly GroupView[]) => void): void {
    this.#statusPoll.begin(done)
  }

  /**
   * Creates the groups here if no node knows of any. Otherwise each group without a majority
   * continues from its longest log that can be found. `done` gets the groups in their state before
   * the recovery.
   * @param only recovers no other groups than these
   */
  recover(done: (groups: readonly GroupView[]) => void, only?: readonly number[]): void {
    const { self, mayExport } = this.#init
    this.#statusPoll.begin((groups) => {
      if (groups.length === 0) this.#members?.create()
      for (const { group, state, survivor, revision, era: found } of groups) {
        if (state !== 'lost' || only?.includes(group) === false) continue
        const epoch = epochAfter(
          Math.max(found, this.#router.epochOf(group)),
          sha256(this.#unique())
        )
        if (survivor !== undefined && revision > 0)
          this.#send(survivor, { type: 'recover', group, epoch })
        // No node has entries of the group, so it begins empty. A node does that only at its own
        // request (groups/local-groups.ts). An untrusted node must not do it at all, since the
        // members may merely be restarting.
        else if (mayExport(self)) this.#send(self, { type: 'recover', group, epoch })
      }
      done(groups)
    })
  }

  /**
   * Prepares the groups for this node's stop. `done` is called when the node may stop, with the
   * number of groups that it could not wait for.
   */
  stop(done: (left: number) => void): void {
    this.#stopping = new Stopping({
      ...this.#init,
      groups: () => this.#members,
      send: this.#send,
      done
    })
    this.#stopping.tick()
  }

  // ── inputs ──

  receive(from: NodeId, body: Uint8Array): void {
    const packet = decodePacket(body)
    if (packet === undefined) return this.counts.add('malformedNotes')
    const { groupSet, messages } = packet
    if (groupSet !== undefined) {
      if (groupSet.id === this.#abandoned) return
      if (this.#groupSet === undefined) this.#learnedAt = this.#init.now()
      if (this.#members === undefined) this.#reported ??= groupSet
      else this.#members.adopt(groupSet)
    }
    this.#noticeGroupSet()
    const bothHaveGroups = groupSet !== undefined && this.#groupSet !== undefined
    if (bothHaveGroups && groupSet.id !== this.#groupSet?.id) return this.#foreign(from)
    for (const message of messages)
      if (bothHaveGroups || needsNoGroupSet(message)) this.#take(from, message)
  }

  /**
   * A node has connected. It is told of the group set at once, because a node that knows of the
   * groups never helps to create a second set.
   */
  met(node: NodeId): void {
    this.#informed.take(node)
    if (this.#groupSet !== undefined) this.#send(node, GREETING)
    this.#members?.met(node)
  }

  /** A node has become a visiting node, and waits to be replaced. */
  leaves(node: NodeId): void {
    this.#members?.wake(node)
  }

  /** This node has stalled or recovered. Its groups unquiesce, so that their leaderships move. */
  wake(): void {
    this.#members?.wake(this.#init.self)
  }

  /** The connection to a node broke. */
  lost(node: NodeId): void {
    this.#members?.lost(node)
    this.#router.lost(node)
  }

  /** Messages to or from a node are queued behind other traffic on the connection. */
  delayed(node: NodeId, now: Millis): void {
    this.#router.delayed(node, now)
  }

  /** The write in flight is durable. */
  written(): void {
    const wasFounded = this.#groupSet !== undefined
    this.#router.written()
    this.#members?.journal.written()
    this.#noticeGroupSet()
    if (wasFounded || this.#groupSet === undefined) return
    for (const node of this.#init.electorate().nodes) if (node !== this.#init.self) this.met(node)
  }

  /**
   * The disk has refused a write. Raft cannot continue with a gap between memory and disk, so the
   * members behave as if the node had crashed.
   */
  unwritten(): void {
    this.counts.add('storesRefused')
    this.#router.unwritten()
    if (this.#members !== undefined) this.#close(this.#init.now() + REOPEN_MS)
  }

  /**
   * The node holds no data, and has joined another cluster. It forgets its groups, and leaves the
   * disk alone until `reopen`.
   */
  abandon(): void {
    this.#close(Number.POSITIVE_INFINITY)
    this.#creation.restart()
    this.#reported = undefined
    if (this.#groupSet === undefined) return
    this.#abandoned = this.#groupSet.id
    this.#groupSet = undefined
    this.#ownMessages = []
    this.#witnesses = this.#newWitnesses()
    this.#router.abandoned()
    this.#statusPoll.created()
  }

  /** The driver has removed all that this core had stored. */
  reopen(): void {
    this.#open()
  }

  #close(reopenAt: Millis): void {
    this.#members?.close()
    this.#members = undefined
    this.#reopenAt = reopenAt
  }

  deadline(): Deadline | undefined {
    const at = Math.min(
      this.#members?.deadline ?? this.#reopenAt,
      this.#stopping?.deadline ?? Number.POSITIVE_INFINITY,
      this.#router.deadline,
      this.#statusPoll.deadline,
      this.#indexServer.deadline,
      this.#background.deadline,
      this.#sweeps.deadline
    )
    if (at === Number.POSITIVE_INFINITY) return undefined
    // Work that a tick has left, or has caused, waits for the next millisecond, so that other
    // inputs get their turn.
    return { at: Math.max(Math.ceil(at), this.#tickedAt + 1), reason: 'ordered objects' }
  }

  tick(now: Millis): void {
    this.#tickedAt = now
    if (this.#members === undefined && now >= this.#reopenAt) this.#open()
    if (this.#members?.tick()) this.#unsent.urgeAll()
    this.#stopping?.tick()
    this.#router.tick()
    this.#statusPoll.tick()
    this.#indexServer.tick()
    this.#background.tick()
    this.#sweeps.tick(now)
    // The cores that get the tick after this one see what it has led to.
    this.flush()
  }

  /** Handles the messages that this node has sent to itself. Call it at the end of each step. */
  settle(): void {
    while (this.#ownMessages.length > 0) {
      const messages = this.#ownMessages
      this.#ownMessages = []
      for (const message of messages) this.#take(this.#init.self, message)
    }
  }

  /**
   * Calls `settle`, then emits the messages and the disk write that the inputs so far have led to.
   * The more inputs share one flush, the less each costs.
   */
  flush(): void {
    const { emit } = this.#init
    do {
      this.settle()
      this.#indexServer.flush()
      this.#members?.flush()
    } while (this.#ownMessages.length > 0)
    this.#unsent.takeUrgent(this.#sendPackets)
    const changes = this.#members?.journal.take()
    if (changes === undefined) return
    if (this.#holdsData === false) this.#holdsData = changes.some(storesData)
    emit({ type: 'order.write', changes })
  }

  // ── messages ──

  readonly #send = (to: NodeId, message: GroupMessage, mayWait = false): void => {
    if ((message.type === 'ask' || message.type === 'answer') && this.#isUnreadable(to, message))
      return
    if (to === this.#init.self) return void this.#ownMessages.push(message)
    this.#inform(to, mayWait)
    this.#unsent.add(to, message, mayWait)
  }

  readonly #sendPackets = (to: NodeId, messages: readonly GroupMessage[]): void => {
    const { emit } = this.#init
    for (const body of encodePackets({ groupSet: this.#groupSet, messages }))
      emit({ type: 'message.send', to, message: { type: 'ordered', id: 0, body } })
  }

  /**
   * Whether a query or an answer exceeds a limit of the decoder. If so, a failure is sent in its
   * place. Messages to this node itself are not checked, except for imports, whose content is
   * stored as it is.
   */
  #isUnreadable(to: NodeId, message: GroupMessageOf<'ask' | 'answer'>): boolean {
    const { group, epoch, origin, id } = message
    const isAsk = message.type === 'ask'
    if (to === this.#init.self && !(isAsk && declarationOf(message.query.kind).isImport))
      return false
    const why = whyUnreadable(message)
    if (why === undefined) return false
    const failure: Failure = isAsk
      ? { code: 'REQUEST_INVALID', message: `the request cannot be sent to its group: ${why}` }
      : {
          ...OUTCOME_UNKNOWN,
          message: `the request may have taken effect, but its answer cannot be sent: ${why}`
        }
    this.#send(isAsk ? origin : to, {
      type: 'answer',
      group,
      epoch,
      origin,
      id,
      result: failed(failure)
    })
    return true
  }

  /** Dispatches one message, from a peer or from this node itself, to the part that handles it. */
  #take(from: NodeId, message: GroupMessage): void {
    // Until the groups are founded, only messages for group 0 are taken.
    const isUnknownGroup = message.group >= (this.#groupSet?.groups ?? 1)
    if (isUnknownGroup) {
      if (message.type === 'find')
        this.#send(from, { type: 'found', group: message.group, epoch: 0 })
      return
    }
    if (message.type === 'answer') return this.#answered(from, message)
    if (message.type === 'allows') {
      this.#allowances.told(from, message.allowances)
      if (this.#allowances.differs(from)) this.#inform(from)
      return
    }
    if (message.type === 'found') {
      this.#witnesses.heard(message.group, from, message.status)
      this.#statusPoll.found(from, message)
    }
    if (this.#speaksForGroup(from, message) && !this.#believes(from, message.group)) {
      // The sender is not believed, so its message is dropped. The exception is a `find` from a
      // stray member, which the leader may need to dismiss. It is handled without its term, because
      // a later term would depose the leader.
      if (message.type !== 'find' || !message.stray?.term) return
      return this.#take(from, { ...message, stray: { ...message.stray, term: 0 } })
    }
    if (message.type === 'excused')
      return this.#stopping?.excused(from, message.group, message.term)
    if (message.type === 'invite' && this.#stopping !== undefined)
      return this.#stopping.tell(from, message.group, message.epoch)
    if (message.type === 'ask') return this.#asked(from, message)
    if (message.type === 'confirm' || message.type === 'confirmed')
      return this.#indexServer.receive(from, message)
    const isFounded = this.#groupSet !== undefined
    if (isAboutCreation(message))
      return isFounded ? this.met(from) : this.#creation.receive(from, message)
    this.#members?.receive(from, message)
    if (message.type === 'find' && message.creates && !isFounded) this.#creation.need(from)
    if (message.type !== 'found') return
    if (message.status?.leading !== undefined)
      this.#witnesses.led(message.group, from, message.status)
    this.#router.found(from, message)
  }

  /**
   * Whether the message could change this node's member, or the node to which it sends the queries
   * of its clients. Such a message counts only if its sender is believed (`#believes`).
   */
  #speaksForGroup(from: NodeId, message: GroupMessage): boolean {
    const { group, epoch } = message
    const raft = this.#members?.groupOf(group)?.raft
    // A recovery in a partition loses what the majority has written. So a member lets an untrusted
    // node start one only after OUTAGE_MS.
    if (message.type === 'recover') {
      const waitMs = raft === undefined ? this.#init.options.electionMs : OUTAGE_MS
      return (this.#members?.leaderlessMs(group) ?? 0) < waitMs
    }
    if (epoch > (this.#members?.epochOf(group) ?? epoch)) return true
    switch (message.type) {
      case 'raft':
        return message.to === raft?.id
      case 'dismiss':
        return message.member === raft?.id
      case 'find':
        // A former member in a later term refuses its dismissal, and so could never join again
        // unless the leader adopts that term. So an invited node is always heard. It gains no power
        // by that.
        if (this.#members?.groupOf(group)?.reconfiguration?.invites(from)) return false
        return (message.stray?.term ?? 0) > (raft?.term ?? Number.POSITIVE_INFINITY)
      case 'found':
        return message.status !== undefined
      default:
        return message.type === 'invite'
    }
  }

  #believes(node: NodeId, group: number): boolean {
    const { self, mayExport } = this.#init
    return node === self || mayExport(node) || this.#witnesses.believes(group, node)
  }

  /**
   * Tells a peer this node's allowances, once for each connection. Usually they travel with the
   * first other message.
   */
  #inform(node: NodeId, mayWait = false): void {
    const { self, allowances } = this.#init
    if (node === self || allowances === undefined || this.#informed.get(node)) return
    this.#informed.set(node, true)
    this.#unsent.add(node, { type: 'allows', group: 0, epoch: 0, allowances }, mayWait)
  }

  /**
   * Checks a query's sender and passes the query to the group's service. A follower forwards it to
   * the leader instead, unless it was forwarded already. Three nodes are involved:
   * - `from` sent this message, as the connection proves.
   * - `origin` is where the message claims to have begun.
   * - `sender` is the node that is held responsible: `origin` if the claim is believed, else
   *   `from`.
   *
   * Only a client's `request` from another node needs the last checks: that the message is not a
   * duplicate, and that its caller is genuine.
   */
  #asked(from: NodeId, message: GroupMessageOf<'ask'>): void {
    const { self, prove, mayExport, mayQuery = mayExport } = this.#init
    const { group: index, epoch, origin, id, query } = message
    const reply = (result: Result): void =>
      this.#send(from, { type: 'answer', group: index, epoch, origin, id, result })
    const group = this.#members?.groupAt(index, epoch)
    group?.raft.unquiesce()
    const leader = group?.raft.leaderId
    if (group?.service === undefined) {
      if (leader === undefined || from !== origin) reply(NOT_HERE)
      else this.#send(nodeOf(leader), message)
      return
    }
    const { isExport, changesSends } = declarationOf(query.kind)
    if ((isExport ?? changesSends) && !this.#mayBypass(from, origin, index, mayExport))
      return reply(failed(NOT_A_MEMBER))
    if (query.kind === 'index') {
      const mayRead = (other: number): boolean => this.#mayBypass(from, origin, other, mayQuery)
      return mayRead(index)
        ? this.#indexServer.ask(from, query, mayRead, reply)
        : reply(failed(NO_QUERIES))
    }
    // Only a member may pass a query on in the name of another node.
    const sender = from === origin || group.reconfiguration?.isMember(from) ? origin : from
    // A gateway speaks only for its own connections, and a node only for the outboxes of its own
    // groups.
    const maySpeak =
      'gateway' in query
        ? query.gateway === sender
        : query.kind !== 'deliver' || this.#mayDeliver(sender, query)
    if (!maySpeak) return reply(NOT_HERE)
    if (query.kind !== 'request' || from === self) return group.service.ask(query, reply, sender)
    if (!this.#queries.add(origin, id)) return
    // Only the reads of a private cluster name a calling object. Messages name theirs in a
    // delivery, which is checked above.
    const isVouched =
      query.caller.id === origin &&
      sender === origin &&
      // Only the leader itself ends a connection (rooms/rooms.ts).
      query.caller.connection?.event !== 'leave' &&
      (query.caller.object === undefined || mayExport(origin))
    const caller = isVouched ? prove(query.request, query.caller) : UNPROVEN
    // The node that has passed the request on may be at fault, so the origin is told to ask
    // elsewhere.
    if (caller === UNPROVEN && from !== origin) reply(NOT_HERE)
    else if ('code' in caller) reply(failed(caller))
    else group.service.ask(caller === query.caller ? query : { ...query, caller }, reply, sender)
  }

  /**
   * Whether a query may bypass the handlers. Members of the group may, and nodes for which
   * `hasRight` holds. If a member forwards the query, its origin has to be one of these.
   */
  #mayBypass(
    from: NodeId,
    origin: NodeId,
    group: number,
    hasRight: (node: NodeId) => boolean
  ): boolean {
    if (from === this.#init.self || (from === origin && hasRight(from))) return true
    const isMember = (node: NodeId): boolean =>
      this.#members?.groupOf(group)?.reconfiguration?.isMember(node) === true
    return isMember(from) ? isMember(origin) || hasRight(origin) : hasRight(from)
  }

  /**
   * Whether a node may deliver messages in the name of a group's objects. An untrusted node may
   * only if the senders belong to that group, and the node is or was a member of it.
   */
  #mayDeliver(node: NodeId, { group, letters }: Delivery): boolean {
    const { self, mayExport } = this.#init
    if (mayExport(node)) return true
    const groups = this.groups as number
    if (group >= groups || letters.some(({ from }) => groupOf(orderedKey(from), groups) !== group))
      return false
    return node === self || this.#witnesses.wasMember(group, node)
  }

  /** Hands an answer to the router. An answer to a forwarded query is passed on to its origin. */
  #answered(from: NodeId, message: GroupMessageOf<'answer'>): void {
    if (message.origin === this.#init.self) return this.#router.answered(from, message)
    // `groupOf` rather than `groupAt`: any node can send an answer, so the answer's epoch must not
    // make the member resign.
    const leader = this.#members?.groupOf(message.group)?.raft.leaderId
    if (leader !== undefined && nodeOf(leader) === from) this.#send(message.origin, message)
  }

  // ── the group set ──

  #noticeGroupSet(): void {
    const groupSet = this.#members?.groupSet
    if (this.#groupSet !== undefined || groupSet === undefined) return
    this.#groupSet = groupSet
    this.#router.created(groupSet)
    this.#statusPoll.created()
  }

  /**
   * A peer's groups belong to another group set. Nothing is merged: each set keeps its own objects.
   * The peer is greeted, so that it reports the mismatch too.
   */
  #foreign(peer: NodeId): void {
    if (this.#foreigners.get(peer)) return
    this.#foreigners.set(peer, true)
    this.#init.emit({ type: 'order.foreign', peer })
    this.#send(peer, GREETING)
  }

  #open(): void {
    const { secret, emit } = this.#init
    this.#members = new LocalGroups({
      ...this.#init,
      transport: this.transport,
      sweeps: this.#sweeps,
      indexing: {
        catalog: () => this.#init.indexes?.() ?? NO_CATALOG,
        background: this.#background,
        changed: (id) => this.#indexServer.changed(id),
        askAllGroups: (question, done) => this.#askAboutIndex(question, done)
      },
      prng: createPrng(`${secret} ${this.#drawn++}`),
      unique: () => this.#unique(),
      send: this.#send,
      allowances: this.#allowances,
      inform: (node) => this.#inform(node),
      led: (group, epoch, term, leader) => this.#router.led(group, epoch, term, leader),
      seek: (group, stray) => this.#router.find(group, { creates: false, stray }),
      damaged: (group, unreadable) => emit({ type: 'order.damaged', group, unreadable })
    })
    const known = this.#groupSet ?? this.#reported
    if (known !== undefined) this.#members.adopt(known)
    this.#noticeGroupSet()
  }

  #unique(): string {
    return `${this.#init.secret} seat ${this.#drawn++}`
  }
}

/**
 * A message that is sent only for its packet, since every packet carries the group set. It
 * dismisses a member that cannot exist, so the receiver ignores the message itself.
 */
const GREETING: GroupMessage = {
  type: 'dismiss',
  group: 0,
  epoch: 0,
  member: `${'0'.repeat(NONCE_DIGITS)}-`,
  term: 0
}

function isAboutCreation(
  message: GroupMessage
): message is GroupMessageOf<'claim' | 'pledge' | 'release'> {
  return message.type === 'claim' || message.type === 'pledge' || message.type === 'release'
}

/**
 * Whether the message is handled although its sender or this node knows of no groups. A `found` is
 * handled only if it says that its sender knows nothing.
 */
function needsNoGroupSet(message: GroupMessage): boolean {
  if (message.type === 'found') return message.status === undefined && message.epoch === 0
  return message.type === 'find' || message.type === 'allows' || isAboutCreation(message)
}

const NO_CATALOG: IndexCatalog = { revision: 0, indexes: new Map() }

const NO_GROUPS: Failure = {
  code: 'NO_MAJORITY',
  message: 'this node has not heard of the groups of ordered objects yet. Nothing was done'
}

const UNPROVEN: Failure = {
  code: 'CALLER_UNPROVEN',
  message: 'the request names another caller than the node that sent it'
}

const NO_QUERIES: Failure = {
  code: 'NOT_A_HOME',
  message:
    'the leader of a group shows its indexes only to the members, and to the nodes that its --allow-query names'
}

const NOT_A_MEMBER: Failure = {
  code: 'NOT_A_HOME',
  message:
    'the leader of a group lists its objects and changes its sends only for the members, unless it is started with --allow-export'
}
