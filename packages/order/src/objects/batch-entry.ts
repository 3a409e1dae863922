// The log entry of a batch of calls (objects/src/batch.ts), while it is being gathered. It has the object's last state and the last value of
// every other key, such as a row, and the answers for retries.
//
// A revision comes from the index of an entry, and each call has its own. So an empty entry for each earlier call precedes it:
//
//   index      41   42   43
//   entry      [ ]  [ ]  [the changes of A, B and C]
//   revision   A    B    C
//
// All answers wait for the last entry. If only empty ones are committed, nothing has happened, and some revisions stay unused.
import type { Key, Sibling } from '@halley/model'
import { type Change, changeBytes } from '../disk/journal.ts'

/** An entry takes no further call once it has this size, without the object. That leaves room for a last call, and for all indexes. */
const FULL = { changes: 2_000, bytes: 64 * 1024 }

export class BatchEntry {
  readonly key: Key
  /** The object before the first call. */
  readonly before: Sibling | undefined
  /** The object after the calls so far, and how many of them have changed it. */
  version: Sibling
  writes = 0
  readonly changes = new Map<string, Uint8Array | null>()
  /** What releases the answers, once the entry is committed. */
  readonly held: (() => void)[] = []
  #bytes = 0

  constructor(key: Key, before: Sibling | undefined, version: Sibling) {
    this.key = key
    this.before = before
    this.version = version
  }

  get isFull(): boolean {
    return this.#bytes >= FULL.bytes || this.changes.size >= FULL.changes
  }

  write(version: Sibling, changes: readonly Change[]): void {
    this.version = version
    this.writes++
    for (const change of changes) {
      this.changes.set(change[0], change[1])
      this.#bytes += changeBytes(change)
    }
  }

  /** @param bytes what the answer takes in the entry */
  hold(release: () => void, bytes: number): void {
    this.held.push(release)
    this.#bytes += bytes
  }
}
