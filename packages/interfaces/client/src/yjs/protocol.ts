// The data that the Yjs provider in a web page (provider.ts) and the document's class in the
// cluster (document.ts) exchange, and its limits.
//
// The document is a log of Yjs updates. Each entry has a key, which sorts after all earlier ones
// and ends with random characters. So a client can name its position, and the document can tell
// whether that position is part of its history, even after a restore from a backup.

/**
 * A larger update is cut into parts. A call could carry twice as much, but nodes throttle visitors'
 * calls of that size (docs/operate/resources.md).
 */
export const PART_BYTES = 32_000

/** The largest update has 25 MB. */
export const UPLOAD_PARTS = 800

/** Parts that are in flight at once. */
const WINDOW = 4

/**
 * A key that sorts before all keys. A provider reads the whole log from here.
 *
 * Providers of earlier releases, which browsers may still have cached, read from the empty key
 * instead. The class recognises them by that. It then copies values (overwritten.ts) only under Yjs
 * client ids of more than 32 bits, since these providers notice no other copies.
 */
export const START = '0'

/** A key that sorts after all keys, so a read from here gets no entries. */
export const END = '~'

/** An empty update. */
export const NOTHING = Uint8Array.of(0, 0)

/** An update in parts, which are read one by one. */
export interface Parts {
  /** Identifies the update whose parts these are. */
  readonly id: string
  /** The parts have the indexes from 0 to `count - 1`. */
  readonly count: number
}

export interface Entry {
  /** The key of the entry in the document's log. */
  readonly key: string
  /** The Yjs update, or where to read it if it is stored in parts. */
  readonly update: Uint8Array | Parts
}

/** One answer of `yjsRead`: a stretch of the log, as in pagination. */
export interface Page {
  /** Consecutive entries of the log, the oldest first. */
  readonly entries: readonly Entry[]
  /** Whether this page ends the log. */
  readonly isLast: boolean
  /**
   * Whether this client may edit. Only on the last page, and only if the deployed class reports it.
   */
  readonly canWrite?: boolean
}

/** The broadcast of a new entry. A client whose position is not `previous` has a gap. */
export interface Appended extends Entry {
  readonly previous: string
}

/** The presence of a provider: its state in the awareness of Yjs. */
export interface AwarenessPresence {
  readonly client: number
  readonly clock: number
  readonly state: Readonly<Record<string, unknown>> | null
}

/** Cuts an update into parts of PART_BYTES. `joined` puts them together again. */
export function cut(update: Uint8Array): Uint8Array[] {
  const length = Math.ceil(update.length / PART_BYTES)
  return Array.from({ length }, (_, at) => update.slice(at * PART_BYTES, (at + 1) * PART_BYTES))
}

export function joined(parts: readonly Uint8Array[]): Uint8Array {
  const update = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const part of parts) {
    update.set(part, at)
    at += part.length
  }
  return update
}

/**
 * Calls `call` for each index below `count`, WINDOW at a time, and returns the results in order.
 */
export async function inWindows<T>(
  count: number,
  call: (index: number) => Promise<T>
): Promise<T[]> {
  const results: T[] = []
  for (let from = 0; from < count; from += WINDOW) {
    const length = Math.min(WINDOW, count - from)
    results.push(...(await Promise.all(Array.from({ length }, (_, at) => call(from + at)))))
  }
  return results
}
