// The objects core: runs the events of each object one at a time. One execution of an event, such
// as a get, a put or a tick, is called a turn. This file moves each turn from phase to phase
// (turn.ts defines them), and leaves the work of a phase to a part in turns/.
//
//   arrive ──► reading ──► waiting ──► [refreshing] ──► deciding
//          ──► [permitting] ──► committing or sharing ──► end
//
//   arrive       The node accepts or refuses the event (turns/arrivals.ts).
//   reading      A quorum returns the object. A get that needs no handler ends here.
//   waiting      The turn queues for the object's lock, called its gate (mailbox.ts).
//   refreshing   If an earlier turn has changed the object since the read, this node's copy is read
//                again.
//   deciding     next-step.ts chooses a handler and turns/handler-runs.ts runs it, until the next
//                step is a commit or a failure. While a handler awaits the network or another
//                instance, its turn passes through `calling` and perhaps `returning`.
//   permitting   The client's node is asked for permission to write (turns/commits.ts).
//   committing   The changes are written, alone or together with those of other turns
//                (turns/shared-commits.ts).
//   end          The client gets its response (turns/results.ts), and the next turn gets the gate.
//
// Invariants:
// 1. Every event is answered exactly once: by the effect `respond`, or by `ended` if no client
//    waits for it.
// 2. A turn decides only while it holds the gate, and then sees the changes of all earlier turns.
// 3. An event is a transaction. Its state, response and replies are released when its write is
//    durable. A failed event releases only its failure.
// 4. The answer to an effect counts only in the phase that waits for it. It may arrive before
//    `emit` returns, so the phase is set first.

import { Counts, type Deadline, earliest, type Millis, TransitMap } from '@halley/basics'
import {
  type Caller,
  type ClassVersion,
  type ClientResponse,
  type Commit,
  type Dot,
  EMPTY_RECORD,
  type Failure,
  INCARNATION_DIGITS,
  isOrdered,
  type Key,
  mayExport,
  mergeToFit,
  type NodeId,
  type ObjectRecord,
  OUT_OF_TURN,
  type Quorum,
  type ReadObject,
  type Sibling
} from '@halley/model'
import { type IsSigned, Owners } from './access/owners.ts'
import type { Debt } from './budgets/debts.ts'
import { writes } from './budgets/senders.ts'
import { Spending } from './budgets/spending.ts'
import { OBJECTS_COUNTS } from './counts.ts'
import type { ObjectsEffect } from './effects.ts'
import { awaitingUpgrade } from './events/catch-up.ts'
import { namesUnknownVersions } from './events/conditions.ts'
import { DECLINED, needsNoHandler, plainReply } from './events/get.ts'
import { importedContent, isStranger } from './events/restore.ts'
import { shouldDecline } from './events/restricted.ts'
import type { CallResult, Waiting } from './handlers/calls.ts'
import { Chains } from './handlers/chains.ts'
import type { Invocation, LaterInvocation, LaterOutcome, Outcome } from './handlers/invocation.ts'
import { Seeds } from './handlers/seeds.ts'
import type { ObjectsOptions } from './options.ts'
import { CacheStamps } from './ordered/cache-stamps.ts'
import { NO_ORDERED_RULES, type OrderedRules } from './ordered/port.ts'
import type { ReadAnswer } from './ordered/reads.ts'
import { CONTEXT_AHEAD, isAhead, nextStep } from './steps/next-step.ts'
import type { ClassGuard, EventFacts } from './steps/step.ts'
import { Accounting } from './turns/accounting.ts'
import { Arrivals } from './turns/arrivals.ts'
import { CLOCK_UNCHECKED, clockFailure, clockOff, mayUseClock } from './turns/clock-off.ts'
import { Commits } from './turns/commits.ts'
import { HandlerRuns, type HasSuccessor } from './turns/handler-runs.ts'
import { Mailboxes } from './turns/mailbox.ts'
import type { TurnParts } from './turns/parts.ts'
import { type InspectionSources, Results, violationEffect } from './turns/results.ts'
import { SharedCommits } from './turns/shared-commits.ts'
import {
  factsOf,
  isSingleReplica,
  responseOf,
  type SeenObject,
  SINGLE_REPLICA,
  scopeOf,
  type Turn,
  triggerOf
} from './turns/turn.ts'
import {
  isBackground,
  isForWatcher,
  isRead,
  readsAtGate,
  type TurnRequest
} from './turns/turn-request.ts'

/** What the node knows about its wall clock. */
interface ClockChecks {
  /** By how much the clock that most nodes agree on is ahead of this node's. Default: 0. */
  readonly clockAhead?: () => Millis
  /** Whether most nodes confirm that. Otherwise this node only suspects it. Default: false. */
  readonly isClockWrong?: () => boolean
  /** Whether the node still waits for the time of its first peers. Default: false. */
  readonly isClockUnchecked?: () => boolean
  /** Whether it has asked one of them already. Default: false. */
  readonly isClockBeingChecked?: () => boolean
}

interface ObjectsInit extends InspectionSources, ClockChecks {
  readonly self: NodeId
  /** Seeds the randomness of handlers. It is new at each start, and never leaves the node. */
  readonly secret: string
  readonly options: ObjectsOptions
  /** The wall clock (see basics/time.ts). */
  readonly wall: () => Millis
  readonly emit: (effect: ObjectsEffect) => void
  /**
   * Stores changed debts (overdrawn budgets, budgets/debts.ts), which are handed back at the next
   * start. If absent, they are not stored.
   */
  readonly owe?: (debts: readonly Debt[]) => void
  /** Whether storage is half full, at this node or for an owning node. Default: never. */
  readonly isHalfFull?: EventFacts['isHalfFull']
  /**
   * The version of the class that the key belongs to, as far as this node knows. Default: there are
   * no classes.
   */
  readonly classOf?: ((key: Key) => ClassVersion | undefined) | undefined
  readonly classGuard?: ClassGuard | undefined
  /** Default: ordered objects have no rules of their own, and nothing is sent. */
  readonly orderedRules?: OrderedRules
  /** Verifies the signatures of owners. Default: no object has one. */
  readonly isSigned?: IsSigned | undefined
  /** Whether a later home could take an event that this node declines. Default: no. */
  readonly hasSuccessor?: HasSuccessor
}

/** An ordered object needs no checks, because its group corrects the time itself. */
const NO_CLOCK_CHECKS: ClockChecks = {}

export class Objects {
  readonly counts = new Counts(OBJECTS_COUNTS)
  readonly spending: Spending
  readonly #init: ObjectsInit
  readonly #parts: TurnParts
  readonly #arrivals: Arrivals
  readonly #handlerRuns: HandlerRuns
  readonly #commits: Commits
  readonly #sharedCommits: SharedCommits
  readonly #results: Results
  #now: Millis = 0

  constructor(init: ObjectsInit) {
    const { self, options, wall, emit, owe = () => {} } = init
    const { counts } = this
    const now = (): Millis => this.#now
    this.#init = init
    this.spending = new Spending(options, counts, wall, owe)
    this.#parts = {
      self,
      options,
      counts,
      emit,
      now,
      clockAhead: ({ request }) => this.#clockChecks(request).clockAhead?.() ?? 0,
      pauses: { count: 0, resumedAt: Number.NEGATIVE_INFINITY },
      turns: new TransitMap(),
      mailboxes: new Mailboxes(options.mailboxEvents, (id, isNext, aside) =>
        this.#mayOvertake(id, isNext, aside)
      ),
      accounting: new Accounting(this.spending, now),
      chains: new Chains({ self, options, counts, emit }),
      cacheStamps: new CacheStamps(),
      seeds: new Seeds(init.secret),
      owners: new Owners(init.isSigned),
      orderedRules: init.orderedRules ?? NO_ORDERED_RULES,
      advance: (turn) => this.#advance(turn),
      passGate: (key, holder) => this.#passGate(key, holder),
      fail: (turn, failure) => this.#fail(turn, failure),
      end: (turn, response, hasChanged) => this.#end(turn, response, hasChanged)
    }
    this.#arrivals = new Arrivals(this.#parts, init.classOf)
    this.#sharedCommits = new SharedCommits(this.#parts)
    this.#handlerRuns = new HandlerRuns(this.#parts, this.#sharedCommits, init.hasSuccessor)
    this.#commits = new Commits(this.#parts, this.#sharedCommits)
    this.#results = new Results(this.#parts, init)
  }

  // ── reading ──

  /**
   * An event arrives at its coordinator.
   * @param after the id of its predecessor: a turn in progress, which has to run before it
   * @param receivedAt when its request reached this node
   */
  arrive(
    id: number,
    request: TurnRequest,
    caller: Caller,
    now: Millis,
    after?: number,
    receivedAt = now
  ): void {
    this.#now = now
    const admitted = this.#arrivals.accept(id, request, caller, after, receivedAt)
    if ('code' in admitted) return this.#results.refuse(id, request, admitted)

    const { key } = request
    if (readsAtGate(request)) this.#queueForGate(admitted)
    else if (isSingleReplica(request)) this.#parts.emit({ type: 'refresh', turn: id, key })
    else this.#read(admitted, request.op === 'inspect' ? 'all replicas' : 'quorum')
  }

  #read(turn: Turn, from: 'quorum' | 'all replicas'): void {
    const { id, request } = turn
    const scope = scopeOf(request, from === 'all replicas')
    turn.phase = 'reading'
    this.#parts.emit({ type: 'read', turn: id, key: request.key, scope })
  }

  /** Answers `read` with the merged copies of a quorum. */
  reconciled(id: number, object: ReadObject, now: Millis): void {
    const turn = this.#turnOf(id)
    if (turn?.phase !== 'reading') return
    this.#now = now
    const { request } = turn
    if (request.op === 'inspect') return this.#end(turn, this.#results.inspect(turn, object), false)

    const mayLackVersions =
      isAhead(request, object.record) ||
      (!turn.askedEveryone && namesUnknownVersions(request, object.record))
    if (mayLackVersions && !isOrdered(request.key)) return this.#readMoreReplicas(turn)
    if (this.#shouldAwaitClock(turn, object.record)) return this.#readMoreReplicas(turn)
    const failure = this.#checkClock(turn, object.record)
    if (failure !== undefined) return this.#fail(turn, failure)

    turn.read = object.record
    turn.list = object.list
    // On an open network, the rights of a node that the operator has not named are limited.
    if (!mayExport(turn.options, turn.caller.id)) {
      turn.guard = this.#init.classGuard
      if (isStranger(turn.caller.id, this.#init, object)) turn.stranger = true
    }
    const plain = this.#plainResponse(turn, object)
    if (plain !== undefined) return this.#end(turn, plain, false)

    const facts = this.#setFacts(turn, object)
    if (shouldDecline(request, object, facts.live, this.#init.self, facts))
      return this.#end(turn, DECLINED, false)

    const isPlainGet = request.op === 'get' && needsNoHandler(request, facts.live)
    if (isPlainGet && awaitingUpgrade(facts).length === 0) return this.#advance(turn)
    if (this.#holdsGate(turn)) return this.#advance(turn)

    // Quorum reads finish in any order, so a turn queues for the gate only after its predecessor
    // has. A predecessor that has queued no longer has a list of `successors`.
    turn.phase = 'waiting'
    if (turn.predecessor?.successors === undefined) this.#queueForGate(turn)
    else turn.predecessor.successors.push(turn)
  }

  /** The response to the usual get of a plain value, which needs neither facts nor steps. */
  #plainResponse(turn: Turn, { record, local }: ReadObject): ClientResponse | undefined {
    const { request, target, stranger } = turn
    if (request.op !== 'get' || isOrdered(request.key)) return undefined
    if (target !== undefined || stranger !== undefined || local !== null) return undefined
    const reply = plainReply(request, record)
    return (
      reply &&
      responseOf(turn, { context: record.context, replies: [reply] }, record, this.#init.self)
    )
  }

  // The client has seen versions that this quorum does not know. If the event continued, a put
  // would make those versions concurrent, and a delete would miss them. So all replicas are asked
  // once before the request fails.
  #readMoreReplicas(turn: Turn): void {
    if (turn.askedEveryone) {
      this.counts.add('contextsAhead')
      return this.#fail(turn, CONTEXT_AHEAD)
    }
    turn.askedEveryone = true
    this.#read(turn, 'all replicas')
  }

  /**
   * Whether a node that has just started reads again before it relies on its clock. A small quorum
   * can be complete before the first peer has told its time. The other replicas report their time
   * before they answer the read, so a read of all of them waits just long enough.
   */
  #shouldAwaitClock({ request, askedEveryone }: Turn, record: ObjectRecord): boolean {
    if (askedEveryone || this.#clockChecks(request).isClockBeingChecked?.() !== true) return false
    return !isSingleReplica(request) && mayUseClock(request, record)
  }

  /** A failure if the event depends on the time, and this node's clock may be wrong. */
  #checkClock(turn: Turn, record: ObjectRecord): Failure | undefined {
    const { request } = turn
    if (request.op === 'tick' && this.#clockChecks(request).isClockUnchecked?.())
      return CLOCK_UNCHECKED
    return clockFailure(this.#parts.clockAhead(turn), request, record)
  }

  #clockChecks({ key }: TurnRequest): ClockChecks {
    return isOrdered(key) ? NO_CLOCK_CHECKS : this.#init
  }

  /** Answers `refresh` with this node's own copy. */
  refreshed(id: number, copy: Omit<SeenObject, 'quorum'>, now: Millis): void {
    const turn = this.#turnOf(id)
    if (turn?.phase === 'reading' && isSingleReplica(turn.request))
      return this.reconciled(
        id,
        { ...copy, quorum: SINGLE_REPLICA, list: [], answers: new Map() },
        now
      )
    if (turn?.phase !== 'refreshing' || turn.facts === undefined) return
    this.#now = now
    const { key } = turn.request
    turn.read = isOrdered(key) ? copy.record : mergeToFit(turn.read as ObjectRecord, copy.record)
    const stored = { record: turn.read, local: copy.local }
    const { record, local } = this.#sharedCommits.gathering(key)?.over(stored) ?? stored
    this.#setFacts(turn, { ...copy, record, local, quorum: turn.facts.quorum })
    this.#advance(turn)
  }

  /** Answers `read` or `refresh` if the object could not be read. */
  unread(id: number, failure: Failure): void {
    const turn = this.#turnOf(id)
    if (turn?.phase === 'reading' || turn?.phase === 'refreshing') this.#fail(turn, failure)
  }

  /** Records what the turn's steps depend on: the request, the object and the time of the event. */
  #setFacts(turn: Turn, object: SeenObject): EventFacts {
    const { seeds, owners } = this.#parts
    const time = turn.batch?.timeOf(turn) ?? object.at ?? this.#init.wall()
    turn.readAt = this.#now
    turn.facts = factsOf(turn, object, { seeds, owners, isHalfFull: this.#init.isHalfFull }, time)
    return turn.facts
  }

  // ── waiting for the gate ──

  #queueForGate(turn: Turn): void {
    turn.phase = 'waiting'
    const hasGate = this.#parts.mailboxes.enter(turn.request.key, turn.id)
    if (hasGate) this.#onGateAcquired(turn)
    this.#queueSuccessors(turn)
  }

  #queueSuccessors(turn: Turn): void {
    const { successors = [] } = turn
    turn.successors = undefined
    for (const successor of successors) this.#queueForGate(successor)
  }

  #onGateAcquired(turn: Turn): void {
    if (turn.phase === 'returning') return this.#handlerRuns.resume(turn)
    if (turn.predecessor?.hasFailed) return this.#fail(turn, OUT_OF_TURN)
    // The turn reads only now that it has the gate (`readsAtGate`).
    if (turn.facts === undefined) return this.#read(turn, 'quorum')

    const { mailboxes, emit } = this.#parts
    const { key } = turn.request
    const isCurrent =
      mailboxes.changes(key) === turn.seenChanges &&
      this.#sharedCommits.gathering(key) === undefined
    // A member of a batch always reads again, so that its facts get the batch's time.
    if (isCurrent && turn.batch === undefined) return this.#advance(turn)
    turn.phase = 'refreshing'
    emit({ type: 'refresh', turn: turn.id, key })
  }

  #passGate(key: Key, holder: number): void {
    const next = this.#turnOf(this.#parts.mailboxes.pass(key, holder))
    if (next !== undefined) this.#onGateAcquired(next)
  }

  #holdsGate({ id, request }: Turn): boolean {
    return this.#parts.mailboxes.inside(request.key) === id
  }

  /**
   * Whether a turn may overtake those that wait for other instances (`aside`). A read by another
   * instance always may. A watcher may overtake other watchers, so that they wait in parallel, but
   * only from the front of the queue, so that watchers cannot starve a call.
   */
  #mayOvertake(id: number, isNext: boolean, aside: ReadonlySet<number>): boolean {
    const { request } = this.#turnOf(id) as Turn
    const isWatcher = (one: number): boolean => isForWatcher((this.#turnOf(one) as Turn).request)
    return isRead(request) || (isNext && isWatcher(id) && aside.values().every(isWatcher))
  }

  // ── deciding ──

  /** Takes the turn's next step: runs a handler, commits, or fails. */
  #advance(turn: Turn): void {
    const { accounting, orderedRules, emit } = this.#parts
    const step = nextStep(turn.facts as EventFacts, orderedRules)
    if (step.do === 'invoke') return this.#invoke(turn, step.invocation)

    if (step.do === 'commit' && isBackground(turn.request)) accounting.chargeCopies(turn, step)
    // A write may still fail, so its payer is known only later.
    if (!writes(step)) accounting.settle(turn, false)
    if (step.violation !== undefined && turn.invocation !== undefined)
      emit(violationEffect(turn.id, turn.invocation, step.violation))
    if (step.do === 'commit') this.#commits.begin(turn, step)
    else this.#fail(turn, step.failure)
  }

  #invoke(turn: Turn, invocation: Invocation): void {
    const { accounting, clockAhead } = this.#parts
    turn.trigger = triggerOf(turn.facts as EventFacts, invocation.source)
    const isFirstHandler = turn.outcomes.length === 0
    if (isFirstHandler) {
      const isClockWrong = this.#clockChecks(turn.request).isClockWrong?.()
      const failure = isClockWrong
        ? clockOff(clockAhead(turn))
        : accounting.checkBudgets(turn, invocation)
      if (failure !== undefined) return this.#fail(turn, failure)
    }
    this.#handlerRuns.invoke(turn, invocation)
  }

  /**
   * The queued invocations that the sandbox may run in the same job as the turn's handler
   * (batch.ts), or undefined. Call it once, after all events that came together with the turn have
   * arrived.
   */
  formBatch(id: number): readonly LaterInvocation[] | undefined {
    const turn = this.#turnOf(id)
    return turn?.phase === 'deciding' ? this.#handlerRuns.formBatch(turn) : undefined
  }

  /**
   * Answers `sandbox.invoke` and `sandbox.resume`.
   * @param laterOutcomes those of the later invocations that have run
   */
  finished(
    id: number,
    result: Outcome | Waiting,
    now: Millis,
    laterOutcomes: readonly LaterOutcome[] = []
  ): void {
    const turn = this.#turnOf(id)
    if (turn?.phase !== 'deciding') return
    this.#now = now
    this.#handlerRuns.finished(turn, result, laterOutcomes)
  }

  /**
   * Called instead of `finished` if no outcome of the turn's batch can be trusted. Each handler
   * then runs again, alone.
   */
  unfinished(id: number, now: Millis): void {
    const turn = this.#turnOf(id)
    if (turn?.phase !== 'deciding') return
    this.#now = now
    this.#handlerRuns.unfinished(turn)
  }

  /** Answers `call` with the result of a handler's network call. */
  called(id: number, result: CallResult): void {
    this.#parts.chains.answered(id, result)
  }

  /** Answers `readInstance`, in a later step of the node. */
  instanceRead(id: number, read: number, answer: ReadAnswer, now: Millis): void {
    this.#now = now
    this.#handlerRuns.reads.answered(id, read, answer, now)
  }

  // ── permitting and committing ──

  /**
   * Answers `permit`. Either a handler's network calls or the turn's commit have waited for the
   * permission.
   */
  permitted(id: number, granted: boolean): void {
    const turn = this.#turnOf(id)
    if (turn?.phase !== 'permitting') return
    turn.permitted = granted
    const haveCallsBegun = this.#parts.chains.permitted(turn, this.#now)
    if (!haveCallsBegun) this.#commits.permitted(turn, granted)
  }

  /** Answers `commit`: the write is durable at W nodes. */
  committed(id: number, record: ObjectRecord, dots: readonly Dot[]): void {
    const turn = this.#turnOf(id)
    if (turn?.phase === 'committing') this.#commits.succeeded(turn, record, dots)
  }

  /**
   * Answers `commit`: the write is not durable at W nodes, although some may have it.
   * @param mayBeVisible this node's disk refused the write, but other nodes may have stored it
   */
  uncommitted(id: number, failure: Failure, mayBeVisible = false): void {
    const turn = this.#turnOf(id)
    if (turn?.phase === 'committing') this.#commits.failed(turn, failure, mayBeVisible)
  }

  // ── the end ──

  #fail(turn: Turn, failure: Failure): void {
    this.#end(turn, { ok: false, failure }, false)
  }

  #end(turn: Turn, response: ClientResponse | undefined, hasChanged: boolean): void {
    const { turns, mailboxes, accounting } = this.#parts
    const { key } = turn.request
    accounting.settle(turn, false)
    turn.hasFailed = response?.ok === false && response.failure.code !== 'HANDLER_THREW'

    // Even a failure may reveal changes of a shared commit that are not durable yet, so the
    // response waits for that commit.
    const shared = this.#sharedCommits.gathering(key)
    if (shared !== undefined && this.#holdsGate(turn))
      return this.#sharedCommits.join(shared, { turn, response, writes: false })

    turns.delete(turn.id)
    turn.predecessor = undefined
    const nextId = mailboxes.end(key, turn.id, hasChanged)
    if (hasChanged) accounting.refusals.changed(key)
    this.#results.release(turn, response)

    const next = this.#turnOf(nextId)
    if (next !== undefined) this.#onGateAcquired(next)
    this.#queueSuccessors(turn)
  }

  // ── inputs that belong to no turn ──

  /**
   * The write that imports a plain value under a free key, as `restoreStep` would. Undefined if
   * that needs a turn, because the key belongs to a class or the clock is in doubt.
   * @param id a number that no turn has
   */
  commitOfImport(
    id: number,
    { key, record }: { readonly key: Key; readonly record: ObjectRecord },
    importer: NodeId,
    quorum: Quorum
  ): Commit | undefined {
    const { classOf, clockAhead, wall } = this.#init
    const version = record.siblings[0] as Sibling
    const needsClock = version.expiresAt !== undefined && (clockAhead?.() ?? 0) !== 0
    if (needsClock || classOf?.(key) !== undefined) return undefined
    const at = wall()
    const born = this.#parts.seeds.of(id).slice(0, INCARNATION_DIGITS)
    const content = importedContent(version, importer, born, at)
    content.isBlind = true
    const edits = [{ supersedes: [], content }]
    return { key, base: EMPTY_RECORD, edits, at, quorum, isBulk: true }
  }

  deadline(): Deadline | undefined {
    return earliest(
      this.#parts.chains.deadline(),
      this.#handlerRuns.reads.deadline(),
      this.spending.debts.deadline()
    )
  }

  tick(now: Millis): void {
    this.#now = now
    this.#parts.chains.tick(now)
    this.#handlerRuns.reads.tick(now)
    this.spending.debts.tick(now)
  }

  /** The process has resumed after a pause. */
  resumed(now: Millis): void {
    this.#parts.pauses.resumedAt = now
    this.#parts.pauses.count++
  }

  /** Bytes of the object were sent to other nodes, as its handlers asked. */
  sent(key: Key, bytes: number, now: Millis): void {
    this.spending.chargeBytes({ key }, { isGet: false, isTrusted: false }, bytes, now)
  }

  // ── queries ──

  /**
   * The copy with the changes that earlier turns have yet to write, which `refreshed` will show the
   * turn too.
   */
  withUnwritten(
    id: number,
    copy: Pick<ReadObject, 'record' | 'local'>
  ): Pick<ReadObject, 'record'> {
    const turn = this.#turnOf(id)
    if (turn === undefined) return copy
    return this.#sharedCommits.gathering(turn.request.key)?.over(copy) ?? copy
  }

  /** How many events of the object are in progress. */
  eventsOf(key: Key): number {
    return this.#parts.mailboxes.present(key)
  }

  /** Whether the object's events wait for a handler that has called the network. */
  isBlocked(key: Key): boolean {
    return this.#turnOf(this.#parts.mailboxes.inside(key))?.phase === 'calling'
  }

  #turnOf(id: number | undefined): Turn | undefined {
    return id === undefined ? undefined : this.#parts.turns.get(id)
  }

  /** Turns in progress. */
  get size(): number {
    return this.#parts.turns.size
  }
}
