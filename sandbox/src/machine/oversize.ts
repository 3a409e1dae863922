// Refuses a handler's output that is too large, in the thread that ran the handler. The caller's
// thread serves all objects, and learns the size of a value only by decoding it (../reply.ts). That
// could take seconds: a few objects that are referenced many times ("shared parts") can expand to
// millions.
import { DEFAULT_LIMITS, MAXIMAL_LIMITS, type RunLimits } from '../limits.ts'
import { expandedSizes } from '../values/expansion.ts'
import type { Outline } from '../values/outline.ts'
import { SizeError } from '../values/value.ts'
import { valueFailure } from './failures.ts'
import { AttemptEnded, type Instance } from './instance.ts'

/** A message of up to this length is quick to decode, unless it has shared parts. */
const SMALL_BYTES = 65_536

/**
 * Checks only against the highest possible limit. An item may exceed the invocation's own limit if
 * the state already did, and only the caller's thread knows the former size.
 *
 * @param names what the items are called
 * @throws InvocationFailure STATE_TOO_LARGE, or AttemptEnded if an item is too large for an attempt
 */
export function refuseOversize(
  message: Outline,
  names: readonly string[],
  { stateBytes, isDeployed }: RunLimits,
  { host }: Instance
): void {
  if (!message.hasSharedParts && message.bytes.length <= SMALL_BYTES) return
  // At the default limit, the caller's thread gives up decoding before that takes long.
  if (!isDeployed && stateBytes <= DEFAULT_LIMITS.stateBytes) return
  for (const [index, size] of expandedSizes(message).entries()) {
    if (host.attempted && size > stateBytes) throw new AttemptEnded()
    if (size <= MAXIMAL_LIMITS.stateBytes) continue
    const used = Math.min(size, Number.MAX_SAFE_INTEGER)
    throw valueFailure(new SizeError(names[index]!, used, stateBytes, used === size))
  }
}
