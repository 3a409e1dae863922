// How a version stores the tree of its `crdt` fields (tree.ts): as bytes in one more property of
// its state, called the bookkeeping. So replication, the rules of ../record/reconcile.ts, backups
// and exports need not know of the tree. And two states that different writes have made never count
// as equal.
//
//   bookkeeping   MAGIC · seal · actor (8 bytes) · first (6 bytes) · the tree (codec.ts)
//
// A handler's changes are recorded before their version has a dot, the id of its write
// (../record/version.ts). So they are stored as "the last write", without an actor. The function
// `seal` fills in the header once the dot is known. The next reader of the tree adds that write to
// its line (writers.ts).
import { unlessInvalid } from '../errors.ts'
import type { Actor } from '../record/version.ts'
import { PLAIN_VALUE_BYTES } from '../settings/limits.ts'
import { headOf, MAJOR, readHead } from '../values/cbor.ts'
import { decodeBoxed, type EncodedValue, encodeValue, isPlainObject } from '../values/value.ts'
import { areSameRuns, joined } from '../wire/bytes.ts'

export const BOOKKEEPING_FIELD = '#halley:crdt'

/** The last byte is the version of the format. */
export const MAGIC = Uint8Array.of(0xc4, 0xd7, 1)

/**
 * The byte that says what has become of the last write. `open`: it has no dot yet. `alone` and
 * `besideSiblings`: it has one, and the record then had no other version with bookkeeping, or had
 * one.
 */
export const SEAL = { noLastWrite: 0, open: 1, besideSiblings: 2, alone: 3 } as const

export const ACTOR_DIGITS = 16
export const COUNTER_BYTES = 6

const NAME = encodeValue(BOOKKEEPING_FIELD)

/** A state as handlers see it, and its bookkeeping. */
export interface Split {
  readonly plain: EncodedValue
  readonly bookkeeping: Uint8Array | undefined
}

/**
 * Cache of `splitState`. An event needs the same state several times, and compares states by
 * identity, so it has to get the same arrays each time.
 */
const splits = new WeakMap<EncodedValue, Split>()

export function splitState(state: EncodedValue): Split {
  const split = splits.get(state) ?? splitAtFront(state) ?? splitAnywhere(state)
  splits.set(state, split)
  return split
}

function splitAtFront(state: EncodedValue): Split | undefined {
  const found = bookkeepingIn(state)
  if (found === undefined) return undefined
  const plain = joined([headOf(MAJOR.map, found.properties - 1), state.subarray(found.end)])
  return { plain, bookkeeping: state.subarray(found.start, found.end) }
}

/**
 * The slow way, for bookkeeping that is not the first property. It may have moved in an export,
 * because JavaScript puts names that are numbers first.
 */
function splitAnywhere(state: EncodedValue): Split {
  const value = unlessInvalid(() => decodeBoxed(state, 'the state', PLAIN_VALUE_BYTES))
  if (!isPlainObject(value)) return { plain: state, bookkeeping: undefined }
  const { [BOOKKEEPING_FIELD]: bookkeeping, ...plain } = value
  if (!isBookkeeping(bookkeeping)) return { plain: state, bookkeeping: undefined }
  return { plain: encodeValue(plain, 'the state', PLAIN_VALUE_BYTES), bookkeeping }
}

export function isBookkeeping(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array && areSameRuns(MAGIC, 0, MAGIC.length, value, 0)
}

/** @param plain an encoded plain object without BOOKKEEPING_FIELD */
export function withBookkeeping(plain: EncodedValue, bookkeeping: Uint8Array): EncodedValue {
  const { argument: properties, end } = readHead(plain, 0)
  const field = [NAME, headOf(MAJOR.bytes, bookkeeping.length), bookkeeping]
  return joined([headOf(MAJOR.map, properties + 1), ...field, plain.subarray(end)])
}

/**
 * The state with the actor and the counter of its last write filled in. Unchanged unless that write
 * is open.
 * @param first the write has seen all dots of its actor from this counter on
 * @param isAlone the record has no other version with bookkeeping
 */
export function seal(
  state: EncodedValue,
  actor: Actor,
  first: number,
  isAlone: boolean
): EncodedValue {
  const found = bookkeepingIn(state)
  const at = (found?.start ?? 0) + MAGIC.length
  if (found === undefined || state[at] !== SEAL.open || at + HEADER_BYTES > found.end) return state
  const sealed = new Uint8Array(state)
  const header = Buffer.from(sealed.buffer, at, HEADER_BYTES)
  header[0] = isAlone ? SEAL.alone : SEAL.besideSiblings
  header.write(actor, 1, 'hex')
  header.writeUIntBE(first, 1 + ACTOR_DIGITS / 2, COUNTER_BYTES)
  return sealed
}

const HEADER_BYTES = 1 + ACTOR_DIGITS / 2 + COUNTER_BYTES

/** Where the bookkeeping is, if it is the first property. */
function bookkeepingIn(
  state: EncodedValue
): { properties: number; start: number; end: number } | undefined {
  const map = readHead(state, 0)
  if (
    map.major !== MAJOR.map ||
    map.argument === 0 ||
    !areSameRuns(NAME, 0, NAME.length, state, map.end)
  )
    return undefined
  const { major, argument: length, end: start } = readHead(state, map.end + NAME.length)
  const end = start + length
  if (major !== MAJOR.bytes || end > state.length || !isBookkeeping(state.subarray(start, end)))
    return undefined
  return { properties: map.argument, start, end }
}
