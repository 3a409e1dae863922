// Reads ordered objects straight from the disks of Raft members, for restoring a backup and for
// tools that show replicas. Running nodes never read objects this way. Each object is as of the
// last entry in a member's log, which may not have been committed. The parameter `cut` is the id of
// a consistent snapshot (consistent-snapshots.ts).

import type { Millis } from '@halley/basics'
import { type RowPosition, spanOfExport } from '@halley/class-model'
import {
  bareKey,
  EMPTY_RECORD,
  type Key,
  keyText,
  type ObjectRecord,
  orderedKey,
  revisionAt,
  type Sibling,
  textKey,
  under
} from '@halley/model'
import { type Disk, Journal, keyNumber, numberKey } from '../disk/journal.ts'
import {
  GROUP_SET,
  GROUP_SET_KEY,
  groupKeys,
  MAX_GROUPS,
  MEMBER,
  storedGroupSet,
  unlessDamaged
} from '../disk/layout.ts'
import { groupOf } from '../groups/group-of.ts'
import { ORDER_DEFAULTS } from '../options.ts'
import { pageOfDeadLetters } from '../outbox/dead-letters.ts'
import { OUTBOX_KEYS, type Recorded, type Serial } from '../outbox/format.ts'
import { recordedIn } from '../outbox/inbox.ts'
import { pageOfSends } from '../outbox/saved.ts'
import { Log } from '../raft/log.ts'
import { isMajority } from '../raft/members.ts'
import { isBehind } from '../raft/raft.ts'
import { PAGE_ROWS } from '../wire/rows.ts'
import { attachmentsIn } from './attached.ts'
import { viewAt } from './consistent-snapshots.ts'
import { CLOCKS, HIDDEN, KEYS } from './format.ts'
import { Positions } from './revisions.ts'
import { pageOfRows } from './row-pages.ts'
import { versionIn } from './sources.ts'
import { type Readable, View } from './view.ts'

/** One member's copy. Empty if the node has no data of the key's group. @throws Damaged */
export function recordOnDisk(disk: Disk, key: Key): ObjectRecord {
  const groupSet = storedGroupSet(disk)
  const view = groupSet && latestView([disk], groupOf(key, GROUP_SET.decode(groupSet).groups))
  return view === undefined ? EMPTY_RECORD : recordIn(view, textKey(bareKey(key)))
}

/**
 * All objects by their keys as clients see them, each from the longest log of its group or from a
 * consistent snapshot, with the pages of its rows. A damaged object has no record. The pages end
 * with undefined if a row is damaged.
 * @param wanted only these keys, or those with this prefix
 */
export function* recordsOnDisks(
  disks: readonly Disk[],
  cut?: string,
  wanted: readonly string[] | string = ''
): Iterable<[string, ObjectRecord | undefined, RowPages]> {
  const { views } = groupsOn(disks, cut)
  for (const [group, view] of views.entries()) {
    if (view === undefined) continue
    const isHere = (key: string): boolean => groupOf(orderedKey(key), views.length) === group
    const names =
      typeof wanted === 'string'
        ? namesIn(view, wanted)
        : new Set(wanted.filter(isHere).map(textKey))
    for (const name of names) {
      if (name.startsWith(HIDDEN)) continue
      const record = unlessDamaged(() => recordIn(view, name))
      if (record?.siblings.length === 0) continue
      yield [keyText(name), record, rowPages(view, record?.siblings[0])]
    }
  }
}

function* namesIn(view: Readable, prefix: string): Iterable<string> {
  for (const [key] of view.scan(under(KEYS.object + textKey(prefix))))
    yield key.slice(KEYS.object.length)
}

/**
 * When the groups on the disk next have work, for the test network: the earliest timer or expiry
 * after `since`, or `since` itself if a send waits. Infinity if there is none.
 */
export function nextWorkOnDisk(disk: Disk, since: Millis): Millis {
  if (disk.read(GROUP_SET_KEY) === undefined) return Infinity
  const timers = {
    ...under(KEYS.timer),
    after: KEYS.timer + numberKey(Math.max(0, Math.floor(since)))
  }
  const times = groupsOn([disk], undefined).views.map((view = EMPTY) => {
    const [[send], [timer]] = [view.scan(under(OUTBOX_KEYS.envelope)), view.scan(timers)]
    return send ? since : timer ? keyNumber(timer[0], KEYS.timer.length) : Infinity
  })
  return Math.min(...times)
}

/** The outboxes and inboxes on the disks, with the same calls as those of a running cluster. */
export function outboxesOnDisks(disks: readonly Disk[], cut?: string) {
  const { views, isAtCut, actor } = groupsOn(disks, cut)
  return {
    groups: views.length,
    isAtCut,
    sends: (group: number, after?: Serial) =>
      pageOfSends(views[group] ?? EMPTY, { actor, group }, after),
    dead: (group: number, after?: Serial) => pageOfDeadLetters(views[group] ?? EMPTY, true, after),
    received: (key: Key, senders: number) =>
      unlessDamaged(() =>
        recordedIn(views[groupOf(key, views.length)] ?? EMPTY, key, senders, views.length)
      ) ?? UNKNOWN
  }
}

/**
 * Describes the groups on the disks; undefined if the disks know of none. A group is `missing` if
 * no disk has its log. It is `lagging` unless a disk has the consistent snapshot, or a majority of
 * its members is there: even the longest log may then lack acknowledged writes.
 */
export function groupsOnDisk(disks: readonly Disk[], cut?: string) {
  if (cut === undefined && disks.every((disk) => disk.read(GROUP_SET_KEY) === undefined))
    return undefined
  const found = { revision: 0, at: 0, missing: [] as number[], lagging: [] as number[] }
  const { views, actor } = groupsOn(disks, cut)
  for (const group of views.keys()) {
    const best = longestLog(disks, group)
    // A newcomer's log is empty until it has the whole snapshot.
    if (best === undefined || best.log.last.index === 0) {
      found.missing.push(group)
      continue
    }
    const { epoch, log } = best
    const view = new View(log)
    const members = disks.map(
      (disk) => MEMBER.tryDecode(disk.read(groupKeys(group).member))?.member
    )
    const hasMajority =
      !log.isCutShort && isMajority(log.configuration.members, (member) => members.includes(member))
    if (!hasMajority && viewAt(view, cut) === undefined) found.lagging.push(group)
    // Revisions derive from the position: the log's index plus an offset, which is 0 unless an
    // import has raised it (revisions.ts).
    const position = new Positions(view, epoch, log.last.index).of(log.last.index)
    found.revision = Math.max(found.revision, revisionAt(position, false))
    found.at = Math.max(found.at, CLOCKS.tryDecode(view.read(KEYS.clocks))?.time ?? 0)
  }
  return { ...found, cluster: actor }
}

/**
 * Stands in for a damaged record of received messages. It says that any message may have run
 * already.
 */
const UNKNOWN: Recorded = { received: [], floor: 'f'.repeat(14) }

const EMPTY: Readable = { read: () => undefined, scan: () => [] }

/**
 * The state of each group that the disks have: as of the consistent snapshot if all groups have
 * that, and otherwise the latest.
 */
function groupsOn(disks: readonly Disk[], cut: string | undefined) {
  const [groupSet] = disks.flatMap((disk) => GROUP_SET.tryDecode(storedGroupSet(disk)) ?? [])
  const latest = Array.from({ length: groupSet?.groups ?? MAX_GROUPS }, (_, group) =>
    latestView(disks, group)
  )
  const earlier = latest.map((view) => view && viewAt(view, cut))
  const isAtCut = !earlier.includes(undefined)
  return { views: isAtCut ? earlier : latest, isAtCut, actor: groupSet?.id ?? '' }
}

type RowPages = Iterable<ReturnType<typeof pageOfRows> | undefined>

function* rowPages(view: Readable, version: Sibling | undefined): RowPages {
  if (version === undefined) return
  for (let after: RowPosition | undefined; ;) {
    const page = unlessDamaged(() =>
      pageOfRows(attachmentsIn(view, version.born), spanOfExport(after), PAGE_ROWS)
    )
    yield page
    if (page === undefined || page.isLast) return
    after = page.rows.at(-1)
  }
}

function latestView(disks: readonly Disk[], group: number): View | undefined {
  const best = longestLog(disks, group)
  return best && new View(best.log)
}

function longestLog(disks: readonly Disk[], group: number) {
  const keys = groupKeys(group)
  let best: { readonly epoch: number; readonly log: Log } | undefined
  for (const disk of disks) {
    // This journal is never flushed, so the disk stays as it is.
    const found = unlessDamaged(() => ({
      epoch: MEMBER.decode(disk.read(keys.member)).epoch,
      log: new Log(new Journal(disk), keys, ORDER_DEFAULTS)
    }))
    if (found === undefined) continue
    if (
      best === undefined ||
      (found.epoch === best.epoch
        ? isBehind(best.log.last, found.log.last)
        : found.epoch > best.epoch)
    )
      best = found
  }
  return best
}

function recordIn(view: Readable, name: string): ObjectRecord {
  const version = versionIn(view, name)
  if (version === undefined) return EMPTY_RECORD
  return { context: { [version.dot.actor]: version.dot.counter }, siblings: [version] }
}
