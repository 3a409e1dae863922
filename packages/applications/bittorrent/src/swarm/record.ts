// Encodes the records of peers that are put into a swarm's object, and parses that object's
// answers. swarm.aso.js describes the bytes of a record.
//
// A seed is a peer with the complete download, and a leecher is one without. Coordinates are
// Vivaldi network coordinates: a point plus a height for the access link, whose distances predict
// round-trip times. They let the object return nearby peers.

import { COMPACT_BYTES, compactOf, type Endpoint, type Family, readCompact } from '@halley/mainline'
import { type Coordinate, isPlainObject, type Value } from '@halley/model'
import type { SwarmCounts, SwarmPeer } from '../swarms.ts'
import { MAX_BRANCHES } from './limits.ts'

export interface KnownPeer extends SwarmPeer {
  /** Address and port in compact form. */
  readonly compact: Uint8Array
  /** `compact` as a string, with one character per byte. It identifies the peer. */
  readonly name: string
}

/** The answer of an object. */
export interface View {
  /** The nearest peers first, then some at random. */
  readonly seeds: readonly KnownPeer[]
  readonly leechers: readonly KnownPeer[]
  readonly counts: SwarmCounts
  /** Number of objects into which this one has split (swarm.ts); 0 if it has not. */
  readonly branches: number
}

/** The view of an object that does not exist, or has not been read. */
export const NOTHING: View = {
  seeds: [],
  leechers: [],
  counts: { seeds: 0, leechers: 0, completed: 0 },
  branches: 0
}

/** Bytes of a record besides the IP address. */
const FIXED_BYTES = 12
/** Unit of the times in records, in milliseconds. Times have 16 bits. */
const UNIT_MS = 4_000
/** Flags in the byte of a record that is called its kind. */
const SEED = 1
const HAS_COORDINATES = 2
const MARKS = { completed: 4, seedUnknown: 8 } as const
/** Offset of the kind, counted from the end of the record. */
const KIND = 8
/** Distance that the object assumes for a peer without coordinates. */
const FAR_MS = 200

export function knownPeer({ ip, port }: Endpoint, seed: boolean): KnownPeer {
  const compact = compactOf({ ip, port })
  return { ip, port, seed, compact, name: compact.toString('latin1') }
}

/**
 * The record of a peer that has just announced itself:
 *
 *   address and port (6 or 18 bytes) │ time (2) │ kind (1) │ height (1) │ coordinates (3 × 2)
 *
 * Coordinates: peers have none of their own, so the record has those of the node. The height
 * differs: it is the part of the round-trip time to the peer that the height of the node does not
 * explain.
 *
 * Time: the record is dated one unit back, because a stored object may refuse times ahead of its
 * node's clock.
 * @param place coordinates of the node, if it knows them
 * @param rttMs round-trip time from the node to the peer, if it was measured
 */
export function recordOf(
  { compact, seed }: KnownPeer,
  now: number,
  place: Coordinate | undefined,
  rttMs?: number
): Buffer {
  const at = compact.length
  const record = Buffer.alloc(at - 2 + FIXED_BYTES)
  record.set(compact)
  // Adding 65,535 subtracts one unit, modulo 16 bits.
  record.writeUInt16BE((Math.floor(now / UNIT_MS) + 65_535) % 65_536, at)
  record[at + 2] = (seed ? SEED : 0) | (place === undefined ? 0 : HAS_COORDINATES)
  if (place === undefined) return record
  // The height is in milliseconds, and the coordinates are in quarters of a millisecond.
  record[at + 3] = Math.max(0, Math.min(255, Math.round((rttMs ?? 0) - place.height)))
  for (const [axis, ms] of place.vector.entries())
    record.writeInt16BE(Math.max(-32_768, Math.min(32_767, Math.round(ms * 4))), at + 4 + axis * 2)
  return record
}

/**
 * Adds a mark to the record of a peer:
 *
 *   completed     it has completed its download; the object counts that once
 *   seedUnknown   it did not say whether it is a seed; the object keeps what it knew before
 *
 * Objects that were stored with older code may read any mark as HAS_COORDINATES. So a record
 * without coordinates also gets the height FAR_MS, the distance that objects assume for such peers.
 */
export function mark(record: Uint8Array, as: keyof typeof MARKS): void {
  const kind = record.length - KIND
  if (!(record[kind]! & HAS_COORDINATES)) record[kind + 1] = FAR_MS
  record[kind]! |= HAS_COORDINATES | MARKS[as]
}

/**
 * If `record` does not say whether its peer is a seed, copies that from the record that it
 * replaces.
 */
export function inheritSeed(record: Uint8Array, replaced: Uint8Array): void {
  const kind = record.length - KIND
  const flags = SEED | MARKS.seedUnknown
  if (record[kind]! & MARKS.seedUnknown)
    record[kind] = (record[kind]! & ~flags) | (replaced[kind]! & flags)
}

/**
 * Parses an object's answer. Returns undefined if it is malformed: an object with third-party code
 * may answer anything.
 */
export function readView(value: Value | undefined, family: Family): View | undefined {
  if (!isPlainObject(value)) return undefined
  const {
    seeds,
    leechers,
    counts,
    completed = 0,
    branches = 0
  } = value as Readonly<Record<string, Value>>
  if (!isPeers(seeds, family) || !isPeers(leechers, family) || !isCount(completed)) return undefined
  if (!isCount(branches) || branches > MAX_BRANCHES || branches === 1) return undefined
  // An object that reports no counts is taken to have only the peers that it has returned.
  const [allSeeds, allLeechers] = Array.isArray(counts)
    ? counts
    : [seeds, leechers].map(({ length }) => length / COMPACT_BYTES[family])
  if (!isCount(allSeeds) || !isCount(allLeechers)) return undefined
  return {
    seeds: peersOf(seeds, family, true),
    leechers: peersOf(leechers, family, false),
    counts: { seeds: allSeeds, leechers: allLeechers, completed },
    branches
  }
}

/** Combines the answers of concurrent versions of one object, which are not merged yet. */
export function mergeViews(views: readonly View[]): View {
  const [first = NOTHING, ...others] = views
  if (others.length === 0) return first
  const names = new Set<string>()
  const once = (peer: KnownPeer) => !names.has(peer.name) && names.add(peer.name)
  const greatest = (of: (view: View) => number) => Math.max(...views.map(of))
  return {
    seeds: views.flatMap(({ seeds }) => seeds).filter(once),
    leechers: views.flatMap(({ leechers }) => leechers).filter(once),
    counts: {
      seeds: greatest(({ counts }) => counts.seeds),
      leechers: greatest(({ counts }) => counts.leechers),
      completed: greatest(({ counts }) => counts.completed)
    },
    branches: greatest(({ branches }) => branches)
  }
}

function peersOf(bytes: Uint8Array, family: Family, seed: boolean): KnownPeer[] {
  const width = COMPACT_BYTES[family]
  const peers: KnownPeer[] = []
  for (let at = 0; at < bytes.length; at += width) {
    // `Buffer.from` would take the copy from Node's pool, and each remembered peer could keep 8 KB
    // of that alive.
    const compact = Buffer.alloc(width, bytes.subarray(at, at + width))
    peers.push({
      ...readCompact(bytes, at, family),
      seed,
      compact,
      name: compact.toString('latin1')
    })
  }
  return peers
}

function isPeers(value: Value | undefined, family: Family): value is Uint8Array {
  return value instanceof Uint8Array && value.length % COMPACT_BYTES[family] === 0
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}
