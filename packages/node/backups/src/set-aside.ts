// Exports and drops the objects that a node has set aside. A node sets an old copy aside if no
// other home knows it, as after a long absence (dht/replication/src/repair/long-absence.ts). Real
// nodes and the test network both use this file.

import { defined, type Millis } from '@halley/basics'
import { checkedAsync, type ExportPage, exportPage } from '@halley/local-client'
import { type Key, type ObjectRecord, parseKey, siblingBytes } from '@halley/model'
import type { AsideRecords } from '@halley/node/disk'

/**
 * Old copies that no other home confirms. They may be deleted objects, or the last copies of lost
 * ones.
 */
export interface SetAside {
  /**
   * The objects, a page at a time, in the form that `import` takes. They stay set aside.
   * @param next the `next` of the page before
   */
  export(next?: string): Promise<ExportPage>
  /** Deletes them all. */
  drop(): Promise<{
    /** How many there were. */
    readonly dropped: number
  }>
}

/** Listing a key reads its record, so few are listed at a time. */
const PAGE_KEYS = 64
const PAGE_BYTES = 1024 * 1024

export function setAsideOf(records: AsideRecords, wall: () => Millis): SetAside {
  return {
    export: (next) =>
      checkedAsync(async () => {
        const keys = records.keys(next === undefined ? '' : parseKey(next), PAGE_KEYS)
        const objects: { key: Key; record: ObjectRecord }[] = []
        const unread: Key[] = []
        let bytes = 0
        let last: Key | undefined
        for (const key of keys) {
          if (bytes >= PAGE_BYTES) break
          const record = records.read(key)
          if (record === undefined) unread.push(key)
          else objects.push({ key, record })
          for (const version of record?.siblings ?? []) bytes += siblingBytes(version)
          last = key
        }
        const hasMore = keys.length === PAGE_KEYS || last !== keys.at(-1)
        const page = exportPage({ objects, unread, silent: [], ns: [] }, undefined, wall())
        return { ...page, ...defined({ next: hasMore ? last : undefined }) }
      }),
    drop: () =>
      checkedAsync(async () => {
        let dropped = 0
        for (let keys = records.keys('', PAGE_KEYS); keys.length > 0;) {
          await records.remove(keys)
          dropped += keys.length
          keys = records.keys(keys.at(-1) as Key, PAGE_KEYS)
        }
        return { dropped }
      })
  }
}
