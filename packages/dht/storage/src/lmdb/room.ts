// Reserves disk space before each commit, so that LMDB never finds the disk full. A failed LMDB
// commit stops all writing for some seconds, even of what would still fit.
//
// The database file is therefore always longer than the database in it. Zeros are written after the
// last page. If the disk is full, or a quota or a limit on file sizes is reached, writing these
// zeros fails, which is harmless. LMDB then writes only where the file has space already.
//
//   | pages of the database, some of them free | tail: zeros, space for commits | ← end of the file
//                                              ^ lastPage + 1
//
// As long as the disk has space, the tail holds the most pages that a commit can take (`maxPages`),
// and a reserve. When the file cannot grow, the free pages count as well, so that deleting makes
// room. LMDB may then find no run of free pages for a large value; that commit is refused and
// leaves no trace. The reserve is for removals, for changes that are marked `usesReserve`, and in
// part for small commits such as tombstones. So an operator can delete objects on a full disk.
//
// There are two cases in which LMDB may still find the disk full: file systems that never overwrite
// in place (btrfs, ZFS), and a file that was copied with holes instead of zeros. Then nothing is
// written until `recover` succeeds.
import { fstatSync, writeFileSync, writeSync } from 'node:fs'
import type { FileHandle } from 'node:fs/promises'
import { constants } from 'node:os'
import { messageOf, StorageError } from '../errors.ts'
import { removeFile } from '../folder/files.ts'
import { CHECKPOINT_BYTES, CHECKPOINT_CHANGES, PAGE_BYTES } from '../limits.ts'
import type { Change, Room } from '../port.ts'

export interface DatabaseSize {
  readonly lastPage: number
  /** Pages that are not free. */
  readonly usedPages: number
  /** The depth of the deepest tree. */
  readonly depth: number
  /** The branch pages of all trees. */
  readonly branchPages: number
}

/** How much is written by some changes, as far as it matters for the disk space that they need. */
export interface WriteSize {
  readonly pageBytes: number
  readonly changes: number
  /** Bytes in the leaves: keys, small values, and what LMDB adds to them. */
  readonly leafBytes: number
  /** Overflow pages, for values that are too large for a leaf. */
  readonly overflowPages: number
}

/** The size of an empty write. @param pageBytes the size of a page in the database */
export function emptyWriteSize(pageBytes: number): WriteSize {
  return { pageBytes, changes: 0, leafBytes: 0, overflowPages: 0 }
}

/**
 * Pages that a commit may take besides those of the changed trees: for the list of free pages, and
 * for the tree that holds the other trees.
 */
const OVERHEAD_PAGES = 64

/** The overhead in pages for each of many small commits that follow each other. */
const BATCH_OVERHEAD_PAGES = 16

/**
 * The reserve is half the data, within these bounds. A Raft group needs room to apply an entry
 * before it can drop it from its log.
 */
const SPARE_PAGES = 256
const MAX_SPARE_PAGES = 4096

function reservePages({ usedPages }: DatabaseSize): number {
  return Math.min(MAX_SPARE_PAGES, Math.max(SPARE_PAGES, usedPages >> 1))
}

function grown(size: DatabaseSize, pages: number): DatabaseSize {
  return { ...size, lastPage: size.lastPage + pages, usedPages: size.usedPages + pages }
}

/**
 * When the tail is extended, it gets more pages than are needed: an eighth of the file, within
 * these bounds.
 */
const MIN_GROWTH_PAGES = 256
const MAX_GROWTH_PAGES = 4096

/**
 * Values up to this part of a page are stored in the leaf with their key. Larger ones have overflow
 * pages.
 */
const LEAF_PART = 2000 / 4096

/** Keeps the tail of one database file long enough. engine.ts asks it before each commit. */
export class SpaceReserve {
  readonly #file: string
  readonly handle: FileHandle
  readonly #pageBytes: number
  /** How many pages the file has. */
  #pages: number
  /**
   * The largest size that the database can have now, estimated from its last measured size and the
   * commits since.
   */
  #estimated: DatabaseSize | undefined
  /** The exact size, if nothing was committed since it was measured. */
  #measured: DatabaseSize | undefined
  /** Whether the disk has refused the last extension of the file. */
  #isCapped = false

  /** @param pageBytes the size of a page in the database */
  constructor(file: string, handle: FileHandle, pageBytes: number) {
    this.#file = file
    this.handle = handle
    this.#pageBytes = pageBytes
    this.#pages = Math.floor(fstatSync(handle.fd).size / pageBytes)
  }

  /**
   * Reserves space for a commit of these changes. Throws DISK_FULL if there is not enough.
   * @param measure measures the database. That takes a while, so it is only called if the space may
   *   not suffice.
   * @returns if the commit depends on free pages: the error for the case that LMDB finds none
   */
  async provide(
    changes: readonly Change[],
    measure: () => DatabaseSize
  ): Promise<StorageError | undefined> {
    this.#measured = undefined
    const demand = addWriteSize(emptyWriteSize(this.#pageBytes), changes)
    // If the tail suffices even by the estimate, the database need not be measured.
    if (this.#estimated !== undefined && !this.#isCapped) {
      this.#estimated = grown(this.#estimated, maxPages(demand, this.#estimated).all)
      if (this.#pages >= this.#estimated.lastPage + 1 + reservePages(this.#estimated))
        return undefined
    }
    // Otherwise measure it, and extend the file if the tail is too short.
    const size = measure()
    const { own, all } = maxPages(demand, size)
    this.#estimated = grown(size, all)
    const [needed, reserve] = [size.lastPage + 1 + all, reservePages(size)]
    if (this.#pages >= needed + reserve && !this.#isCapped) return undefined
    const cause = await this.#extend(needed + reserve, size)
    if (cause === undefined || this.#pages >= needed + reserve) return undefined
    // The disk is full. `left` is how many pages of the file would be unused after the commit,
    // counting free pages. The commit is refused if it would cut into the reserve.
    const message = `no room to write ${this.#file}: ${cause.message}`
    const refusal = new StorageError('DISK_FULL', message, {}, cause)
    const left = this.#pages - size.usedPages - all
    // A small commit, which the free pages can hold, may use a part of the reserve.
    const isSmall = own <= Math.min(SPARE_PAGES / 2, size.lastPage + 1 - size.usedPages)
    const isUpkeep = changes.every(({ value, usesReserve }) => value === null || usesReserve)
    // Upkeep (removals, and changes marked `usesReserve`) is always tried, because the estimate for
    // many neighbouring keys is far too high.
    if (!isUpkeep && left < reserve - (isSmall ? SPARE_PAGES / 2 : 0)) throw refusal
    return this.#pages >= needed ? undefined : refusal
  }

  /** A commit has ended. */
  committed(): void {
    this.#measured = undefined
  }

  /** The space that is left in a file that cannot grow. Undefined while it can. */
  left(measure: () => DatabaseSize): Room | undefined {
    if (!this.#isCapped) return undefined
    this.#measured ??= measure()
    return {
      freeBytes: (this.#pages - this.#measured.usedPages) * this.#pageBytes,
      reserveBytes: reservePages(this.#measured) * this.#pageBytes
    }
  }

  /**
   * Reserves space for changes that will be written later, in several commits. Resolves to whether
   * there is enough. The reserve is not used for that, because the caller can still refuse these
   * changes.
   */
  async reserve(demand: WriteSize, measure: () => DatabaseSize): Promise<boolean> {
    // Once the file cannot grow, `left` has to be exact, so no change may wait in the write-ahead
    // log.
    if (this.#isCapped) return false
    this.#measured ??= measure()
    const size = this.#measured
    const needed = size.lastPage + 1 + maxPagesOfBatches(demand, size) + reservePages(size)
    return this.#pages >= needed || (await this.#extend(needed, size)) === undefined
  }

  /**
   * Writes to the last page of the tail. Rejects with the system's error if the disk fails, so that
   * LMDB need not find that out.
   */
  async tryDisk({ lastPage }: DatabaseSize): Promise<void> {
    this.forget()
    if (this.#pages <= lastPage + 1) return
    const zeros = new Uint8Array(this.#pageBytes)
    await this.handle.write(zeros, 0, zeros.length, (this.#pages - 1) * zeros.length)
    await this.handle.datasync()
  }

  /** Discards the cached size, because the database has changed. */
  forget(): void {
    this.#estimated = undefined
    this.#measured = undefined
  }

  /**
   * Truncates the tail, if the size of the database is known. On a full disk it is kept, because
   * the space might be gone at the next start. The database must be closed already.
   */
  async close(size: DatabaseSize | undefined): Promise<void> {
    const end =
      size === undefined ? Number.POSITIVE_INFINITY : (size.lastPage + 1) * this.#pageBytes
    if (!this.#isCapped && (await this.handle.stat()).size > end) await this.handle.truncate(end)
    await this.handle.close()
  }

  /**
   * Extends the file with zeros, to `needed` pages and some more. Returns the system's error if
   * there is not enough space.
   * @throws StorageError WRITE_FAILED for other errors
   */
  async #extend(needed: number, { lastPage }: DatabaseSize): Promise<Error | undefined> {
    const pages = needed + Math.min(MAX_GROWTH_PAGES, Math.max(MIN_GROWTH_PAGES, lastPage >> 3))
    // LMDB may have grown the file by itself.
    this.#pages = Math.max(this.#pages, lastPage + 1)
    while (this.#pages < pages) {
      try {
        await this.#appendZeros(Math.min(pages, this.#pages + MIN_GROWTH_PAGES))
      } catch (error) {
        this.#isCapped = isDiskFull(error)
        if (this.#isCapped) return error as Error
        throw new StorageError(
          'WRITE_FAILED',
          `cannot write ${this.#file}: ${messageOf(error)}`,
          {},
          error
        )
      }
    }
    this.#isCapped = false
    return undefined
  }

  /**
   * Appends zeros page by page. Linux caches a file in pieces as large as the writes that made it.
   * After large writes, each page of a later commit would make a whole megabyte dirty, and be
   * accounted as that.
   *
   * Only the first write goes to the thread pool, so that a disk that hangs does not block the
   * event loop. The others take a millisecond together.
   */
  async #appendZeros(untilPage: number): Promise<void> {
    const zeros = new Uint8Array(this.#pageBytes)
    const end = (): number => this.#pages * zeros.length
    let written = (await this.handle.write(zeros, 0, zeros.length, end())).bytesWritten
    while (written === zeros.length) {
      if (++this.#pages >= untilPage) return
      written = writeSync(this.handle.fd, zeros, 0, zeros.length, end())
    }
    // On a full disk a part may be written without an error. The next write fails and gives the
    // reason.
    await this.handle.write(zeros, 0, zeros.length - written, end() + written)
  }
}

/**
 * Rejects with DISK_FULL unless there is space for a new database.
 * @param file a path where no file is
 */
export async function checkFreeSpace(
  file: string,
  pages = SPARE_PAGES + MIN_GROWTH_PAGES
): Promise<void> {
  try {
    writeFileSync(file, new Uint8Array(pages * PAGE_BYTES))
  } catch (error) {
    if (isDiskFull(error))
      throw new StorageError('DISK_FULL', `no room to create ${file}`, {}, error)
    throw error
  } finally {
    await removeFile(file)
  }
}

/**
 * The maximum number of pages that a commit can take: `own` for the changed trees, and `all` with
 * LMDB's overhead.
 */
function maxPages(
  demand: WriteSize,
  { usedPages, depth }: DatabaseSize
): { own: number; all: number } {
  // LMDB copies the pages from the root to each changed entry. In the worst case no two changes
  // share a page. No page is copied twice.
  const copied = Math.min(demand.changes * (depth + 1), usedPages)
  const own = copied + newPages(demand)
  return { own, all: own + OVERHEAD_PAGES + Math.ceil(own / 128) }
}

/**
 * The most pages for changes that are written in several commits. They come in key order, in at
 * most two runs (the generations of log/pending.ts). So no page is copied more than twice, except
 * where one commit ends and the next one begins.
 */
function maxPagesOfBatches(
  demand: WriteSize,
  { branchPages, depth, usedPages }: DatabaseSize
): number {
  const bytes = demand.leafBytes + demand.overflowPages * demand.pageBytes
  // The most commits that the changes are split into (`commitBatches` in ../log/recovery.ts).
  const pieces =
    1 + Math.ceil(demand.changes / CHECKPOINT_CHANGES) + Math.ceil(bytes / CHECKPOINT_BYTES)
  const added = newPages(demand)
  // Copies of existing pages: each change copies one leaf and the branches above it, but no page
  // more than twice. `borders` are the pages that are copied again by the next commit.
  const leaves = Math.min(demand.changes, 2 * (usedPages + added))
  const branches = Math.min(demand.changes * depth, 2 * (branchPages + Math.ceil(added / 16)))
  const borders = pieces * (2 * depth + BATCH_OVERHEAD_PAGES)
  const own = leaves + branches + borders + added
  return own + OVERHEAD_PAGES + Math.ceil(own / 128)
}

/**
 * The size of a write after these changes are added to it. With the sign -1, they are subtracted.
 */
export function addWriteSize(
  demand: WriteSize,
  changes: readonly Change[],
  sign: 1 | -1 = 1
): WriteSize {
  const { pageBytes } = demand
  const maxInLeaf = pageBytes * LEAF_PART
  let { leafBytes, overflowPages } = demand
  for (const { key, value } of changes) {
    const length = value?.length ?? 0
    // The 64 bytes are an allowance for what LMDB adds to each entry.
    leafBytes += sign * (key.length + (length > maxInLeaf ? 0 : length) + 64)
    if (length > maxInLeaf) overflowPages += sign * Math.ceil((length + 64) / pageBytes)
  }
  return { pageBytes, changes: demand.changes + sign * changes.length, leafBytes, overflowPages }
}

/**
 * The pages that a write adds. Leaf bytes count four times: when a full page is split, both new
 * ones are half empty, or emptier if entries are large.
 */
function newPages({ leafBytes, overflowPages, pageBytes }: WriteSize): number {
  return overflowPages + Math.ceil((4 * leafBytes) / pageBytes)
}

/**
 * Whether the system's error means that there is no space: the disk is full, the file is too large,
 * or a quota is used up. Node has names for the first two. A quota has only a number, which is the
 * system's own with a minus sign.
 */
export function isDiskFull(error: unknown): boolean {
  const { code, errno } = error as NodeJS.ErrnoException
  return code === 'ENOSPC' || code === 'EFBIG' || errno === -constants.errno.EDQUOT
}
