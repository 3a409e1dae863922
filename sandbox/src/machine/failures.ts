// Builds the errors that the sandbox itself raises while it runs a handler (machine.ts), as opposed
// to those that the handler throws.
import { SizeError, ValueError } from '../values/value.ts'
import { type InvocationError, InvocationFailure, type Usage } from './outcome.ts'

/** The usage of an invocation in which no code has run. */
export const NO_USAGE = { instructions: 0, steps: 0, memory: 0, microseconds: 0 }

/**
 * The handler has returned a promise that is still pending, and no host call is left to settle it.
 */
export function pending(handler: string): InvocationError {
  const message = `${handler} ended with a promise that nothing can settle any more`
  return { code: 'PROMISE_PENDING', message, handler }
}

export function chainLost(): { ok: false; error: InvocationError; usage: Usage } {
  const message = 'there is no such chain: it ended, was dropped, or was lost with its worker'
  return { ok: false, error: { code: 'CHAIN_LOST', message }, usage: NO_USAGE }
}

/** The handler has changed a static field or a module's variable (variables.ts). */
export function changeLost(variable: string): InvocationError {
  const message = `the code changed \`${variable}\`, but static fields and the variables of a module are not stored; keep the value in a field of \`this\`, or a cache in comet.cached(), or change a copy`
  return { code: 'VALUE_INVALID', message }
}

/** The new state or `local` takes too many steps to decode (`#checkReadable` in machine.ts). */
export function unreadable(handler: string): InvocationError {
  const message = `what ${handler} left could not be read again in time, because too many of its property names collide in a hash table; keep fewer of them, or keep them in an array`
  return { code: 'STATE_TOO_LARGE', message }
}

export function invalidValue(problem: string): InvocationError {
  return {
    code: 'VALUE_INVALID',
    message: `${problem}; values are null, booleans, numbers, texts, big integers, byte arrays, dates, arrays, plain objects, maps and sets`
  }
}

/**
 * Converts an encoding or decoding error into an invocation failure.
 * @throws `error` itself if it is of another kind
 */
export function valueFailure(error: unknown): InvocationFailure {
  if (error instanceof ValueError) return new InvocationFailure(invalidValue(error.message))
  if (!(error instanceof SizeError)) throw error
  const { message, used, allowed } = error
  return new InvocationFailure({
    code: 'STATE_TOO_LARGE',
    message,
    limit: 'stateBytes',
    used,
    allowed
  })
}
