// Stores the records that a node has set aside: after a long absence it still had them, but no
// other home confirmed them (dht/replication/src/repair/long-absence.ts). They stay until an
// operator drops them. Each is a note (notes.ts) with its whole code, so that no index, timer or
// exchange of copies can find it.
import {
  decodeRecord,
  encodeRecord,
  type Key,
  keyBytes,
  keyFromBytes,
  mergeToFit,
  type ObjectRecord
} from '@halley/model'
import type { Change, Storage } from '@halley/storage'
import { isDamage, noteChange } from './notes.ts'

/** The records on a node's disk that no home has confirmed. */
export interface AsideRecords {
  /** The keys that follow `after`, in the order of their bytes. */
  keys(after: Key, limit: number): Key[]
  /** Undefined if the record is damaged. */
  read(key: Key): ObjectRecord | undefined
  remove(keys: readonly Key[]): Promise<void>
}

const PREFIX = 'set-aside '

/** Sorts after all names with the prefix, because no name has the byte 255. */
const END = Buffer.from([...keyBytes(PREFIX), 255])

/**
 * The change that sets a record aside. An earlier record of the key is merged in, and so is not
 * lost.
 */
export function asideChange(storage: Storage, key: Key, record: ObjectRecord): Change {
  const earlier = readAside(storage, key)
  return noteChange(PREFIX + key, encodeRecord(earlier ? mergeToFit(earlier, record) : record))
}

export function asideRecords(storage: Storage): AsideRecords {
  return {
    keys(after, limit) {
      const keys: Key[] = []
      const add = ({ key }: { readonly key: Uint8Array }): void =>
        void keys.push(keyFromBytes(key).slice(PREFIX.length))
      const span = { after: keyBytes(PREFIX + after), before: END, limit, onCorrupt: add }
      for (const entry of storage.scan('meta', span)) add(entry)
      return keys
    },
    read: (key) => readAside(storage, key),
    remove: (keys) => storage.write(keys.map((key) => noteChange(PREFIX + key, null)))
  }
}

function readAside(storage: Storage, key: Key): ObjectRecord | undefined {
  try {
    const bytes = storage.read('meta', keyBytes(PREFIX + key))
    return bytes && decodeRecord(bytes)
  } catch (error) {
    if (isDamage(error)) return undefined
    throw error
  }
}
