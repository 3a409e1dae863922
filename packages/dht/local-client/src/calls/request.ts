// Encodes a call of a method for the cores, and converts the response into the result or the error
// that the caller gets.
import {
  type ClientResponse,
  type ConnectionTerms,
  type EncodedValue,
  encodeContext,
  encodeValue,
  type Failure,
  type GetResponse,
  type InstanceTerms,
  isConflict,
  type Key,
  OUT_OF_TURN,
  PAYLOAD_BYTES,
  type ResultDecoder,
  refuserOf,
  type SeenRead,
  type Value,
  withUnknownOutcome
} from '@halley/model'
import { conflictAt } from '@halley/model/conflict'
import { HalleyError, publicError } from '../errors.ts'
import type { CallResult } from '../options.ts'

/** What `Client.call` asks of an instance. */
export interface MethodCall {
  /** From `encodeCall`. */
  readonly payload: EncodedValue
  /** The version of the class that the instance should have, and whether the call may create it. */
  readonly instance: InstanceTerms
  readonly connection?: ConnectionTerms | undefined
  /** Called with what a room's join or emit has read of other instances. */
  readonly onReads?: (reads: readonly SeenRead[]) => void
}

/** `[method, ...arguments]`, encoded. @throws HalleyError VALUE_INVALID, VALUE_TOO_LARGE */
export function encodeCall(
  method: string,
  args: readonly Value[],
  limit = PAYLOAD_BYTES
): EncodedValue {
  try {
    return encodeValue([method, ...args], 'the call', limit)
  } catch (error) {
    throw publicError(argumentError(args) ?? error)
  }
}

/**
 * Encodes the arguments without the method's name, so that the error names a wrong argument by its
 * own index.
 */
function argumentError(args: readonly Value[]): unknown {
  try {
    return void encodeValue(args, 'the arguments', Infinity)
  } catch (error) {
    return error
  }
}

const NOTHING = encodeValue(null)

/**
 * The CONFLICT failure of a call that has run on conflicting versions, or undefined if they do not
 * conflict or all returned nothing.
 *
 * The coordinator usually refuses such a call itself. It does not if the call waits for a later
 * reply, or if the coordinator runs the previous release. The call may then have changed a version,
 * so the failure is marked with an unknown outcome.
 */
export function conflictOf(key: Key, { replies, context }: GetResponse): Failure | undefined {
  if (!isConflict(replies)) return undefined
  const returnsNothing = replies.every(
    ({ value, silent }) => !silent && Buffer.compare(value, NOTHING) === 0
  )
  return returnsNothing ? undefined : withUnknownOutcome(conflictAt(encodeContext(key, context)))
}

/** @param isOrdered whether the instance has a revision, which is the only entry of its context */
export function resultOf(
  { replies, context, usage, coordinator }: Extract<ClientResponse, { op: 'get' }>,
  isOrdered: boolean,
  decode: ResultDecoder
): CallResult {
  const reply = replies.at(-1)
  const value = reply === undefined ? null : decode(reply.value, 'the result')
  if (isOrdered)
    for (const actor in context)
      return { value, revision: context[actor] as number, usage, coordinator }
  return { value, usage, coordinator }
}

/**
 * Whether a call was refused because it arrived before the call that it has to follow (`after`).
 * The client sends it again, so it has not failed.
 */
export function isOutOfTurn(
  { code }: { readonly code: string },
  after: string | undefined
): boolean {
  return code === OUT_OF_TURN.code && after !== undefined
}

/**
 * Converts HANDLER_THREW into the error that the method threw, with its own code and message.
 * `details.method` distinguishes it from Halley's own errors.
 */
export function methodError(error: HalleyError, method: string): HalleyError {
  if (error.code !== 'HANDLER_THREW') return error
  const {
    thrown = 'METHOD_THREW',
    thrownMessage = error.message,
    handler: _,
    ...details
  } = error.details
  return new HalleyError(String(thrown), String(thrownMessage), { ...details, method })
}

/**
 * A handler's `Refusal` gets its own code and message, as if the handler were a method. Any other
 * error stays as it is.
 */
export function handlerError(error: HalleyError): HalleyError {
  const handler = refuserOf(error)
  return handler === undefined ? error : methodError(error, handler)
}
