// Reads an object for a HEAD request or an If-Match, without running its onGet.
//
// Running onGet and keeping its effects would consume whatever the object hands out, although
// nobody receives it. Running it and discarding the effects would leak the answer for free: its
// length and status reveal whether a guessed password is right. So HEAD shows no more of such an
// object than `inspect` does.
//
// Every get here has a pin: the hash of the code that the object must have, which is code without
// an onGet. So the get fails if the object is replaced meanwhile. The first get tries the pin for
// an object without code. If that fails, `inspect` tells which code the object has.
import { wallMs } from '@halley/clock'
import { NO_CODE_PIN } from '@halley/model'
import { type GetOptions, type GetResult, HalleyError, type HalleyNode } from 'halley'
import type { Versioned } from '../parsing/tags.ts'

/** An object with an onGet, whose value HEAD does not reveal. */
interface Withheld extends Versioned {
  readonly isWithheld: true
  readonly found: boolean
}

/** @throws HalleyError PIN_MISMATCH, OWNER_MISMATCH, and whatever a get throws */
export async function peek(
  node: Pick<HalleyNode, 'get' | 'inspect'>,
  key: string,
  // A user's signature (proof) only matters to handlers, and would not cover the pins that are
  // added here.
  { pin, proof: _, ...asked }: GetOptions
): Promise<GetResult | Withheld> {
  // These gets have no effect. They drop the idempotency key, or the client's next GET with that
  // key would count as their retry.
  const { idempotencyKey: _id, elapsedMs: _elapsed, ...options } = asked
  const getPinned = (hash: string) => node.get(key, { ...options, pin: hash }).catch(ignoreMismatch)
  const plain = (pin ?? options.ownedBy) === undefined ? await getPinned(NO_CODE_PIN) : undefined
  if (plain !== undefined) return plain

  const { versions, context, revision } = await node.inspect(key)
  const live = versions.filter(
    ({ kind, expiresAt = Infinity }) => kind === 'value' && expiresAt > wallMs()
  )
  const hashes = live.map(({ codeHash = NO_CODE_PIN }) => codeHash)
  const { ownedBy } = options
  if (ownedBy !== undefined && live.some((version) => version.ownedBy !== ownedBy))
    throw new HalleyError('OWNER_MISMATCH', `the object does not belong to ${ownedBy}`, { ownedBy })
  if (pin !== undefined && hashes.some((hash) => hash !== pin))
    throw new HalleyError('PIN_MISMATCH', `the object does not have the code ${pin}`, { pin })
  const [hash] = hashes
  // The value is shown only if all versions have the same code, without an onGet. With different
  // code, a pin could select a rival: a second object that a stranger has created under the key.
  const isOpen =
    hash !== undefined &&
    new Set(hashes).size === 1 &&
    !live.some(({ handlers }) => handlers.includes('onGet'))
  const open = isOpen ? await getPinned(hash) : undefined
  return open ?? { isWithheld: true, found: live.length > 0, context, revision }
}

function ignoreMismatch(error: unknown): undefined {
  if (error instanceof HalleyError && error.code === 'PIN_MISMATCH') return undefined
  throw error
}
