// Checks a put to an owned key, whose entries are signed by their authors (verifier.ts). The
// client's node runs these cheap checks before it spends a signature check or a validator on the
// put. A guest is an author whom the owner has not listed as a writer.
//
// Some limits hold only here: the number of guests' entries in one put, weak keys and signatures,
// padding, and `guestBytes`. The key's replicas (homes) must not apply them, or their copies would
// differ for ever: which of a guest's entries exceeds its share depends on the order of arrival,
// and stored records may exceed these limits.
import {
  boxedFromJson,
  type Failure,
  GUEST_ENTRIES_PER_PUT,
  guestsOf,
  isWeakKey,
  isWeakSignature,
  type Key,
  latestEntries,
  ModelError,
  parseJsonText,
  plainRules,
  type SignedEntry,
  signedKey,
  standingOf,
  toJson
} from '@halley/model'
import { FULL, Room } from './room.ts'

export const SUPERSEDED: Failure = {
  code: 'SUPERSEDED',
  message:
    'the key has a later entry with this author and name, or rules that have ended its author’s earlier entries'
}

export function notAWriter({ author }: SignedEntry): Failure {
  return {
    code: 'NOT_A_WRITER',
    message: `the rules of the key do not let ${author} write this entry`
  }
}

/**
 * Why the put cannot be stored as a whole, even if it is authentic. Rules among its entries are
 * believed here. Forging them gains nothing, because their signature is checked next.
 * @param held the entries that the key has
 */
export function refusalOfPut(
  key: Key,
  held: Room,
  put: readonly SignedEntry[]
): Failure | undefined {
  if (put.some(({ author }) => isWeakKey(author))) return WEAK_KEY
  // A stored signature with other contents is refused later, as a forgery.
  const added = put.filter((entry) => held.rivalOf(entry)?.signature !== entry.signature)
  if (added.some(({ signature }) => isWeakSignature(signature))) return WEAK_SIGNATURE
  const rules = held.rulesWith(put)
  const standing = (entry: SignedEntry, seq = entry.seq) =>
    standingOf(signedKey(key), rules, { ...entry, seq })
  // The rules can make an author's standing depend on the entry's sequence number (`seq`), and the
  // standing at Infinity is the present one. An entry with another standing would count as one from
  // before the author got its present rights. Its author's clock may be behind, so it has to sign
  // again.
  if (put.some((entry) => standing(entry) !== standing(entry, Number.POSITIVE_INFINITY)))
    return SUPERSEDED
  const stranger = put.find((entry) => standing(entry) === 'stranger')
  if (stranger !== undefined) return notAWriter(stranger)
  const latest = new Set(latestEntries(put).map(({ signature }) => signature))
  if (put.some((entry) => held.isSuperseded(entry) || !latest.has(entry.signature)))
    return SUPERSEDED
  const ofGuests = added.filter((entry) => standing(entry) === 'guest')
  if (ofGuests.length > GUEST_ENTRIES_PER_PUT) return tooMany(ofGuests.length)
  return refusalForRoom(key, held, put) ?? (ofGuests.some(isPadded) ? PADDED : undefined)
}

/**
 * Whether the put exceeds the key's room, or a guest's share of it. A guest that is over its share
 * may still shrink its entries.
 * @param others entries that take their room before the put
 */
export function refusalForRoom(
  key: Key,
  held: Room,
  put: readonly SignedEntry[],
  others: readonly SignedEntry[] = []
): Failure | undefined {
  const rules = held.rulesWith(put)
  const room = rules === held.rules ? held.copy() : new Room(key, rules, held.entries())
  for (const entry of others) room.take(entry)
  if (room.overflow(put).length > 0) return FULL
  const allowed = plainRules(rules).guestBytes
  if (allowed === undefined) return undefined
  const authors = new Set(put.map(({ author }) => author))
  const guestsIn = (entries: readonly SignedEntry[]) =>
    guestsOf(
      signedKey(key),
      rules,
      latestEntries(entries.filter(({ author }) => authors.has(author)))
    )
  const earlier = [...held.entries(), ...others]
  const before = new Map(guestsIn(earlier).map(({ author, bytes }) => [author, bytes]))
  const over = guestsIn([...earlier, ...put]).find(
    ({ author, bytes }) => bytes > Math.max(allowed, before.get(author) ?? 0)
  )
  if (over === undefined) return undefined
  return {
    code: 'RECORD_FULL',
    message: `the entries of ${over.author} would take ${over.bytes} bytes, and the rules of the key give each guest ${allowed}`,
    details: { used: over.bytes, allowed }
  }
}

/**
 * How much longer than its compact form the JSON may be. That allows for the spaces and line breaks
 * that JSON libraries write.
 */
const PADDING = { factor: 2, bytes: 256 }

/**
 * Whether the entry's JSON is far longer than its value needs. A validator sees only the value, but
 * the text is stored. Whitespace, repeated properties or trailing zeros can make the text a
 * thousand times as long. Escapes count as one character, because many libraries write them for all
 * text that is not ASCII.
 */
function isPadded({ kind, body }: SignedEntry): boolean {
  if (kind !== 'value' || body.length <= PADDING.bytes) return false
  try {
    const compact = JSON.stringify(toJson(boxedFromJson(parseJsonText(body, 'the value'))))
    return (
      body.replace(/\\u[\da-f]{4}/gi, '_').length > PADDING.factor * compact.length + PADDING.bytes
    )
  } catch (error) {
    // An entry that cannot be parsed is refused with this error's message when it is validated.
    if (error instanceof ModelError) return false
    throw error
  }
}

const WEAK_KEY: Failure = {
  code: 'SIGNATURE_INVALID',
  message: 'the author of an entry is a public key of small order, for which anybody can sign'
}

const WEAK_SIGNATURE: Failure = {
  code: 'SIGNATURE_INVALID',
  message:
    'the signature of an entry begins with a point of small order, which readers may refuse; derive its nonce as RFC 8032 says'
}

const PADDED: Failure = {
  code: 'REFUSED',
  message:
    'the JSON of a guest’s entry is far longer than its value needs; write it without padding'
}

function tooMany(used: number): Failure {
  return {
    code: 'VALUE_TOO_LARGE',
    message: `a put has at most ${GUEST_ENTRIES_PER_PUT} new entries of guests, and this one has ${used}; send several`,
    details: { used, allowed: GUEST_ENTRIES_PER_PUT }
  }
}
