// Receipts in the record of an always-writable object, which keep a retried request from taking
// effect twice. A retry may overtake its first attempt, which may then reach a coordinator that has
// not heard of the retry. So the write of a retry leaves a receipt in the record, and an attempt
// that finds its own receipt there is not carried out.
//
// A receipt is an entry of the version vector (version.ts) under one of a few reserved actors,
// which write no versions. It is therefore stored, copied, merged and pruned like any entry, and it
// outlives the version that it came with. A merge keeps the higher counter, so a counter has two
// parts:
//
//   counter = serial × 2^24 + fingerprint      The serial number counts the object's receipts. The
//                                              fingerprint identifies the request.
//
// A new receipt replaces the oldest one if that has lapsed, or if all reserved actors are in use.
// Most objects never have one.

import type { Millis } from '@halley/basics'
import { VECTOR_COUNTER } from '../settings/limits.ts'
import type { Actor, Dot, EntryTimes, VersionVector } from './version.ts'

/**
 * A request id is recognized for this long. A signature is accepted for as long: from five minutes
 * before its time to five minutes after.
 */
export const REMEMBERED_MS = 600_000

/**
 * The maximum number of receipts in a record. Each adds up to 15 bytes to the contexts of clients.
 */
export const RECEIPTS = 16

/**
 * The hex digits of a fingerprint. A request matches the receipt of another one with a chance of
 * one in 16 million.
 */
export const FINGERPRINT_DIGITS = 6

const FINGERPRINTS = 16 ** FINGERPRINT_DIGITS

const PREFIX = 'fffffffffffffff'
const ACTORS = Array.from({ length: RECEIPTS }, (_, at) => PREFIX + at.toString(16))

interface Vectors {
  readonly context: VersionVector
  readonly times?: EntryTimes | undefined
}

export function isReceipt(actor: Actor): boolean {
  return actor.startsWith(PREFIX)
}

/** The entries of the vector that are receipts. */
export function receiptsIn(context: VersionVector): Dot[] {
  const receipts: Dot[] = []
  for (const actor in context)
    if (isReceipt(actor)) receipts.push({ actor, counter: context[actor] as number })
  return receipts
}

/** The fingerprints of the receipts that have not lapsed. */
export function fingerprintsIn(record: Vectors, now: Millis): number[] {
  return receiptsIn(record.context)
    .filter(({ actor }) => !hasLapsed(record, actor, now))
    .map(({ counter }) => counter % FINGERPRINTS)
}

/**
 * The entry for a new receipt. Undefined after 16 million receipts, when the serial numbers have
 * run out.
 */
export function nextReceipt(record: Vectors, fingerprint: number, now: Millis): Dot | undefined {
  const receipts = receiptsIn(record.context).sort((a, b) => a.counter - b.counter)
  const serial = Math.floor((receipts.at(-1)?.counter ?? 0) / FINGERPRINTS) + 1
  const counter = serial * FINGERPRINTS + fingerprint
  if (counter > VECTOR_COUNTER) return undefined
  const oldest = receipts[0]?.actor
  const unused = ACTORS.find((actor) => record.context[actor] === undefined)
  const isReplaced =
    oldest !== undefined && (unused === undefined || hasLapsed(record, oldest, now))
  return { actor: (isReplaced ? oldest : unused) as Actor, counter }
}

function hasLapsed({ times }: Vectors, actor: Actor, now: Millis): boolean {
  return (times?.[actor] ?? 0) * 1_000 + REMEMBERED_MS < now
}
