// Collects the objects of all nodes for an export, page by page. Each node has only the copies of
// its own keys.
//
// 1. Every node lists its keys after the end of the previous page, each with the digest of its
//    copy.
// 2. The page ends where the earliest of the truncated lists ends, because that node may have
//    further keys that its list does not show.
// 3. Copies with the same digest are equal, so only one of them is read, at this node if it has
//    one. Copies that differ are merged.
// 4. Small copies that need no merge are read in batches. The others, and what a batch lacks, are
//    read one by one.
//
// Nodes index their copies by N, so each is asked once for each N in `ns`. For an owned key,
// `settle` verifies the signed entries of the merged record.
import {
  type Bits64,
  compareBits64,
  EMPTY_RECORD,
  EVERYWHERE,
  isEmptyRecord,
  isOwned,
  type Key,
  LARGE_RECORD_BYTES,
  LISTED_KEYS,
  mergeToFit,
  type NodeId,
  type ObjectRecord,
  positionOf
} from '@halley/model'
import type { Collected, Collection, ListedKey, Page } from '../effects.ts'
import type { BackgroundParts } from '../parts.ts'
import { BATCH_BYTES, readBatch, recordBytes } from '../replica/batch-reads.ts'
import { RemoteCopies } from '../rpc.ts'
import { bytesOf, listKeys } from './queries.ts'

/** Keys that are read one by one at the same time. */
const CONCURRENCY = 16

/**
 * For each page after the first, a node is asked for several lists in a row. These are the limits
 * for one node, and for all nodes together.
 */
const LISTINGS = { ofNode: 4, ofAll: 20 }

/**
 * Copies up to this size are read in batches. A larger one is read alone: the extra message costs
 * little beside its bytes, and leaves out the copy's source code.
 */
const SMALL_BYTES = 4 * 1024

/** No further key is read when the objects of a page have more bytes than this. */
const PAGE_BYTES = 2 * 1024 * 1024

interface FoundKey {
  readonly key: Key
  readonly position: Bits64
  /** The nodes with a copy, grouped by the digest of the copy. */
  readonly holders: { readonly digest?: Bits64; readonly nodes: NodeId[] }[]
  /** The listed size of the first copy. */
  readonly bytes: number
  /** Present once a batch has delivered the copy. */
  record?: ObjectRecord
}

/** Collects one page, by the steps at the top. */
export function collect(
  init: BackgroundParts,
  wanted: Collection,
  done: (page: Collected) => void
): void {
  if (wanted.only !== undefined) return collectOne(init, wanted.only, wanted.nodes, done)
  const nodes = [init.self, ...wanted.nodes.filter((node) => node !== init.self)]
  const silent = new Set<NodeId>()
  const pages: { readonly node: NodeId; readonly n: number; readonly page: Page<Placed> }[] = []
  let pending = nodes.length * wanted.ns.length
  const listings =
    wanted.after === undefined ? 1 : Math.min(LISTINGS.ofNode, Math.floor(LISTINGS.ofAll / pending))
  for (const node of nodes) {
    for (const n of wanted.ns) {
      const listed = (given: Page | undefined): void => {
        const page = given && { ...given, keys: given.keys.map(withPosition) }
        if (page === undefined || !isInOrder(page, wanted.after)) silent.add(node)
        else pages.push({ node, n, page })
        if (--pending === 0) readPage()
      }
      listRepeatedly(init, node, { n, after: wanted.after, listings }, listed)
    }
  }

  function isOwn({ holders }: FoundKey): boolean {
    return holders.some((group) => group.nodes.includes(init.self))
  }

  /** Runs once all lists have arrived: steps 2 to 4. */
  function readPage(): void {
    const pageEnds = pages.flatMap(({ page }) => page.more ?? []).sort(byPosition)
    const keys = findKeys(pages, pageEnds[0])
    const finish = (objects: Collected['objects'], unread: readonly Key[]): void => {
      const read = objects.length + unread.length
      // If the page was full before all keys were read, the next one begins after the last key that
      // was. Otherwise it begins where the earliest truncated list ends, if there is one.
      const more = read < keys.length ? keys[read - 1]?.key : pageEnds[0]
      done({
        objects,
        unread,
        silent: [...silent],
        own: keys.slice(0, read).filter(isOwn).length,
        ns: wanted.ns.filter((n) =>
          pages.some((found) => found.n === n && found.page.keys.length > 0)
        ),
        ...(more === undefined ? {} : { more })
      })
    }
    readBatches(init, keys, () => readAll(init, keys, finish))
  }
}

/** Joins consecutive lists of a node. It stops early once their copies would fill a page. */
function listRepeatedly(
  init: BackgroundParts,
  node: NodeId,
  wanted: { readonly n: number; readonly after: Key | undefined; readonly listings: number },
  done: (page: Page | undefined) => void
): void {
  const keys: ListedKey[] = []
  let bytes = 0
  const listAfter = (after: Key | undefined, left: number): void => {
    const listed = (page: Page | undefined): void => {
      if (page === undefined) return done(undefined)
      keys.push(...page.keys)
      for (const key of page.keys) bytes += bytesOf(key)
      if (page.more !== undefined && left > 1 && bytes < PAGE_BYTES) listAfter(page.more, left - 1)
      else done({ ...page, keys })
    }
    listKeys(init, node, { n: wanted.n, regions: [EVERYWHERE], after }, listed, false)
  }
  listAfter(wanted.after, wanted.listings)
}

function collectOne(
  init: BackgroundParts,
  key: Key,
  nodes: readonly NodeId[],
  done: (page: Collected) => void
): void {
  // The digests are not known, so every copy is read.
  const holders = nodes.map((node) => ({ nodes: [node] }))
  readAll(init, [{ key, position: positionOf(key), holders, bytes: 0 }], (objects, unread) =>
    done({ objects, unread, silent: [], ns: [] })
  )
}

type Placed = Pick<ListedKey, 'key' | 'digest'> & Pick<FoundKey, 'position' | 'bytes'>

function withPosition(listed: ListedKey): Placed {
  const { key, digest, position = positionOf(key) } = listed
  return { key, digest, position, bytes: bytesOf(listed) }
}

/**
 * Whether a node's page is sorted and follows `after`. Paging by a faulty list that is out of order
 * would skip objects.
 */
function isInOrder({ keys }: Page<Placed>, after: Key | undefined): boolean {
  const positions = [
    ...(after === undefined ? [] : [positionOf(after)]),
    ...keys.map(({ position }) => position)
  ]
  return positions
    .slice(1)
    .every((position, at) => compareBits64(positions[at] as Bits64, position) <= 0)
}

/** The listed keys up to `end`, in the order of their positions. */
function findKeys(
  pages: readonly { readonly node: NodeId; readonly page: Page<Placed> }[],
  end: Key | undefined
): FoundKey[] {
  const last = end === undefined ? undefined : positionOf(end)
  const found = new Map<Key, FoundKey>()
  for (const { node, page } of pages) {
    for (const { key, digest, position, bytes } of page.keys) {
      if (last !== undefined && compareBits64(position, last) > 0) break
      const { holders } = found.getOrInsertComputed(key, () => ({
        key,
        position,
        bytes,
        holders: []
      }))
      const same = holders.find(
        (group) => group.digest && compareBits64(group.digest, digest) === 0
      )
      if (same === undefined) holders.push({ digest, nodes: [node] })
      else same.nodes.push(node)
    }
  }
  return [...found.values()].sort((a, b) => compareBits64(a.position, b.position))
}

interface Batch {
  readonly node: NodeId
  readonly keys: FoundKey[]
  bytes: number
}

/**
 * The batches for the keys that a page has room for. An owned key has to be verified, so it is read
 * alone.
 */
function batchesOf(keys: readonly FoundKey[]): Batch[] {
  const batches: Batch[] = []
  // For each node, the batch that is still being filled.
  const open = new Map<NodeId, Batch>()
  let pageBytes = 0
  for (const found of keys) {
    if (pageBytes >= PAGE_BYTES) break
    const { key, holders, bytes } = found
    pageBytes += bytes
    const node = holders[0]?.nodes[0]
    if (node === undefined || holders.length > 1 || bytes > SMALL_BYTES || isOwned(key)) continue
    let batch = open.get(node)
    if (
      batch === undefined ||
      batch.keys.length === LISTED_KEYS ||
      batch.bytes + bytes > BATCH_BYTES
    ) {
      batch = { node, keys: [], bytes: 0 }
      open.set(node, batch)
      batches.push(batch)
    }
    batch.keys.push(found)
    batch.bytes += bytes
  }
  return batches
}

/** Sets the `record` of the keys that their batches deliver. */
function readBatches(init: BackgroundParts, keys: readonly FoundKey[], done: () => void): void {
  const batches = batchesOf(keys)
  let pending = batches.length
  if (pending === 0) return done()
  for (const batch of batches) {
    const names = batch.keys.map(({ key }) => key)
    readBatch(init, batch.node, names, (records) => {
      for (const [at, found] of batch.keys.entries()) {
        const record = records[at]
        if (record !== undefined && !isEmptyRecord(record)) found.record = record
      }
      if (--pending === 0) done()
    })
  }
}

/** Reads the keys in their order, until they are all read or the page is full. */
function readAll(
  init: BackgroundParts,
  keys: readonly FoundKey[],
  done: (objects: Collected['objects'], unread: readonly Key[]) => void
): void {
  const read: { readonly key: Key; readonly record: ObjectRecord | undefined }[] = []
  let [next, pending, bytes] = [0, 0, 0]
  let isDone = false
  const advance = (): void => {
    while (pending < CONCURRENCY && bytes < PAGE_BYTES && next < keys.length) {
      const at = next++
      const found = keys[at] as FoundKey
      if (found.record !== undefined) {
        read[at] = { key: found.key, record: found.record }
        bytes += recordBytes(found.record)
        continue
      }
      pending++
      readMerged(init, found, (record) => {
        pending--
        read[at] = { key: found.key, record }
        bytes += recordBytes(record)
        advance()
      })
    }
    if (pending > 0 || isDone) return
    isDone = true
    // The reads in flight may have added many large records. The next page reads those again.
    while (bytes > LARGE_RECORD_BYTES && read.length > 1) bytes -= recordBytes(read.pop()?.record)
    const objects = read.flatMap(({ key, record }) => (record === undefined ? [] : { key, record }))
    const unread = read.filter(({ record }) => record === undefined).map(({ key }) => key)
    done(objects, unread)
  }
  advance()
}

/**
 * Reads one copy of each digest, and merges them. Undefined if one of them could not be read at any
 * node that has it.
 */
function readMerged(
  init: BackgroundParts,
  { key, holders }: FoundKey,
  done: (record: ObjectRecord | undefined) => void
): void {
  let merged: ObjectRecord | undefined = EMPTY_RECORD
  let pending = holders.length
  for (const { nodes } of holders) {
    readOne(init, key, nodes, (record) => {
      // One unread copy makes `merged` undefined for good. For an owned key it is skipped instead:
      // a node that lies must not keep the valid copies out of an export.
      if (record !== undefined || !isOwned(key))
        merged = merged && record && mergeToFit(merged, record)
      if (--pending > 0) return
      if (merged === undefined || !isOwned(key)) return done(merged)
      init.owned.settle(key, merged, (settled) =>
        done('code' in settled || isEmptyRecord(settled) ? undefined : settled)
      )
    })
  }
}

/** Tries the nodes in order, until one of them has answered. */
function readOne(
  init: BackgroundParts,
  key: Key,
  [node, ...others]: readonly NodeId[],
  done: (record: ObjectRecord | undefined) => void
): void {
  if (node === undefined) return done(undefined)
  const failed = (): void => readOne(init, key, others, done)
  // The node may have handed its copy over since it listed it.
  const found = (record: ObjectRecord): void =>
    isEmptyRecord(record) && others.length > 0 ? failed() : done(record)
  if (node === init.self)
    return init.replica.read(key, { onCopy: ({ record }) => found(record), refused: failed })
  const remote = new RemoteCopies(init.rpcs, init.owned, init.rpcDeadline)
  remote.read(node, key, Number.POSITIVE_INFINITY, { onCopy: found, failed })
}

function byPosition(a: Key, b: Key): number {
  return compareBits64(positionOf(a), positionOf(b))
}
