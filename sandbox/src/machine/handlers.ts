// Which handler each event runs, and what the handler's result means.
import type { Running } from './chains.ts'
import { type Interpreter, type Pointer, same } from './interpreter.ts'
import { checkNewState } from './new-state.ts'
import type { Decision, EventType } from './outcome.ts'

/** The handler of each event, and the decision when the object lacks it. */
export const EVENTS: Readonly<Record<EventType, { handler?: string; otherwise: Decision }>> = {
  load: { otherwise: 'keep' },
  put: { handler: 'onPut', otherwise: 'keep' },
  update: { handler: 'onUpdate', otherwise: 'refuse' },
  get: { handler: 'onGet', otherwise: 'keep' },
  timer: { handler: 'onTimer', otherwise: 'keep' },
  merge: { handler: 'onMerge', otherwise: 'keep' },
  delete: { handler: 'onDelete', otherwise: 'keep' },
  select: { handler: 'selectReplicas', otherwise: 'keep' },
  upgrade: { handler: 'onUpgrade', otherwise: 'keep' },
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

/**
 * Events that every replica has to decide alike. They have neither clock nor randomness, and cannot
 * call the host.
 */
export const PURE_EVENTS: ReadonlySet<string> = new Set<EventType>(['merge', 'validate'])

export interface HandlerResult {
  readonly decision: Decision
  readonly state: Pointer
  readonly reply: Pointer
}

/**
 * Interprets a handler's return value (`answer`): what it decides, and which values are the new
 * state and the reply.
 * @throws InvocationFailure if the new state would lose data
 */
export function interpretResult(
  interpreter: Interpreter,
  type: EventType,
  running: Running,
  answer: Pointer
): HandlerResult {
  const { undefinedValue: nothing, nullValue, trueValue } = interpreter
  const { self } = running
  const isUndefined = same(interpreter, answer, nothing)
  const isNull = same(interpreter, answer, nullValue)
  switch (type) {
    case 'get':
    case 'message':
    case 'validate':
      return { decision: 'keep', state: self, reply: answer }
    case 'select':
      // Null instead of undefined: without a reply, a value that the handler passed to
      // `comet.answer` would be taken as the selection.
      return { decision: 'keep', state: self, reply: isUndefined ? nullValue : answer }
    case 'timer':
    case 'answer':
      return { decision: 'keep', state: self, reply: nothing }
    case 'delete':
      return {
        decision: same(interpreter, answer, trueValue) ? 'keep' : 'refuse',
        state: self,
        reply: nothing
      }
  }
  // In the other events, such as put, update and merge, the handler returns the new state, or
  // nothing for `this`. Null refuses the event, except that a merge cannot be refused.
  if (isNull && type !== 'merge') return { decision: 'refuse', state: self, reply: nothing }
  const state = isUndefined ? self : answer
  if (type !== 'merge') checkNewState(interpreter.heap, handlerName(type), running, state)
  return { decision: 'keep', state, reply: nothing }
}
