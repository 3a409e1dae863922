// Helpers for reads, in which a method or a query function (the reader) awaits a method of another
// instance (docs/build/reads.md).
//
// A read is a get with the mark `read`. Like a watcher's get it can change nothing, and the leader
// answers it only after it has confirmed its leadership and committed all that the method has seen.
import type {
  ClassVersion,
  ClientResponse,
  Failure,
  GetRequest,
  InstanceRead,
  SeenRead
} from '@halley/model'
import { type Key, orderedKey, sha256 } from '@halley/model'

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

export function isRead(request: { readonly op: string; readonly read?: true }): boolean {
  return request.read === true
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

/**
 * The failure of the reading method itself, which cannot catch it. Otherwise a short outage could
 * be taken for a result, or fail a message for good.
 */
export function unreachable(key: Key, why: string): Failure {
  return {
    code: 'INSTANCE_UNREACHABLE',
    message: `${key} could not be read, so nothing was done: ${why}`
  }
}
