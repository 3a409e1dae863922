// The stored format of the index of copies. For each object that a node holds, its database has one
// small entry, ordered by the hash of the key (its position). So the node can list its copies in a
// part of the key space without reading the records.
//
//   stored key     n (1 byte) · first 8 bytes of the position · the bytes of the object's key
//   stored value   digest (8 bytes)
//                  epoch (4 bytes)
//                  when the last version was deleted or expires, in seconds (4 bytes), or 0
//                  1 if versions wait for the object's onMerge, 2 if nothing merges them (1 byte)
//                  for each account (owner-bytes.ts): its hash (8 bytes), and its bytes (4 bytes)
//                  `shrinkAt` (8 bytes) and 0 (4 bytes), unless it equals the time of the deletion
//                  or expiry
//
// `n`, the object's number of replicas, comes first. Objects with different N are on different sets
// of nodes, so anti-entropy compares them separately.

import { type Key, keyBytes, keyFromBytes } from '../record/key.ts'
import {
  type Bits64,
  positionOf,
  type Region,
  regionBits,
  regionStart
} from '../record/positions.ts'
import { LAST_SECOND } from '../settings/limits.ts'
import type { OwnerBytes } from './owner-bytes.ts'

/** What the index knows about a copy. */
export interface IndexMark {
  /**
   * How many homes the object has: its own choice, or the default of the node that wrote the entry.
   */
  readonly n: number
  readonly digest: Bits64
  /** The epoch of the copy; see record/version.ts. */
  readonly epoch: number
  /**
   * When the last version was deleted or expires, in seconds since 1970; 0 if a version never
   * expires.
   */
  readonly goneAt: number
  /**
   * When the first version can shrink to a tombstone (record/expiry.ts), in seconds since 1970; 0
   * if none ever can. Default: `goneAt`.
   */
  readonly shrinkAt?: number
  /** The copy has concurrent versions that onMerge should merge; see `needsMerge`. */
  readonly apart?: true
  /** The copy has concurrent versions that nothing merges. */
  readonly unmerged?: true
  /** How much disk space the copy takes, for each account that is charged (owner-bytes.ts). */
  readonly held: readonly OwnerBytes[]
}

export interface IndexEntry extends IndexMark {
  readonly key: Key
  readonly position: Bits64
}

const HEAD_BYTES = 9
const VALUE_BYTES = 17
const PER_OWNER_BYTES = 12
const APART = 1
const UNMERGED = 2

export function indexKey(n: number, key: Key): Uint8Array {
  const text = keyBytes(key)
  const { high, low } = positionOf(key)
  const bytes = Buffer.allocUnsafe(HEAD_BYTES + text.length)
  bytes[0] = n
  bytes.writeUInt32BE(high, 1)
  bytes.writeUInt32BE(low, 5)
  bytes.set(text, HEAD_BYTES)
  return bytes
}

/** A stored key that sorts before all entries of the region, and after all earlier entries. */
export function indexStart(n: number, region: Region): Uint8Array {
  const bytes = new Uint8Array(HEAD_BYTES)
  const view = new DataView(bytes.buffer)
  view.setUint8(0, n)
  view.setUint32(1, regionStart(region))
  return bytes
}

/** A stored key that sorts after all entries of the region, and not after any later entry. */
export function indexEnd(n: number, region: Region): Uint8Array {
  const bytes = indexStart(n, region)
  const view = new DataView(bytes.buffer)
  const end = regionStart(region) + 2 ** (32 - regionBits(region))
  view.setUint32(1, end)
  // The last region ends where the position wraps to 0, which is the start of the next `n`.
  if (end === 2 ** 32) view.setUint8(0, n + 1)
  return bytes
}

export function indexValue({
  digest,
  epoch,
  goneAt,
  shrinkAt,
  apart,
  unmerged,
  held
}: IndexMark): Uint8Array {
  const slots = shrinkAt === undefined ? held : [...held, { owner: shrinkAt, bytes: 0 }]
  const value = Buffer.allocUnsafe(VALUE_BYTES + PER_OWNER_BYTES * slots.length)
  value.writeUInt32BE(digest.high, 0)
  value.writeUInt32BE(digest.low, 4)
  value.writeUInt32BE(epoch, 8)
  // A peer or an import can name an expiry that four bytes cannot hold.
  value.writeUInt32BE(Math.min(goneAt, LAST_SECOND), 12)
  value[16] = apart ? APART : unmerged ? UNMERGED : 0
  let at = VALUE_BYTES
  for (const { owner, bytes } of slots) {
    at = value.writeDoubleBE(owner, at)
    at = value.writeUInt32BE(bytes, at)
  }
  return value
}

/** Reads a stored entry. Undefined if the bytes are malformed. */
export function readIndexEntry(key: Uint8Array, value: Uint8Array): IndexEntry | undefined {
  const heldBytes = value.length - VALUE_BYTES
  if (key.length <= HEAD_BYTES || heldBytes < 0 || heldBytes % PER_OWNER_BYTES !== 0)
    return undefined
  const name = new DataView(key.buffer, key.byteOffset, key.byteLength)
  const mark = new DataView(value.buffer, value.byteOffset, value.byteLength)
  return {
    n: name.getUint8(0),
    position: { high: name.getUint32(1), low: name.getUint32(5) },
    key: keyFromBytes(key.subarray(HEAD_BYTES)),
    digest: { high: mark.getUint32(0), low: mark.getUint32(4) },
    epoch: mark.getUint32(8),
    goneAt: mark.getUint32(12),
    ...(mark.getUint8(16) === APART && { apart: true as const }),
    ...(mark.getUint8(16) === UNMERGED && { unmerged: true as const }),
    ...readSlots(mark)
  }
}

/**
 * Reads the 12-byte slots at the end of a value. One with 0 bytes holds `shrinkAt` in place of an
 * account.
 */
function readSlots(mark: DataView): Pick<IndexMark, 'held' | 'shrinkAt'> {
  const held: OwnerBytes[] = []
  for (let at = VALUE_BYTES; at < mark.byteLength; at += PER_OWNER_BYTES) {
    const owner = mark.getFloat64(at)
    const bytes = mark.getUint32(at + 8)
    if (bytes === 0) return { held, shrinkAt: owner }
    held.push({ owner, bytes })
  }
  return { held }
}
