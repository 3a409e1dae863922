// Recognizes the lines of an import that no node would refuse, so that the check (check.ts) need
// not send them: a valid plain value, under a key that means nothing special to the cluster.
import {
  encodeJson,
  isOwned,
  PLAIN_VALUE_BYTES,
  parseJsonText,
  RESERVED_PREFIX,
  unlessInvalid
} from '@halley/model'

/** A longer value may exceed the limits of a request's body. */
const VALUE_CHARACTERS = 16_000

const NODE_ID = /^\w{1,64}$/

/** @param line its key is valid, and belongs to no class */
export function isPlainLine(line: object): boolean {
  for (const name in line) if (name !== 'key' && name !== 'value' && name !== 'owner') return false
  const { key, value, owner } = line as { key: string; value?: unknown; owner?: unknown }
  if (isOwned(key) || key.startsWith(RESERVED_PREFIX)) return false
  if (owner !== undefined && !(typeof owner === 'string' && NODE_ID.test(owner))) return false
  if (typeof value === 'string') return value.length <= VALUE_CHARACTERS && value.isWellFormed()
  const text = JSON.stringify(value)
  if (text === undefined || text.length > VALUE_CHARACTERS) return false
  const encode = () => encodeJson(parseJsonText(text, 'it'), 'it', PLAIN_VALUE_BYTES)
  return unlessInvalid(encode) !== undefined
}
