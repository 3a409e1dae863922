// Which handler each event runs, and what the handler's result means. sandbox/README.md has this as a table.
import { type Interpreter, type Pointer, same } from './interpreter.ts'
import type { Decision, EventType } from './outcome.ts'

/**
 * The handler of each event, and the decision when the object lacks it. `accept`: the event succeeds, and in an update the incoming object is stored.
 * `keep`: the stored one stays.
 */
export const EVENTS: Readonly<Record<EventType, { handler?: string; otherwise: Decision }>> = {
  load: { otherwise: 'accept' },
  put: { handler: 'onPut', otherwise: 'accept' },
  update: { handler: 'onUpdate', otherwise: 'accept' },
  get: { handler: 'onGet', otherwise: 'keep' },
  timer: { handler: 'onTimer', otherwise: 'keep' },
  merge: { handler: 'onMerge', otherwise: 'keep' },
  delete: { handler: 'onDelete', otherwise: 'accept' },
  select: { handler: 'selectReplicas', otherwise: 'keep' },
  upgrade: { handler: 'onUpgrade', otherwise: 'accept' },
  message: { handler: 'onMessage', otherwise: 'keep' },
  answer: { handler: 'onAnswer', otherwise: 'keep' },
  validate: { handler: 'onValidate', otherwise: 'refuse' }
}

export const EVENT_TYPES = Object.keys(EVENTS) as readonly EventType[]

/** How error messages name the code that runs for an event. */
export function handlerName(type: EventType): string {
  return EVENTS[type].handler ?? 'loading the module'
}

/** Events that create the state from the initial data in the code. */
export const CREATING_EVENTS: ReadonlySet<string> = new Set<EventType>(['load', 'put', 'upgrade'])

/** Events that every replica has to decide alike. They have neither clock nor randomness, and cannot call the host. */
export const PURE_EVENTS: ReadonlySet<string> = new Set<EventType>(['merge', 'validate'])

export interface HandlerResult {
  readonly decision: Decision
  readonly state: Pointer
  readonly reply: Pointer
}

/**
 * Interprets a handler's return value (`answer`): what it decides, and which values are the new state and the reply. `self` and `first` are the
 * handler's `this` and first argument.
 */
export function interpretResult(
  interpreter: Interpreter,
  type: EventType,
  { self, first }: { readonly self: Pointer; readonly first: Pointer },
  answer: Pointer
): HandlerResult {
  const { undefinedValue: nothing, nullValue, falseValue } = interpreter
  const isUndefined = same(interpreter, answer, nothing)
  const isNull = same(interpreter, answer, nullValue)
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
      if (same(interpreter, answer, falseValue)) return { decision: 'refuse', state: self, reply: nothing }
      return { decision: 'accept', state: self, reply: nothing }
    case 'update':
      if (isNull) return { decision: 'refuse', state: self, reply: nothing }
      if (same(interpreter, answer, first)) return { decision: 'accept', state: first, reply: nothing }
      return { decision: 'keep', state: isUndefined ? self : answer, reply: nothing }
    default:
      if (isNull && type !== 'merge') return { decision: 'refuse', state: self, reply: nothing }
      return { decision: 'accept', state: isUndefined ? self : answer, reply: nothing }
  }
}
