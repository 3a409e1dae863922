// How an owned key (entries.ts) is stored and sent: as an ordinary record with one version, whose
// state is the list of entries. So hints, anti-entropy, watches, backups and exports need not know
// of it.
//
// Nobody signs a record, so every other field is derived from the entries, and a receiver derives
// it again. The dot is a hash of the state. Two records that differ therefore look concurrent, and
// only packages/dht/replication/src/owned decides what supersedes what.

import { unlessInvalid } from '../errors.ts'
import { PLAIN_VALUE_BYTES } from '../settings/limits.ts'
import { encodeList } from '../values/fast-value.ts'
import { decodeValue, type EncodedValue, encodeValue, withinSize } from '../values/value.ts'
import {
  compareEntries,
  ownerOf,
  parseEntries,
  rulesOf,
  type SignedEntry,
  standingOf
} from './entries.ts'
import { type Key, sha256 } from './key.ts'
import { EMPTY_RECORD, type ObjectRecord, type Sibling } from './record.ts'

/**
 * Inside a node, an owned key has this prefix. A key with the prefix is an ordinary one unless a
 * public key follows.
 */
const OWNED = 'halley:owned:'

/** The incarnation id of all owned records: "owned" in ASCII. */
const BORN = '6f776e6564000000'

/**
 * The cap on `writtenAt`, in the year 2100. `writtenAt` is taken from a sequence number, which is
 * usually a time, but may be far higher.
 */
const LATEST_TIME = 4_102_444_800_000

export function isOwned(key: Key): boolean {
  return key.startsWith(OWNED) && ownerOf(signedKey(key)) !== undefined
}

/** @param key as clients write it: `OWNER/NAME` */
export function ownedKey(key: string): Key {
  return OWNED + key
}

/** The inverse of `ownedKey`. */
export function signedKey(key: Key): string {
  return key.slice(OWNED.length)
}

export function isOwnedRecord({ siblings }: ObjectRecord): boolean {
  return siblings[0]?.born === BORN
}

/**
 * The record of an owned key with these entries.
 * @param entries as `latestEntries` orders them
 * @param earlier the `entries` of an earlier call, unchanged. What both lists have is not encoded
 *   again
 */
export function ownedRecord(
  key: Key,
  entries: readonly SignedEntry[],
  earlier: readonly SignedEntry[] = []
): ObjectRecord {
  if (entries.length === 0) return EMPTY_RECORD
  const layout = layoutOf(entries, earlier)
  const { state } = layout
  layouts.set(entries, layout)
  guestBytes.set(state, bytesOfGuestsIn(key, entries, state))
  return ownedRecordOf(key, state, Math.min(entries.at(-1)?.seq ?? 0, LATEST_TIME))
}

/** A list of entries in encoded form. */
interface Layout {
  readonly state: EncodedValue
  /** Where each entry begins, and the last one ends, counted from the first. */
  readonly offsets: Uint32Array
}

// Caches. Successive states of a key share most entries, and a put handles each state several
// times.
const layouts = new WeakMap<readonly SignedEntry[], Layout>()
const hashes = new WeakMap<EncodedValue, string>()
const guestBytes = new WeakMap<EncodedValue, number>()

/**
 * Encodes the entries. Each run of them that the earlier list has too is copied from its state in
 * one piece.
 */
function layoutOf(entries: readonly SignedEntry[], earlier: readonly SignedEntry[]): Layout {
  const old = layouts.get(earlier)
  const offsets = new Uint32Array(entries.length + 1)
  const pieces: Uint8Array[] = []
  // `at` goes through `entries`, and `from` through `earlier`. Both lists are sorted alike.
  let from = 0
  for (let at = 0; at < entries.length;) {
    const entry = entries[at]!
    while (from < earlier.length && compareEntries(earlier[from]!, entry) < 0) from++
    if (old === undefined || earlier[from] !== entry) {
      const piece = encodeValue(entry, 'an entry', PLAIN_VALUE_BYTES)
      pieces.push(piece)
      offsets[at + 1] = offsets[at]! + piece.length
      at++
      continue
    }
    // Both lists have this entry. Copy the whole run of shared entries that begins with it. The
    // offsets do not count the head of the encoded list, so that is skipped.
    const start = old.offsets[from]!
    const shift = offsets[at]! - start
    while (at < entries.length && earlier[from] === entries[at])
      offsets[++at] = old.offsets[++from]! + shift
    const headBytes = old.state.length - old.offsets.at(-1)!
    pieces.push(old.state.subarray(headBytes + start, headBytes + old.offsets[from]!))
  }
  const state = withinSize(encodeList(entries.length, pieces), 'the entries', PLAIN_VALUE_BYTES)
  return { state, offsets }
}

export function hashOfState(state: EncodedValue): string {
  return hashes.getOrInsertComputed(state, sha256)
}

export function ownedRecordOf(key: Key, state: EncodedValue, writtenAt: number): ObjectRecord {
  const dot = { actor: hashOfState(state).slice(0, 16), counter: 1 }
  const owner = ownerOf(signedKey(key)) as string
  return {
    context: { [dot.actor]: 1 },
    siblings: [{ dot, kind: 'value', born: BORN, writtenAt, state, owner }]
  }
}

/** The part of an owned record's state that the entries of guests take. 0 for any other version. */
export function bytesOfGuests({ born, owner, state }: Sibling): number {
  if (born !== BORN) return 0
  // Only the owner's part of the key matters here.
  const key = ownedKey(`${owner}/key`)
  return guestBytes.getOrInsertComputed(state, () =>
    bytesOfGuestsIn(key, decodeEntries(key, state) ?? [], state)
  )
}

/** The size of the state, minus the size that it would have with only the members' entries. */
function bytesOfGuestsIn(key: Key, entries: readonly SignedEntry[], state: EncodedValue): number {
  const signed = signedKey(key)
  const rules = rulesOf(entries)
  const members = entries.filter((entry) => standingOf(signed, rules, entry) === 'member')
  return members.length < entries.length
    ? state.length - layoutOf(members, entries).state.length
    : 0
}

/** Undefined if the state is not a list of well-formed entries. */
export function decodeEntries(key: Key, state: EncodedValue): SignedEntry[] | undefined {
  return unlessInvalid(() =>
    parseEntries(signedKey(key), decodeValue(state, 'the entries', PLAIN_VALUE_BYTES))
  )
}
