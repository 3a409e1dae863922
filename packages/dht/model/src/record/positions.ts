// Positions of keys in the key space, and names for parts of that space. The position of a key is
// the SHA-256 of its UTF-8 bytes.
//
//   position   the first 64 bits are enough to sort keys and to tell them apart
//   region     all positions that begin with the same bits, written as one number: a leading 1,
//              then those bits
//   range      all positions that begin with the same bits, with the nodes that hold the keys there
import { hash } from 'node:crypto'
import type { NodeId } from '../requests/request.ts'
import type { Key } from './key.ts'

/**
 * 64 bits as two unsigned halves. A JavaScript number cannot hold 64 bits, and a bigint is slow.
 */
export interface Bits64 {
  readonly high: number
  readonly low: number
}

/** The first 64 bits of the key's position. */
export function positionOf(key: Key): Bits64 {
  if (key !== last.key) last = { key, position: hashBits(key) }
  return last.position
}

/** A one-entry cache: a write asks several times for the position of its key. */
let last = { key: '', position: hashBits('') }

/**
 * The first 64 bits of SHA-256. Node returns a digest as text three times faster than as bytes,
 * with one character for each byte.
 */
export function hashBits(text: string): Bits64 {
  const digest = hash('sha256', text, 'binary')
  return { high: wordAt(digest, 0), low: wordAt(digest, 4) }
}

function wordAt(bytes: string, at: number): number {
  const high = (bytes.charCodeAt(at) << 8) | bytes.charCodeAt(at + 1)
  return ((high << 16) | (bytes.charCodeAt(at + 2) << 8) | bytes.charCodeAt(at + 3)) >>> 0
}

/** Negative if `a` is the smaller number, 0 if both are equal. */
export function compareBits64(a: Bits64, b: Bits64): number {
  return a.high !== b.high ? a.high - b.high : a.low - b.low
}

/** The items concatenated, eight bytes each. */
export function packBits64(items: readonly Bits64[]): Uint8Array {
  const bytes = new Uint8Array(8 * items.length)
  const view = new DataView(bytes.buffer)
  items.forEach(({ high, low }, at) => {
    view.setUint32(8 * at, high)
    view.setUint32(8 * at + 4, low)
  })
  return bytes
}

/** The inverse of `packBits64`. Fewer than eight bytes at the end are ignored. */
export function unpackBits64(bytes: Uint8Array): Bits64[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  return Array.from({ length: Math.floor(bytes.length / 8) }, (_, at) => ({
    high: view.getUint32(8 * at),
    low: view.getUint32(8 * at + 4)
  }))
}

/** A home of the overlay, as another node knows it. */
export interface Neighbour {
  readonly id: NodeId
  /** 32 bytes, which nobody may change. */
  readonly position: Uint8Array
  /**
   * The name of the machine, which nodes that fail together share. Absent: the node has a machine
   * to itself.
   */
  readonly machine?: string
  /**
   * The neighbour's state when the two nodes met. `empty`: it held no copy. `late`: it said
   * `isLate` (membership/src/overlay/standing.ts).
   */
  readonly metAs?: 'empty' | 'late' | undefined
  /**
   * The neighbour has answered lookups by datagram, but was never connected. So it does not know
   * the node that has asked.
   */
  readonly isOnlySighted?: boolean | undefined
}

// ── regions ──

/**
 * A region. The leading 1 keeps the prefix `0` apart from `00`:
 *
 *   1 all positions     0b10 those that begin with 0     0b1_0110 those that begin with 0110
 */
export type Region = number

/**
 * The longest prefix of a region, in bits. That makes a million regions: with a million keys, each
 * of the smallest ones has about one.
 */
export const REGION_BITS = 20

/** All positions. */
export const EVERYWHERE: Region = 1

/** The region with this prefix. If the prefix is too long, the smallest region that contains it. */
export function regionOf(prefix: number, bits: number): Region {
  return bits <= REGION_BITS ? (1 << bits) + prefix : regionOf(Math.floor(prefix / 2), bits - 1)
}

/** The length of the region's prefix, in bits. */
export function regionBits(region: Region): number {
  return 31 - Math.clz32(region)
}

/** The first 32 bits of the first position in the region. */
export function regionStart(region: Region): number {
  const bits = regionBits(region)
  return ((region - (1 << bits)) << (32 - bits)) >>> 0
}

export function inRegion(region: Region, { high }: Bits64): boolean {
  const bits = regionBits(region)
  return bits === 0 || high >>> (32 - bits) === region - (1 << bits)
}

export function isRegion(thing: unknown): thing is Region {
  return (
    typeof thing === 'number' &&
    Number.isInteger(thing) &&
    thing >= EVERYWHERE &&
    thing < 2 ** (REGION_BITS + 1)
  )
}

// ── ranges ──

/** All positions with the same prefix, and the nodes that hold the keys there. */
export interface Range {
  /** The first `bits` bits of the positions as a number; 0 if `bits` is 0. */
  readonly prefix: number
  /** The length of the prefix: at most 32. */
  readonly bits: number
  /**
   * The N homes of every key in the range, in the order of their ids. This node is one of them.
   * `outsider` counts as one more.
   */
  readonly homes: readonly NodeId[]
  /**
   * If all N homes run on one machine: the nearest node elsewhere, which keeps an additional copy.
   */
  readonly outsider?: NodeId
}

/**
 * The key ranges that this node is responsible for, as anti-entropy needs them. Each placement
 * (xor, ring) implements this.
 */
export interface Ranges {
  /**
   * Preference lists contain all nodes of the network. So a list with fewer than N nodes does not
   * mean that some are unknown.
   */
  readonly complete?: true
  /**
   * The ranges of which this node is one of the first `n` nodes. They do not overlap, and come in
   * the order of their positions.
   */
  of(n: number): readonly Range[]
  /**
   * The ranges of all keys, whichever nodes are their homes. With more than SURVEYED_NODES nodes,
   * only those of `of`.
   */
  everywhere?(n: number): readonly Range[]
  /** The `outsider` of the key's range, if that is among those of `of`. */
  outsiderOf?(n: number, key: Key): NodeId | undefined
}

/** Up to this many nodes, `Ranges.everywhere` covers all keys. */
export const SURVEYED_NODES = 64

/** The first 32 bits of a node's position. */
export function firstWord(position: Uint8Array): number {
  return new DataView(position.buffer, position.byteOffset, position.byteLength).getUint32(0)
}
