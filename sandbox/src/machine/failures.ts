// Builds the errors that the sandbox itself raises while it runs a handler (machine.ts), as opposed to those that the handler throws.
import type { Limits } from '../limits.ts'
import { SizeError, VALUE_DEPTH, ValueError } from '../values/value.ts'
import { formatNumber } from './exhaustion.ts'
import { type InvocationError, InvocationFailure } from './outcome.ts'

/** The usage of an invocation in which no code has run. */
export const NO_USAGE = { instructions: 0, steps: 0, memory: 0, microseconds: 0 }

export function sourceTooLarge(used: number, limits: Limits): InvocationError {
  return {
    code: 'CODE_INVALID',
    message: `the code takes ${formatNumber(used)} of ${formatNumber(limits.sourceBytes)} bytes`,
    limit: 'sourceBytes',
    used,
    allowed: limits.sourceBytes
  }
}

export function pending(handler: string): InvocationError {
  return {
    code: 'PROMISE_PENDING',
    message: `${handler} ended with a promise that nothing can settle any more`,
    handler
  }
}

/** The handler accessed `local`, which this invocation withholds. */
export function localWithheld(): InvocationError {
  return { code: 'LOCAL_WITHHELD', message: 'the handler uses `local`, which is withheld in this run' }
}

export function chainLost(): InvocationError {
  return {
    code: 'CHAIN_LOST',
    message: 'there is no such chain: it ended, was dropped, or was lost with its worker'
  }
}

export function chainsFull(what: string): InvocationError {
  return { code: 'BUSY', message: `too many handlers wait for their host already: ${what}; try again later` }
}

/** The serialiser hit its recursion limit, which is far beyond the nesting that a value may have. */
export function tooDeep(handler: string): InvocationError {
  return invalidValue(`what ${handler} left is nested more than ${VALUE_DEPTH} levels deep`)
}

export function notPlain(part: string): InvocationError {
  return invalidValue(`${part} is not a plain object`)
}

export function changeLost(handler: string): InvocationError {
  const message = `${handler} changed the module's initial data through a variable, which is not stored: change \`this\` instead`
  return { code: 'VALUE_INVALID', message }
}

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

/** Converts an encoding or decoding error into an invocation failure. @throws `error` itself if it is of another kind */
export function valueFailure(error: unknown): InvocationFailure {
  if (error instanceof ValueError) return new InvocationFailure(invalidValue(error.message))
  if (!(error instanceof SizeError)) throw error
  const { message, used, allowed } = error
  return new InvocationFailure({ code: 'STATE_TOO_LARGE', message, limit: 'stateBytes', used, allowed })
}
