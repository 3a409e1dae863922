// Runs the events of a batch (contract.ts) in turn, each on the state that the last successful one
// left.
//
//   next event ──► attempt in this thread (pool/attempts.ts) ──► outcome ──► the caller takes it
//        └───────► one job on a worker for all that are left ──► outcomes ───┘     │
//                  (machine/in-turn.ts)                                            └──► next event
//
// An attempt runs an event within small limits. If it exceeds them, it is discarded, and a worker
// runs the event. The batch ends early after BATCH.steps, after an event that creates or deletes
// the object, and at an event that awaits the host.
//
// The state is never decoded into a JavaScript value. It passes from event to event as a "message",
// which is an array in QuickJS's binary format (values/format.ts). The machine (machine/machine.ts)
// also translates it to CBOR (translation/). Only a state that the translation does not support, or
// that is too large, goes through the general codecs, which also explain what is wrong with it.
import { decodeBoxed, decodeValue, encodeValue, PLAIN_VALUE_BYTES } from '@halley/model'
import type {
  Action,
  Batch,
  Failed,
  Invocation,
  SandboxEvent,
  Stored,
  StoredOutcome,
  Waiting
} from './contract.ts'
import { BATCH, MAXIMAL_LIMITS, type RunLimits } from './limits.ts'
import type { Bounds } from './machine/bounds.ts'
import { messageAt, NO_STATE } from './machine/frame.ts'
import { endsBatch, workOf } from './machine/in-turn.ts'
import type { EventRequest, MachineReply, MachineRequest } from './machine/outcome.ts'
import type { Attempts } from './pool/attempts.ts'
import type { Executor, WorkerId } from './pool/job.ts'
import type { PlannedJob } from './pool/thread-choice.ts'
import { effectsOf, failure, lastRows, rejected, stateOf, undecodable } from './reply.ts'
import { requestOf } from './request.ts'
import type { RowChannel } from './rows.ts'
import type { TranslationCache } from './translation/cache.ts'
import type { Value } from './values/value.ts'

/** What the caller's thread keeps of a suspended handler. */
export interface SuspendedHandler {
  readonly invocation: Invocation
  readonly request: MachineRequest
  readonly fairness: string
  /**
   * The worker that holds the handler. Undefined while the handler waits in the caller's thread.
   */
  workerId: WorkerId | undefined
  /**
   * With `Batch.resumesInline`: the handler's object, and the results of its calls so far. A worker
   * needs them to repeat the handler.
   */
  readonly inline?: { readonly object: string; readonly results: Uint8Array[] }
}

/** What a batch needs of its sandbox. */
export interface BatchParts {
  readonly executor: Executor
  readonly attempts: Attempts | undefined
  readonly translations: TranslationCache
  /** A new id, under which a handler is stored if it is suspended. */
  nextChain(): number
  /** Registers a handler that awaits a host call, and returns its outcome. */
  suspend(reply: MachineReply & { ok: true }, handler: SuspendedHandler): Waiting | Failed
  /** Discards a suspended handler in the thread that holds it. */
  giveUp(handler: SuspendedHandler): void
}

/** One call of `Sandbox.run`. */
export class BatchRun implements PlannedJob {
  readonly #batch: Batch
  readonly #parts: BatchParts
  readonly hash: string
  readonly limits: RunLimits
  /** Identifies the object in the translation cache and for the choice of a thread. */
  readonly object: string
  readonly code: string
  readonly events: number
  readonly stateBytes: number
  /** The state in CBOR after the last accepted event. */
  #state: Uint8Array | undefined
  /**
   * The state as the message `[state]`. Undefined if there is no state, or if it is not translated
   * yet or cannot be.
   */
  #message: Uint8Array | undefined
  #local: Value | undefined
  /** The index of the next event, and the steps that the earlier events have taken. */
  #index = 0
  #work = 0
  #isOver = false
  /** Caches the invocation of the next event. */
  #next: Invocation | undefined
  /**
   * The most events to send to a worker. A job that ends early lowers it, so that the same events
   * are not sent over and over.
   */
  #window = Number.POSITIVE_INFINITY

  constructor(batch: Batch, parts: BatchParts, hash: string, limits: RunLimits) {
    this.#batch = batch
    this.#parts = parts
    this.hash = hash
    this.limits = limits
    this.object = batch.fairness ?? batch.key ?? hash
    this.code = batch.code
    this.events = batch.events.length
    this.stateBytes = batch.state?.length ?? 0
    this.#state = batch.state
    this.#local = batch.local
  }

  /** Returns undefined if the whole batch has run in this thread, and otherwise a promise. */
  run(): undefined | Promise<void> {
    const { attempts } = this.#parts
    if (attempts?.takes(this) === true)
      while (this.#hasNext && this.#attempt(attempts)) if (!attempts.continues(this)) break
    if (this.#hasNext) return this.#onWorkers()
    this.#keepState()
    return undefined
  }

  get #hasNext(): boolean {
    return !this.#isOver && this.#index < this.#batch.events.length && this.#work < BATCH.steps
  }

  /** Tries the next event in this thread. Returns false if a worker has to run it. */
  #attempt(attempts: Attempts): boolean {
    const bounds = attempts.boundsOf(this)
    if ((this.#state?.length ?? 0) > bounds.limits.stateBytes) return false
    const request = this.#first(bounds)
    if ('error' in request) return false
    // Whether the handler may await a host call in this thread (`Batch.resumesInline`). If it does,
    // its request is kept with the full limits and a copy of the frame, so that a worker can repeat
    // it.
    const mayWait = this.#batch.resumesInline && this.limits.isDeployed && !request.cache
    const reply = attempts.run(request, bounds, this.object, mayWait === true)
    if (reply?.ok && reply.decision === 'wait')
      this.#waits(
        reply,
        { ...request, limits: this.limits, frame: request.frame.slice() },
        undefined,
        true
      )
    else if (reply !== undefined) this.#take(reply, request, request)
    return reply !== undefined
  }

  async #onWorkers(): Promise<void> {
    while (this.#hasNext) {
      const first = this.#first()
      if ('error' in first) this.#give(first)
      else await this.#dispatch(first, this.#following(first))
    }
    this.#keepState()
  }

  /** Sends the events to a worker as one job, and passes their outcomes to the caller. */
  #dispatch(first: EventRequest, following: readonly EventRequest[]): Promise<void> {
    const requests = [first, ...following]
    // A job has one channel for rows, which passes each read on to the event that asks.
    const rows: RowChannel | undefined =
      first.rows && ((asked) => requests[asked.event ?? 0]!.rows!(asked))
    const job = following.length === 0 ? first : { ...first, rows, following }
    return new Promise((resolve, reject) => {
      this.#parts.executor.run(job, this.#batch.fairness ?? this.hash, (reply, workerId) => {
        try {
          resolve(this.#takeAll(reply, requests, workerId!))
        } catch (error) {
          reject(error)
        }
      })
    })
  }

  /**
   * Passes a job's replies to the caller. If the caller rejects a change of state, the later
   * replies are ignored, and their events run again.
   */
  #takeAll(answer: MachineReply, requests: readonly EventRequest[], workerId: WorkerId): void {
    // If the worker was lost during a job of several events, any of them may be the cause. So from
    // now on each event gets a job of its own.
    const isLost = !answer.ok && answer.following === undefined && LOSSES.has(answer.error.code)
    if (isLost && requests.length > 1) {
      this.#window = 1
      return
    }
    const [start, before, first] = [this.#index, this.#message, requests[0]!]
    // Whether the worker ran the next reply's event on the state that the caller has accepted.
    let isInStep = true
    for (const [at, reply] of [answer, ...(answer.following ?? [])].entries()) {
      const request = requests[at]!
      if (reply.ok && reply.decision === 'wait')
        this.#waits(reply, { ...request, chain: first.chain }, workerId, isInStep)
      else if (isInStep && !this.#isOver) {
        const isAccepted = this.#take(reply, request, first)
        // An event that has failed, or has not changed the state, does not affect the later ones.
        isInStep = isAccepted || !reply.ok || !reply.stateChanged
      }
    }
    // The message points into the reply's buffer, which is reused, so it is copied.
    if (this.#message !== before) this.#message = this.#message?.slice()
    // The next job gets at most twice as many events as this one has completed. A window of 1,
    // which follows the loss of a worker, stays.
    if (this.#window > 1) this.#window = 2 * (this.#index - start)
  }

  /**
   * Handles an event that awaits a host call. Only a batch's first event may be suspended, so the
   * handler of any later event is discarded.
   *
   * In both cases the batch ends. The exception is an event that ran on a state which the caller
   * has rejected (`isInStep` is false): it runs again, and on the right state it might not wait.
   */
  #waits(
    reply: MachineReply & { ok: true },
    request: EventRequest,
    workerId: WorkerId | undefined,
    isInStep: boolean
  ): void {
    const fairness = this.#batch.fairness ?? this.hash
    const handler = {
      invocation: this.#invocation(),
      request,
      fairness,
      workerId,
      ...(this.#batch.resumesInline && { inline: { object: this.object, results: [] } })
    }
    if (this.#index === 0) this.#batch.take(this.#parts.suspend(reply, handler), 0)
    else this.#parts.giveUp(handler)
    this.#isOver ||= isInStep
  }

  /**
   * Gives the caller an event's outcome. If the caller accepts the outcome, the next event gets
   * this event's state and `local`.
   * @param sized the job's first request. Only its frame includes the state, so its size is used to
   *   estimate the event's cost
   * @returns whether the event has succeeded, and the caller has accepted it
   */
  #take(reply: MachineReply, request: EventRequest, sized: EventRequest): boolean {
    const work = workOf(reply.usage, sized.frame.length)
    this.#work += work
    if (this.limits.isDeployed) this.#parts.attempts?.measured(this.object, work)
    const outcome = this.#outcome(reply, request)
    if (!this.#give(outcome) || !outcome.ok || !reply.ok) return false
    if (outcome.stored !== this.#state) {
      // The reply's first message is the new state, if the machine has translated it
      // (`reply.stored`). The next event or the cache may need it.
      const isNeeded = this.#hasNext || this.#parts.translations.keeps(outcome.stored)
      const message = isNeeded ? reply.stored && messageAt(reply.frame!, 0) : undefined
      this.#message = message?.length === 0 ? undefined : message
      this.#state = outcome.stored
    }
    if (outcome.localChanged) this.#local = outcome.local
    this.#isOver = endsBatch(request.type, outcome.decision) || outcome.actions.some(isDeletion)
    return true
  }

  /**
   * Passes the outcome to the caller, and moves on to the next event. Returns whether the caller
   * accepts it.
   */
  #give(outcome: StoredOutcome): boolean {
    this.#next = undefined
    return this.#batch.take(outcome, this.#index++)
  }

  #outcome(reply: MachineReply, request: EventRequest): Stored | Failed {
    const invocation = this.#invocation()
    if (!reply.ok) return failure(reply, invocation)
    try {
      const fault = lastRows(reply, request)
      if (fault !== undefined) return fault
      // If the machine has not translated the new state, the general codecs do.
      const stored =
        (reply.stateChanged ? reply.stored : this.#state) ??
        encodeValue(stateOf(reply, invocation, this.limits), 'the state', PLAIN_VALUE_BYTES)
      const { translations } = this.#parts
      const translate = this.#batch.readsReplies
        ? undefined
        : translations.replyOf.bind(translations, this.object)
      const outcome = effectsOf(reply, invocation, this.limits, translate) as Stored & {
        stored: Uint8Array
      }
      outcome.stored = stored
      return outcome
    } catch (error) {
      return undecodable(error, reply, invocation)
    }
  }

  #invocation(): Invocation {
    this.#next ??= new StoredInvocation(this.#batch, this.#index, this.#state, this.#local)
    return this.#next
  }

  /**
   * The request of the next event, with the state.
   * @param bounds the lower limits, if the request is for an attempt
   */
  #first(bounds?: Bounds): EventRequest | Failed {
    const state = this.#state
    if (state !== undefined && state.length <= MAXIMAL_LIMITS.stateBytes)
      this.#message ??= this.#parts.translations.messageOf(this.object, state)
    try {
      return this.#request(this.#invocation(), this.#message, bounds)
    } catch (error) {
      return rejected(error)
    }
  }

  /**
   * The requests of the events after the next, without a state, up to the first that is invalid.
   */
  #following(first: EventRequest): EventRequest[] {
    const requests: EventRequest[] = []
    const end = Math.min(this.#batch.events.length, this.#index + this.#window)
    let work = this.#work + BATCH.stepsPerByte * first.frame.length
    for (let index = this.#index + 1; index < end && work < BATCH.steps && this.#message; index++) {
      try {
        const invocation = new StoredInvocation(this.#batch, index, undefined, this.#local)
        const request = this.#request(invocation, NO_STATE)
        // Either all events of a job have rows, or none has.
        if ((request.rows === undefined) !== (first.rows === undefined)) break
        requests.push(request)
        work += BATCH.stepsPerByte * (this.#message.length + request.frame.length)
      } catch (error) {
        // An invalid event is reported later, when it is the next one. This call only rethrows
        // unexpected errors.
        rejected(error)
        break
      }
    }
    return requests
  }

  #request(invocation: Invocation, message: Uint8Array | undefined, bounds?: Bounds): EventRequest {
    const limits = bounds?.lower(this.limits) ?? this.limits
    const chain = this.#parts.nextChain()
    const request = requestOf(
      invocation,
      this.hash,
      limits,
      chain,
      bounds?.limits.stateBytes,
      message
    )
    request.isStored = true
    request.boxesKeys = this.#batch.boxesKeys === true
    return request
  }

  /** Caches the translation of a changed state, for the object's next batch. */
  #keepState(): void {
    const cbor = this.#state
    const message = this.#message
    if (cbor !== this.#batch.state && cbor !== undefined && message !== undefined)
      this.#parts.translations.keep(this.object, { cbor, message })
  }
}

function isDeletion({ type }: Action): boolean {
  return type === 'deleteSelf'
}

/** The errors that a job gets when its worker is lost. */
const LOSSES: ReadonlySet<string> = new Set(['WALL_CLOCK_EXCEEDED', 'SANDBOX_FAULT'])

/** One event of a batch. Its state is decoded only if it is read. */
class StoredInvocation implements Invocation {
  readonly code: string
  readonly name: Invocation['name']
  readonly event: SandboxEvent
  readonly local: Invocation['local']
  readonly withholdLocal: Invocation['withholdLocal']
  readonly rows: Invocation['rows']
  readonly key: Invocation['key']
  readonly node: Invocation['node']
  readonly boxesKeys: boolean | undefined
  readonly #state: Uint8Array | undefined

  constructor(
    batch: Batch,
    index: number,
    state: Uint8Array | undefined,
    local: Value | undefined
  ) {
    const { event, rows } = batch.events[index]!
    this.code = batch.code
    this.name = batch.name
    this.event = event
    this.local = local
    this.withholdLocal = batch.withholdLocal
    this.rows = rows
    this.key = batch.key
    this.node = batch.node
    this.boxesKeys = batch.boxesKeys
    this.#state = state
  }

  /** @throws ModelError */
  get state(): Value | undefined {
    const state = this.#state
    const decode = this.boxesKeys ? decodeBoxed : decodeValue
    return state && decode(state, 'the state', PLAIN_VALUE_BYTES)
  }
}
