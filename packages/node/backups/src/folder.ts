// Works on data folders without starting a node. It saves a backup (the stream of
// `HalleyNode.copy`) as a folder, and reads the objects in folders.

import { statSync } from 'node:fs'
import { join } from 'node:path'
import { wallMs } from '@halley/clock'
import {
  checkedAsync,
  type ExportedObject,
  type ExportPage,
  exported,
  HalleyError,
  publicError
} from '@halley/local-client'
import { type Key, keyBytes, keyFromBytes, mergeToFit, type ObjectRecord } from '@halley/model'
import { diskSources, isDamage, orderDisk, readCopy } from '@halley/node/disk'
import { type Entry, openLmdbStorage, type Storage, saveCopy as saveStream } from '@halley/storage'
import { exportSends, FIRST_SENDS, flawOf } from './outbox.ts'
import { entriesOf } from './rows.ts'

/**
 * Saves a copy as a data folder. It has no identity yet: the node that starts on it may bring one,
 * or gets a new one.
 * @throws HalleyError DAMAGED if the copy was cut off
 */
export function saveCopy(folder: string, bytes: AsyncIterable<Uint8Array>): Promise<void> {
  return checkedAsync(() => saveStream(folder, bytes))
}

/**
 * The objects in the data folders of one or several nodes, which must not be running. Where the
 * nodes differ, their versions are merged. Ordered objects follow, each from the longest log of its
 * group.
 * Damaged copies are skipped. If an object has no intact copy, the error is thrown after everything
 * readable has been yielded.
 * @param keys only these objects; none means all
 * @param cut reads the ordered objects as of this consistent snapshot, if all groups have it
 * @param orderedPrefix only ordered objects. Unless keys are named, only those whose keys begin
 *   with this
 * @throws HalleyError FOLDER_IN_USE, DAMAGED, CORRUPT_VALUE, …
 */
export async function* readCopies(
  folders: readonly string[],
  keys: readonly string[] = [],
  cut?: string,
  orderedPrefix?: string
): AsyncGenerator<ExportedObject> {
  const { recordsOnDisks } = await logReaders()
  yield* withStorages(folders, function* (storages) {
    const damaged = new Set<Key>()
    const found =
      keys.length === 0 ? mergedRecords(storages, damaged) : recordsOf(storages, keys, damaged)
    const alwaysWritable = orderedPrefix === undefined ? found : []
    for (const [key, record] of alwaysWritable) {
      // One intact copy is enough, even if that of another folder is damaged.
      damaged.delete(key)
      const object = exported(key, record, wallMs())
      if (object !== undefined) yield object
    }
    const wanted = keys.length > 0 ? keys : orderedPrefix
    for (const [key, record, pages] of recordsOnDisks(storages.map(orderDisk), cut, wanted)) {
      if (record === undefined) damaged.add(key)
      // An ordered object has one version, whose counter is its revision.
      const revision = record?.siblings[0]?.dot.counter ?? 0
      let part = 0
      for (const page of pages) {
        if (page === undefined) damaged.add(key)
        else yield* entriesOf(key, { ...page, revision, record }, part++, wallMs())
      }
    }
    if (damaged.size === 0) return
    const message = `all copies of these objects are damaged: ${[...damaged].join(', ')}; the others were read`
    throw new HalleyError('CORRUPT_VALUE', message)
  })
}

/**
 * The messages and webhooks that wait in the same folders, a page at a time. The last page may have
 * a `flaw`.
 * @throws HalleyError FOLDER_IN_USE, DAMAGED, …
 */
export function readSends(
  folders: readonly string[],
  cut?: string
): AsyncGenerator<Pick<ExportPage, 'sends' | 'flaw'>> {
  return withStorages(folders, async function* (storages) {
    const { outboxesOnDisks } = await logReaders()
    const outboxes = outboxesOnDisks(storages.map(orderDisk), cut)
    let cursor = FIRST_SENDS
    while (cursor.group < outboxes.groups) {
      const { sends, next } = await exportSends(outboxes, cursor)
      cursor = next
      yield { sends }
    }
    const flaw = flawOf(cursor, outboxes.isAtCut)
    if (flaw !== undefined) yield { flaw }
  })
}

/**
 * Yields one summary if the folders know of ordered objects: the cluster's id as their contexts
 * have it, their highest revision, the time of that revision, and why some objects may be missing
 * (`flaws`).
 * @throws HalleyError FOLDER_IN_USE, DAMAGED, …
 */
export function surveyCopies(
  folders: readonly string[],
  cut?: string
): AsyncGenerator<{
  /** The id of the cluster, as the contexts of its objects have it. */
  readonly cluster: string
  /** The highest revision. */
  readonly revision: number
  /** The time of that revision, in milliseconds since 1970. */
  readonly at: number
  /** Why some objects may be missing, a sentence each. */
  readonly flaws: readonly string[]
}> {
  return withStorages(folders, async function* (storages) {
    const { groupsOnDisk } = await logReaders()
    const survey = groupsOnDisk(storages.map(orderDisk), cut)
    if (survey === undefined) return
    const { cluster, revision, at, missing, lagging } = survey
    const flaws: string[] = []
    if (missing.length > 0)
      flaws.push(`the ordered objects of these groups are missing: ${missing.join(', ')}`)
    if (lagging.length > 0)
      flaws.push(
        `these groups may lack their latest writes, because most of their members are missing: ${lagging.join(', ')}`
      )
    yield { cluster, revision, at: at || wallMs(), flaws }
  })
}

/**
 * Loads the readers of Raft logs on demand. The library's entry exports this module, and must not
 * load Raft.
 */
function logReaders(): Promise<typeof import('@halley/order/core')> {
  return import('@halley/order/core')
}

async function* withStorages<T>(
  folders: readonly string[],
  read: (storages: readonly Storage[]) => Iterable<T> | AsyncIterable<T>
): AsyncGenerator<T> {
  const storages: Storage[] = []
  try {
    for (const folder of folders) storages.push(await openCopy(folder))
    yield* read(storages)
  } catch (error) {
    throw publicError(error)
  } finally {
    for (const storage of storages) await storage.close()
  }
}

/** The files whose pages this process has checked. A restore opens each copy a dozen times. */
const checked = new Set<string>()

async function openCopy(folder: string): Promise<Storage> {
  const file = statSync(join(folder, 'halley.mdb'), { bigint: true, throwIfNoEntry: false })
  const version = file && `${file.dev} ${file.ino} ${file.size} ${file.ctimeNs}`
  const isChecked = version !== undefined && checked.has(version)
  const storage = await openLmdbStorage({ folder, isChecked })
  if (version !== undefined) checked.add(version)
  return storage
}

function* recordsOf(
  storages: readonly Storage[],
  keys: readonly Key[],
  damaged: Set<Key>
): Generator<[Key, ObjectRecord]> {
  for (const key of keys) {
    const copies = storages.flatMap((storage) => intactCopy(storage, key, damaged))
    if (copies.length > 0) yield [key, copies.reduce(mergeToFit)]
  }
}

/**
 * Each key with the merge of its copies. All storages list their keys in the same order, so only
 * one record of each is in memory at a time.
 */
function* mergedRecords(
  storages: readonly Storage[],
  damaged: Set<Key>
): Generator<[Key, ObjectRecord]> {
  const onCorrupt = ({ key }: { readonly key: Uint8Array }) => damaged.add(keyFromBytes(key))
  const scans = storages.map((storage) => storage.scan('record', { onCorrupt })[Symbol.iterator]())
  const heads: (Entry | undefined)[] = scans.map((scan) => scan.next().value)
  for (;;) {
    const [first] = heads
      .filter((head) => head !== undefined)
      .sort((a, b) => Buffer.compare(a.key, b.key))
    if (first === undefined) return
    const key = keyFromBytes(first.key)
    const copies: ObjectRecord[] = []
    for (const [at, head] of heads.entries()) {
      if (head === undefined || Buffer.compare(head.key, first.key) !== 0) continue
      copies.push(...intactCopy(storages[at] as Storage, key, damaged, head.value))
      heads[at] = scans[at]?.next().value
    }
    if (copies.length > 0) yield [key, copies.reduce(mergeToFit)]
  }
}

/**
 * A list with the storage's copy of the key. Empty if there is none, or if it is damaged.
 * @param known the copy's bytes, if they were read already
 */
function intactCopy(
  storage: Storage,
  key: Key,
  damaged: Set<Key>,
  known?: Uint8Array
): ObjectRecord[] {
  try {
    const bytes = known ?? storage.read('record', keyBytes(key))
    return bytes === undefined ? [] : [diskSources(storage).resolve(readCopy(bytes).record)]
  } catch (error) {
    if (!isDamage(error)) throw error
    damaged.add(key)
    return []
  }
}
