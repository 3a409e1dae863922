// The objects core. The coordinator takes each event of an object through these phases, one event at a time per object. One execution of an
// event is called a turn.
//
//   arrive ──► reading ──► (a get that needs no handler is answered here)
//                 └──► waiting ──► [refreshing] ──► deciding ──► committing ──► answered
//                                                      │  ▲
//                                                      └──┘ one handler at a time. [calling]: the handler waits for the network
//                                                           (chains.ts), or for other instances (reads.ts). [permitting]: the client is
//                                                           asked for permission to write.
//
// An event is a transaction. State, reply and actions are released together, when the write that they depend on is durable. An event
// that fails releases nothing but its failure. The next event may read the object meanwhile, but decides only when this one is over, or
// has joined a shared commit (shared-commit.ts). Its handler may have run already, in the same job of the sandbox (batch.ts).
//
// Each object has a lock, its gate (mailbox.ts). The turn that holds it is "inside", and SHARED holds it while a shared commit is written. A turn's `facts`
// are the object and the request as it has read them. From these and the `outcomes` of its handlers so far, next-step.ts chooses: invoke, commit or fail.
// Two phases are not drawn: `sharing` waits for a shared commit, and `returning` for the gate, which the turn gave up to read other instances.
//
//   #chains, #reads    the handlers that wait for the network, and for other instances
//   #refusals          a cache of refusals for used-up budgets, which saves reading the object
//   #cacheStamps       whether the heap that the sandbox keeps for `comet.cached` still matches the stored version
//   #visitors          which calls are a visitor's, who is charged for storage
//   #writingMethods    which methods are known to write, so that their calls are paid from the budgets of writes

import {
  type Caller,
  type ClassVersion,
  type ClientResponse,
  type Commit,
  Counts,
  type Deadline,
  type Dot,
  earliest,
  type Failure,
  isGetOrCall,
  isOrdered,
  isRead,
  type Key,
  type Millis,
  type Mutable,
  mergeToFit,
  type NodeId,
  type ObjectRecord,
  OUT_OF_TURN,
  type PutRequest,
  type ReadObject,
  reconciledSiblings,
  sentBytes,
  TransitMap,
  withUnknownOutcome
} from '@halley/model'
import { attachedBy, attachmentsAfter, broadcastsBy, withoutDroppedAttachments } from './attached.ts'
import { Batch } from './batch.ts'
import type { Debt } from './budgets/debts.ts'
import { bytesOf, priceOf } from './budgets/price.ts'
import { Refusals } from './budgets/refusals.ts'
import { mayChargeSender, senderOf, writes } from './budgets/senders.ts'
import { BUDGET_EXCEEDED, Spending, type Trigger } from './budgets/spending.ts'
import { Visitors } from './budgets/visitors.ts'
import { WritingMethods } from './budgets/writing-methods.ts'
import { CacheStamps } from './cache-stamps.ts'
import type { CallResult, Waiting } from './calls.ts'
import { Chains } from './chains.ts'
import { CLOCK_UNCHECKED, clockFailure, clockOff, lifetimeFailure } from './clock-off.ts'
import { OBJECTS_COUNTS } from './counts.ts'
import { packedLocal } from './edits.ts'
import type { ObjectsEffect } from './effects.ts'
import { awaitingUpgrade } from './events/catch-up.ts'
import { withoutVoidEffects } from './events/class-upgrade.ts'
import { namesUnknownVersions } from './events/conditions.ts'
import { enforceRestriction, mayCall, shouldDecline } from './events/direct.ts'
import { DECLINED, needsNoHandler } from './events/get.ts'
import { withProgressKept } from './events/migrations.ts'
import { withoutLocal } from './events/ordered.ts'
import { checkSends, sendingOf } from './events/outbox.ts'
import { isStranger } from './events/restore.ts'
import { checkSelection } from './events/select.ts'
import { checkTick, countTick } from './events/tick.ts'
import { checkTimers } from './events/timers.ts'
import { budgetUsageOf, inspection, type OwnerStorage, summaries } from './inspect.ts'
import {
  allOf,
  type Failed,
  hasSideEffects,
  type Invocation,
  type LaterInvocation,
  type LaterOutcome,
  type Outcome
} from './invocation.ts'
import { Mailboxes, SHARED } from './mailbox.ts'
import { CONTEXT_AHEAD, isAhead, needsPermission, needsPermissionAnyway, nextStep } from './next-step.ts'
import type { ObjectsOptions } from './options.ts'
import { settingInTheWay } from './own-settings.ts'
import { type IsSigned, Owners } from './owners.ts'
import { Reads, withReads } from './reads.ts'
import { ReplicaFailures } from './replica-failures.ts'
import { withTable } from './rivals.ts'
import { Seeds } from './seeds.ts'
import { isShareable, type Member, mayShare, REFUSED_UNSTORED, SharedCommit } from './shared-commit.ts'
import {
  type Answer,
  type ClassGuard,
  type CommitStep,
  type EventFacts,
  localAfter,
  type Step
} from './step.ts'
import {
  factsOf,
  isSingleReplica,
  responseOf,
  type SeenObject,
  SINGLE_REPLICA,
  scopeOf,
  spenderOf,
  type Turn,
  triggerOf
} from './turn.ts'
import { isBackground, isDryRun, isForWatcher, type TurnRequest } from './turn-request.ts'
import { withWriteWarnings } from './write-warnings.ts'

interface ObjectsInit {
  readonly self: NodeId
  /** Seeds the randomness of handlers. It is new at each start, and never leaves the node. */
  readonly secret: string
  readonly options: ObjectsOptions
  /** The wall clock (see model/time.ts). */
  readonly wall: () => Millis
  /** By how much the clock that most nodes agree on is ahead of this node's. Default: 0. */
  readonly clockAhead?: () => Millis
  /** Whether most nodes confirm that. Otherwise this node only suspects it. Default: false. */
  readonly isClockWrong?: () => boolean
  /** Whether the node still waits for the time of its first peers. Default: false. */
  readonly isClockUnchecked?: () => boolean
  readonly emit: (effect: ObjectsEffect) => void
  /** Stores changed debts (overdrawn budgets, budgets/debts.ts), which are handed back at the next start. If absent, they are not stored. */
  readonly owe?: (debts: readonly Debt[]) => void
  /** Storage that the objects of an owning node (through which they were put) use at this node. Default: none. */
  readonly room?: (owner: NodeId) => OwnerStorage
  /** The version of the class that the key belongs to, as far as this node knows. Default: there are no classes. */
  readonly classOf?: ((key: Key) => ClassVersion | undefined) | undefined
  readonly classGuard?: ClassGuard | undefined
  /** Verifies the signatures of owners. Default: no object has one. */
  readonly isSigned?: IsSigned | undefined
  /** Whether one of the `n` homes of this list comes after this node, is up, and would get to run the event. Default: no. */
  readonly hasSuccessor?: (
    list: readonly NodeId[],
    n: number,
    event: Pick<Turn, 'request' | 'caller'>
  ) => boolean
}

export class Objects {
  readonly counts = new Counts(OBJECTS_COUNTS)
  readonly #init: ObjectsInit
  readonly #emit: (effect: ObjectsEffect) => void
  readonly #turns = new TransitMap<number, Turn>()
  readonly #mailboxes: Mailboxes
  /** Shared commits that turns may still join, by key, and those being written, by the turn that is told the result. */
  readonly #gathering = new TransitMap<Key, SharedCommit>()
  readonly #writing = new TransitMap<number, SharedCommit>()
  readonly #seeds: Seeds
  readonly #owners: Owners
  readonly #chains: Chains
  readonly #reads: Reads
  readonly spending: Spending
  readonly #refusals = new Refusals()
  readonly #cacheStamps = new CacheStamps()
  readonly #visitors = new Visitors()
  readonly #replicaFailures = new ReplicaFailures()
  readonly #writingMethods = new WritingMethods()
  /** Turns that have taken their outcome from a batch. A loop continues them, because a recursion would be as deep as the batch is long. */
  readonly #taken: { readonly turn: Turn; readonly outcome: Outcome }[] = []
  #now: Millis = 0
  /** When the process last resumed after a pause. */
  #resumedAt = Number.NEGATIVE_INFINITY
  /** How often the process has been paused. A permission or a shared commit from before the latest pause is void. */
  #pauses = 0

  constructor(init: ObjectsInit) {
    const { self, options, wall, emit, owe = () => {} } = init
    this.#init = init
    this.#emit = emit
    this.#seeds = new Seeds(init.secret)
    this.#owners = new Owners(init.isSigned)
    this.#mailboxes = new Mailboxes(options.mailboxEvents, (...asked) => this.#mayOvertake(...asked))
    this.#chains = new Chains({ self, options, counts: this.counts, emit })
    this.#reads = new Reads({ options, counts: this.counts, emit, ready: (turn) => this.#reenter(turn) })
    this.spending = new Spending(options, this.counts, wall, owe)
  }

  /**
   * An event arrives at its coordinator. It is answered exactly once: by `respond`, or by `ended` if no client waits for it.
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
    const isWritingCall = this.#writingMethods.has(request)
    const predecessor = this.#turnOf(after)
    const isStray = after !== undefined && predecessor?.request.key !== request.key
    const failure = isStray ? OUT_OF_TURN : this.#refusal(request, caller, isWritingCall, now)
    if (failure !== undefined) return this.#emit(resultEffect(id, request, { ok: false, failure }))
    const seenChanges = this.#mailboxes.changes(request.key)
    const turn: Turn = {
      id,
      request,
      caller,
      receivedAt,
      startedAt: now,
      options: this.#init.options,
      target: 'instance' in request ? undefined : this.#init.classOf?.(request.key),
      visitor: this.#visitors.of(request, caller),
      isWritingCall,
      seenChanges,
      predecessor,
      successors: request.op === 'call' && isOrdered(request.key) ? undefined : [],
      phase: 'reading',
      askedEveryone: false,
      outcomes: [],
      measured: 0,
      unpaid: undefined,
      readAt: now,
      batch: undefined,
      discards: 0,
      // All usual fields are set here, so that all turns have the same hidden class in V8.
      read: undefined,
      list: undefined,
      facts: undefined,
      invocation: undefined,
      trigger: undefined,
      afterwards: undefined,
      answer: undefined,
      commit: undefined,
      permitted: undefined,
      pauses: undefined,
      hasFailed: undefined
    }
    this.#turns.set(id, turn)
    const { key } = request
    // Reading an ordered object takes no time, and a call always runs a handler. So it reads once, when it has the gate.
    if (request.op === 'call' && isOrdered(key)) this.#enter(turn)
    else if (isSingleReplica(request)) this.#emit({ type: 'refresh', turn: id, key })
    else this.#emit({ type: 'read', turn: id, key, scope: scopeOf(request, request.op === 'inspect') })
  }

  /** The quorum has answered `read`. */
  reconciled(id: number, object: ReadObject, now: Millis): void {
    const turn = this.#turns.get(id)
    if (turn?.phase !== 'reading') return
    this.#now = now
    const { request } = turn
    if (request.op === 'inspect') {
      const accounts = { ...this.#init, spending: this.spending, chains: this.#chains }
      const spent = budgetUsageOf(accounts, object, turn, now)
      const siblings = reconciledSiblings(object.record).map((version) =>
        this.#replicaFailures.addTo(request.key, version)
      )
      const versions = summaries(turn, this.#owners.verified(request.key, siblings))
      return this.#end(turn, inspection(object, versions, this.#init.self, spent), false)
    }
    const mayLackVersions =
      isAhead(request, object.record) || (!turn.askedEveryone && namesUnknownVersions(request, object.record))
    if (mayLackVersions && !isOrdered(request.key)) return this.#readMoreReplicas(turn)
    const isEarly = request.op === 'tick' && !isOrdered(request.key) && this.#init.isClockUnchecked?.()
    const failure = isEarly ? CLOCK_UNCHECKED : clockFailure(this.#clockAhead(turn), request, object.record)
    if (failure !== undefined) return this.#fail(turn, failure)
    turn.read = object.record
    turn.list = object.list
    if (turn.options.isOpenNetwork && isStranger(turn.caller.id, this.#init, object))
      turn.stranger = { guard: this.#init.classGuard }
    const facts = this.#see(turn, object)
    if (shouldDecline(request, object, facts.live, this.#init.self, facts))
      return this.#end(turn, DECLINED, false)
    const isPlainGet = request.op === 'get' && needsNoHandler(request, facts.live)
    if (isPlainGet && awaitingUpgrade(facts).length === 0) return this.#advance(turn)
    if (this.#mailboxes.inside(request.key) === id) return this.#advance(turn)
    // Quorum reads finish in any order, so a turn queues for the gate only after its predecessor has.
    turn.phase = 'waiting'
    if (turn.predecessor?.successors === undefined) this.#enter(turn)
    else turn.predecessor.successors.push(turn)
  }

  #see(turn: Turn, object: SeenObject): EventFacts {
    const time = turn.batch?.timeOf(turn) ?? object.at ?? this.#init.wall()
    turn.readAt = this.#now
    turn.facts = factsOf(turn, object, this.#seeds, this.#owners, time)
    return turn.facts
  }

  #enter(turn: Turn): void {
    turn.phase = 'waiting'
    if (this.#mailboxes.enter(turn.request.key, turn.id)) this.#begin(turn)
    this.#enterSuccessors(turn)
  }

  #enterSuccessors(turn: Turn): void {
    const { successors = [] } = turn
    turn.successors = undefined
    for (const successor of successors) this.#enter(successor)
  }

  /** This node's own copy was read: answers `refresh`. */
  refreshed(id: number, copy: Omit<SeenObject, 'quorum'>, now: Millis): void {
    const turn = this.#turns.get(id)
    if (turn !== undefined && isSingleReplica(turn.request) && turn.phase === 'reading')
      return this.reconciled(id, { ...copy, quorum: SINGLE_REPLICA, list: [], answers: new Map() }, now)
    if (turn?.phase !== 'refreshing' || turn.facts === undefined) return
    this.#now = now
    const { key } = turn.request
    turn.read = isOrdered(key) ? copy.record : mergeToFit(turn.read as ObjectRecord, copy.record)
    const stored = { record: turn.read, local: copy.local }
    const { record, local } = this.#gathering.get(key)?.over(stored) ?? stored
    this.#see(turn, { ...copy, record, local, quorum: turn.facts.quorum })
    this.#advance(turn)
  }

  /** The copy with the changes that earlier turns have yet to write, which `refreshed` will show the turn too. */
  withUnwritten(id: number, copy: Pick<ReadObject, 'record' | 'local'>): Pick<ReadObject, 'record'> {
    const key = this.#turns.get(id)?.request.key
    return (key === undefined ? undefined : this.#gathering.get(key)?.over(copy)) ?? copy
  }

  /** The object could not be read. */
  unread(id: number, failure: Failure): void {
    const turn = this.#turns.get(id)
    if (turn?.phase === 'reading' || turn?.phase === 'refreshing') this.#fail(turn, failure)
  }

  /**
   * The queued invocations that the sandbox may run in the same job as the turn's handler (batch.ts), or undefined. Call it once, after all events that came
   * together with the turn have arrived.
   */
  behind(id: number): readonly LaterInvocation[] | undefined {
    const first = this.#turns.get(id)
    if (first?.phase !== 'deciding') return undefined
    const queue = this.#mailboxes.queue(first.request.key)
    if (queue.length === 0) return undefined
    const turns = queue.values().map((waiting) => this.#turns.get(waiting) as Turn)
    return Batch.of(first, turns, this.#seeds, this.counts)?.behind
  }

  /** A handler's outcome: answers `invoke` and `resume`. @param behind the outcomes of the later invocations that have run */
  finished(id: number, result: Outcome | Waiting, now: Millis, behind: readonly LaterOutcome[] = []): void {
    const turn = this.#turns.get(id)
    if (turn?.phase !== 'deciding') return
    this.#now = now
    this.spending.returned(id)
    turn.batch?.ran('chain' in result || behind.length === 0 ? [] : [result, ...behind])
    this.#decided(turn, result)
  }

  /** Called instead of `finished` if no outcome of the turn's batch can be trusted. Each handler then runs again, alone. */
  unfinished(id: number, now: Millis): void {
    const turn = this.#turns.get(id)
    if (turn?.phase !== 'deciding') return
    this.#now = now
    this.spending.returned(id)
    turn.batch?.discard(true)
    this.#advance(turn)
  }

  #decided(turn: Turn, result: Outcome | Waiting): void {
    const { id, invocation, facts } = turn
    const now = this.#now
    if (invocation === undefined || facts === undefined)
      throw new Error(`turn ${id} decides without a handler`)
    const spender = spenderOf(facts, invocation)
    const trigger = turn.trigger as Trigger
    turn.measured += result.micros ?? 0
    // A result with a `chain` is from a handler that has not ended, but waits for its network calls.
    if ('chain' in result) {
      const { key } = turn.request
      turn.isAlone = true
      // The handler has seen changes that are not durable yet, and its calls would reveal them. It runs again after they are written.
      if (this.#gathering.has(key)) {
        this.#emit({ type: 'sandbox.drop', turn: id, key, chain: result.chain })
        return this.#flush(key, turn)
      }
      this.spending.chargeBytes(spender, trigger, bytesOf(result.calls), now)
    }
    const declined = 'chain' in result ? this.#declineToWait(turn, result) : undefined
    const outcome =
      'chain' in result
        ? (declined ?? this.#wait(turn, result))
        : withoutLocal(turn.request, enforceRestriction(turn.request, withoutVoidEffects(invocation, result)))
    if (outcome === undefined) return
    this.#chains.ended(id)
    const price = priceOf(invocation, outcome, turn.measured)
    this.spending.chargeShare(trigger, price, now)
    if (mayChargeSender(turn)) turn.unpaid = [...(turn.unpaid ?? []), { spender, trigger, price }]
    else this.spending.charge(spender, trigger, price, now)
    turn.measured = 0
    const checked = checkOutcome(turn, invocation, outcome)
    if (invocation.event === 'get' && !trigger.isTrusted && checked.ok && hasSideEffects(checked))
      this.#writingMethods.note(turn.request)
    const setting = declined?.failure ?? this.#settingInTheWay(turn, checked)
    if (setting !== undefined) return this.#fail(turn, setting)
    if (outcome.ok && !checked.ok) this.#emit(violationEffect(id, invocation, checked.failure))
    const kept = withoutDroppedAttachments(turn.request, invocation, checked)
    // `turn.facts` holds the same array.
    turn.outcomes.push(
      invocation.rival === undefined ? kept : withTable(kept, localAfter(facts), invocation.rival)
    )
    this.#advance(turn)
  }

  /** Why this node leaves the event to the next home (own-settings.ts). The leader of an ordered object hands over its group instead. */
  #settingInTheWay(
    { request, caller, invocation, options, facts, list = [] }: Turn,
    result: Outcome | Waiting
  ): Failure | undefined {
    const failure = settingInTheWay(invocation as Invocation, result, options)
    if (failure === undefined || isOrdered(request.key) || !mayCall(request)) return undefined
    // An outranked rival must not move the object's events to another node.
    const { rivalry, quorum } = facts as EventFacts
    if (rivalry?.outranked.has(invocation?.rival ?? '')) return undefined
    return this.#init.hasSuccessor?.(list, quorum.n, { request, caller }) ? failure : undefined
  }

  #declineToWait(turn: Turn, waiting: Waiting): Failed | undefined {
    const failure = this.#settingInTheWay(turn, waiting)
    if (failure === undefined) return undefined
    this.#emit({ type: 'sandbox.drop', turn: turn.id, key: turn.request.key, chain: waiting.chain })
    return { ok: false, failure, usage: waiting.usage }
  }

  /** Returns a failure if the handler may not wait. */
  #wait(turn: Turn, waiting: Waiting): Outcome | undefined {
    if (waiting.reads === undefined) return this.#chains.wait(turn, waiting, this.#now)
    const failed = this.#reads.wait(turn, waiting, this.#now)
    if (failed !== undefined) return failed
    this.#mailboxes.stepAside(turn.request.key, turn.id)
    this.#pass(turn.request.key, turn.id)
    return undefined
  }

  /**
   * Whether a turn may overtake those that wait for other instances (`aside`). A read by another instance always may. A watcher may overtake other watchers,
   * so that they wait in parallel, but only from the front of the queue, so that watchers cannot starve a call.
   */
  #mayOvertake(id: number, isNext: boolean, aside: ReadonlySet<number>): boolean {
    const { request } = this.#turns.get(id) as Turn
    const isWatcher = (one: number): boolean => isForWatcher((this.#turns.get(one) as Turn).request)
    return isRead(request) || (isNext && isWatcher(id) && aside.values().every(isWatcher))
  }

  #reenter(turn: Turn): void {
    turn.phase = 'returning'
    if (this.#mailboxes.reenter(turn.request.key, turn.id)) this.#resume(turn)
  }

  #resume(turn: Turn): void {
    const failed = this.#reads.resume(turn)
    if (failed !== undefined) this.#decided(turn, failed)
  }

  /** The response of an instance that a method reads: answers `readInstance`, in a later step of the node. */
  instanceRead(id: number, read: number, response: ClientResponse, now: Millis): void {
    this.#now = now
    this.#reads.answered(id, read, response, now)
  }

  /**
   * The process has resumed after a pause. Clients may have given up on requests that were in flight or queued, and may have written
   * through other nodes since. So the writes of these requests need permission.
   */
  resumed(now: Millis): void {
    this.#resumedAt = now
    this.#pauses++
  }

  /** The result of a handler's call: answers `call`. */
  called(id: number, result: CallResult): void {
    this.#chains.answered(id, result)
  }

  deadline(): Deadline | undefined {
    return earliest(this.#chains.deadline(), this.#reads.deadline(), this.spending.debts.deadline())
  }

  tick(now: Millis): void {
    this.#now = now
    this.#chains.tick(now)
    this.#reads.tick(now)
    this.spending.debts.tick(now)
  }

  /** The origin has granted or denied permission to write: answers `permit`. */
  permitted(id: number, granted: boolean): void {
    const turn = this.#turns.get(id)
    if (turn?.phase !== 'permitting') return
    turn.permitted = granted
    if (this.#chains.permitted(turn, this.#now)) return
    turn.pauses = this.#pauses
    if (granted && turn.commit !== undefined) this.#write(turn, turn.commit)
    else if (granted && needsPermissionAnyway(turn.facts as EventFacts)) this.#advance(turn)
    else this.#fail(turn, { code: 'TIMEOUT', message: 'nobody waits for the request any more' })
  }

  /** The commit is durable at W nodes. */
  committed(id: number, record: ObjectRecord, dots: readonly Dot[]): void {
    const turn = this.#turns.get(id)
    if (turn?.phase !== 'committing' || turn.answer === undefined) return
    if (dots[0] !== undefined) this.#mailboxes.wrote(turn.request.key, dots[0].actor)
    const shared = this.#takeWritten(id)
    if (shared !== undefined) {
      for (const { turn, response, writes } of shared.members) this.#end(turn, response, writes)
      return this.#pass(turn.request.key, SHARED)
    }
    turn.batch?.wrote(turn, dots[0])
    this.#cacheStamps.wrote(turn, dots[0])
    this.#end(turn, responseOf(turn, turn.answer(record, dots), record, this.#init.self), true)
  }

  /**
   * The commit is not durable at W nodes. Some nodes may have it.
   *
   * @param mayBeVisible this node's disk refused the write, but other nodes may have stored it
   */
  uncommitted(id: number, failure: Failure, mayBeVisible = false): void {
    const turn = this.#turns.get(id)
    if (turn?.phase !== 'committing') return
    if (REFUSED_BY_INDEX.has(failure.code)) return this.#refusedByIndex(turn, failure)
    const fail = (writer: Turn): void => {
      writer.batch?.discard()
      // No other coordinator repeats a write that had permission, so the client is told that its write may still become visible.
      const isUncertain = mayBeVisible && writer.permitted === true
      const told = mayBeVisible ? withUnknownOutcome(failure) : failure
      this.#end(writer, { ok: false, failure: isUncertain ? uncertainWrite(failure) : told }, true)
    }
    const shared = this.#takeWritten(id)
    if (shared === undefined) return fail(turn)
    const isUnstored = !mayBeVisible && REFUSED_UNSTORED.has(failure.code)
    const failed = isUnstored ? [] : shared.members.filter(({ writes }) => writes)
    const again = shared.members.filter((member) => !failed.includes(member)).map(({ turn }) => turn)
    this.#runAgainAlone(shared, again)
    for (const member of failed) fail(member.turn)
    this.#pass(turn.request.key, SHARED)
  }

  /**
   * An index has refused the commit. That is the handler's fault, so the instance's log shows it. A timer is postponed as if it had thrown, and so blocks no
   * other timer.
   */
  #refusedByIndex(turn: Turn, failure: Failure): void {
    const { id, invocation, outcomes } = turn
    const last = outcomes.at(-1)
    turn.batch?.discard()
    if (invocation !== undefined) this.#emit(violationEffect(id, invocation, failure))
    if (invocation?.event !== 'timer' || !last?.ok) return this.#end(turn, { ok: false, failure }, true)
    outcomes[outcomes.length - 1] = { ok: false, failure, usage: last.usage }
    this.#advance(turn)
  }

  /** Bytes of the object were sent to other nodes, as its handlers asked. */
  sent(key: Key, bytes: number, now: Millis): void {
    this.spending.chargeBytes({ key }, { isGet: false, isTrusted: false }, bytes, now)
  }

  /** The time of an ordered object is its group's, which is corrected already. */
  #clockAhead({ request }: Turn): Millis {
    return isOrdered(request.key) ? 0 : (this.#init.clockAhead?.() ?? 0)
  }

  /** How many events of the object are in progress. */
  eventsOf(key: Key): number {
    return this.#mailboxes.present(key)
  }

  /** Whether the object's events wait for a handler that has called the network. */
  isBlocked(key: Key): boolean {
    return this.#turnOf(this.#mailboxes.inside(key))?.phase === 'calling'
  }

  #turnOf(id: number | undefined): Turn | undefined {
    return id === undefined ? undefined : this.#turns.get(id)
  }

  /** Turns in progress. */
  get size(): number {
    return this.#turns.size
  }

  /** The reason why the event is refused, or undefined. Otherwise it has been counted in its object's mailbox. */
  #refusal(request: TurnRequest, caller: Caller, isWritingCall: boolean, now: Millis): Failure | undefined {
    if (request.op === 'put' && isEmpty(request))
      return { code: 'REQUEST_INVALID', message: 'a put needs code, or a value, or both' }
    const cached = this.#refusals.isEmpty
      ? undefined
      : this.#refusals.cached({ request, caller, isWritingCall, options: this.#init.options }, now)
    if (cached !== undefined) {
      this.counts.add('refusedUnread')
      return cached
    }
    // Checked before the read: hundreds of ticks that are over the CPU share would otherwise keep the node busy with reads.
    const shareFailure = isBackground(request)
      ? this.spending.shareRefusal({ isBackground: true, isGet: false }, now)
      : undefined
    if (shareFailure !== undefined) return shareFailure
    const { turns, mailboxEvents } = this.#init.options
    if (this.#turns.size >= turns) {
      this.counts.add('busyTurns')
      const message = `this node has ${this.#turns.size} requests in flight; try again in a moment`
      return { code: 'BUSY', message, details: { allowed: turns } }
    }
    if (!this.#mailboxes.arrive(request.key, isRead(request))) {
      this.counts.add('busyMailboxes')
      const message = `${mailboxEvents} events are waiting for this object; try again in a moment`
      return { code: 'BUSY', message, details: { allowed: mailboxEvents } }
    }
    return undefined
  }

  // The client has seen versions that this quorum does not know. If the event continued, a put would make those versions concurrent, and
  // a delete would miss them. So all replicas are asked once before the request fails.
  #readMoreReplicas(turn: Turn): void {
    if (turn.askedEveryone) {
      this.counts.add('contextsAhead')
      return this.#fail(turn, CONTEXT_AHEAD)
    }
    turn.askedEveryone = true
    this.#emit({ type: 'read', turn: turn.id, key: turn.request.key, scope: scopeOf(turn.request, true) })
  }

  #begin(turn: Turn): void {
    const { id, request, seenChanges } = turn
    if (turn.phase === 'returning') return this.#resume(turn)
    if (turn.predecessor?.hasFailed) return this.#fail(turn, OUT_OF_TURN)
    if (turn.facts === undefined) {
      turn.phase = 'reading'
      return this.#emit({ type: 'read', turn: id, key: request.key, scope: scopeOf(request, false) })
    }
    const isCurrent =
      this.#mailboxes.changes(request.key) === seenChanges && !this.#gathering.has(request.key)
    // A member of a batch always reads again, so that its facts get the batch's time.
    if (isCurrent && turn.batch === undefined) return this.#advance(turn)
    turn.phase = 'refreshing'
    this.#emit({ type: 'refresh', turn: id, key: request.key })
  }

  #advance(turn: Turn): void {
    const step = this.#nextStep(turn)
    if (step.do !== 'invoke') this.#settle(turn, writes(step))
    if (step.do !== 'invoke' && step.violation !== undefined && turn.invocation !== undefined)
      this.#emit(violationEffect(turn.id, turn.invocation, step.violation))
    if (step.do === 'invoke') this.#invoke(turn, step.invocation)
    else if (step.do === 'commit') this.#commit(turn, step)
    else this.#fail(turn, step.failure)
  }

  /** Charges the handlers that a put or a delete has run (budgets/senders.ts). */
  #settle(turn: Turn, hasWritten: boolean): void {
    if (turn.unpaid === undefined) return
    for (const { spender, trigger, price } of turn.unpaid)
      this.spending.charge(hasWritten ? spender : senderOf(turn, spender), trigger, price, this.#now)
    turn.unpaid = undefined
  }

  #invoke(turn: Turn, invocation: Mutable<Invocation>): void {
    const { id, batch } = turn
    const outcome = batch?.take(turn, invocation)
    turn.phase = 'deciding'
    if (outcome === undefined) {
      const attachments = attachmentsAfter(turn.facts as EventFacts)
      if (attachments !== undefined) invocation.attachments = attachments
      turn.invocation = this.#cacheStamps.attach(turn, invocation)
      this.spending.begun(id, turn.trigger as Trigger)
      return this.#emit({ type: 'sandbox.invoke', turn: id, invocation: turn.invocation })
    }
    turn.invocation = invocation
    this.#emit({ type: 'sandbox.taken', turn: id, invocation, outcome })
    const isLoopRunning = this.#taken.push({ turn, outcome }) > 1
    if (isLoopRunning) return
    for (const next of this.#taken) this.#decided(next.turn, next.outcome)
    this.#taken.length = 0
  }

  // Budgets are checked before the event's first handler. Once an event has begun, it may overdraw them; the next event waits for that.
  #nextStep(turn: Turn): Step {
    const facts = turn.facts as EventFacts
    const step = nextStep(facts)
    const { request, outcomes } = facts
    if (step.do === 'commit' && isBackground(request)) this.#chargeCopies(facts, step)
    if (step.do !== 'invoke') return step
    turn.trigger = triggerOf(facts, step.invocation.source)
    if (outcomes.length > 0) return step
    if (!isOrdered(request.key) && this.#init.isClockWrong?.())
      return { do: 'fail', failure: clockOff(this.#clockAhead(turn)) }
    const spender = spenderOf(facts, step.invocation)
    const sender = mayChargeSender(turn) ? senderOf(turn, spender) : undefined
    const failure = this.spending.refusal(spender, turn.trigger, this.#now, sender)
    if (failure === undefined) return step
    if (failure.code === BUDGET_EXCEEDED && failure.details?.payer === undefined)
      this.#refusals.note(facts, spender.owner, failure, this.#now)
    return { do: 'fail', failure }
  }

  // A client pays for its writes with a request each. Nobody requests a timer's event, so its object pays for the copies it sends.
  #chargeCopies(facts: EventFacts, step: CommitStep): void {
    const [{ key }, { edits, quorum }] = [facts.request, step]
    const attached = attachedBy(facts, step).reduce(
      (sum, [name, value]) => sum + name.length + (value?.length ?? 0),
      0
    )
    for (const { content } of edits) {
      if (content === undefined) continue
      const { owner } = content
      const spender = owner === undefined ? { key } : { key, owner }
      const bytes = (sentBytes(content) + attached) * (quorum.n - 1)
      this.spending.chargeBytes(spender, triggerOf(facts, content.code?.source), bytes, this.#now)
    }
  }

  /** Ends a turn that has nothing to write. Otherwise writes its commit, with permission if needed. If it cannot join an open shared commit, it runs again. */
  #commit(turn: Turn, step: CommitStep): void {
    const { edits, local, ticks, quorum, answer } = step
    const facts = turn.facts as EventFacts
    const { record, quorum: formerQuorum, now: at } = facts
    // The record may have gained versions from a shared commit since the clock was checked, and the edits may drop them as expired.
    const aheadMs = this.#clockAhead(turn)
    const failure = clockFailure(aheadMs, turn.request, record) ?? lifetimeFailure(aheadMs, edits)
    if (failure !== undefined) return this.#fail(turn, failure)
    turn.afterwards = step
    const attached = attachedBy(facts, step)
    const sending = sendingOf(facts, step, turn.invocation)
    const broadcasts = broadcastsBy(facts, step)
    if (edits.length === 0 && (local ?? sending ?? broadcasts) === undefined) {
      turn.commit = undefined
      if (turn.permitted !== true && needsPermissionAnyway(facts)) return this.#askPermission(turn)
      this.#cacheStamps.read(turn)
      return this.#end(turn, responseOf(turn, answer(record, []), record, this.#init.self), false)
    }
    turn.answer = answer
    const commit: Mutable<Commit> = { key: turn.request.key, base: record, edits, at, quorum }
    if (record.siblings.length > 0 && formerQuorum.n > quorum.n) commit.formerN = formerQuorum.n
    if (isGetOrCall(turn.request)) commit.byGet = true
    if (turn.visitor !== undefined) commit.visitor = turn.visitor
    if (step.upgradedState !== undefined) commit.upgradedState = step.upgradedState
    const last = turn.outcomes.at(-1)
    if (turn.request.op === 'tick' && last?.ok === false) commit.tickFailure = last.failure
    if (attached.length > 0) commit.attached = attached
    if (sending !== undefined) commit.sending = sending
    if (broadcasts !== undefined) commit.broadcasts = broadcasts
    if (local !== undefined) Object.assign(commit, packedLocal(facts, edits, local, ticks))
    turn.commit = commit
    const { key } = turn.request
    const shared = this.#gathering.get(key)
    if (shared && !(shared.fits(turn.commit) && isShareable(turn.commit, turn, this.#mailboxes.actor(key))))
      return this.#flush(key, turn)
    // A turn that runs again may have permission already. A pause of the process voids that permission: the client may have given up since.
    if ((turn.pauses ?? this.#pauses) !== this.#pauses) turn.permitted = false
    const mayPredatePause =
      edits.length > 0 && !isBackground(turn.request) && turn.receivedAt < this.#resumedAt + BACKLOG_MS
    if (turn.permitted !== true && (mayPredatePause || needsPermission(facts, edits)))
      this.#askPermission(turn)
    else this.#write(turn, turn.commit)
  }

  #askPermission(turn: Turn): void {
    turn.phase = 'permitting'
    this.#emit({ type: 'permit', turn: turn.id })
    // Unless the answer came at once, the members of a shared commit would have to wait for it. So their write begins without this turn.
    if (turn.phase === 'permitting' && this.#turns.has(turn.id)) this.#flush(turn.request.key, turn)
  }

  #write(turn: Turn, commit: Commit): void {
    const { key } = commit
    const actor = this.#mailboxes.actor(key)
    let shared = this.#gathering.get(key)
    if (shared === undefined && this.#mayNextShare(key) && isShareable(commit, turn, actor)) {
      shared = new SharedCommit(commit, this.#now, this.#pauses)
      this.#gathering.set(key, shared)
    }
    if (shared === undefined) {
      turn.phase = 'committing'
      return this.#emit({ type: 'commit', turn: turn.id, commit })
    }
    const { record, dots } = shared.add(commit, turn.read as ObjectRecord, actor)
    turn.batch?.wrote(turn, dots[0])
    const parts = (turn.answer as Answer)(record, dots)
    this.#join(shared, { turn, response: responseOf(turn, parts, record, this.#init.self), writes: true })
  }

  // ── shared commits ──

  #mayNextShare(key: Key): boolean {
    const next = this.#turnOf(this.#mailboxes.queue(key)[0])
    return next !== undefined && mayShare(next)
  }

  #join(shared: SharedCommit, member: Member): void {
    const { id, request } = member.turn
    member.turn.phase = 'sharing'
    shared.members.push(member)
    if (shared.hasRoom(this.#now) && this.#mayNextShare(request.key)) this.#pass(request.key, id)
    else this.#flush(request.key)
  }

  /** Begins to write the object's shared commit, if it has one. @param outsider a turn that has seen the commit's changes but cannot join, and so runs again */
  #flush(key: Key, outsider?: Turn): void {
    const shared = this.#gathering.get(key)
    if (shared === undefined) return
    this.#gathering.delete(key)
    this.#runAgain(key, outsider === undefined ? [] : [outsider])
    const turns = shared.members.map(({ turn }) => turn)
    if (shared.pauses !== this.#pauses) {
      this.#runAgainAlone(shared, turns)
      return this.#pass(key, SHARED)
    }
    const [first, ...others] = shared.members.filter(({ writes }) => writes) as [Member, ...Member[]]
    const sharers = others.map(({ turn }) => turn.id)
    first.turn.phase = 'committing'
    this.#writing.set(first.turn.id, shared)
    this.counts.add('commitsShared', sharers.length)
    this.#emit({ type: 'commit', turn: first.turn.id, commit: shared.commit, sharers })
  }

  #takeWritten(id: number): SharedCommit | undefined {
    const shared = this.#writing.get(id)
    if (shared !== undefined) this.#writing.delete(id)
    return shared
  }

  #runAgainAlone({ commit }: SharedCommit, turns: readonly Turn[]): void {
    for (const turn of turns) turn.isAlone = true
    this.#runAgain(commit.key, turns)
  }

  /** Discards what the turns have decided. Nothing of it has left this node. */
  #runAgain(key: Key, turns: readonly Turn[]): void {
    for (const turn of turns) {
      turn.phase = 'waiting'
      turn.batch?.discard()
      turn.hasFailed = false
      turn.outcomes.length = 0
      turn.invocation = undefined
    }
    const ids = turns.map(({ id }) => id)
    this.#mailboxes.hold(key, ids)
  }

  #pass(key: Key, from: number): void {
    const next = this.#turnOf(this.#mailboxes.pass(key, from))
    if (next !== undefined) this.#begin(next)
  }

  // ── the end ──

  /** Ends a turn that has changed nothing. */
  #fail(turn: Turn, failure: Failure): void {
    this.#end(turn, { ok: false, failure }, false)
  }

  #end(turn: Turn, response: ClientResponse | undefined, changed: boolean): void {
    this.#settle(turn, false)
    turn.hasFailed = response?.ok === false && response.failure.code !== 'HANDLER_THREW'
    const shared = this.#gathering.get(turn.request.key)
    // Even a failure may reveal changes of the shared commit that are not durable yet, so the response waits for that commit.
    if (shared !== undefined && this.#mailboxes.inside(turn.request.key) === turn.id)
      return this.#join(shared, { turn, response, writes: false })
    this.#turns.delete(turn.id)
    turn.predecessor = undefined
    const next = this.#mailboxes.end(turn.request.key, turn.id, changed)
    if (changed) this.#refusals.changed(turn.request.key)
    if (turn.request.op === 'tick') countTick(this.counts, turn.outcomes)
    if (response?.ok !== false) this.#release(turn)
    if (turn.request.op === 'select')
      this.counts.add(response === undefined ? 'selections' : 'selectionsFailed')
    const warned = response && withWriteWarnings(response, turn, this.#replicaFailures)
    const told = turn.reading && warned ? withReads(warned, turn.reading) : warned
    this.#emit(resultEffect(turn.id, turn.request, told))
    const nextTurn = this.#turnOf(next)
    if (nextTurn !== undefined) this.#begin(nextTurn)
    this.#enterSuccessors(turn)
  }

  /** Emits what a successful event releases besides its response: replies to earlier callers, and copies at chosen nodes. */
  #release({ id, request, outcomes, copies, afterwards }: Turn): void {
    if (isForWatcher(request) || isDryRun(request)) return
    const { key } = request
    const replies = allOf(outcomes, 'replies')
    const chosen = afterwards?.chosen
    const places = chosen !== undefined && this.#chains.affords(key, chosen.length, this.#now)
    if (replies.length > 0) this.#emit({ type: 'reply', turn: id, key, replies })
    if (copies !== undefined) this.#emit({ type: 'spread', turn: id, key, nodes: copies })
    if (afterwards?.selects) this.#emit({ type: 'select', turn: id, key })
    if (afterwards?.ticked) this.#replicaFailures.note(key, afterwards.ticked)
    if (places) this.#emit({ type: 'place', turn: id, key, nodes: chosen })
  }
}

/** Whether a put has nothing to store. */
function isEmpty({ code, value, restored, over }: PutRequest): boolean {
  if (over === undefined) return (code ?? value ?? restored) === undefined
  return (over === 'set' ? value : code) === undefined
}

const REFUSED_BY_INDEX: ReadonlySet<string> = new Set(['INDEX_KEY_INVALID', 'UNIQUE_TAKEN'])

/** After a pause of the process, the node receives its whole backlog of requests within this time. */
const BACKLOG_MS = 5_000

/** The outcome, or a failure if the handler did what its event does not allow. */
function checkOutcome(turn: Turn, invocation: Invocation, outcome: Outcome): Outcome {
  const { options } = turn
  const checked = checkSelection(invocation, checkTick(invocation, checkTimers(invocation, outcome, options)))
  return checkSends(turn, invocation, withProgressKept(invocation, checked), options.destinations)
}

function uncertainWrite({ message }: Failure): Failure {
  return {
    code: 'WRITE_QUORUM_UNMET',
    message: `${message}. The write may still become visible where it was stored`
  }
}

function violationEffect(turn: number, invocation: Invocation, failure: Failure): ObjectsEffect {
  const { key, event } = invocation
  return { type: 'sandbox.rejected', turn, key, event, failure, invocation }
}

/** The response to the client. An event without a client only ends. */
function resultEffect(
  turn: number,
  request: TurnRequest,
  response: ClientResponse | undefined
): ObjectsEffect {
  if (response === undefined || isBackground(request))
    return { type: 'ended', turn, done: response === undefined, ...(response && { response }) }
  return { type: 'respond', turn, response }
}
