// Releases up to 0.8.0 counted merge metadata as storage. A copy's next write must give back as
// many bytes as its index entry has added, so a copy with such metadata is loaded together with
// that number.
import { hasMergeMetadata, type IndexMark, type Key, type ObjectRecord } from '@halley/model'
import type { Storage } from '@halley/storage'
import { markOf } from '../driver/disk/disk-index.ts'
import { isDamage } from '../driver/disk/notes.ts'

/**
 * The bytes that the copy's index entry has charged to each account. Undefined if they can be
 * computed from the record. Also undefined if the entry is damaged; the next write replaces it.
 */
export function indexedBytes(
  storage: Storage,
  key: Key,
  record: ObjectRecord
): IndexMark['held'] | undefined {
  if (!record.siblings.some(hasMergeMetadata)) return undefined
  try {
    return markOf(storage, key)?.held
  } catch (error) {
    if (isDamage(error)) return undefined
    throw error
  }
}
