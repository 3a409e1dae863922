// The stored format of replica-local state (`local` in handlers), which is not replicated. It
// includes the object's incarnation, an id that changes when the object is deleted and created
// again, and which runs of timers (ticks) this replica has done.
//
//   incarnation        16 hex digits
//   number of timers   1 byte
//   for each timer     the length of its name (1 byte), the name, and when the last tick that has
//                      run was due (8 bytes)
//   state              encoded, or nothing if no handler has set one

import type { Millis } from '@halley/basics'
import { INCARNATION_DIGITS } from '../settings/limits.ts'
import { type EncodedValue, encodeValue } from '../values/value.ts'

/** For each timer, by name: when the last tick that has run was due. */
export type Ticks = ReadonlyMap<string, Millis>

export function packLocal(
  incarnation: string,
  local: EncodedValue | null,
  ticks: Ticks = NO_TICKS
): Uint8Array {
  const parts: Uint8Array[] = [Buffer.from(incarnation, 'latin1'), Uint8Array.of(ticks.size)]
  for (const [name, done] of ticks) {
    const text = Buffer.from(name)
    const due = Buffer.alloc(8)
    due.writeDoubleBE(done)
    parts.push(Uint8Array.of(text.length), text, due)
  }
  return Buffer.concat(local === null ? parts : [...parts, local])
}

/**
 * The state, or null if it does not belong to one of these incarnations. Siblings that were created
 * concurrently have different ones.
 */
export function unpackLocal(
  incarnations: readonly string[],
  packed: Uint8Array | null
): EncodedValue | null {
  if (packed === null || !belongs(incarnations, packed)) return null
  const { end } = readTicks(packed)
  return end < packed.length ? packed.subarray(end) : null
}

/**
 * The ticks that have run, if they belong to one of these incarnations. Rivals, which are several
 * objects under one key (../record/seniority.ts), share their ticks. So the ticks also count if one
 * of the incarnations is in the table of rivals.
 */
export function unpackTicks(incarnations: readonly string[], packed: Uint8Array | null): Ticks {
  if (packed === null) return NO_TICKS
  const { ticks, end } = readTicks(packed)
  if (belongs(incarnations, packed)) return ticks
  const state = Buffer.from(packed.subarray(end))
  return isTableOfRivals(state) && incarnations.some((born) => state.includes(born))
    ? ticks
    : NO_TICKS
}

/**
 * While a key has rivals, the state is a table: [RIVALS_MARK, { incarnation: its encoded state }].
 */
export const RIVALS_MARK = '\0 the local states of rivals'

/**
 * The bytes that every encoded table begins with: those of an empty table, without its last byte.
 */
const TABLE_START = encodeValue([RIVALS_MARK, {}]).subarray(0, -1)

export function isTableOfRivals(state: EncodedValue): boolean {
  return Buffer.compare(state.subarray(0, TABLE_START.length), TABLE_START) === 0
}

/**
 * Removes the state; returns `packed` itself if it has none. The ticks stay, because the index of
 * timers depends on them.
 */
export function withoutState(packed: Uint8Array): Uint8Array {
  const { end } = readTicks(packed)
  return end < packed.length ? packed.subarray(0, end) : packed
}

const NO_TICKS: Ticks = new Map()

function belongs(incarnations: readonly string[], packed: Uint8Array): boolean {
  return incarnations.includes(incarnationOf(packed))
}

export function incarnationOf(packed: Uint8Array): string {
  return Buffer.from(packed.subarray(0, INCARNATION_DIGITS)).toString('latin1')
}

function readTicks(packed: Uint8Array): { ticks: Ticks; end: number } {
  const bytes = Buffer.from(packed.buffer, packed.byteOffset, packed.byteLength)
  let count = bytes[INCARNATION_DIGITS] ?? 0
  let end = INCARNATION_DIGITS + 1
  if (count === 0) return { ticks: NO_TICKS, end }
  const ticks = new Map<string, Millis>()
  for (; count > 0; count--) {
    const nameStart = end + 1
    const nameEnd = nameStart + (bytes[end] ?? 0)
    if (nameEnd + 8 > bytes.length) return { ticks: NO_TICKS, end: bytes.length }
    ticks.set(bytes.toString('utf8', nameStart, nameEnd), bytes.readDoubleBE(nameEnd))
    end = nameEnd + 8
  }
  return { ticks, end }
}
