// Reads pages of an object's rows for an operator, without a handler: for listings and exports.
//
// An export takes many pages, and has to show rows and state as of one revision while events
// continue. There are two ways:
//
// - An export of all objects names a `cut`: a consistent snapshot of the whole cluster, on disk
//   (consistent-snapshots.ts).
// - Without a cut, the leader keeps a `Snapshot` of the one object in memory: the former values of
//   the rows that have changed since the first page.
//
// The request's field `snapshot` says which page it wants:
//
//   absent       a page of a listing        reads the current rows
//   FIRST_PAGE   an export's first page     reads the current rows, and keeps a Snapshot if more
//                                           pages follow
//   a revision   an export's later page     reads the Snapshot of that revision, or the current
//                                           rows if it is lost
//
// Each page names the revision that it shows. If that is not the one requested, the exporter begins
// the object again.

import type { Millis } from '@halley/basics'
import { exportedRow, spanOfExport } from '@halley/class-model'
import {
  type AttachmentChange,
  type Attachments,
  bareKey,
  ChangedAttachments,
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

/**
 * The value of a request's `snapshot` that asks for the first page. No object has the revision 0.
 */
const FIRST_PAGE = 0

/** A page ends when it has this many bytes. */
const PAGE_BYTES = 512 * 1024

/**
 * The limits of snapshots: how many a group keeps, the bytes of former values in each, and how long
 * one is kept without a read.
 */
const SNAPSHOTS = { count: 4, bytes: 32 * 1024 * 1024, idleMs: 60_000 }

/** What a former value takes in memory besides its bytes. */
const OVERHEAD_BYTES = 200

interface Snapshot {
  /**
   * The object at the first page. `dot.counter` is its revision, and `born` tells it from a later
   * object with the same key.
   */
  readonly version: Sibling
  /** The current rows, with the former values on top. */
  readonly rows: ChangedAttachments
  /** The names of the rows whose former values it has. */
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
    // An export's first page gets its span here. If the object is a room, its connections are
    // stored in front of its rows, and are exported with them. A span on the wire cannot begin that
    // early.
    const request = asked.snapshot === FIRST_PAGE ? { ...asked, span: spanOfExport() } : asked
    const cut = viewAt(this.#store.view, request.cut)
    return cut === undefined ? this.#readWithoutCut(request) : this.#readCut(cut, request)
  }

  #readWithoutCut({ key, span, limit, snapshot: askedRevision }: FieldsOf<'rows'>): RowsPage {
    const store = this.#store
    const current = store.load(key)
    const snapshot = [...this.#snapshots].find(
      ({ version }) => version.dot.counter === askedRevision && version.born === current?.born
    )
    const version = snapshot?.version ?? current
    const revision = version?.dot.counter ?? 0
    const totals = store.attachmentsOf(current).totals(ROWS_TABLE)
    const rows = snapshot?.rows ?? store.attachmentsOf(current)
    const page = { revision, totals, ...pageOfRows(rows, span, limit) }
    // False for a listing, and for an export whose snapshot is lost and whose object has changed
    // since.
    const continuesExport = askedRevision === FIRST_PAGE || askedRevision === revision
    if (version === undefined || !continuesExport) return page
    // An export's last page carries the object's state. Any other page needs a snapshot for the
    // next.
    if (page.isLast) return { ...page, record: store.recordOf(version) }
    if (snapshot === undefined) this.#takeSnapshot(version)
    else snapshot.readAt = store.age
    return page
  }

  #readCut(view: Readable, { key, span, limit }: FieldsOf<'rows'>): RowsPage {
    const version = versionIn(view, textKey(bareKey(key)))
    const rows = version === undefined ? NO_ATTACHMENTS : attachmentsIn(view, version.born)
    const page = pageOfRows(rows, span, limit)
    const record = page.isLast ? this.#store.recordOf(version) : undefined
    return { revision: version?.dot.counter ?? 0, totals: rows.totals(ROWS_TABLE), ...page, record }
  }

  /**
   * Saves the former values in the object's snapshots. To be called before its attachments, such as
   * rows, change.
   */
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

  #takeSnapshot(version: Sibling): void {
    const store = this.#store
    const [stalest] = [...this.#snapshots].sort((a, b) => a.readAt - b.readAt)
    if (stalest !== undefined && this.#snapshots.size === SNAPSHOTS.count)
      this.#snapshots.delete(stalest)
    const rows = new ChangedAttachments(store.attachmentsOf(version))
    this.#snapshots.add({ version, rows, saved: new Set(), bytes: 0, readAt: store.age })
  }
}

/**
 * Saves the former values of the rows that are about to change. It returns true, so that the caller
 * can tell success from the undefined that `unlessDamaged` gives for a damaged row.
 */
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
