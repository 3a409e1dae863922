// Exports all ordered objects and their outboxes as of one moment, a page at a time. The first page
// takes a consistent snapshot (snapshot.ts), the following ones read the objects, and the last ones
// the messages and webhooks (sends). If the snapshot is lost meanwhile, they read the current
// state, and the last page says so.
import { wallMs } from '@halley/clock'
import { decodeCursor, type ExportPage, encodeCursor, isWhole } from '@halley/local-client'
import { isPlainObject } from '@halley/model'
import type { Ask } from './ask.ts'
import { exportSends, FIRST_SENDS, flawOf, type Outboxes, type SendsCursor } from './outbox.ts'
import { isCutId, raiseRevisions, takeCut } from './snapshot.ts'

/** Reads a page of objects. `cursor` is the `next` of the page before. */
type ReadObjects = (
  cursor: string | undefined,
  cut: string | undefined,
  prefix: string
) => Promise<ExportPage>

interface Cursor {
  /** The id of the consistent snapshot. Absent if none could be taken. */
  readonly cut?: string | undefined
  readonly renewedAt: number
  /** The cursor of `ReadObjects`. */
  readonly objects?: string | undefined
  /** The index of the prefix that is being read. */
  readonly prefix?: number
  /** Present once all objects are read. */
  readonly sends?: SendsCursor | undefined
}

/**
 * The snapshot's lease: its length, how often it is renewed, and how long it lasts after the last
 * page, which a client may request again.
 */
const LEASE = { ms: 600_000, renewMs: 60_000, lastMs: 40_000 }

/**
 * Returns one page of the export.
 * @param text the cursor: the `next` of the page before
 * @param prefixes only the objects whose keys begin with one of these
 */
export async function exportOrdered(
  ask: Ask,
  groupCount: () => Promise<number>,
  objects: ReadObjects,
  text?: string,
  prefixes: readonly string[] = ['']
): Promise<ExportPage> {
  const given = text === undefined ? undefined : decodeCursor(text, isCursor)
  const groups = await groupCount()
  if (groups === 0 && given === undefined) return EMPTY_PAGE
  // Takes a snapshot, or renews the one with this id. Returns its id, or undefined if it is lost.
  const lease = async (id: string | undefined, leaseMs: number): Promise<string | undefined> => {
    const cut = await takeCut(ask, groupCount, { id, leaseMs })
    return cut.isIntact ? cut.id : undefined
  }
  let cursor = given ?? { cut: await lease(undefined, LEASE.ms), renewedAt: wallMs() }
  if (cursor.cut !== undefined && Math.abs(wallMs() - cursor.renewedAt) > LEASE.renewMs)
    cursor = { ...cursor, cut: await lease(cursor.cut, LEASE.ms), renewedAt: wallMs() }
  const { cut } = cursor
  const next = (progress: Partial<Cursor>): string => encodeCursor({ ...cursor, ...progress })

  if (cursor.sends === undefined) {
    const { prefix = 0 } = cursor
    const page = await objects(cursor.objects, cut, prefixes[prefix] ?? '')
    if (page.next === undefined && prefix + 1 < prefixes.length)
      return { ...page, next: next({ objects: undefined, prefix: prefix + 1 }) }
    return {
      ...page,
      next: next({ objects: page.next, sends: page.next ? undefined : FIRST_SENDS })
    }
  }
  const outboxes: Outboxes = {
    groups,
    sends: (group, afterSerial) => ask({ kind: 'sends', group, afterSerial, cut }),
    dead: (group, afterSerial) => ask({ kind: 'dead', group, afterSerial, withContent: true, cut }),
    received: (key, senders) => ask({ kind: 'received', key, senders, cut })
  }
  const found = await exportSends(outboxes, cursor.sends)
  const page = { ...EMPTY_PAGE, ...(found.sends.length > 0 && { sends: found.sends }) }
  if (found.next.group < groups) return { ...page, next: next({ sends: found.next }) }
  // A snapshot that is lost never returns. So if all groups still have it, all pages have read it.
  const flaw = flawOf(
    found.next,
    cut !== undefined && (await lease(cut, LEASE.lastMs)) !== undefined
  )
  // Raising above 0 changes nothing, and only reads each group's revision.
  const revision = Math.max(...(await raiseRevisions(ask, groups, 0)))
  return { ...page, revision, ...(flaw !== undefined && { flaw }) }
}

export const EMPTY_PAGE: ExportPage = { objects: [], unread: [], silent: [] }

function isCursor({
  cut,
  renewedAt,
  objects = '',
  prefix = 0,
  sends = FIRST_SENDS
}: Cursor): boolean {
  return (
    (cut === undefined || isCutId(cut)) &&
    typeof renewedAt === 'number' &&
    typeof objects === 'string' &&
    isPlainObject(sends as unknown) &&
    [prefix, sends.group, sends.damaged].every((number) => isWhole(number)) &&
    (sends.after === undefined || /^[0-9a-f]{14}$/.exec(sends.after)?.[0] === sends.after)
  )
}
