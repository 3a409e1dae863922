// Serves the ordered objects of a Raft group for one term of its leader. This file connects the
// parts that do the work, and hands each query, tick and heartbeat to the right one. A client's
// request takes this way:
//
//   deduplicator.ts    answers a retry from its receipt, or begins an event (run.ts). Timers,
//                      messages and rooms begin events too
//   event-reader.ts    reads the object. packages/dht/objects then runs its handlers, as it does
//                      for all objects
//   event-drafter.ts   checks their changes
//   event-logger.ts    puts those into a log entry, and responds when that is committed
//
// A "cut" is a consistent snapshot of all groups, for an export or a backup. Taking one pauses the
// group's messages, and so does an import (consistent-snapshots.ts).
//
// Invariants:
//   1. An event ends as soon as its changes are in an entry, so the object's next event does not
//      wait for the commit. Only its response does. If the term (term.ts) ends before the commit,
//      the client's node asks the next leader.
//   2. Several calls can add their changes to one log entry, the open entry (open-entry.ts). The
//      store's view does not show those changes yet. So `store.seal` appends that entry before any
//      other kind of query, any tick and any heartbeat.

import type { Millis } from '@halley/basics'
import { type ClientResponse, type Failure, type NodeId, withoutSends } from '@halley/model'
import { GroupIndexes, type IndexParts } from '../indexes/group-indexes.ts'
import { Inbox } from '../outbox/inbox.ts'
import { Outbox } from '../outbox/outbox.ts'
import type { OutboxParts } from '../outbox/parts.ts'
import type { NodeTransport } from '../outbox/transport.ts'
import { failed, isRoomQuery, NOT_HERE, type Query, type Result } from '../questions.ts'
import { Rooms } from '../rooms/rooms.ts'
import { ConsistentSnapshots } from './consistent-snapshots.ts'
import { Deduplicator } from './deduplicator.ts'
import { EventDrafter } from './event-drafter.ts'
import { EventLogger } from './event-logger.ts'
import { EventReader } from './event-reader.ts'
import { answerOperator, type OperatorKind, type OperatorParts } from './operators.ts'
import type { EventParts, ServiceParts } from './parts.ts'
import { Receipts } from './receipts.ts'
import { type Requester, Requesters } from './requesters.ts'
import { RowPages } from './row-pages.ts'
import { type EventRequest, mayShareEntry, type OrderedEvent, Run, type RunSteps } from './run.ts'
import { Store } from './store.ts'
import type { Sweeps } from './sweeps.ts'
import { BACKLOG_FULL, ELSEWHERE, Term, type TermParts } from './term.ts'
import { Timers } from './timers.ts'
import { Watches } from './watches.ts'

export interface ServiceInit extends TermParts {
  readonly transport: NodeTransport
  readonly indexing: IndexParts
  readonly sweeps: Sweeps
  /** Has the objects core run an event. */
  readonly run: (event: OrderedEvent) => void
}

export class Service {
  readonly indexes: GroupIndexes
  readonly outbox: Outbox
  readonly rooms: Rooms
  readonly #init: ServiceInit
  readonly #term: Term
  readonly #requesters: Requesters
  readonly #store: Store
  readonly #receipts: Receipts
  readonly #rowPages: RowPages
  readonly #operatorParts: OperatorParts
  readonly #cuts: ConsistentSnapshots
  readonly #timers: Timers
  readonly #inbox: Inbox
  readonly #watches: Watches
  readonly #deduplicator: Deduplicator
  readonly #reader: EventReader
  readonly #drafter: EventDrafter
  readonly #logger: EventLogger
  readonly #steps: RunSteps = {
    begin: (run) => this.#init.run(run),
    read: (run) => this.#reader.read(run),
    commit: (run, commit) => this.#drafter.draft(run, commit),
    end: (run, response) => this.#end(run, this.#withOutbox(run.request, response))
  }

  constructor(init: ServiceInit) {
    this.#init = init
    this.#term = new Term(init)
    this.#requesters = new Requesters(init.leader)
    this.#store = this.#createStore()
    const parts: ServiceParts = {
      ...init,
      term: this.#term,
      store: this.#store,
      requesters: this.#requesters
    }
    this.#watches = new Watches(parts)
    this.#cuts = new ConsistentSnapshots(this.#store, (task) =>
      init.leader.afterCommit(() => {
        task()
        init.touched()
      })
    )
    this.indexes = new GroupIndexes({
      ...init,
      store: this.#store,
      hasRoom: () => this.#hasCapacity
    })
    this.#rowPages = new RowPages(this.#store)
    this.#receipts = new Receipts(this.#store, init)
    this.#timers = new Timers(this.#store, (key) =>
      new Run(this.#steps, { op: 'tick', key, on: 'primary' }, { id: init.self }).begin()
    )
    const outboxParts = this.#outboxParts()
    this.outbox = new Outbox(outboxParts)
    this.#inbox = new Inbox(outboxParts)
    this.#operatorParts = {
      ...init,
      store: this.#store,
      cuts: this.#cuts,
      outbox: this.outbox,
      rowPages: this.#rowPages,
      diskFailure: () => this.#term.diskFailure([], false)
    }
    this.rooms = this.#createRooms()

    const eventParts: EventParts = {
      ...parts,
      receipts: this.#receipts,
      indexes: this.indexes,
      outbox: this.outbox,
      transport: init.transport,
      rooms: this.rooms,
      cuts: this.#cuts
    }
    this.#deduplicator = new Deduplicator(eventParts, this.#steps)
    this.#reader = new EventReader(eventParts)
    this.#drafter = new EventDrafter(eventParts, this.#reader)
    this.#logger = new EventLogger(eventParts, this.#drafter)
  }

  /**
   * The store tells the other parts of each change, so that they can add to its entry or act on it.
   */
  #createStore(): Store {
    return new Store({
      ...this.#init,
      diskFailure: (changes, shrinks) => this.#term.diskFailure(changes, shrinks),
      recorded: () => this.#receipts.changes(),
      changing: (version, changes) => this.#rowPages.changing(version, changes),
      replaced: (key, before, after) => this.rooms.replaced(key, before, after),
      preserve: (changes) => this.#cuts.preserve(changes),
      index: (changes, change) => this.indexes.update(changes, change),
      changed: (key, dueAt) => {
        if (dueAt !== undefined) this.#timers.expect(dueAt)
        this.#watches.changed(key)
      }
    })
  }

  #outboxParts(): OutboxParts {
    return {
      ...this.#init,
      store: this.#store,
      isOver: () => this.#term.isOver,
      isPaused: () => this.#cuts.isPaused,
      begin: (outboxEvent) => {
        const run = new Run(this.#steps, outboxEvent.request, outboxEvent.caller)
        run.outboxEvent = outboxEvent
        run.whenEnded(outboxEvent.ended)
        run.begin()
      }
    }
  }

  #createRooms(): Rooms {
    return new Rooms({
      ...this.#init,
      store: this.#store,
      hasRoom: () => this.#hasCapacity && !this.#cuts.isPaused,
      run: (request, caller, ended) => {
        const run = new Run(this.#steps, request, caller)
        run.ended = ended
        run.begin()
      }
    })
  }

  // ── the state of the service ──

  get isServing(): boolean {
    return this.#term.state === 'leading' && this.#store.clock.isKnown
  }

  /**
   * Like `isServing`, but it looks at the clocks only if the index has instances with lifetimes. A
   * query asks this of every group.
   */
  servesIndex(id: string): boolean {
    return this.indexes.slotOf(id)?.totals.expiring
      ? this.isServing
      : this.#term.state === 'leading'
  }

  /**
   * Whether the leader serves, and its backlog of uncommitted entries and held responses allows
   * more.
   */
  get #hasCapacity(): boolean {
    return this.isServing && !this.#term.isBacklogFull
  }

  /** When `tick` is due. */
  get deadline(): Millis {
    const { deadline } = this.indexes.claims
    if (!this.#hasCapacity || this.#cuts.isPaused) return deadline
    return Math.min(
      deadline,
      this.#init.now() + Math.max(0, this.#timers.dueIn),
      this.outbox.deadline
    )
  }

  /**
   * Whether the group can do without frequent heartbeats. Watches, consistent snapshots (cuts) and
   * receipts need them to expire in time. A timer or a send needs them so that a dead leader is
   * replaced before it is due.
   */
  get mayQuiesce(): boolean {
    return (
      this.#requesters.size + this.outbox.pending.entries.size + this.#cuts.size === 0 &&
      this.#store.clock.isKnown &&
      !this.#receipts.areMany &&
      this.rooms.isIdle &&
      this.#timers.dueIn > 2 * this.#init.options.restMs
    )
  }

  /** A checkpoint is durable. */
  applied(): void {
    this.#store.view.applied()
  }

  /** The term is over. */
  close(): void {
    this.#term.end()
    this.indexes.close()
    this.outbox.close()
    this.#requesters.redirectAll()
  }

  // ── queries ──

  /** The value under a key of the state. */
  read(key: string): Uint8Array | undefined {
    return this.#store.view.read(key)
  }

  ask(
    query: Exclude<Query, Query<'index'>>,
    reply: (result: Result) => void,
    sender: NodeId
  ): void {
    if (!this.isServing) return reply(NOT_HERE)
    const requester = this.#requesters.add(reply)
    if (query.kind === 'request') this.#serveRequest(requester, query)
    else this.#serveOther(requester, query, sender)
  }

  #serveRequest(requester: Requester, { request, caller }: Query<'request'>): void {
    if (!this.#hasCapacity) return this.#requesters.fail(requester, BACKLOG_FULL)
    if (caller.connection?.event === 'join') this.rooms.joining(request.key, caller.connection.id)
    this.#deduplicator.submit(requester, request, caller)
  }

  #serveOther(
    requester: Requester,
    query: Exclude<Query, Query<'index' | 'request'>>,
    sender: NodeId
  ): void {
    this.#store.seal()
    if (query.kind === 'watch') return this.#watches.add(requester, query.key, query.revision)
    if (isRoomQuery(query)) {
      this.rooms.ask(query, (result) =>
        this.#requesters.answer(requester, 'code' in result ? failed(result) : result)
      )
      return
    }
    if (!this.#hasCapacity) return this.#requesters.fail(requester, BACKLOG_FULL)
    if (query.kind === 'deliver') this.#serveDelivery(requester, query)
    else this.#serveOperator(requester, query, sender)
  }

  #serveDelivery(requester: Requester, query: Query<'deliver'>): void {
    // Deliveries are refused during an import. A message that was sent before the import paused the
    // groups may be one that the import is about to undo.
    if (this.#cuts.isImporting) return this.#requesters.fail(requester, BACKLOG_FULL)
    this.#inbox.receive(query, (delivered) =>
      this.#requesters.confirm(requester, { kind: 'delivered', ...delivered })
    )
  }

  #serveOperator(requester: Requester, query: Query<OperatorKind>, sender: NodeId): void {
    const result = this.#term.readOrRetire(() =>
      answerOperator(query, this.#operatorParts, this.#term.asStranger(sender))
    )
    if ('code' in result) this.#requesters.fail(requester, result)
    else this.#requesters.confirm(requester, result)
  }

  // ── the end of an event ──

  /** Logs or discards the event, and then lets everything continue that has waited for it. */
  #end(run: Run, response: ClientResponse | undefined): void {
    if (this.#term.isOver) return
    const { request, requester, draft, waiting } = run
    if (!mayShareEntry(run, this.#cuts)) this.#store.seal()
    this.#deduplicator.ended(run)
    const failure = this.#reasonToDiscard(run, response)
    if (failure !== undefined) this.#requesters.fail(requester, failure)
    else this.#logger.log(run, response)
    if (run.claim !== undefined) this.indexes.claims.release(run.claim)
    if (request.op === 'tick') this.#timers.ended(request.key, draft !== undefined)
    run.ended?.(failure === undefined ? response : undefined)
    this.#init.touched()
    for (const resume of waiting) resume()
  }

  /** A discarded event leaves nothing in the log, not even a receipt. */
  #reasonToDiscard(run: Run, response: ClientResponse | undefined): Failure | undefined {
    if (response?.ok === false && this.#term.isForNextLeader(response.failure)) return ELSEWHERE
    // An event with a draft has passed the remaining checks already.
    if (run.draft !== undefined) return undefined
    return run.refusal ?? this.#reader.attachmentFailure(run, run.request.key)
  }

  /** Adds the object's pending sends to the response of an `inspect`. */
  #withOutbox(
    { key }: EventRequest,
    response: ClientResponse | undefined
  ): ClientResponse | undefined {
    if (!response?.ok || response.op !== 'inspect') return response
    const outbox = this.outbox.pending.summaryOf(key)
    if (outbox === undefined) return response
    return { ...response, outbox: response.hidesSends ? withoutSends(outbox) : outbox }
  }

  // ── background work ──

  /** Runs what is due at the `deadline`. */
  tick(): void {
    this.#store.seal()
    this.indexes.claims.tick()
    // A pause stops timers as well as the outbox. During an import, the messages that a timer sends
    // would overtake its object's imported ones.
    if (this.#cuts.isPaused) return
    if (this.#hasCapacity) this.#timers.run()
    if (this.#hasCapacity) this.outbox.tick()
  }

  /** Removes what has expired. It is called with each heartbeat of the leader. */
  beat(): void {
    this.#store.seal()
    this.#watches.expire()
    for (const sweep of this.#sweeps) this.#init.sweeps.add(sweep)
    if (this.#hasCapacity && this.#cuts.size === 0) this.outbox.dead.sweep()
    if (this.#hasCapacity) this.indexes.follow()
    this.#rowPages.sweep()
    this.rooms.beat()
  }

  readonly #sweeps = [
    () => this.#receipts.sweep(),
    () => this.#cuts.sweep(),
    // Garbage is not removed during a consistent snapshot, which would have to save all of it.
    () => (this.#cuts.size === 0 ? this.#store.sweep() : 0)
  ].map((sweep) => (): number => {
    if (!this.#hasCapacity) return 0
    this.#store.seal()
    return sweep()
  })
}
