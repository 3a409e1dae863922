// The options for listing keys, and their validation. Both key spaces use them: always-writable
// objects (keys.ts) and ordered ones (ordered.ts).
import { refuseUnknown } from '@halley/local-client'
import { ModelError, parseKey } from '@halley/model'

export interface KeysOptions {
  /** Only keys that begin with this text. Default: all. */
  readonly prefix?: string
  /** Only keys after this one, which need not exist. Default: from the first key on. */
  readonly after?: string
  /** The maximum number of keys in a page, 1 to 1,000. Default: 100. */
  readonly limit?: number
  /**
   * For ordered objects on an open network: leaves out the groups that refuse this node, instead of
   * failing. Default: false.
   */
  readonly partial?: boolean
}

const DEFAULT_LIMIT = 100
const MAX_KEYS = 1_000

/**
 * The options with their defaults.
 * @throws ModelError KEY_INVALID, REQUEST_INVALID; HalleyError REQUEST_INVALID
 */
export function checkKeysOptions(options: KeysOptions): Required<Omit<KeysOptions, 'partial'>> {
  refuseUnknown('keys', options, { prefix: true, after: true, limit: true, partial: true })
  const { prefix = '', after = '', limit = DEFAULT_LIMIT } = options
  if (!Number.isInteger(limit) || limit < 1 || limit > MAX_KEYS)
    throw new ModelError(
      'REQUEST_INVALID',
      `"limit" has to be a whole number from 1 to ${MAX_KEYS}`
    )
  for (const text of [prefix, after]) if (text !== '') parseKey(text)
  return { prefix, after, limit }
}
