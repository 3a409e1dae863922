// Checks an LMDB file before LMDB opens it. LMDB trusts its file: a page that lies beyond the end
// of the file, or consists of zeros, crashes the process, and a flipped bit can hide keys without
// any error. Values have checksums of their own; this file checks the pages that hold them. It
// "walks" each B+ tree: it visits every page from the root down. A "node" is LMDB's word for an
// entry of a page.
//
// All numbers are little endian. The layouts, as offset and length in bytes:
//
//   page         0,8 its number   8,8 the transaction that wrote it   18,2 flags   24 contents
//   meta page    18 flags (8 = meta)   24 magic   28 version
//                48 page size and head of the tree of free pages   96 head of the main tree
//                144 last page   152 transaction
//                There are two, at the beginning; the one with the greater transaction is current.
//   tree page    20,2 end of the list of nodes   22,2 begin of the nodes   24 the list, as offsets
//                All are counted from 24.
//   node         0,4 size of the data, or number of a child page with 4,2 as upper bits
//                4,2 flags   6,2 size of the key   8 key, then data
//   data         with flag 1, in overflow pages: 0,8 number of the first   16,8 how many
//                with flag 2, the head of another tree
//   tree head    8,8 branch pages   16,8 leaf pages   24,8 overflow pages   32,8 entries
//                40,8 root
//   overflow     20,4 how many pages
import { accessSync, closeSync, constants, fstatSync, openSync, readSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { REMEDY, StorageError } from '../errors.ts'
import { fileError } from '../folder/files.ts'

/**
 * All pages of a file up to this size are checked at every start, which takes about a millisecond
 * for a megabyte.
 */
export const WALK_BYTES = 256 * 1024 * 1024

/** Pages that are checked without a pause, which takes about a millisecond. */
const PAGES_AT_ONCE = 256

/**
 * Rejects with NOT_A_DATABASE, NEWER_FORMAT, TRUNCATED, DAMAGED or NO_PERMISSION unless LMDB can
 * open the file safely. The event loop runs meanwhile. If the database is in use, a snapshot has to
 * keep its pages from being reused.
 * @param walk whether to check all pages of a large file, too
 */
export async function checkDatabaseFile(file: string, walk: boolean): Promise<void> {
  let pages = 0
  for (const _ of checkPages(file, walk)) if (++pages % PAGES_AT_ONCE === 0) await setImmediate()
}

/** Yields after each page. */
function* checkPages(file: string, walk: boolean): Generator<void> {
  const descriptor = openForReading(file)
  try {
    const { pageSize, lastPage, transaction, trees } = readNewestMeta(file, descriptor)
    const { size } = fstatSync(descriptor)
    const pages = Math.floor(size / pageSize)
    // A file that is too short may still be complete: LMDB does not always write free pages at the
    // end. Checking all pages decides.
    if (!walk && size > WALK_BYTES && pages > lastPage) return
    const waiting = [...trees]
    for (let tree = waiting.pop(); tree !== undefined; tree = waiting.pop())
      yield* walkTree({ descriptor, pageSize, pages, transaction }, tree, waiting)
  } catch (error) {
    if (!(error instanceof BadPage)) throw error
    const what = error.reason === 'TRUNCATED' ? 'was cut short' : 'is damaged'
    throw new StorageError(error.reason, `${file} ${what}: ${error.message}; ${REMEDY}`, {}, error)
  } finally {
    closeSync(descriptor)
  }
}

function openForReading(file: string): number {
  try {
    accessSync(file, constants.R_OK | constants.W_OK)
    return openSync(file, 'r')
  } catch (error) {
    throw fileError(file, error)
  }
}

// ── meta pages ──

const META_BYTES = 168
const META_FLAG = 8
const MAGIC = 0xbeefc0de
const VERSION = 2

/** The contents of the current meta page. */
interface Meta {
  readonly pageSize: number
  readonly trees: readonly Tree[]
  readonly lastPage: number
  readonly transaction: bigint
}

/** Throws NOT_A_DATABASE, NEWER_FORMAT or TRUNCATED. `file` is for the messages. */
function readNewestMeta(file: string, descriptor: number): Meta {
  const first = readMeta(file, descriptor, 0)
  const second = readMeta(file, descriptor, first.pageSize)
  return first.transaction >= second.transaction ? first : second
}

function readMeta(file: string, descriptor: number, offset: number): Meta {
  const bytes = Buffer.alloc(META_BYTES)
  const read = readSync(descriptor, bytes, 0, META_BYTES, offset)
  if (read < META_BYTES && offset > 0)
    throw new StorageError('TRUNCATED', `${file} ends after ${offset + read} bytes`)
  const isMeta = (bytes.readUInt16LE(18) & META_FLAG) !== 0 && bytes.readUInt32LE(24) === MAGIC
  const version = bytes.readUInt32LE(28) & 0xffff
  const pageSize = bytes.readUInt32LE(48)
  if (isMeta && version > VERSION) {
    const message = `${file} has version ${version} of LMDB's format; version ${VERSION} is known`
    throw new StorageError('NEWER_FORMAT', message, { found: version, known: VERSION })
  }
  const isPowerOfTwo = (pageSize & (pageSize - 1)) === 0
  if (!isMeta || version !== VERSION || pageSize < 512 || pageSize > 65536 || !isPowerOfTwo)
    throw new StorageError('NOT_A_DATABASE', `${file} is not a database`)
  return {
    pageSize,
    trees: [readTree(bytes, 48, false), readTree(bytes, 96, true)],
    lastPage: Number(bytes.readBigUInt64LE(144)),
    transaction: bytes.readBigUInt64LE(152)
  }
}

// ── trees ──

const PAGE_HEADER = 24
const NODE_HEADER = 8
const TREE_HEAD_BYTES = 48
const BRANCH = 1
const LEAF = 2
const OVERFLOW = 4
const BIG_DATA = 1
const SUB_TREE = 2
const NO_PAGE = 0xffff_ffff_ffff_ffffn

/** The head of a tree. */
interface Tree {
  readonly root: bigint
  readonly branchPages: bigint
  readonly leafPages: bigint
  readonly overflowPages: bigint
  readonly entries: bigint
  /**
   * Whether the tree's keys are in the order of their bytes. The keys of the tree of free pages are
   * numbers, and in another order.
   */
  readonly ordered: boolean
}

function readTree(bytes: Buffer, at: number, ordered: boolean): Tree {
  const [branchPages, leafPages, overflowPages, entries, root] = [8, 16, 24, 32, 40].map((offset) =>
    bytes.readBigUInt64LE(at + offset)
  ) as [bigint, bigint, bigint, bigint, bigint]
  return { root, branchPages, leafPages, overflowPages, entries, ordered }
}

interface PagedFile {
  readonly descriptor: number
  readonly pageSize: number
  /** Whole pages in the file. */
  readonly pages: number
  /** The last transaction. No page may be newer. */
  readonly transaction: bigint
}

/** A page is missing or damaged. The message names it. */
class BadPage extends Error {
  readonly reason: 'TRUNCATED' | 'DAMAGED'

  constructor(reason: 'TRUNCATED' | 'DAMAGED', page: bigint, what: string) {
    super(`page ${page} ${what}`)
    this.reason = reason
  }
}

/**
 * Checks one tree, and adds the heads of the trees in its leaves to `waiting`. Throws BadPage at
 * the first page that is wrong.
 */
function* walkTree(file: PagedFile, tree: Tree, waiting: Tree[]): Generator<void> {
  /** The numbers of the pages that are still to be visited. */
  const open = tree.root === NO_PAGE ? [] : [tree.root]
  let [branches, leaves, overflow, entries] = [0n, 0n, 0n, 0n]
  for (let number = open.pop(); number !== undefined; number = open.pop()) {
    const page = readPage(file, number, file.pageSize)
    const flags = page.readUInt16LE(18)
    const nodes = readNodes(page, number, tree.ordered, flags)
    if (flags === BRANCH) branches++
    else leaves++
    // There are more pages than the head says, because of a cycle or a page of another tree.
    if (branches > tree.branchPages || leaves > tree.leafPages)
      throw new BadPage('DAMAGED', number, 'is one too many')
    // A node's header has 6 bytes, and then the length of its key in 2. In a branch, the 6 are the
    // number of a child page. In a leaf, they are the length of the data (4) and its kind (2).
    for (const node of nodes) {
      if (flags === BRANCH) {
        open.push(BigInt(page.readUInt32LE(node)) | (BigInt(page.readUInt16LE(node + 4)) << 32n))
        continue
      }
      entries++
      const data = node + NODE_HEADER + page.readUInt16LE(node + 6)
      const kind = page.readUInt16LE(node + 4)
      if ((kind & SUB_TREE) !== 0) waiting.push(readTree(page, data, true))
      else if ((kind & BIG_DATA) !== 0) overflow += checkOverflow(file, page, data)
    }
    yield
  }
  const counted =
    branches === tree.branchPages && leaves === tree.leafPages && overflow === tree.overflowPages
  if (!counted || entries !== tree.entries)
    throw new BadPage('DAMAGED', tree.root, 'is the root of a tree with parts missing')
}

/**
 * Reads `length` bytes of a page, and checks that the page is in the file and has the right number.
 */
function readPage(
  { descriptor, pageSize, pages, transaction }: PagedFile,
  number: bigint,
  length: number
): Buffer {
  if (number >= BigInt(pages))
    throw new BadPage('TRUNCATED', number, 'is beyond the end of the file')
  const page = Buffer.allocUnsafe(length)
  const read = readSync(descriptor, page, 0, length, Number(number) * pageSize)
  const isItself =
    read === length && page.readBigUInt64LE(0) === number && page.readBigUInt64LE(8) <= transaction
  if (!isItself) throw new BadPage('DAMAGED', number, 'is not what it should be')
  return page
}

/**
 * The offsets of the nodes in a page. Checks that each node is within the page, and that the keys
 * are in order.
 */
function readNodes(page: Buffer, number: bigint, ordered: boolean, flags: number): number[] {
  const end = PAGE_HEADER + page.readUInt16LE(20)
  const begin = PAGE_HEADER + page.readUInt16LE(22)
  const isTree =
    (flags === BRANCH || flags === LEAF) && end <= begin && begin <= page.length && end % 2 === 0
  if (!isTree) throw new BadPage('DAMAGED', number, 'is no page of a tree')
  const nodes: number[] = []
  let before: Buffer | undefined
  for (let at = PAGE_HEADER; at < end; at += 2) {
    const node = PAGE_HEADER + page.readUInt16LE(at)
    const data =
      node + NODE_HEADER > page.length ? Infinity : node + NODE_HEADER + page.readUInt16LE(node + 6)
    if (node < begin || data + dataLength(page, node, flags) > page.length)
      throw new BadPage('DAMAGED', number, 'has a node outside')
    const key = page.subarray(node + NODE_HEADER, data)
    if (ordered && before !== undefined && before.compare(key) >= 0)
      throw new BadPage('DAMAGED', number, 'has keys out of order')
    before = key
    nodes.push(node)
  }
  return nodes
}

/** How many bytes of the page the data of a node takes. */
function dataLength(page: Buffer, node: number, flags: number): number {
  if (flags === BRANCH || node + NODE_HEADER > page.length) return 0
  const kind = page.readUInt16LE(node + 4)
  if ((kind & SUB_TREE) !== 0) return TREE_HEAD_BYTES
  return (kind & BIG_DATA) !== 0 ? 24 : page.readUInt32LE(node)
}

/** Checks the overflow pages to which a leaf refers, and returns how many there are. */
function checkOverflow(file: PagedFile, leaf: Buffer, data: number): bigint {
  const [first, count] = [leaf.readBigUInt64LE(data), leaf.readBigUInt64LE(data + 16)]
  const page = readPage(file, first, PAGE_HEADER)
  const isRun = (page.readUInt16LE(18) & OVERFLOW) !== 0 && BigInt(page.readUInt32LE(20)) === count
  if (!isRun || count === 0n)
    throw new BadPage('DAMAGED', first, 'does not begin the run of pages it should')
  if (first + count > BigInt(file.pages))
    throw new BadPage('TRUNCATED', first + count, 'is beyond the end of the file')
  return count
}
