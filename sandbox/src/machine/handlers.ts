// Which handler each event runs, and what the handler's result means. sandbox/README.md has this as a table.
import type { Interpreter, Pointer } from './interpreter.ts'
import { same } from './interpreter.ts'
import type { Decision, EventType } from './outcome.ts'

/** The handler of each event that runs one. */
export const HANDLERS: Readonly<Record<Exclude<EventType, 'load'>, string>> = {
  put: 'onPut',
  update: 'onUpdate',
  get: 'onGet',
  timer: 'onTimer',
  merge: 'onMerge',
  delete: 'onDelete',
  select: 'selectReplicas',
  upgrade: 'onUpgrade',
  message: 'onMessage',
  answer: 'onAnswer',
  validate: 'onValidate'
}

/** How error messages name the code that runs for an event. */
export function handlerName(type: EventType): string {
  return type === 'load' ? 'loading the module' : HANDLERS[type]
}

/** Events that create the state from the initial data in the code. */
export const CREATING_EVENTS: ReadonlySet<string> = new Set<EventType>(['load', 'put', 'upgrade'])

/** Events that every replica has to decide alike. They have neither clock nor randomness, and cannot call the host. */
export const PURE_EVENTS: ReadonlySet<string> = new Set<EventType>(['merge', 'validate'])

/** The decision when the object has no handler. `accept`: the event succeeds, and in an update the incoming object is stored. `keep`: the stored one stays. */
export const WITHOUT_HANDLER: Readonly<Record<EventType, Decision>> = {
  load: 'accept',
  put: 'accept',
  update: 'accept',
  get: 'keep',
  timer: 'keep',
  merge: 'keep',
  delete: 'accept',
  select: 'keep',
  upgrade: 'accept',
  message: 'keep',
  answer: 'keep',
  validate: 'refuse'
}

export const EVENT_TYPES = Object.keys(WITHOUT_HANDLER) as readonly EventType[]

export interface HandlerResult {
  readonly decision: Decision
  readonly state: Pointer
  readonly reply: Pointer
}

/** Pointers to a handler's `this` and first argument. */
export interface HandlerArguments {
  readonly self: Pointer
  readonly first: Pointer
}

/** Interprets a handler's return value (`answer`): what it decides, and which values are the new state and the reply. */
export function interpretResult(
  interpreter: Interpreter,
  type: EventType,
  given: HandlerArguments,
  answer: Pointer
): HandlerResult {
  const { undefinedValue, nullValue, falseValue } = interpreter
  const isUndefined = same(interpreter, answer, undefinedValue)
  const isNull = same(interpreter, answer, nullValue)
  const { self, first } = given
  const nothing = undefinedValue
  switch (type) {
    case 'get':
    case 'message':
    case 'validate':
      return { decision: 'keep', state: self, reply: answer }
    case 'select':
      // Null instead of undefined: without a reply, a value that the handler passed to `comet.answer` would be taken as the selection.
      return { decision: 'keep', state: self, reply: isUndefined ? nullValue : answer }
    case 'timer':
    case 'answer':
      return { decision: 'keep', state: self, reply: nothing }
    case 'delete':
      return {
        decision: same(interpreter, answer, falseValue) ? 'refuse' : 'accept',
        state: self,
        reply: nothing
      }
    case 'update':
      if (isNull) return { decision: 'refuse', state: self, reply: nothing }
      if (same(interpreter, answer, first)) return { decision: 'accept', state: first, reply: nothing }
      return { decision: 'keep', state: isUndefined ? self : answer, reply: nothing }
    default:
      if (isNull && type !== 'merge') return { decision: 'refuse', state: self, reply: nothing }
      return { decision: 'accept', state: isUndefined ? self : answer, reply: nothing }
  }
}
