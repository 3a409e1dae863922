// The open entry: the next entry of a group's log, while calls are still being batched into it. It
// stays open until the disk can take it, or something else needs the log. It has the last state of
// each instance, the last value of every other key, such as a row, and the retries' responses.
//
// A revision comes from the index of a log entry. Different instances may share a revision, but
// each call of one instance needs its own. So the entry is preceded by an empty one for each
// earlier call of the first instance, and every other instance may change only once:
//
//   index      41   42   43
//   entry      [ ]  [ ]  [the changes of all five calls]
//   calls      A    A    A B C
//
// All responses wait for the last entry. If only empty ones are committed, nothing has happened,
// and some revisions stay unused.
import type { Key, Sibling } from '@halley/model'
import { type Change, changeBytes } from '../disk/journal.ts'
import type { EntrySize } from '../raft/entry-size.ts'

/**
 * An entry takes no further call once it has this size, without its first instance. That leaves
 * room for a last call with its indexes.
 */
const FULL = { changes: 2_000, bytes: 64 * 1024, calls: 256 }

/** An instance before its first call in the entry, and after its last. */
export interface Changed {
  readonly key: Key
  readonly before: Sibling | undefined
  after: Sibling
}

export class OpenEntry {
  /** An array is fast enough to search, because an entry has few calls. */
  readonly instances: Changed[] = []
  /** How many indexes of the log the entry takes, counting the empty entries before it. */
  length = 1
  /** The changes to keys other than those of the instances. */
  changes: Map<string, Uint8Array | null> | undefined
  /** The callbacks that release the responses once the entry is committed. */
  readonly held: (() => void)[] = []
  #bytes = 0
  #changes = 0

  get isFull(): boolean {
    const changes = this.#changes + (this.changes?.size ?? 0)
    return this.#bytes >= FULL.bytes || changes >= FULL.changes || this.held.length >= FULL.calls
  }

  /**
   * Whether the instance may change in this entry. It may change again only if it is the only one.
   */
  takes(key: Key): boolean {
    return this.instances.length === 1 || this.find(key) === undefined
  }

  find(key: Key): Changed | undefined {
    for (const instance of this.instances) if (instance.key === key) return instance
    return undefined
  }

  write(key: Key, before: Sibling | undefined, after: Sibling, changes: readonly Change[]): void {
    const known = this.find(key)
    if (known !== undefined) {
      known.after = after
      this.length++
    } else if (this.instances.push({ key, before, after }) > 1) this.#bytes += after.state.length
    for (const change of changes) {
      this.changes ??= new Map()
      this.changes.set(change[0], change[1])
      this.#bytes += changeBytes(change)
    }
  }

  /**
   * Holds a call's response back until the entry is committed, and counts the call's size.
   * @param answerBytes what the response takes in the entry
   * @param indexed the most that the call changes in indexes
   */
  hold(release: () => void, answerBytes: number, indexed: EntrySize | undefined): void {
    this.held.push(release)
    this.#bytes += answerBytes + (indexed?.bytes ?? 0)
    this.#changes += indexed?.changes ?? 0
  }
}
