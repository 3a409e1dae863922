// Checks that a record (all concurrent versions of an object, see record.ts) is within the size
// limits. A larger record could be written, but not be read again, so this is checked before one is
// stored.
import {
  LARGE_RECORD_BYTES,
  RECORD_BYTES,
  RECORD_SIBLINGS,
  VECTOR_COUNTER,
  VECTOR_ENTRIES
} from '../settings/limits.ts'
import { CODE_FIELDS, type Code } from './code.ts'
import { CONTENT_FIELDS, type Content, hasLargeValue, merge, type ObjectRecord } from './record.ts'
import { SHARED_CODE_CHARACTERS } from './sources.ts'

/**
 * Both records merged; or only `a`, if the result would be too large. Nothing is lost then: other
 * replicas still have `b`, and it can be merged after a write has superseded some versions of `a`.
 */
export function mergeToFit(a: ObjectRecord, b: ObjectRecord): ObjectRecord {
  const both = merge(a, b)
  // If one record contains the other, the result is no larger than a record that already exists.
  const isOneOfThem = both === a || both === b
  return isOneOfThem || recordOverflow(both) === undefined ? both : a
}

/** An upper bound on the bytes that this version takes when it is encoded. */
export function siblingBytes(content: Content): number {
  const { code, state, timers = [], owner = '' } = content
  let bytes = state.length + owner.length + CONTENT_FIELDS.sizeOf(content) + SIBLING_OVERHEAD
  for (const { name, unknownFields = '' } of timers)
    bytes += Buffer.byteLength(name) + unknownFields.length + TIMER_OVERHEAD
  return code === undefined ? bytes : bytes + codeBytes(code)
}

function codeBytes(code: Code): number {
  const { source, handlers, signature = '' } = code
  const handlerBytes = handlers.reduce(
    (sum, name) => sum + Buffer.byteLength(name) + NAME_OVERHEAD,
    0
  )
  return (
    Buffer.byteLength(source) +
    handlerBytes +
    signature.length +
    CODE_FIELDS.sizeOf(code) +
    CODE_OVERHEAD
  )
}

/** The size of a version in a message to a node that has the code already (sources.ts). */
export function sentBytes(content: Content): number {
  const { code } = content
  const isShared = code !== undefined && code.source.length >= SHARED_CODE_CHARACTERS
  return siblingBytes(isShared ? { ...content, code: { ...code, source: '' } } : content)
}

/** Why the record is too large, as a sentence; undefined if it is not. */
export function recordOverflow({ context, siblings }: ObjectRecord): string | undefined {
  // The vector has one entry per actor: the name under which a node's database writes. The message
  // says "databases", which users know.
  const entries = Object.keys(context).length
  if (entries > VECTOR_ENTRIES)
    return `${entries} databases have written this object; at most ${VECTOR_ENTRIES} are allowed`
  if (Object.values(context).some((counter) => counter > VECTOR_COUNTER))
    return 'a counter of the version vector has run out'
  if (siblings.length > RECORD_SIBLINGS)
    return `the object would have ${siblings.length} concurrent versions; at most ${RECORD_SIBLINGS} are kept`
  const bytes = siblings.reduce(
    (sum, sibling) => sum + siblingBytes(sibling),
    entries * ENTRY_BYTES + RECORD_OVERHEAD
  )
  const allowed = hasLargeValue({ siblings }) ? LARGE_RECORD_BYTES : RECORD_BYTES
  if (bytes > allowed)
    return `the object's versions would take ${bytes} bytes; at most ${allowed} are kept`
  return undefined
}

/** Bytes for the numbers of entries and siblings, and for what the disk adds to a record. */
const RECORD_OVERHEAD = 64

/** Bytes for the length of a handler's name. */
const NAME_OVERHEAD = 3

/**
 * Bytes for the times and flags of a timer. They take less than this, also in the old form of two
 * entries.
 */
const TIMER_OVERHEAD = 80

/**
 * Bytes for a sibling's metadata (about 60 bytes: dot, times, quorum, `born` and lengths), for the
 * object's entry in the index of keys (../stored/index-entry.ts), and for the database's own
 * overhead.
 */
const SIBLING_OVERHEAD = 256

/** Bytes for the flags and lengths of code, and for its hash, which is only in memory. */
const CODE_OVERHEAD = 128

/** Bytes for an entry of the vector: the actor, its counter and its time take at most 21 bytes. */
const ENTRY_BYTES = 32
