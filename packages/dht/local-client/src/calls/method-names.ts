// Puts the name of the called method into errors and log lines. The sandbox runs every method of a
// class as a generated `onGet` or `onMessage`, and these names would mean nothing to the author.
import {
  classNameOf,
  decodeBoxed,
  type Failure,
  isPlainObject,
  JOIN_METHOD,
  LEAVE_METHOD,
  NOT_THE_HANDLERS_FAULT,
  PLAIN_VALUE_BYTES,
  parseStub,
  unlessInvalid
} from '@halley/model'
import type { Invocation } from '@halley/objects'

/**
 * A method's name is cut to this length, because it comes from the caller, who may have made it up.
 */
const NAME_CHARACTERS = 64

/** The method that an invocation calls, if it is a call or a message for an instance. */
export function methodOf({ event, source, payload, incoming }: Invocation): string | undefined {
  const input = event === 'get' ? payload : event === 'message' ? incoming : undefined
  if (input === undefined || (parseStub(source) ?? classNameOf(source)) === undefined)
    return undefined
  // If the call cannot be decoded, the invocation fails with that error.
  const call = unlessInvalid(() => decodeBoxed(input, 'the call', PLAIN_VALUE_BYTES))
  // A call is `[method, ...arguments]`. A message may also be an object that names its method.
  const method = Array.isArray(call)
    ? call[0]
    : event === 'message' && isPlainObject(call) && call.method
  if (method === JOIN_METHOD || method === LEAVE_METHOD) return method.slice(1)
  return typeof method === 'string' ? method.slice(0, NAME_CHARACTERS).toWellFormed() : undefined
}

/**
 * Rewrites an invocation's failure for the author of its class. The message names the method and
 * its arguments, and the stack omits generated code.
 */
export function namedFailure(failure: Failure, invocation: Invocation): Failure {
  const { event, source } = invocation
  if (classNameOf(source) === undefined || NOT_THE_HANDLERS_FAULT.has(failure.code)) return failure
  const { message, details } = failure
  const stack = typeof details?.stack === 'string' && {
    stack: details.stack.replace(ADAPTER_FRAMES, '')
  }
  const method = methodOf(invocation)
  if (method === undefined) {
    const named =
      event === 'put' ? message.replace(/^onPut\b/, 'the constructor or onPut') : message
    return { ...failure, message: named, ...(details && { details: { ...details, ...stack } }) }
  }
  const placed = message.replace(PAYLOAD, (_, index) => `arguments[${index - 1}]`)
  const named = HANDLER.test(placed)
    ? placed.replace(HANDLER, () => method)
    : `${method}: ${placed}`
  return { ...failure, message: named, details: { ...details, ...stack, handler: method } }
}

/** Where the sandbox's messages name the handler. */
const HANDLER = /(?<=^|^what |^reading the input of )on(?:Get|Message)\b/

/** The sandbox gets a call as the payload `[method, ...arguments]`. */
const PAYLOAD = /^the caller\.payload\[(\d+)\]/

/** Matches the stack frames of the generated code around the author's class. */
const ADAPTER_FRAMES = /^.*\(generated code\)$\n?/gm
