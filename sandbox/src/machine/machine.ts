// The machine: one interpreter that runs invocations one after the other. Each one gets a heap that is restored from an image of its
// object's code, or of the code with the state.
//
//   restore image → read object → read event → handler (and its promises) → collect → serialise → compare → reply
//        └── with the state in it, if there is such an image ──┘
import { steadyMs } from '@halley/clock'
import { ATTEMPT, HEAPS, INPUT, type Limits, SANDBOX_LIMITS } from '../limits.ts'
import { openMessage, ValueReader } from '../values/decode.ts'
import { encodeParts } from '../values/encode.ts'
import type { Value } from '../values/value.ts'
import { type Chain, Chains, type Running } from './chains.ts'
import { digests } from './digests.ts'
import { disarm } from './exhaustion.ts'
import { chainLost, changeLost, pending, unreadable, valueFailure } from './failures.ts'
import { joinMessages, splitMessages } from './frame.ts'
import { HANDLERS, handlerName, judge, MAKING, WITHOUT_HANDLER } from './handlers.ts'
import { Images } from './image.ts'
import { AttemptEnded, type Instance, instantiate } from './instance.ts'
import { call, deserialise, type Interpreter, type Pointer, release, setUp, thrownBy } from './interpreter.ts'
import { ATTEMPT_CHORES, InvocationMeter } from './meter.ts'
import { type InvocationError, InvocationFailure, type MachineReply, type MachineRequest } from './outcome.ts'
import { isRepeatable, Preparation } from './preparation.ts'
import { changedInitial, type Program } from './program.ts'
import { Programs } from './programs.ts'
import { requests, results } from './results.ts'
import { isStumble, located, settle, threw } from './running.ts'
import { States } from './states.ts'

/** What comes of one part of an invocation. */
type Part = Omit<MachineReply & { ok: true }, 'ok' | 'handlers' | 'usage'>

export class Machine {
  readonly #instance: Instance
  readonly #interpreter: Interpreter
  readonly #images: Images
  readonly #programs: Programs
  readonly #states: States
  readonly #preparation: Preparation
  readonly #chains = new Chains()

  /**
   * @param imageBytes how many bytes of images of code to keep
   * @param stateImageBytes and of images with state
   * @param builtBytes states of objects whose messages are shorter are kept only while they repeat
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
    this.#instance.host.compute = digests(this.#interpreter)
    this.#images = new Images(this.#instance)
    this.#states = new States(stateImageBytes, builtBytes)
    this.#preparation = new Preparation(this.#interpreter, this.#images, this.#states)
    this.#programs = new Programs(this.#interpreter, this.#images, imageBytes, (evicted) =>
      this.#states.forget(evicted)
    )
  }

  /** Bytes of what the machine keeps from one invocation to the next. */
  get kept(): { readonly programs: number; readonly states: number; readonly chains: number } {
    return { programs: this.#programs.bytes, states: this.#states.bytes, chains: this.#chains.bytes }
  }

  /** Bytes of the linear memory that invocations have used so far. */
  get touched(): number {
    return this.#images.touched
  }

  /** Whether the chain waits in this machine. */
  holds(chain: number): boolean {
    return this.#chains.has(chain)
  }

  /** Runs one invocation, or one part of a chain. Never throws for what the object did. */
  run(request: MachineRequest): MachineReply {
    const started = steadyMs()
    if (!isEvent(request)) return this.#again(request, started)
    const meter = new InvocationMeter(this.#interpreter, request.limits)
    try {
      const program = this.#programs.get(request)
      return this.#ended(program, this.#event(program, request, meter), meter, started)
    } catch (stopped) {
      return this.#stopped(stopped, handlerName(request.type), meter, started)
    }
  }

  /**
   * Runs an invocation if it is a short one, and tells how many steps that took in all. No reply: it would take more than ATTEMPT
   * allows, waits for its host, or fails otherwise than by an error of its own. Nothing of it remains then. A reply is the one
   * that `run` gives, to the last count.
   */
  attempt(request: Running['request']): { readonly reply?: MachineReply; readonly steps: number } {
    const started = steadyMs()
    const short = { ...request, limits: shortened(request.limits) }
    const { host } = this.#instance
    const { loads } = this.#programs
    const meter = new InvocationMeter(this.#interpreter, short.limits, undefined, ATTEMPT_CHORES)
    const steps = () => meter.steps + (this.#programs.loads - loads) * ATTEMPT.limits.loadSteps
    host.attempted = true
    try {
      const program = this.#programs.get(short)
      const reply = this.#ended(program, this.#event(program, short, meter), meter, started)
      return { reply, steps: steps() }
    } catch (stopped) {
      if (!(stopped instanceof InvocationFailure || isStumble(stopped))) throw stopped
      if (!(stopped instanceof InvocationFailure && OWN_ERRORS.has(stopped.error.code)))
        return { steps: steps() }
      return { reply: this.#stopped(stopped, handlerName(request.type), meter, started), steps: steps() }
    } finally {
      host.attempted = false
    }
  }

  #again({ chain: number, type, frame }: MachineRequest, started: number): MachineReply {
    const chain = this.#chains.take(number)
    if (chain === undefined || type === 'drop') return { ok: false, error: chainLost(), usage: NO_USAGE }
    const { program, request } = chain.running
    const meter = new InvocationMeter(this.#interpreter, request.limits, chain.used)
    try {
      return this.#ended(program, this.#resume(chain, frame, meter), meter, started)
    } catch (stopped) {
      return this.#stopped(stopped, handlerName(request.type), meter, started)
    }
  }

  #ended({ handlers }: Program, part: Part, meter: InvocationMeter, started: number): MachineReply {
    this.#images.ended()
    return { ok: true, ...part, handlers, usage: meter.usage(started) }
  }

  #stopped(stopped: unknown, handler: string, meter: InvocationMeter, started: number): MachineReply {
    const { inHandler } = meter
    if (stopped instanceof InvocationFailure && stopped.used !== undefined) meter.loaded(stopped.used)
    const error = meter.explain(stopped, handler)
    const placed = inHandler ? located(this.#interpreter, meter, error) : error
    return { ok: false, error: placed, usage: meter.usage(started) }
  }

  #event(program: Program, request: Running['request'], meter: InvocationMeter): Part {
    const { type } = request
    if (type === 'load') meter.loaded(program.used)
    const { first, second } = splitMessages(request.frame)
    const { first: event, second: coordinates } = splitMessages(second)
    const initial = MAKING.has(type)
    const object = initial ? overlay(program, first, request) : first
    const method = type === 'load' ? undefined : program.methods.get(HANDLERS[type])
    if (method !== undefined)
      return this.#handle(program, request, { object, event, coordinates }, method, meter)
    return {
      decision: WITHOUT_HANDLER[type],
      frame: initial ? joinMessages(stateAlone(object), restAlone(event)) : undefined,
      stateChanged: initial || type === 'update',
      localChanged: false,
      repeatable: true
    }
  }

  #handle(
    program: Program,
    request: Running['request'],
    messages: Pick<Running, 'object' | 'event' | 'coordinates'>,
    method: Pointer,
    meter: InvocationMeter
  ): Part {
    const { object, event, coordinates } = messages
    this.#arm(request, coordinates)
    const { self, first, second, words } = this.#preparation.prepare(program, request, object, event, meter)
    this.#instance.host.asked = 0
    meter.beginHandler()
    const result = call(this.#interpreter, method, self, [first, second])
    return this.#advance(
      { program, request, ...messages, self, first, result, words, outstanding: NONE, asked: 0 },
      meter
    )
  }

  // Goes on with a chain: settles the promises of what was answered.
  #resume({ running, image }: Chain, frame: Uint8Array, meter: InvocationMeter): Part {
    const interpreter = this.#interpreter
    const { bootstrap, undefinedValue } = interpreter
    const { first, second: results } = splitMessages(frame)
    const ids = new ValueReader(openMessage(first)).next('the ids') as readonly number[]
    this.#images.restore(image)
    this.#arm(running.request, running.coordinates)
    this.#instance.host.asked = running.asked
    meter.beginInput(running.program.image.memory, results)
    const answers = deserialise(interpreter, results)
    meter.beginHandler()
    const answered = call(interpreter, bootstrap.answer, undefinedValue, [answers])
    const thrown = thrownBy(interpreter, answered)
    if (thrown !== 0)
      throw new InvocationFailure(threw(interpreter, meter, handlerName(running.request.type), thrown))
    release(interpreter, answered)
    release(interpreter, answers)
    const outstanding = running.outstanding.difference(new Set(ids))
    return this.#advance({ ...running, words: undefined, outstanding }, meter)
  }

  // Runs what can run, and then either ends or suspends the chain. It ends when the handler has come to its end and all
  // that it asked for was answered, so everything it began is over before its outcome is released.
  #advance(running: Running, meter: InvocationMeter): Part {
    const interpreter = this.#interpreter
    const { request, self, words } = running
    const { type } = request
    const settled = settle(interpreter, running.result)
    if (settled.state === 'thrown') {
      throw new InvocationFailure(threw(interpreter, meter, handlerName(type), settled.value))
    }
    const { asked } = this.#instance.host
    if (running.outstanding.size > 0 || asked > running.asked) return this.#suspend(running, asked, meter)
    if (settled.state === 'pending') throw new InvocationFailure(pending(handlerName(type)))
    meter.endHandler()
    const verdict = judge(interpreter, type, running, settled.value)
    const untouched =
      words !== undefined && !MAKING.has(type) && verdict.state === self && this.#images.unchanged(words)
    const repeatable = asked === 0 && isRepeatable(interpreter, request)
    const part = { ...results(interpreter, meter, verdict, running, untouched), repeatable }
    if (part.stateChanged || part.localChanged) this.#checkReadable(running, part, meter)
    // Only an event that would otherwise leave nothing is refused: a handler may as well change such data to build its state from them.
    else if (WRITING.has(type) && part.decision === 'keep' && changedInitial(interpreter, running.program))
      throw new InvocationFailure(changeLost(handlerName(type)))
    return part
  }

  // A state whose names collide takes quadratic time to read. It is refused before it takes more steps than reading may, or the object
  // could never be loaded again. Reading takes about what building took, so it is only tried if that was expensive.
  #checkReadable({ program, request, object, event }: Running, part: Part, meter: InvocationMeter): void {
    const built = meter.loading + meter.used.steps
    if (built <= INPUT.steps / 4) return
    const { first, second } = splitMessages(part.frame!)
    const changed = [
      ...(part.stateChanged ? [{ before: object, after: first }] : []),
      ...(part.localChanged ? [{ before: event, after: second }] : [])
    ]
    for (const { before, after } of changed) {
      const allowed = INPUT.steps + INPUT.stepsPerByte * after.length
      if (built <= allowed / 4) continue
      const { meters } = this.#instance
      this.#images.restore(program.image)
      disarm(this.#instance)
      this.#instance.setWord(this.#interpreter.collectAt, 0x7fffffff)
      // What shrinks gets more, so that there is always a way back.
      meters.steps.value = Math.min(
        0x7fffffff,
        Math.floor(allowed * (after.length < before.length ? 0.95 : 0.75))
      )
      try {
        deserialise(this.#interpreter, after)
      } catch (stopped) {
        throw meters.steps.value < 0 ? new InvocationFailure(unreadable(handlerName(request.type))) : stopped
      }
    }
  }

  #suspend(running: Running, asked: number, meter: InvocationMeter): Part {
    const { program, request, object, event, coordinates } = running
    if (this.#instance.host.attempted) throw new AttemptEnded()
    meter.endHandler()
    const frame = requests(this.#interpreter, meter, request)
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
        asked
      },
      image: this.#images.capture(program.image),
      used: meter.used
    })
    return { decision: 'wait', frame, stateChanged: false, localChanged: false, repeatable: false }
  }

  // What the host tells the handler if it asks.
  #arm({ type, time, coordinates }: MachineRequest, sent: Uint8Array): void {
    const { host } = this.#instance
    host.clock = type === 'merge' ? undefined : time
    host.clockRead = false
    host.coordinates = coordinates ?? (() => sent)
    host.coordinatesRead = false
  }
}

/** Events that exist to change the object. */
const WRITING: ReadonlySet<string> = new Set(['update', 'timer'])

/** What an invocation fails with whatever its limits are. */
const OWN_ERRORS: ReadonlySet<InvocationError['code']> = new Set([
  'HANDLER_THREW',
  'VALUE_INVALID',
  'PROMISE_PENDING',
  'LOCAL_WITHHELD'
])

// Callers as a rule give the same limits each time.
const SHORTENED = new WeakMap<Limits, Limits>()

function shortened(limits: Limits): Limits {
  const known = SHORTENED.get(limits)
  if (known !== undefined) return known
  const lower = { ...limits }
  for (const [name, most] of Object.entries(ATTEMPT.limits) as [keyof typeof ATTEMPT.limits, number][])
    Object.assign(lower, { [name]: Math.min(most, limits[name]) })
  SHORTENED.set(limits, lower)
  return lower
}

function isEvent(request: MachineRequest): request is Running['request'] {
  return request.type !== 'resume' && request.type !== 'drop'
}

const NONE: ReadonlySet<number> = new Set()
const NO_BYTES = new Uint8Array()
const NO_USAGE = { instructions: 0, steps: 0, memory: 0, microseconds: 0 }

/** The object's message with its state laid over the code's own data. @throws InvocationFailure when those data are too large */
function overlay(program: Program, message: Uint8Array, { limits }: MachineRequest): Uint8Array {
  const reader = new ValueReader(openMessage(message))
  const state = { ...program.data, ...(reader.next(OBJECT[0]) as Record<string, Value> | undefined) }
  // A stored state may be above the limit. The caller's side checks the exact size.
  const maxBytes = reader.spent + limits.stateBytes
  try {
    return encode(OBJECT, [state, reader.next(OBJECT[1]), reader.next(OBJECT[2])], maxBytes)
  } catch (error) {
    throw valueFailure(error)
  }
}

/** The state of an object's message, as a message of its own. */
function stateAlone(message: Uint8Array): Uint8Array {
  return encode(OBJECT, [new ValueReader(openMessage(message)).next('the state')])
}

/** What a handler would have left that does nothing: `local` as it came, no reply, no actions. */
function restAlone(event: Uint8Array): Uint8Array {
  const local = new ValueReader(openMessage(event)).next('local')
  return encode(['local', 'the reply', 'the actions'], [local, undefined, undefined])
}

const OBJECT = ['the state', "the node's id", "the node's address"] as const

function encode(
  names: readonly string[],
  items: readonly (Value | undefined)[],
  maxBytes = Number.POSITIVE_INFINITY
): Uint8Array {
  return encodeParts(items.map((value, index) => ({ name: names[index]!, value, maxBytes }))).bytes
}
