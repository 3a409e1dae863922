// Wire encoding of the messages for anti-entropy, leases and watching. ../message.ts says what they mean. The comment above each write
// function lists the fields in order.

import type { Key } from '../key.ts'
import {
  COMPARED_REGIONS,
  LISTED_KEYS,
  RECORD_BYTES,
  RECORD_SIBLINGS,
  REPLICAS,
  SUM_BYTES
} from '../limits.ts'
import type { Message } from '../message.ts'
import { isRegion, type Region } from '../positions.ts'
import { CONTENT_DIGEST_BYTES } from '../record/digests.ts'
import { readDot, readKey, readVector, writeDots, writeVector } from './parts.ts'
import { type Reader, WireError } from './reader.ts'
import { readRecord, writeRecord } from './record.ts'
import type { Writer } from './writer.ts'

type Of<T extends Message['type']> = Extract<Message, { type: T }>

/** n · number of regions · the regions · SUM_BYTES for each */
export function writeCompare(to: Writer, { n, regions, sums }: Of<'compare'>): void {
  to.varint(n)
  writeRegions(to, regions)
  to.raw(sums)
}

export function readCompare(from: Reader, id: number): Of<'compare'> {
  const n = readN(from)
  const regions = readRegions(from)
  return { type: 'compare', id, n, regions, sums: from.raw(SUM_BYTES * regions.length) }
}

/** number of regions · for each: bytes of the sums of its parts */
export function writeSums(to: Writer, { parts }: Of<'sums'>): void {
  to.varint(parts.length)
  for (const part of parts) to.bytes(part)
}

export function readSums(from: Reader, id: number): Of<'sums'> {
  return { type: 'sums', id, parts: from.list('parts', COMPARED_REGIONS, readParts) }
}

/** A region has at most 16 parts. */
function readParts(from: Reader): Uint8Array {
  const parts = from.bytes('the parts', 16 * SUM_BYTES)
  if (parts.length % SUM_BYTES !== 0) throw new WireError(`the parts have ${parts.length} bytes`)
  return parts
}

const AFTER = 1

/** flags (after) · n · number of regions · the regions · after */
export function writeList(to: Writer, { n, regions, after }: Of<'list'>): void {
  to.byte(after === undefined ? 0 : AFTER)
  to.varint(n)
  writeRegions(to, regions)
  if (after !== undefined) to.text(after)
}

export function readList(from: Reader, id: number): Of<'list'> {
  const flags = from.flags('the list', AFTER)
  const list = { type: 'list' as const, id, n: readN(from), regions: readRegions(from) }
  return flags & AFTER ? { ...list, after: readKey(from) } : list
}

const MORE = 1

/** flags (more) · number of keys · the keys · 8 bytes for each */
export function writeListing(to: Writer, { keys, digests, more }: Of<'listing'>): void {
  to.byte(more ? MORE : 0)
  to.varint(keys.length)
  for (const key of keys) to.text(key)
  to.raw(digests)
}

export function readListing(from: Reader, id: number): Of<'listing'> {
  const more = (from.flags('the listing', MORE) & MORE) !== 0
  const keys: readonly Key[] = from.list('keys', LISTED_KEYS, readKey)
  return { type: 'listing', id, keys, digests: from.raw(8 * keys.length), more }
}

/** n · key */
export function writeVersions(to: Writer, { n, key }: Of<'versions'>): void {
  to.varint(n)
  to.text(key)
}

export function readVersions(from: Reader, id: number): Of<'versions'> {
  return { type: 'versions', id, n: readN(from), key: readKey(from) }
}

const HOME = 1

/** flags (home) · since · context · number of dots · the dots */
export function writeKnown(to: Writer, { home, since, context, dots }: Of<'known'>): void {
  to.byte(home ? HOME : 0)
  to.varint(since)
  writeVector(to, context)
  writeDots(to, dots)
}

export function readKnown(from: Reader, id: number): Of<'known'> {
  const home = (from.flags('what is known', HOME) & HOME) !== 0
  const since = from.varint('since')
  const context = readVector(from)
  return { type: 'known', id, home, since, context, dots: from.list('dots', RECORD_SIBLINGS, readDot) }
}

/** key · forMs · bytes */
export function writeLease(to: Writer, { key, forMs, bytes }: Of<'lease'>): void {
  to.text(key)
  to.varint(forMs)
  to.varint(bytes)
}

export function readLease(from: Reader, id: number): Of<'lease'> {
  const key = readKey(from)
  return {
    type: 'lease',
    id,
    key,
    forMs: from.varint('forMs', 1),
    bytes: from.varint('bytes', 0, RECORD_BYTES)
  }
}

export function readLeased(from: Reader, id: number): Of<'leased'> {
  const digest = from.bytes('the digest', CONTENT_DIGEST_BYTES)
  if (digest.length === 0 || digest.length === CONTENT_DIGEST_BYTES) return { type: 'leased', id, digest }
  throw new WireError(`the digest has ${digest.length} bytes; it has ${CONTENT_DIGEST_BYTES}, or none`)
}

/** key · forMs */
export function writeWatch(to: Writer, { key, forMs }: Of<'watch'>): void {
  to.text(key)
  to.varint(forMs)
}

export function readWatch(from: Reader, id: number): Of<'watch'> {
  return { type: 'watch', id, key: readKey(from), forMs: from.varint('forMs', 1) }
}

const EXPIRES = 1
const COPIED = 2

/** flags (expiresAt, record) · key · context · versions · expiresAt · record */
export function writeCopySummary(to: Writer, message: Of<'present'>): void {
  const { key, context, versions, expiresAt, record } = message
  to.byte((expiresAt === undefined ? 0 : EXPIRES) + (record === undefined ? 0 : COPIED))
  to.text(key)
  writeVector(to, context)
  to.varint(versions)
  if (expiresAt !== undefined) to.varint(expiresAt)
  if (record !== undefined) writeRecord(to, record)
}

export function readCopySummary(from: Reader, id: number): Of<'present'> {
  const flags = from.flags('what is present', EXPIRES | COPIED)
  const [key, context] = [readKey(from), readVector(from)]
  const versions = from.varint('the versions', 0, RECORD_SIBLINGS)
  const expires = flags & EXPIRES ? { expiresAt: from.varint('expiresAt') } : {}
  const copied = flags & COPIED ? { record: readRecord(from, true) } : {}
  return { type: 'present', id, key, context, versions, ...expires, ...copied }
}

function readN(from: Reader): number {
  return from.varint('n', 1, REPLICAS)
}

function writeRegions(to: Writer, regions: readonly Region[]): void {
  to.varint(regions.length)
  for (const region of regions) to.varint(region)
}

function readRegions(from: Reader): Region[] {
  return from.list('regions', COMPARED_REGIONS, () => {
    const region = from.varint('a region')
    if (!isRegion(region)) throw new WireError(`${region} is not a region`)
    return region
  })
}
