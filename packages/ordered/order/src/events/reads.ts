// Turns a read into a request, and its response into what the reader gets. In a read, a method or a
// query function (the reader) awaits a method of another instance (docs/build/reads.md).
//
// A read is a get with the mark `read`. Like a watcher's get it can change nothing, and the leader
// answers it only after it has confirmed its leadership and committed all that the method has seen.
import {
  type ClassVersion,
  type ClientResponse,
  encodeValue,
  type Failure,
  type GetRequest,
  type InstanceRead,
  type Key,
  NO_USAGE,
  orderedKey,
  type SeenRead,
  sha256,
  type Usage
} from '@halley/model'
import { retryOf } from '@halley/model/retries'
import {
  type CallResult,
  type ReadAnswer,
  type ReadCall,
  stepsOfFailure,
  unreachable
} from '@halley/objects'

export function requestOfRead(
  { key, payload }: InstanceRead,
  { version, hash }: ClassVersion
): GetRequest {
  return {
    op: 'get',
    key: orderedKey(key),
    payload,
    read: true,
    watching: true,
    instance: { version, hash, mode: 'call' }
  }
}

/**
 * The version of its class that an instance should have. If there is a canary that does not include
 * the instance, `latest` is the canary's version.
 */
export type ReadTarget = ClassVersion & { readonly latest?: ClassVersion }

/**
 * The canary's version, if the read failed for a method or arguments that only the canary may know.
 * The repeated read upgrades only a temporary copy.
 */
export function versionToRetry(
  { latest }: ReadTarget,
  response: ClientResponse
): ClassVersion | undefined {
  const thrown = response.ok ? undefined : response.failure.details?.thrown
  return thrown === 'METHOD_UNKNOWN' || thrown === 'ARGUMENTS_INVALID' ? latest : undefined
}

/**
 * A summary of a read's result. With it, a watch of the reading method notices when the read would
 * give another result.
 */
export function seenRead({ key, payload }: InstanceRead, response: ClientResponse): SeenRead {
  if (!response.ok) {
    const { code, message, details } = response.failure
    return { key, payload, revision: 0, digest: sha256(`${code} ${details?.thrown} ${message}`) }
  }
  const reply = response.op === 'get' ? response.replies.at(-1) : undefined
  return { key, payload, revision: reply?.dot.counter ?? 0, digest: sha256(reply?.value ?? '') }
}

export function answerOfRead(read: ReadCall, response: ClientResponse): ReadAnswer {
  return {
    result: resultOfRead(read, response),
    usage: usageOfRead(response),
    seen: () => seenRead(read, response)
  }
}

const NO_RESULT = encodeValue(null)

function resultOfRead(
  { id, key, method }: ReadCall,
  response: ClientResponse
): CallResult | Failure {
  if (response.ok) {
    const reply = response.op === 'get' ? response.replies.at(-1) : undefined
    return { id, ok: true, answer: { value: reply?.value ?? NO_RESULT } }
  }
  const { code, message, details = {} } = response.failure
  if (retryOf(response.failure) !== 'no') return unreachable(key, message)
  if (code === 'OUTBOX_UNSUPPORTED') return { id, ok: false, failure: unorderedTarget(key) }
  const { thrown = 'METHOD_THREW', thrownMessage = message } = details
  const failure =
    code === 'HANDLER_THREW'
      ? { code: String(thrown), message: String(thrownMessage) }
      : { code, message }
  // Say which read has failed, or the reader's caller would take these codes for errors in its own
  // call.
  const isUnrun = /^(?:METHOD_UNKNOWN|ARGUMENTS_INVALID)$/.test(failure.code)
  if (code !== 'HANDLER_THREW' || isUnrun)
    failure.message = `reading ${method.slice(0, 64)} of ${key} has failed: ${failure.message}`
  return { id, ok: false, failure }
}

function unorderedTarget(key: Key): Failure {
  const message = `${key} cannot be read, because its class is always-writable and its state may be stale`
  return { code: 'READ_UNSUPPORTED', message }
}

/**
 * The steps that a read is charged for the nodes' work, besides its method. That work takes about a
 * quarter of a millisecond.
 */
export const READ_STEPS = 2 ** 17

function usageOfRead(response: ClientResponse): Usage {
  const usage = response.ok
    ? response.usage
    : { ...NO_USAGE, steps: stepsOfFailure(response.failure) }
  return { ...usage, steps: usage.steps + READ_STEPS }
}
