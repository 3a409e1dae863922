// The index of timers: for each copy with timers, the database has one entry, in the order of the
// time at which the next timer is due. So a node finds the next timers without reading the records,
// and keeps only these in memory.
//
//   stored key: time in milliseconds (8 bytes) · the bytes of the object's key

import type { Millis } from '@halley/basics'
import { compareKeys, type Key, keyBytes, keyFromBytes } from '../record/key.ts'

/** The next timer of a copy is due at this time. */
export interface TimerEntry {
  readonly due: Millis
  readonly key: Key
}

const HEAD_BYTES = 8

export function timerEntryKey({ due, key }: TimerEntry): Uint8Array {
  const text = keyBytes(key)
  const bytes = new Uint8Array(HEAD_BYTES + text.length)
  const view = new DataView(bytes.buffer)
  view.setUint32(0, Math.floor(due / 2 ** 32))
  view.setUint32(4, due % 2 ** 32)
  bytes.set(text, HEAD_BYTES)
  return bytes
}

/** Reads the entry from its stored key. Undefined if the bytes are malformed. */
export function readTimerEntry(bytes: Uint8Array): TimerEntry | undefined {
  if (bytes.length <= HEAD_BYTES) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  return {
    due: view.getUint32(0) * 2 ** 32 + view.getUint32(4),
    key: keyFromBytes(bytes.subarray(HEAD_BYTES))
  }
}

/** The order in which entries are stored. */
export function compareTimerEntries(a: TimerEntry, b: TimerEntry): number {
  return a.due !== b.due ? a.due - b.due : compareKeys(a.key, b.key)
}
