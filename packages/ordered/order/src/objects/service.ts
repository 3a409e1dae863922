// Serves the ordered objects of a Raft group for one term of its leader. packages/dht/objects runs their handlers, as it does for all objects;
// this file gives it the object to read and takes its changes.
//
//   request ──► has a receipt ──────────────────────────────────────────────► held ──► answered
//      └──► waits for an earlier attempt, or for its predecessor               ▲
//      └──► event: read ──► handlers ──► changes and receipt: one entry ───────┤ until the entry is committed
//                              └──► nothing to write ──────────────────────────┘ until a majority has confirmed the leader
//
// The event ends as soon as its changes are in an entry, so the object's next event does not wait for the commit. Its response and its later
// replies do wait. If the term ends before, they are dropped, and the client's node asks the next leader. A receipt is the stored response to
// a request, for its retries (receipts.ts).
//
//   run           what this file keeps about one event (run.ts). Its `draft` is the change to the object, checked but not yet logged
//   identified    of a request that can be recognised when it is retried. It has `names`, and may name a predecessor that has to run first
//   open entry    the next log entry, which calls `join` until `seal` appends it. Until then the store's view lacks their changes (open-entry.ts)
//   claim         a lock on the unique keys that an event gives its instance. The commit waits while all groups are asked (../indexes/claims.ts)
//   born          the id of an object's life, under which its rows are stored. An import takes that of the hidden object with its `staged` rows (imports.ts)
//   rerun         a retry whose first attempt had no effect, and whose response was not kept. It runs again, and must have no effect either
//   room          free capacity in `#hasRoom` and `roomFailure`. In `rooms`, `run.room` and `#commitWithRoom`, an instance with connections (../rooms)

import {
  type Attachments,
  type Caller,
  type ClientRequest,
  type ClientResponse,
  type Commit,
  type Content,
  type Failure,
  isGetOrCall,
  type Key,
  type Millis,
  mayTakeEffect,
  type NodeId,
  type ObjectRecord,
  OUT_OF_TURN,
  OUTCOME_UNKNOWN,
  type ReadObject,
  type Sending,
  type Sibling,
  TransitMap
} from '@halley/model'
import type { Change } from '../disk/journal.ts'
import { Damaged, unlessDamaged } from '../disk/layout.ts'
import { covers, type NewKeys } from '../indexes/claims.ts'
import { GroupIndexes, type IndexParts } from '../indexes/group-indexes.ts'
import { Inbox } from '../outbox/inbox.ts'
import { Outbox } from '../outbox/outbox.ts'
import type { OutboxParts } from '../outbox/parts.ts'
import type { NodeTransport } from '../outbox/transport.ts'
import { failed, isRoomQuery, NOT_HERE, POLL_MS, type Query, type Result } from '../questions.ts'
import { type EntrySize, eventRoom, isWithin } from '../raft/entry-size.ts'
import { allVoters, type MemberId, type Members, nodeOf } from '../raft/members.ts'
import { Rooms } from '../rooms/rooms.ts'
import type { LeaderParts } from '../shared-parts.ts'
import { ConsistentSnapshots } from './consistent-snapshots.ts'
import { EventAttachments } from './event-attachments.ts'
import { ANSWER } from './format.ts'
import { stagedFor } from './imports.ts'
import { answerOperator, type OperatorKind, type OperatorParts } from './operators.ts'
import { type IdentifiedRequest, identify, isNotKept, NO_ROOM, Receipts } from './receipts.ts'
import { RowPages } from './row-pages.ts'
import {
  type EventRequest,
  type OrderedEvent,
  type Postponed,
  type Requester,
  Run,
  type RunSteps,
  type Written
} from './run.ts'
import { type Draft, Store } from './store.ts'
import { Timers } from './timers.ts'

export interface ServiceInit extends LeaderParts {
  readonly transport: NodeTransport
  readonly indexing: IndexParts
  /** Has the objects core run an event. */
  readonly run: (event: OrderedEvent) => void
  /** An event has failed with this code. Returns whether a member with higher limits will take over. */
  readonly refused: (code: string) => boolean
}

interface Voters extends Pick<ReadObject, 'quorum' | 'list'> {
  readonly members: Members
}

const NO_COPIES: ReadObject['answers'] = new Map()

/** Responses and uncommitted bytes beyond which requests are refused. They pile up while the majority is slow or out of reach. */
const HELD_ANSWERS = 2_000
const UNCOMMITTED_BYTES = 16 * 1024 * 1024

/** Watches that wait. Further ones get no response, so that their nodes read the object every few seconds. */
const POLLS = 20_000

export class Service {
  readonly indexes: GroupIndexes
  readonly outbox: Outbox
  readonly rooms: Rooms
  readonly #init: ServiceInit
  readonly #store: Store
  readonly #receipts: Receipts
  readonly #rowPages: RowPages
  readonly #operatorParts: OperatorParts
  readonly #cuts: ConsistentSnapshots
  readonly #timers: Timers
  readonly #inbox: Inbox
  /** The queries that have no answer yet, and the identified requests in progress under each of their names. */
  readonly #askers = new TransitMap<number, Requester>()
  readonly #byName = new TransitMap<string, Run>()
  /** Attempts whose response is recorded, and waits for the majority, by the names of their request. */
  readonly #repeats = new Map<
    string,
    { readonly requester: Requester; readonly response: ClientResponse }[]
  >()
  readonly #polls = new Map<Key, { readonly until: Millis; readonly askers: Requester[] }>()
  readonly #source = (version: Sibling | undefined): Attachments | undefined =>
    this.#isOver ? undefined : this.#store.attachmentsOf(version)
  #lastVoters: Voters | undefined
  #isOver = false
  #asked = 0
  readonly #steps: RunSteps = {
    read: (run) => this.#read(run),
    commit: (run, commit) => this.#commitWithRoom(run, commit),
    end: (run, response) => this.#end(run, this.#withOutbox(run.request, response))
  }

  constructor(init: ServiceInit) {
    this.#init = init
    this.#store = new Store({
      ...init,
      diskFailure: (changes, shrinks) => this.#diskFailure(changes, shrinks),
      recorded: () => this.#receipts.changes(),
      changing: (version, changes) => this.#rowPages.changing(version, changes),
      replaced: (key, before, after) => this.rooms.replaced(key, before, after),
      preserve: (changes) => this.#cuts.preserve(changes),
      index: (changes, change) => this.indexes.update(changes, change),
      changed: (key, dueAt) => {
        if (dueAt !== undefined) this.#timers.expect(dueAt)
        if (this.#polls.size > 0) this.#notify(key)
      }
    })
    this.#cuts = new ConsistentSnapshots(this.#store, (task) =>
      init.leader.afterCommit(() => {
        task()
        init.touched()
      })
    )
    this.indexes = new GroupIndexes({ ...init, store: this.#store, hasRoom: () => this.#hasRoom })
    this.#rowPages = new RowPages(this.#store)
    this.#receipts = new Receipts(this.#store, init)
    this.#timers = new Timers(this.#store, (key) =>
      this.#begin(new Run(this.#steps, { op: 'tick', key, on: 'primary' }, { id: init.self }))
    )
    const parts: OutboxParts = {
      ...init,
      store: this.#store,
      isOver: () => this.#isOver,
      isPaused: () => this.#cuts.isPaused,
      begin: (outboxEvent) => {
        const run = new Run(this.#steps, outboxEvent.request, outboxEvent.caller)
        run.outboxEvent = outboxEvent
        run.whenEnded(outboxEvent.ended)
        this.#begin(run)
      }
    }
    this.outbox = new Outbox(parts)
    this.#inbox = new Inbox(parts)
    this.#operatorParts = {
      ...init,
      store: this.#store,
      cuts: this.#cuts,
      outbox: this.outbox,
      rowPages: this.#rowPages,
      diskFailure: () => this.#diskFailure([], false)
    }
    this.rooms = new Rooms({
      ...init,
      store: this.#store,
      hasRoom: () => this.#hasRoom && !this.#cuts.isPaused,
      run: (request, caller, ended) => {
        const run = new Run(this.#steps, request, caller)
        run.ended = ended
        this.#begin(run)
      }
    })
  }

  get isServing(): boolean {
    return this.#isLeading && this.#store.clock.isKnown
  }

  /** Like `isServing`, but it looks at the clocks only if the index has instances with lifetimes. A query asks this of every group. */
  servesIndex(id: string): boolean {
    return this.indexes.slotOf(id)?.totals.expiring ? this.isServing : this.#isLeading
  }

  get #isLeading(): boolean {
    const { members, isHandingOver } = this.#init.leader
    return !this.#isOver && !isHandingOver && members.isForming !== true
  }

  /** When `tick` is due. */
  get deadline(): Millis {
    const { deadline } = this.indexes.claims
    if (!this.#hasRoom || this.#cuts.isPaused) return deadline
    return Math.min(deadline, this.#init.now() + Math.max(0, this.#timers.dueIn), this.outbox.deadline)
  }

  /**
   * Whether the group can do without frequent heartbeats. Watches, consistent snapshots (cuts) and receipts need them to expire in time.
   * A timer or a send needs them so that a dead leader is replaced before it is due.
   */
  get mayQuiesce(): boolean {
    return (
      this.#askers.size + this.outbox.pending.entries.size + this.#cuts.size === 0 &&
      this.#store.clock.isKnown &&
      !this.#receipts.areMany &&
      this.rooms.isIdle &&
      this.#timers.dueIn > 2 * this.#init.options.restMs
    )
  }

  /** The value under a key of the state. */
  read(key: string): Uint8Array | undefined {
    return this.#store.view.read(key)
  }

  ask(query: Exclude<Query, Query<'index'>>, reply: (result: Result) => void, sender: NodeId): void {
    if (!this.isServing) return reply(NOT_HERE)
    const requester = { id: this.#asked++ % 2 ** 30, reply, isLogged: false }
    this.#askers.set(requester.id, requester)
    if (query.kind !== 'request') return this.#askOther(requester, query, sender)
    if (!this.#hasRoom) return this.#answer(requester, failed(BUSY))
    const { request, caller } = query
    if (caller.connection?.event === 'join') this.rooms.joining(request.key, caller.connection.id)
    this.#admit(requester, request, caller)
  }

  #askOther(requester: Requester, query: Exclude<Query, Query<'index' | 'request'>>, sender: NodeId): void {
    this.#store.seal()
    if (query.kind === 'watch') this.#poll(requester, query.key, query.revision)
    else if (isRoomQuery(query))
      this.rooms.ask(query, (result) => this.#answer(requester, 'code' in result ? failed(result) : result))
    // An import refuses deliveries: a message that left before its pause may be one that the import is about to take back.
    else if (!this.#hasRoom || (query.kind === 'deliver' && this.#cuts.isImporting))
      this.#answer(requester, failed(BUSY))
    else if (query.kind === 'deliver')
      this.#inbox.receive(query, (delivered) => this.#confirm(requester, { kind: 'delivered', ...delivered }))
    else this.#serveOperator(requester, query, sender)
  }

  tick(): void {
    this.#store.seal()
    this.indexes.claims.tick()
    // Timers wait too. What they send would overtake the imported messages of their objects.
    if (this.#cuts.isPaused) return
    if (this.#hasRoom) this.#timers.run()
    if (this.#hasRoom) this.outbox.tick()
  }

  beat(): void {
    this.#store.seal()
    for (const [key, { until }] of this.#polls) {
      if (until > this.#init.now()) break
      this.#notify(key)
    }
    this.#sweep(() => this.#receipts.sweep())
    this.#sweep(() => this.#cuts.sweep())
    // Garbage is not removed during a consistent snapshot, which would have to save all of it.
    this.#sweep(() => this.#cuts.size === 0 && this.#store.sweep())
    if (this.#hasRoom && this.#cuts.size === 0) this.outbox.dead.sweep()
    if (this.#hasRoom) this.indexes.follow()
    this.#rowPages.sweep()
    this.rooms.beat()
  }

  /** @param step appends one entry of removals, and returns whether more may be left */
  #sweep(step: () => boolean): void {
    for (let left = SWEEPS; left > 0 && this.#hasRoom; left--) if (!step()) return
  }

  /** A checkpoint is durable. */
  applied(): void {
    this.#store.view.applied()
  }

  /** The term is over. */
  close(): void {
    this.#isOver = true
    this.indexes.close()
    this.outbox.close()
    for (const requester of [...this.#askers.values()]) this.#redirect(requester)
  }

  /** Whether the leader serves, and its backlog of uncommitted entries and held responses allows more. */
  get #hasRoom(): boolean {
    const { leader, log } = this.#init
    const { commit, held } = leader
    const last = log.last.index
    const isFull =
      Math.max(held, last - commit) >= HELD_ANSWERS || log.bytesBetween(commit, last) >= UNCOMMITTED_BYTES
    return this.isServing && !isFull
  }

  /** Full disks take only what shrinks the data, so that they keep room for deletions. */
  #diskFailure(changes: readonly Change[], shrinks: boolean): Failure | undefined {
    const { leader, journal, counts } = this.#init
    if (shrinks ? journal.fits(changes) : leader.hasRoomFor(changes)) return undefined
    counts.add('storesRefused')
    return leader.yieldToRoom() ? ELSEWHERE : DISK_FULL
  }

  // ── requests ──

  #admit(requester: Requester, request: ClientRequest, caller: Caller): void {
    const { attempt } = caller
    const identified =
      attempt !== undefined && mayTakeEffect(request) ? identify(request, caller, attempt) : undefined
    const run = new Run(this.#steps, request, caller)
    run.requester = requester
    run.identified = identified
    if (identified === undefined) return this.#begin(run)
    let earlier: Run | undefined
    for (const name of identified.names) earlier ??= this.#byName.get(name)
    if (earlier !== undefined) return this.#admitAfter(earlier, requester, request, caller)
    let response: ClientResponse | undefined
    try {
      response = this.#receipts.find(identified)
    } catch (error) {
      return this.#fail(requester, this.#retireFor(error))
    }
    if (response !== undefined && isNotKept(response)) run.isRerun = true
    else if (response !== undefined) return this.#repeat(requester, identified, response)
    const predecessor = identified.after === undefined ? undefined : this.#byName.get(identified.after)
    if (predecessor !== undefined && predecessor.waiting.length >= WAITING_ATTEMPTS)
      return this.#answer(requester, failed(REPEATED))
    for (const name of identified.names) this.#byName.set(name, run)
    if (predecessor === undefined || isAheadOf(predecessor, request)) this.#beginIdentified(run, identified)
    else predecessor.whenEnded(() => this.#beginIdentified(run, identified))
  }

  /** An earlier attempt at the request is in progress. */
  #admitAfter(earlier: Run, requester: Requester, request: ClientRequest, caller: Caller): void {
    if (earlier.waiting.length >= WAITING_ATTEMPTS) return this.#answer(requester, failed(REPEATED))
    earlier.whenEnded(() => {
      // The earlier attempt gave up on a unique key. If this one waited as long, its client would time out without learning that nothing was done.
      if (earlier.claim?.failure?.code === 'BUSY') this.#fail(requester, earlier.claim.failure)
      else this.#admit(requester, request, caller)
    })
  }

  /**
   * Answers a retry from its receipt, once the leadership is confirmed. While the majority is slow, each gateway that the client has tried sends the
   * request again and again. These attempts share one place among the held responses, or a few hundred requests would fill them all.
   */
  #repeat(requester: Requester, { names }: IdentifiedRequest, response: ClientResponse): void {
    // The outcome is part of the name: an attempt that was too old to run may be followed by one that has run, and whose entry comes later.
    const name = JSON.stringify([names, response.ok || response.failure.code])
    const repeats = this.#repeats.get(name) ?? []
    if (repeats.length >= WAITING_ATTEMPTS) return this.#answer(requester, failed(REPEATED))
    this.#init.counts.add('orderedRepeats')
    if (repeats.push({ requester, response }) > 1) return
    this.#repeats.set(name, repeats)
    this.#init.leader.afterConfirmation(() => {
      this.#repeats.delete(name)
      for (const { requester, response } of repeats)
        this.#answer(requester, { kind: 'response', response, isRecorded: true })
    })
  }

  #beginIdentified(run: Run, { request, attempt: { ttlMs } }: IdentifiedRequest): void {
    // The origin's clock may differ from the group's.
    if (request.op === 'put' && 'expiresAt' in request && ttlMs !== undefined)
      run.request = { ...request, expiresAt: this.#store.time + ttlMs }
    this.#begin(run)
  }

  #begin(run: Run): void {
    run.hasBegun = true
    this.#init.run(run)
  }

  /** Refuses a request whose predecessor has not run. The predecessor need not be committed: its changes come first in the log. */
  #turnFailure({ identified }: Run): Failure | undefined {
    if (identified?.after === undefined || this.#isOver) return undefined
    try {
      return this.#receipts.isInTurn(identified) ? undefined : OUT_OF_TURN
    } catch (error) {
      return this.#retireFor(error)
    }
  }

  #load(request: EventRequest): Sibling | undefined | Failure {
    if (this.#isOver) return ELSEWHERE
    try {
      return this.#store.load(request.key)
    } catch (error) {
      const failure = this.#retireFor(error)
      // An import is the way to bring back an object of which no member has a copy.
      if (failure !== DAMAGED || !('restored' in request)) return failure
      this.indexes.replacing(request.key)
      return undefined
    }
  }

  #read(run: Run): ReadObject | Failure {
    const { request } = run
    run.refusal = this.#turnFailure(run)
    if (run.refusal !== undefined) return run.refusal
    // Loading decides whether the object has expired, so the event's time must not be later.
    const at = this.#store.time
    const version = this.#load(request)
    if (isFailure(version)) return version
    const { quorum, list } = this.#voters
    const record = this.#store.recordOf(version)
    const answers = request.op === 'inspect' ? this.#copiesOf(version, record) : NO_COPIES
    return {
      record,
      local: null,
      quorum,
      list,
      answers,
      at,
      attachments: new EventAttachments(run, version, this.#source),
      term: this.#init.leader.term
    }
  }

  /** The voters, as the quorum and the nodes of every object. */
  get #voters(): Voters {
    const { members } = this.#init.leader
    if (this.#lastVoters?.members === members) return this.#lastVoters
    const list = allVoters(members).map(nodeOf)
    const majority = (list.length >> 1) + 1
    this.#lastVoters = { members, list, quorum: { n: list.length, r: majority, w: majority } }
    return this.#lastVoters
  }

  #copiesOf(version: Sibling | undefined, record: ObjectRecord): ReadObject['answers'] {
    const { members, followers } = this.#init.leader
    const needed = version === undefined ? 1 : this.#store.indexOf(version.dot.counter)
    const has = (voter: MemberId): boolean =>
      (followers.get(voter)?.match ?? Number.POSITIVE_INFINITY) >= needed
    return new Map(allVoters(members).map((voter) => [nodeOf(voter), has(voter) ? record : undefined]))
  }

  /** A failure if the event has read attachments that were damaged, or that may have been swept because the object expired meanwhile. */
  #misread({ readLife, damage }: Run, key: Key): Failure | undefined {
    if (damage !== undefined) return this.#retireFor(damage)
    return readLife === undefined || this.#store.isAlive(key, readLife) ? undefined : ELSEWHERE
  }

  /** Commits an event, and notes what it does to the object's room: its connections and broadcasts. */
  #commitWithRoom(run: Run, commit: Commit): Written {
    const { sending, tickFailure } = commit
    if (tickFailure !== undefined && this.#isForNextLeader(tickFailure)) return ELSEWHERE
    const written =
      sending === undefined ? this.#commit(run, commit) : this.#commitWithSends(run, commit, sending)
    if (commit.broadcasts === undefined || !('record' in written)) return written
    const { key, base, attached = [], broadcasts } = commit
    const born = (run.draft?.after ?? base.siblings[0])?.born
    const isDeleted = run.draft !== undefined && run.draft.after === undefined
    if (born !== undefined) run.room = { key, born, attached: isDeleted ? [] : attached, broadcasts }
    return written
  }

  #commitWithSends(run: Run, commit: Commit, sending: Sending): Written {
    const { key, base } = commit
    const bornBefore = base.siblings[0]?.born ?? ''
    const failure =
      this.outbox.pending.roomFailure(key, bornBefore, sending, run.outboxEvent !== undefined) ??
      this.#diskFailure([], false)
    // A tick has no client to receive the failure, so the failure is reported here.
    const refused = (why: Failure): Failure => {
      if (why !== ELSEWHERE && run.request.op === 'tick') this.#init.transport.report(key, why)
      return why
    }
    if (failure !== undefined) return refused(failure)
    const written = this.#commit(run, commit)
    if (!('record' in written)) return written
    run.sent = { key, born: run.draft?.after?.born ?? bornBefore, sending }
    const tooLarge = this.#discardIfTooLarge(run, run.outboxEvent === undefined ? 0 : MAIL_BYTES)
    return tooLarge === undefined ? written : refused(tooLarge)
  }

  /**
   * Takes back the effects of an event that does not fit into an entry. Only sends can make it that large: state, code, rows and receipts
   * take about 5 MiB at most.
   * @param answerBytes what the entry stores of the event's answer
   */
  #discardIfTooLarge(run: Run, answerBytes: number): Failure | undefined {
    if (run.sent === undefined) return undefined
    const { key, born, sending } = run.sent
    const { changes, bytes } = this.outbox.sizeOf(key, born, sending)
    if (isWithin({ changes, bytes }, FEW_SENDS)) return undefined
    const size = this.#store.sizeWith(run.draft, { changes, bytes: bytes + answerBytes })
    const room = eventRoom(this.#init.leader.members)
    if (isWithin(size, room)) return undefined
    run.draft = run.sent = run.room = undefined
    run.actions = []
    const unit = size.bytes > room.bytes ? 'bytes' : 'changes'
    const [used, allowed] = [size[unit], room[unit]]
    const message = `the state, the rows, the sends and the result of the event take ${used} ${unit} together; ${allowed} are allowed. Nothing was changed`
    return { code: 'VALUE_TOO_LARGE', message, details: { used, allowed } }
  }

  #withOutbox({ key }: EventRequest, response: ClientResponse | undefined): ClientResponse | undefined {
    if (!response?.ok || response.op !== 'inspect') return response
    const outbox = this.outbox.pending.summaryOf(key)
    return outbox === undefined ? response : { ...response, outbox }
  }

  /** Turns an event's changes into `run.draft`, after checking the indexes, the unique keys and the storage limits. `#conclude` logs the draft. */
  #commit(run: Run, { key, base, edits, attached, visitor, upgradedState, sending }: Commit): Written {
    const { request } = run
    const before = this.#load(request)
    if (isFailure(before)) return before
    // The object has expired while the handler ran, and a reader may have seen that.
    if (before?.dot.counter !== base.siblings[0]?.dot.counter) return ELSEWHERE
    const content = edits.at(-1)?.content
    if (content === undefined) return { record: base, dots: [] }
    const restored = 'restored' in request ? request.restored?.siblings[0] : undefined
    const staged = restored && this.#stagedFor(key, restored, run.caller.id)
    if (staged !== undefined && 'code' in staged) return staged
    this.indexes.follow()
    const life = staged && { born: staged.version.born }
    const joins = sending === undefined && this.#mayJoin(run) && keepsCode(before, content)
    const version = this.#store.next(
      life === undefined ? content : { ...content, ...life },
      joins ? key : undefined
    )
    const draft = { key, before, after: version.kind === 'value' ? version : undefined, attached, staged }
    const cause = request.op === 'call' ? 'call' : restored === undefined ? 'other' : 'import'
    const checked = this.#misread(run, key) ?? this.indexes.check(draft, cause, upgradedState)
    if ('code' in checked) return checked
    const { growth, newKeys } = checked
    const obstacle = newKeys.length === 0 ? undefined : this.#claim(run, newKeys)
    if (obstacle !== undefined) return obstacle
    const failure = this.#roomFailure(draft, visitor, growth)
    if (failure !== undefined) return failure
    run.draft = draft
    run.indexed = checked.size
    // The response to a call takes nothing from the new record but its dot.
    return { record: request.op === 'call' ? base : this.#store.recordOf(version), dots: [version.dot] }
  }

  #stagedFor(key: Key, restored: Sibling, importer: NodeId): Draft['staged'] | Failure {
    return this.#readOrRetire(() => stagedFor(this.#store, key, restored, this.#asStranger(importer)))
  }

  /** The node, unless it is a voter or is trusted like one. */
  #asStranger(node: NodeId): NodeId | undefined {
    return this.#init.mayExport(node) || this.#voters.list.includes(node) ? undefined : node
  }

  #roomFailure(draft: Draft, visitor: Commit['visitor'], indexBytes: number): Failure | undefined {
    try {
      return this.#store.roomFailure(draft, visitor, undefined, indexBytes)
    } catch (error) {
      return this.#retireFor(error)
    }
  }

  /** Undefined if the event may take these unique keys. */
  #claim(run: Run, newKeys: readonly NewKeys[]): Failure | Postponed | undefined {
    const { claims } = this.indexes
    if (run.claim !== undefined && covers(run.claim, newKeys)) return run.claim.failure
    // The index has to show the keys that earlier calls have given up.
    this.#store.seal()
    return {
      until(retry) {
        if (run.claim !== undefined) claims.release(run.claim)
        run.claim = claims.make(newKeys, retry)
      }
    }
  }

  #end(run: Run, response: ClientResponse | undefined): void {
    if (this.#isOver) return
    const { request, requester, identified, draft, waiting } = run
    if (!this.#mayJoin(run)) this.#store.seal()
    for (const name of identified?.names ?? []) this.#byName.delete(name)
    const isDiscarded = response?.ok === false && this.#isForNextLeader(response.failure)
    // An event with a draft has passed these checks already.
    const readFailure = isDiscarded || draft ? undefined : (run.refusal ?? this.#misread(run, request.key))
    const failure = isDiscarded ? ELSEWHERE : readFailure
    if (failure !== undefined) this.#fail(requester, failure)
    else this.#conclude(run, response)
    if (run.claim !== undefined) this.indexes.claims.release(run.claim)
    if (request.op === 'tick') this.#timers.ended(request.key, draft !== undefined)
    run.ended?.(failure === undefined ? response : undefined)
    this.#init.touched()
    for (const admit of waiting) admit()
  }

  #isForNextLeader(failure: Failure): boolean {
    // A failure that a method has thrown can have any code, so it says nothing about this node's limits.
    return (
      failure === ELSEWHERE || (failure.details?.method === undefined && this.#init.refused(failure.code))
    )
  }

  /**
   * Whether the event may share the open entry (open-entry.ts) with other calls. Three kinds cannot: sends are numbered by their entries, a
   * consistent snapshot has to see each change before it is made, and a claim must last until its key is in the index.
   */
  #mayJoin({ request, draft, sent, outboxEvent, claim }: Run): boolean {
    if (!isGetOrCall(request) || (sent ?? outboxEvent ?? claim) !== undefined || this.#cuts.size > 0)
      return false
    return draft === undefined || keepsCode(draft.before, draft.after)
  }

  /** Ends an event: records its receipt and its sends, logs its changes, and holds its response until the commit or the leader's confirmation. */
  #conclude(run: Run, response: ClientResponse | undefined): void {
    const { request, requester, identified, isRerun, draft, outboxEvent, sent } = run
    if (sent && identified && response) {
      const receipt = ANSWER.encode({ response, capability: identified.caller.capability })
      const failure = this.#discardIfTooLarge(run, identified.names.length * receipt.length)
      if (failure !== undefined) return this.#conclude(run, { ok: false, failure })
    }
    const { leader, counts, log } = this.#init
    const { room } = run
    if (room !== undefined) run.afterwards(() => this.rooms.committed(room))
    const hasEffect = draft !== undefined || sent !== undefined || run.actions.length > 0
    if (isRerun && hasEffect) return this.#fail(requester, OUTCOME_UNKNOWN)
    const isRecorded =
      identified && response && !isRerun ? this.#receipts.record(identified, response, hasEffect) : false
    // Undefined: the receipt has no room, so the event must not take effect.
    if (isRecorded === undefined) {
      counts.add('receiptsRefused')
      return this.#fail(requester, NO_ROOM)
    }
    const added = sent && this.outbox.add(sent.key, sent.born, sent.sending)
    if (added !== undefined) run.afterwards(added.committed)
    const release = () => this.#release(run, response, isRerun || isRecorded)
    if (this.#mayJoin(run) && (draft !== undefined || this.#store.isOpen)) {
      if (requester !== undefined) requester.isLogged = draft !== undefined || isRecorded
      return this.#store.join(draft, release, isRecorded ? bytesOf(response) : 0, run.indexed)
    }
    const concluded =
      (response && outboxEvent?.conclude(response, sent !== undefined, draft !== undefined)) ?? []
    const receipt = this.#receipts.changes()
    const changes = [...receipt, ...(added?.changes ?? []), ...concluded]
    // With nothing to log, the leader is confirmed first. A room's event waits for earlier commits instead: an emitted call has no response that could be
    // stale, and its broadcasts must keep their place among those of writes.
    if (draft === undefined && changes.length === 0) {
      if (room === undefined) return leader.afterConfirmation(release)
      return log.last.index <= leader.commit ? release() : leader.afterCommit(release)
    }
    if (requester !== undefined) requester.isLogged = true
    this.#store.append(changes, draft)
    if (draft?.after && draft.after.code?.hash !== draft.before?.code?.hash)
      this.outbox.upgraded(draft.key, draft.after.born)
    const isImported = draft !== undefined && 'restored' in request && this.#cuts.isImporting
    if (isImported && !this.#asStranger(run.caller.id)) this.outbox.replaced(request.key)
    leader.afterCommit(release)
  }

  /** The event is committed, or confirmed. */
  #release(
    { draft, actions, requester }: Run,
    response: ClientResponse | undefined,
    isRecorded: boolean
  ): void {
    if (draft !== undefined) this.#init.counts.add('orderedChanges')
    for (const action of actions) action()
    if (requester && response) this.#answer(requester, { kind: 'response', response, isRecorded })
  }

  #serveOperator(requester: Requester, query: Query<OperatorKind>, sender: NodeId): void {
    const result = this.#readOrRetire(() =>
      answerOperator(query, this.#operatorParts, this.#asStranger(sender))
    )
    if ('code' in result) this.#fail(requester, result)
    else this.#confirm(requester, result)
  }

  #readOrRetire<T>(read: () => T): T | Failure {
    try {
      return read()
    } catch (error) {
      return this.#retireFor(error)
    }
  }

  /**
   * Handles damaged data. If another member may have it intact, this leader leaves the group, and the request is sent again.
   * @throws `error` itself unless it is Damaged
   */
  #retireFor(error: unknown): Failure {
    if (!(error instanceof Damaged)) throw error
    return error.isLocal && this.#init.damaged() ? ELSEWHERE : DAMAGED
  }

  // ── responses ──

  #confirm(requester: Requester, result: Result): void {
    this.#init.leader.afterConfirmation(() => this.#answer(requester, result))
  }

  #fail(requester: Requester | undefined, failure: Failure): void {
    if (requester !== undefined && failure === ELSEWHERE) this.#redirect(requester)
    else if (requester !== undefined) this.#answer(requester, failed(failure))
  }

  #redirect(requester: Requester): void {
    this.#answer(requester, { kind: 'elsewhere', mayHaveRun: requester.isLogged })
  }

  #answer(requester: Requester, result: Result): void {
    if (this.#askers.delete(requester.id)) requester.reply(result)
  }

  // ── watches ──

  #poll(requester: Requester, key: Key, revision: number): void {
    const found = unlessDamaged(() => this.#store.load(key)?.dot.counter ?? 0)
    if (this.#askers.size > POLLS) return void this.#askers.delete(requester.id)
    const poll = this.#polls.get(key) ?? { until: this.#init.now() + POLL_MS, askers: [] }
    poll.askers.push(requester)
    this.#polls.set(key, poll)
    if ((found ?? revision) !== revision) this.#notify(key)
  }

  #notify(key: Key): void {
    const { leader } = this.#init
    const askers = this.#polls.get(key)?.askers
    if (askers === undefined) return
    this.#polls.delete(key)
    const presence = this.#store.revisionOf(unlessDamaged(() => this.#store.load(key)))
    const answer = (): void => {
      for (const requester of askers) this.#answer(requester, { kind: 'presence', ...presence })
    }
    if (this.#store.indexOf(presence.revision) <= leader.commit) answer()
    else leader.afterCommit(answer)
  }
}

/** Entries that one heartbeat adds for each kind of sweep, such as that of expired receipts. That is faster than a group can issue them. */
const SWEEPS = 4

/** Sends of this size fit beside anything else that an event can write. */
const FEW_SENDS: EntrySize = { changes: 2_000, bytes: 1024 * 1024 }

/** More than the event of a message or an answer adds to its entry: the record of the answers to one delivery (outbox/inbox.ts). */
const MAIL_BYTES = 256 * 1024

/** Attempts that may wait for an earlier attempt at the same request. */
const WAITING_ATTEMPTS = 16

/** Whether the predecessor is a call that is already queued for the same instance. Calls keep their order there, so the successor need not wait. */
function isAheadOf({ hasBegun, identified }: Run, { op, key }: ClientRequest): boolean {
  return hasBegun && op === 'call' && identified?.request.op === op && identified.request.key === key
}

/** Whether the object stays, with the same code. */
function keepsCode(before: Sibling | undefined, after: Content | undefined): boolean {
  return after?.kind === 'value' && after.code === before?.code
}

/** About what the response takes in a receipt. */
function bytesOf(response: ClientResponse | undefined): number {
  return response?.ok && response.op === 'get' ? 128 + (response.replies[0]?.value.length ?? 0) : 4_096
}

function isFailure(loaded: Sibling | undefined | Failure): loaded is Failure {
  return loaded !== undefined && 'message' in loaded
}

/** Ends an event whose request has to be sent again. No client sees it. */
const ELSEWHERE: Failure = { code: 'BUSY', message: 'the event was discarded, and is run again' }

const DISK_FULL: Failure = {
  code: 'STORAGE_FAILED',
  message: 'the disks of this object’s group are full. Delete objects or rows, or make room',
  details: { reason: 'DISK_FULL' }
}

const BUSY: Failure = {
  code: 'BUSY',
  message: 'too many requests wait for the majority of this object’s group; try again in a moment',
  details: { allowed: HELD_ANSWERS }
}

const REPEATED: Failure = {
  code: 'BUSY',
  message: 'too many attempts at this request wait for its object already; try again in a moment',
  details: { allowed: WAITING_ATTEMPTS }
}

const DAMAGED: Failure = {
  code: 'STORAGE_FAILED',
  message:
    'the object is damaged on the disk, and no other member of its group has a copy. Import it from a backup',
  details: { reason: 'CORRUPT_VALUE' }
}
