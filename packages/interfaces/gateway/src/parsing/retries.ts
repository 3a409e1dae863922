// Reads the Idempotency-Key header and the time since a request's first attempt. With them, a node
// recognizes a retry and does not carry it out twice
// (packages/dht/request-path/src/request/receipts.ts).
import { LruMap } from '@halley/basics'
import { ModelError, sha256 } from '@halley/model'
import type { GetOptions } from 'halley'
import type { Call } from '../call.ts'

/**
 * Cache of the scope for each Authorization header. Hashing every time would add a tenth to the
 * cost of a get.
 */
const scopes = new LruMap<string, string>(256)

/** Longer values are not cached. */
const CACHED_CHARACTERS = 1_024

/** @throws ModelError REQUEST_INVALID */
export function retryOptions({
  headers
}: Call): Pick<GetOptions, 'idempotencyKey' | 'idempotencyScope' | 'elapsedMs'> {
  const { 'idempotency-key': key, 'halley-elapsed': elapsed, authorization } = headers
  if (typeof key !== 'string') {
    if (elapsed === undefined) return {}
    throw new ModelError('REQUEST_INVALID', 'the header Halley-Elapsed needs an Idempotency-Key')
  }
  const idempotencyKey = unquoted(key)
  const idempotencyScope = authorization === undefined ? '' : tokenScope(authorization)
  if (elapsed === undefined) return { idempotencyKey, idempotencyScope }
  if (typeof elapsed === 'string' && /^\d{1,15}$/.test(elapsed))
    return { idempotencyKey, idempotencyScope, elapsedMs: Number(elapsed) }
  throw new ModelError(
    'REQUEST_INVALID',
    'the header Halley-Elapsed has to be a whole number of milliseconds'
  )
}

/** The IETF draft puts the key in quotes, but most clients do not. */
export function unquoted(key: string): string {
  return key.startsWith('"') ? (/^"(.*)"$/.exec(key)?.[1] ?? key) : key
}

/**
 * Each token has its own namespace of idempotency keys, the same at all gateways. Other nodes only
 * see a digest of the token.
 */
function tokenScope(authorization: string): string {
  const known = scopes.get(authorization)
  if (known !== undefined) return known
  const scope = sha256(`scope of ${authorization.replace(/^Bearer +/i, '').trim()}`).slice(0, 24)
  if (authorization.length <= CACHED_CHARACTERS) scopes.set(authorization, scope)
  return scope
}
