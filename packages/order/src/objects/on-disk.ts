// Reads ordered objects straight from the disks of members, for restoring a backup and for tools that show replicas. Nodes never read
// objects this way. Each object is as of the last entry in a member's log, which may not have been committed.
import {
  bareKey,
  EMPTY_RECORD,
  type Key,
  keyText,
  type ObjectRecord,
  type Sibling,
  spanOfRows,
  textKey,
  under
} from '@halley/model'
import { type Disk, Journal } from '../disk/journal.ts'
import { FOUNDING, FOUNDING_KEY, groupKeys, MAX_GROUPS, SEAT, unlessDamaged } from '../disk/layout.ts'
import { groupOf } from '../groups/group-of.ts'
import { PAGE_ROWS } from '../notes.ts'
import { ORDER_DEFAULTS } from '../options.ts'
import { Log } from '../raft/log.ts'
import { isBehind } from '../raft/raft.ts'
import { attachmentsIn } from './attached.ts'
import { Codes } from './codes.ts'
import { HIDDEN, KEYS, readVersion } from './format.ts'
import { pageOfRows } from './row-pages.ts'
import { View } from './view.ts'

/** One member's copy. Empty if the node has no data of the key's group. @throws Damaged */
export function recordOnDisk(disk: Disk, key: Key): ObjectRecord {
  const founding = disk.read(FOUNDING_KEY)
  const view = founding && latestView([disk], groupOf(key, FOUNDING.decode(founding).groups))
  return view === undefined ? EMPTY_RECORD : recordIn(view, textKey(bareKey(key)))
}

/**
 * All objects by their keys as clients see them, each from the longest log of its group, with the pages of its rows. A damaged object has
 * no record. The pages end with undefined if a row is damaged.
 */
export function* recordsOnDisks(
  disks: readonly Disk[]
): Iterable<[string, ObjectRecord | undefined, RowPages]> {
  for (let group = 0; group < MAX_GROUPS; group++) {
    const view = latestView(disks, group)
    if (view === undefined) continue
    for (const [key] of view.scan(under(KEYS.object))) {
      const name = key.slice(KEYS.object.length)
      if (name.startsWith(HIDDEN)) continue
      const record = unlessDamaged(() => recordIn(view, name))
      yield [keyText(name), record, rowPages(view, record?.siblings[0])]
    }
  }
}

type RowPages = Iterable<ReturnType<typeof pageOfRows> | undefined>

function* rowPages(view: View, version: Sibling | undefined): RowPages {
  if (version === undefined) return
  for (let after: string | undefined; ; ) {
    const page = unlessDamaged(() =>
      pageOfRows(attachmentsIn(view, version.born), spanOfRows({ after }), PAGE_ROWS)
    )
    yield page
    if (page === undefined || page.isLast) return
    after = page.rows.at(-1)?.key
  }
}

function latestView(disks: readonly Disk[], group: number): View | undefined {
  const keys = groupKeys(group)
  let best: { readonly era: number; readonly log: Log } | undefined
  for (const disk of disks) {
    // Nothing takes the journal's changes, so the disk stays as it is.
    const found = unlessDamaged(() => ({
      era: SEAT.decode(disk.read(keys.seat)).era,
      log: new Log(new Journal(disk), keys, ORDER_DEFAULTS)
    }))
    if (found === undefined) continue
    if (
      best === undefined ||
      (found.era === best.era ? isBehind(best.log.last, found.log.last) : found.era > best.era)
    )
      best = found
  }
  return best && new View(best.log)
}

function recordIn(view: View, name: string): ObjectRecord {
  const bytes = view.read(KEYS.object + name)
  if (bytes === undefined) return EMPTY_RECORD
  const version = readVersion(new Codes(view), bytes)
  return { context: { [version.dot.actor]: version.dot.counter }, siblings: [version] }
}
