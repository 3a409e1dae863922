// The machine: one QuickJS interpreter that runs handlers one at a time. Before each run (an
// invocation), its heap is restored from an image, a snapshot with the object's code already
// loaded, and often its state too (image.ts). A handler that awaits a host call is suspended as a
// "chain" (chains.ts).
//
//   restore image → read object → read event → handler (and its promises)
//                 → collect → serialise → compare → reply
//
// If there is an image with the state in it, the object need not be read.
//
//   frame     the input or the output of a run, as encoded arrays ("messages", frame.ts). An
//             event's input is the object, the event and the coordinates
//   program   an object's loaded code, with its image
//   journal   a run's log lines and outgoing data, which are kept outside the heap
//   asked     how many host calls the handler has made. They are numbered from 1, and `outstanding`
//             has those without an answer
//   words     the heap words that hold the state, if known. If none has changed, the state need not
//             be serialised

import { steadyMs } from '@halley/clock'
import { CRDT_MARK } from '@halley/model'
import { Keeper } from '../cache/keeper.ts'
import type { CacheReply, CacheRequest } from '../cache/kept-heap.ts'
import { HEAPS, INPUT, MAXIMAL_LIMITS, SANDBOX_LIMITS, withRoomForStreams } from '../limits.ts'
import { withRoomForMarks } from '../old-data/marked-limits.ts'
import { ValueReader } from '../values/decode.ts'
import { encodeItems, encodeParts } from '../values/encode.ts'
import { SizeError, type Value, ValueError } from '../values/value.ts'
import { type Bounds, STRANGERS_BOUNDS } from './bounds.ts'
import { type Chain, Chains, type Running } from './chains.ts'
import { disarm } from './exhaustion.ts'
import {
  chainLost,
  changeLost,
  invalidValue,
  pending,
  unreadable,
  valueFailure
} from './failures.ts'
import { endOfMessage, joinMessages, messageAt, NO_BYTES, splitMessages } from './frame.ts'
import { RunningHost } from './handler-host.ts'
import { CREATING_EVENTS, EVENTS, handlerName, interpretResult, PURE_EVENTS } from './handlers.ts'
import { hostFunctions } from './host-functions.ts'
import { Images } from './image.ts'
import { AttemptEnded, type Instance, instantiate } from './instance.ts'
import {
  ask,
  call,
  deserialise,
  type Interpreter,
  type Pointer,
  release,
  setUp,
  thrownBy
} from './interpreter.ts'
import { Journal } from './journal.ts'
import { InvocationMeter } from './meter.ts'
import {
  type EventRequest,
  type EventType,
  type InvocationError,
  InvocationFailure,
  type MachineReply,
  type MachineRequest
} from './outcome.ts'
import { isRepeatable, Preparation } from './preparation.ts'
import type { Program } from './program.ts'
import { Programs } from './programs.ts'
import { type DraftReply, draftReply, requests, results } from './results.ts'
import { isCausedByProgram, settle, thrownError, withPosition } from './running.ts'
import { States } from './states.ts'
import { firstDiscarded, NO_SUSPECTS } from './variables.ts'

/**
 * The result of an attempt: a trial run in the caller's own thread, within low limits
 * (../pool/attempts.ts).
 */
export interface Attempted {
  /** Absent if the attempt was discarded, so that a worker has to run the event. */
  readonly reply?: MachineReply
  readonly steps: number
  /** Whether the code failed to load within the attempt's limits. */
  readonly isUnloaded?: boolean
}

export class Machine {
  readonly #instance: Instance
  readonly #interpreter: Interpreter
  readonly #images: Images
  readonly #programs: Programs
  readonly #states: States
  readonly #preparation: Preparation
  readonly #chains = new Chains()
  /** Whether the current attempt may be suspended. */
  #mayWait = false
  /** The journal of the current run, once its handler is about to start. */
  #journal: Journal | undefined
  /**
   * Moves the heaps that objects keep for `comet.cached`. It is created on first use, because it
   * slows the calls into the interpreter.
   */
  #keeper: Keeper | undefined
  /** What the current run has done to its object's kept heap. */
  #cache: CacheReply | undefined

  /**
   * @param imageBytes the size of the cache of code images
   * @param stateImageBytes the size of the cache of images with state
   * @param builtBytes states with shorter messages are cached only while they repeat consecutively
   * @param memoryBytes the size of the linear memory
   */
  constructor(
    module: WebAssembly.Module,
    imageBytes: number,
    stateImageBytes: number = SANDBOX_LIMITS.stateImageBytes,
    builtBytes: number = SANDBOX_LIMITS.builtBytes,
    memoryBytes: number = HEAPS.small
  ) {
    this.#instance = instantiate(module, memoryBytes)
    this.#interpreter = setUp(this.#instance)
    this.#instance.host.compute = hostFunctions(this.#interpreter)
    this.#images = new Images(this.#instance)
    this.#states = new States(stateImageBytes, builtBytes)
    this.#preparation = new Preparation(this.#interpreter, this.#images, this.#states)
    this.#programs = new Programs(this.#interpreter, this.#images, imageBytes, (evicted) =>
      this.#states.forget(evicted)
    )
  }

  /** Bytes that the machine retains between invocations. */
  get kept(): { readonly programs: number; readonly states: number; readonly chains: number } {
    return {
      programs: this.#programs.bytes,
      states: this.#states.bytes,
      chains: this.#chains.bytes
    }
  }

  /** Bytes of the linear memory that invocations have used so far. */
  get touched(): number {
    return this.#images.touched
  }

  /** Whether the chain waits in this machine. */
  holds(chain: number): boolean {
    return this.#chains.has(chain)
  }

  /**
   * Runs an invocation, or resumes or drops a suspended one. Never throws because of the object's
   * code.
   */
  run(request: MachineRequest): MachineReply {
    const started = steadyMs()
    this.#journal = undefined
    this.#cache = undefined
    const chain = isEvent(request) ? undefined : this.#chains.take(request.chain)
    // A suspended handler continues with the type and the limits of the event that began it.
    const event = isEvent(request) ? request : chain?.running.request
    if (event === undefined || request.type === 'drop') return chainLost()
    const meter = new InvocationMeter(this.#interpreter, event.limits, chain?.used)
    let reply: MachineReply
    try {
      const program = chain?.running.program ?? this.#programs.get(event)
      const draft = chain
        ? this.#resume(chain, request.frame, meter)
        : this.#event(program, event, meter)
      reply = this.#ended(program, draft, meter, started)
    } catch (stopped) {
      reply = this.#stopped(stopped, handlerName(event.type), meter, started)
    }
    return this.#cache === undefined ? reply : { ...reply, cache: this.#cache }
  }

  /**
   * Runs an invocation within the bounds of an attempt, and returns the total steps used. There is
   * no reply, and no effect, if it exceeds those limits, awaits a host call without `mayWait`, or
   * fails with anything but one of OWN_ERRORS. Otherwise the reply is identical to that of `run`,
   * usage counts included.
   */
  attempt(request: EventRequest, bounds = STRANGERS_BOUNDS, mayWait = false): Attempted {
    const limits = bounds.lower(request.limits)
    return this.#attempt(
      limits === request.limits ? request : { ...request, limits },
      bounds,
      mayWait
    )
  }

  /**
   * Resumes an attempt that was suspended. The bounds cover the whole handler, from its start. If
   * there is no reply, the chain is gone.
   */
  attemptAgain({ chain: number, frame }: MachineRequest, bounds: Bounds): Attempted {
    const chain = this.#chains.take(number)
    if (chain === undefined || frame.length > bounds.frameBytes) return { steps: 0 }
    return this.#attempt({ ...chain.running.request, frame }, bounds, true, chain)
  }

  /** @param short the request, with its limits already lowered to the bounds */
  #attempt(short: EventRequest, bounds: Bounds, mayWait: boolean, chain?: Chain): Attempted {
    const started = steadyMs()
    const { host } = this.#instance
    const { loads } = this.#programs
    const meter = new InvocationMeter(
      this.#interpreter,
      short.limits,
      chain?.used,
      bounds.overheads
    )
    host.attempted = true
    this.#mayWait = mayWait
    this.#journal = undefined
    let program: Program | undefined
    let reply: MachineReply | undefined
    try {
      program = chain?.running.program ?? this.#programs.get(short)
      const draft = chain
        ? this.#resume(chain, short.frame, meter)
        : this.#event(program, short, meter)
      reply = this.#ended(program, draft, meter, started)
    } catch (stopped) {
      if (!(stopped instanceof InvocationFailure || isCausedByProgram(stopped))) throw stopped
      if (stopped instanceof InvocationFailure && OWN_ERRORS.has(stopped.error.code))
        reply = this.#stopped(stopped, handlerName(short.type), meter, started)
    } finally {
      host.attempted = false
    }
    // The meter does not count loading the code, so each load is charged the most that it may take.
    const steps = meter.steps + (this.#programs.loads - loads) * bounds.limits.loadSteps
    return reply === undefined ? { steps, isUnloaded: program === undefined } : { reply, steps }
  }

  /** Completes the reply for a handler that has finished or is suspended. */
  #ended(
    { handlers }: Program,
    draft: DraftReply,
    meter: InvocationMeter,
    started: number
  ): MachineReply {
    // `ended` lets the next restore copy only the dirty blocks. A machine with a keeper must not
    // call it, because the keeper clears the record of these blocks.
    if (this.#keeper === undefined) this.#images.ended()
    draft.handlers = handlers
    draft.usage = meter.usage(started)
    return draft
  }

  /**
   * The reply for a run that an exception has ended.
   * @param stopped the exception
   */
  #stopped(
    stopped: unknown,
    handler: string,
    meter: InvocationMeter,
    started: number
  ): MachineReply {
    const { inHandler } = meter
    // Describing the failure may run getters of the object, which must no longer reach the run's
    // rows or journal.
    this.#instance.host.handler = undefined
    if (stopped instanceof InvocationFailure && stopped.used !== undefined)
      meter.loaded(stopped.used)
    const error = meter.explain(stopped, handler)
    const placed = inHandler ? withPosition(this.#interpreter, meter, error) : error
    const logs = this.#journal?.lines ?? []
    return {
      ok: false,
      error: logs.length === 0 ? placed : { ...placed, logs },
      usage: meter.usage(started)
    }
  }

  /** Prepares the heap for an event, and runs its handler until it finishes or is suspended. */
  #event(program: Program, request: EventRequest, meter: InvocationMeter): DraftReply {
    const { type, frame } = request
    if (type === 'load') meter.loaded(program.used)
    const eventAt = endOfMessage(frame, 0)
    const restAt = endOfMessage(frame, eventAt)
    const first = messageAt(frame, 0)
    const event = messageAt(frame, eventAt)
    const coordinates = restAt === frame.length ? NO_BYTES : frame.subarray(restAt)
    const object = CREATING_EVENTS.has(type) ? overlay(program, first, request) : first
    const method = methodFor(program, type)
    if (method === undefined) return withoutHandler(type, object, event)
    if (request.cache) this.#keeper ??= new Keeper(this.#interpreter, this.#images)
    const ownHeapBytes = request.cache && this.#keeper?.begin(program, request.cache)
    // What the object's own heap has beyond the program's image counts as memory of the module.
    meter.moduleBytes =
      program.used.memory + (ownHeapBytes === undefined ? 0 : ownHeapBytes - program.image.memory)
    const ready = this.#preparation.prepare(program, request, object, event, meter, ownHeapBytes)
    // `ready` has values in the interpreter: `self` is the handler's `this`, and `first` and
    // `second` are its arguments.
    const running = {
      program,
      request,
      object,
      event,
      coordinates,
      self: ready.self,
      result: 0,
      words: ready.words,
      outstanding: NONE,
      asked: 0,
      suspects: NO_SUSPECTS,
      journal: new Journal()
    }
    this.#connectHost(running, meter)
    this.#instance.host.asked = 0
    meter.beginHandler()
    running.result = call(this.#interpreter, method, [ready.first, ready.second], ready.self)
    return this.#advance(running, meter)
  }

  // Resumes a suspended handler by settling the promises of the answered calls.
  #resume({ running, image }: Chain, frame: Uint8Array, meter: InvocationMeter): DraftReply {
    const interpreter = this.#interpreter
    const { first, second: results } = splitMessages(frame)
    const ids = new ValueReader(first).next('the ids') as readonly number[]
    this.#images.restore(image)
    this.#connectHost(running, meter)
    meter.moduleBytes = running.program.used.memory
    this.#instance.host.asked = running.asked
    meter.beginInput(running.program.image.memory, results)
    const answers = deserialise(interpreter, results)
    meter.beginHandler()
    const answered = call(interpreter, interpreter.bootstrap.answer, [answers])
    const thrown = thrownBy(interpreter, answered)
    if (thrown !== 0)
      throw new InvocationFailure(
        thrownError(interpreter, meter, handlerName(running.request.type), thrown)
      )
    release(interpreter, answered)
    release(interpreter, answers)
    const outstanding = running.outstanding.difference(new Set(ids))
    return this.#advance({ ...running, words: undefined, outstanding }, meter)
  }

  // Runs all pending jobs, then finishes or suspends the handler. It finishes only when it has
  // returned and all its host calls are answered, so nothing that it started outlives its outcome.
  #advance(running: Running, meter: InvocationMeter): DraftReply {
    const interpreter = this.#interpreter
    const { request, self, words } = running
    const { type } = request
    // A workflow's jobs run only in its turns, which may pause (turns.ts).
    const settled = settle(interpreter, running.result, running.program.isRun)
    if (settled.state === 'thrown') {
      throw new InvocationFailure(thrownError(interpreter, meter, handlerName(type), settled.value))
    }
    const { asked } = this.#instance.host
    if (running.outstanding.size > 0 || asked > running.asked)
      return this.#suspend(running, asked, meter)
    // Only now is it certain that nothing will handle a rejected promise.
    const { rejections, warnings, rows } = running.journal
    const unhandled = rejections?.fatalReason(interpreter, running.program.isStrict, warnings)
    if (unhandled !== undefined)
      throw new InvocationFailure(
        thrownError(interpreter, meter, handlerName(type), unhandled, UNAWAITED)
      )
    if (settled.state === 'pending') throw new InvocationFailure(pending(handlerName(type)))
    meter.endHandler()
    const verdict = interpretResult(interpreter, type, running, settled.value)
    // The state need not be serialised if it is still `this`, and none of its heap words has
    // changed. An event that creates the object always returns a state.
    const untouched =
      words !== undefined &&
      !CREATING_EVENTS.has(type) &&
      verdict.state === self &&
      this.#images.unchanged(words)
    // A run cannot be repeated from its input alone if it has used host calls, a kept heap or rows.
    // `hasReadClock` is reported only for a handler that has made host calls (../contract.ts).
    const repeatable =
      asked === 0 && !request.cache && !rows?.isUsed && isRepeatable(interpreter, request.seed)
    const hasReadClock = asked > 0 && (running.hasReadClock || this.#instance.host.clockRead)
    const draft = results(interpreter, meter, verdict, running, untouched)
    const isAsLoaded = this.#checkVariables(running, verdict.state)
    draft.repeatable = repeatable
    draft.ignoresCaller = repeatable && !draft.stateChanged && this.#ignoresCaller(running.program)
    draft.hasReadClock = hasReadClock
    draft.rows = rows?.last
    if (draft.stateChanged && request.isStored) this.#states.replaced()
    // A heap with a changed default value is dropped, because later events must find that value as
    // it was loaded.
    if (request.cache && !isAsLoaded) this.#cache = {}
    else if (request.cache) this.#keepHeap(running.program, request.cache)
    if (draft.stateChanged || draft.localChanged) this.#checkReadable(running, draft, meter)
    return draft
  }

  #ignoresCaller({ isClass }: Program): boolean {
    if (!isClass) return false
    disarm(this.#instance)
    return ask(this.#interpreter, 'ignoresCaller')
  }

  /**
   * Returns whether the author's variables are unchanged.
   * @throws InvocationFailure if a change to them would be discarded
   */
  #checkVariables(
    { program: { variables }, self, suspects: earlier }: Running,
    state: Pointer
  ): boolean {
    if (variables === undefined) return true
    const suspects = variables.suspects(earlier)
    if (suspects.size === 0) return true
    // A closer look may take longer than an attempt is allowed to.
    if (this.#instance.host.attempted) throw new AttemptEnded()
    const changes = variables.changes(suspects)
    if (changes.length === 0) return true
    // A changed object is not lost if it has become a part of the state or of `local`. The first
    // item that `collect` returns is `local`.
    const { heap, bootstrap, undefinedValue } = this.#interpreter
    const local = heap.part(
      heap.objectAt(call(this.#interpreter, bootstrap.collect, [undefinedValue])),
      0
    )
    const discarded = firstDiscarded(heap, changes, [self, state, local])
    if (discarded !== undefined) throw new InvocationFailure(changeLost(discarded.name))
    return false
  }

  #keepHeap(program: Program, request: CacheRequest): void {
    // `{}` drops the kept heap. It is set first, because the heap's buffer cannot be trusted if the
    // interpreter fails during `end`.
    this.#cache = {}
    const { cache, error } = (this.#keeper as Keeper).end(program, request)
    this.#cache = cache
    if (error !== undefined) throw new InvocationFailure(error)
  }

  // A state whose property names collide in the hash table takes quadratic time to decode. This
  // refuses a new state or `local` that comes near the decoding budget, or the object could never
  // be loaded again. Decoding costs about as much as building did, so it is only tested if building
  // took more than a quarter of that budget.
  #checkReadable(
    { program, request, object, event }: Running,
    draft: DraftReply,
    meter: InvocationMeter
  ): void {
    const built = meter.loading + meter.handlerSteps
    if (built <= INPUT.steps / 4) return
    const { first, second } = splitMessages(draft.frame!)
    const changed = [
      ...(draft.stateChanged ? [{ before: object, after: first }] : []),
      ...(draft.localChanged ? [{ before: event, after: splitMessages(second).first }] : [])
    ]
    // The budget that a later event has for decoding. The test allows only a share of it, which
    // leaves a margin.
    const allowedFor = ({ length }: Uint8Array) => INPUT.steps + INPUT.stepsPerByte * length
    for (const { before, after: written } of changed) {
      if (built <= allowedFor(written) / 4) continue
      // A state that was translated to CBOR already has the form in which a later event gets it.
      const after = written === first && draft.stored !== undefined ? written : asInput(written)
      if (after === undefined) continue
      const { meters } = this.#instance
      this.#images.restore(program.image)
      disarm(this.#instance)
      this.#instance.setWord(this.#interpreter.collectAt, 0x7fffffff)
      // A shrinking state gets a larger budget, so that an object can always be made smaller.
      const share = after.length < before.length ? 0.95 : 0.75
      meters.steps.value = Math.min(0x7fffffff, Math.floor(allowedFor(after) * share))
      try {
        deserialise(this.#interpreter, after)
      } catch (stopped) {
        throw meters.steps.value < 0
          ? new InvocationFailure(unreadable(handlerName(request.type)))
          : stopped
      }
    }
  }

  /** Stores the handler as a chain, and returns its new host calls. */
  #suspend(running: Running, asked: number, meter: InvocationMeter): DraftReply {
    const { program, request, object, event, coordinates } = running
    if (this.#instance.host.attempted && !this.#mayWait) throw new AttemptEnded()
    // A handler on a kept heap cannot be suspended. On CHAIN_LOST, ../cache/caches.ts runs the
    // event again without that heap.
    if (request.cache) throw new InvocationFailure(chainLost().error)
    meter.endHandler()
    const frame = requests(this.#interpreter, meter, running)
    const outstanding = new Set(running.outstanding)
    for (let id = running.asked + 1; id <= asked; id++) outstanding.add(id)
    this.#chains.add(request.chain, {
      running: {
        ...running,
        request: { ...request, frame: NO_BYTES },
        object: object.slice(),
        event: event.slice(),
        coordinates: coordinates.slice(),
        words: undefined,
        outstanding,
        asked,
        suspects: program.variables?.suspects(running.suspects) ?? NO_SUSPECTS,
        hasReadClock: running.hasReadClock || this.#instance.host.clockRead
      },
      image: this.#images.capture(program.image),
      used: meter.used
    })
    return draftReply('wait', frame, false)
  }

  // Sets the time, the coordinates and the rows that the handler can ask for, and its journal.
  #connectHost(running: Running, meter: InvocationMeter): void {
    const { type, time, coordinates, limits } = running.request
    const { host } = this.#instance
    this.#journal = running.journal
    if (running.program.hasStandardStreams) meter.makeRoom(withRoomForStreams)
    if (running.program.hasMarks) meter.makeRoom(withRoomForMarks)
    host.handler = new RunningHost(this.#interpreter, meter, running)
    host.clock = PURE_EVENTS.has(type) ? undefined : time
    host.isShort = limits.isShort === true
    host.clockRead = false
    host.coordinates = coordinates ?? running.coordinates
    host.coordinatesRead = false
  }
}

const UNAWAITED = 'did not await a promise, which was rejected with'

/** Errors that do not depend on the invocation's limits. */
const OWN_ERRORS: ReadonlySet<InvocationError['code']> = new Set([
  'HANDLER_THREW',
  'VALUE_INVALID',
  'PROMISE_PENDING',
  'LOCAL_WITHHELD'
])

function isEvent(request: MachineRequest): request is EventRequest {
  return request.type !== 'resume' && request.type !== 'drop'
}

const NONE: ReadonlySet<number> = new Set()

/**
 * The object's message, with its state merged over the initial data in the code.
 * @throws InvocationFailure if that data cannot be stored
 */
function overlay(
  program: Program,
  message: Uint8Array,
  { type, limits }: MachineRequest
): Uint8Array {
  // The put or the deploy fails. An upgrade does not, because its code has been accepted already.
  if (program.lossInData !== undefined && type !== 'upgrade')
    throw new InvocationFailure(invalidValue(program.lossInData))
  const reader = new ValueReader(message)
  const state = {
    ...program.data,
    ...(reader.next('the state') as Record<string, Value> | undefined)
  }
  // A stored state may be above the limit. The caller's side checks the exact size.
  const maxBytes = reader.spent + limits.stateBytes
  const part = (name: string, value = reader.next(name)) => ({ name, value, maxBytes })
  try {
    return encodeParts([
      part('the state', state),
      part("the node's id"),
      part("the node's address")
    ])
  } catch (error) {
    throw valueFailure(error)
  }
}

/**
 * The first item of a handler's output as a later event would get it: with copies for shared parts,
 * since the interpreter reads no back references. Undefined if it is too large or no value, which
 * the caller's side then reports.
 */
function asInput(message: Uint8Array): Uint8Array | undefined {
  try {
    return stateIn(message, MAXIMAL_LIMITS.stateBytes + message.length)
  } catch (error) {
    if (error instanceof SizeError || error instanceof ValueError) return undefined
    throw error
  }
}

/** The first item of a message, as a message of its own. */
function stateIn(message: Uint8Array, maxBytes?: number): Uint8Array {
  return encodeItems('the state', [new ValueReader(message).next('the state', maxBytes)])
}

/**
 * The function that runs for an event. An object with crdt fields reports their types whenever its
 * state is created, even without a handler.
 */
function methodFor({ methods }: Program, type: EventType): Pointer | undefined {
  const { handler } = EVENTS[type]
  const method = handler === undefined ? undefined : methods.get(handler)
  return method ?? (CREATING_EVENTS.has(type) ? methods.get(CRDT_MARK) : undefined)
}

/** The reply for an event whose handler the object lacks. */
function withoutHandler(type: EventType, object: Uint8Array, event: Uint8Array): DraftReply {
  const output = CREATING_EVENTS.has(type)
    ? joinMessages(stateIn(object), emptyOutput(event), NO_BYTES)
    : undefined
  const draft = draftReply(EVENTS[type].otherwise, output, output !== undefined)
  draft.repeatable = true
  return draft
}

/** The output of a handler that does nothing: `local` unchanged, no reply, no actions. */
function emptyOutput(event: Uint8Array): Uint8Array {
  return encodeItems('local', [new ValueReader(event).next('local'), undefined, undefined])
}
