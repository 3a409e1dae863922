// Reads an object's rows for an operator, without a handler: for listings and exports.
//
// An export takes many pages, and has to show rows and state as of one revision while events continue. An export of all objects reads a
// consistent snapshot (consistent-snapshots.ts). Without one, the leader keeps a snapshot of the object: the former values of the rows that
// have changed since. A snapshot exists only in this leader's memory. If it is lost, the page names another revision, and the export of
// that object begins again.

import { exportedRow, spanOfExport } from '@halley/class-model'
import {
  type AttachmentChange,
  type Attachments,
  bareKey,
  ChangedAttachments,
  type Millis,
  NO_ATTACHMENTS,
  ROWS_TABLE,
  type Sibling,
  type Span,
  textKey
} from '@halley/model'
import { unlessDamaged } from '../disk/layout.ts'
import type { FieldsOf, RowsPage } from '../questions.ts'
import { attachmentsIn } from './attached.ts'
import { viewAt } from './consistent-snapshots.ts'
import { versionIn } from './sources.ts'
import type { Store } from './store.ts'
import type { Readable } from './view.ts'

/** A page ends when it has this many bytes. */
const PAGE_BYTES = 512 * 1024

/** Snapshots of one group, the bytes of former values in each, and how long one is kept without a read. */
const SNAPSHOTS = { count: 4, bytes: 32 * 1024 * 1024, idleMs: 60_000 }

/** What a former value takes in memory besides its bytes. */
const OVERHEAD_BYTES = 200

interface Snapshot {
  readonly version: Sibling
  /** The current rows, with the former values on top. */
  readonly rows: ChangedAttachments
  readonly saved: Set<string>
  bytes: number
  readAt: Millis
}

export function pageOfRows(
  attachments: Attachments,
  span: Span,
  limit: number
): Pick<RowsPage, 'rows' | 'isLast'> {
  const rows: RowsPage['rows'][number][] = []
  let bytes = 0
  for (const row of attachments.scan(span)) {
    if (rows.length === limit || bytes >= PAGE_BYTES) return { rows, isLast: false }
    rows.push(exportedRow(row))
    bytes += row[0].length + row[1].length
  }
  return { rows, isLast: true }
}

export class RowPages {
  readonly #store: Store
  readonly #snapshots = new Set<Snapshot>()

  constructor(store: Store) {
    this.#store = store
  }

  /** @throws Damaged */
  read(asked: FieldsOf<'rows'>): RowsPage {
    // An export begins with `snapshot` 0. Its span includes the room's connections, which the wire format cannot express, so it is set here.
    const listing = asked.snapshot === 0 ? { ...asked, span: spanOfExport() } : asked
    const { key, span, limit, snapshot: wanted } = listing
    const store = this.#store
    const earlier = viewAt(store.view, listing.cut)
    if (earlier !== undefined) return this.#readAt(earlier, listing)
    const current = store.load(key)
    const kept = [...this.#snapshots].find(
      ({ version }) => version.dot.counter === wanted && version.born === current?.born
    )
    const version = kept?.version ?? current
    const totals = store.attachmentsOf(current).totals(ROWS_TABLE)
    const page = pageOfRows(kept?.rows ?? store.attachmentsOf(current), span, limit)
    const found = { revision: version?.dot.counter ?? 0, totals, ...page }
    const isWanted = version !== undefined && (wanted === 0 || wanted === found.revision)
    if (!isWanted) return found
    if (page.isLast) return { ...found, record: store.recordOf(version) }
    if (kept === undefined) this.#begin(version)
    else kept.readAt = store.age
    return found
  }

  #readAt(view: Readable, { key, span, limit }: FieldsOf<'rows'>): RowsPage {
    const version = versionIn(view, textKey(bareKey(key)))
    const rows = version === undefined ? NO_ATTACHMENTS : attachmentsIn(view, version.born)
    const page = pageOfRows(rows, span, limit)
    const record = page.isLast ? this.#store.recordOf(version) : undefined
    return { revision: version?.dot.counter ?? 0, totals: rows.totals(ROWS_TABLE), ...page, record }
  }

  /** To be called before the attachments of an object change. */
  changing(version: Sibling, changes: readonly AttachmentChange[]): void {
    for (const snapshot of this.#snapshots) {
      if (snapshot.version.born !== version.born) continue
      const isSaved = unlessDamaged(() => save(snapshot, changes))
      if (!isSaved || snapshot.bytes > SNAPSHOTS.bytes) this.#snapshots.delete(snapshot)
    }
  }

  /** Drops the snapshots that nobody reads. */
  sweep(): void {
    for (const snapshot of this.#snapshots)
      if (this.#store.age - snapshot.readAt > SNAPSHOTS.idleMs) this.#snapshots.delete(snapshot)
  }

  #begin(version: Sibling): void {
    const store = this.#store
    const [stalest] = [...this.#snapshots].sort((a, b) => a.readAt - b.readAt)
    if (stalest !== undefined && this.#snapshots.size === SNAPSHOTS.count) this.#snapshots.delete(stalest)
    const rows = new ChangedAttachments(store.attachmentsOf(version))
    this.#snapshots.add({ version, rows, saved: new Set(), bytes: 0, readAt: store.age })
  }
}

function save(snapshot: Snapshot, changes: readonly AttachmentChange[]): true {
  const { rows, saved } = snapshot
  for (const [name] of changes) {
    if (saved.has(name)) continue
    const former = rows.get(name)
    saved.add(name)
    rows.set(name, former ?? null)
    snapshot.bytes += OVERHEAD_BYTES + name.length + (former?.length ?? 0)
  }
  return true
}
