// Works on data folders without starting a node. It saves a backup (the stream of `HalleyNode.copy`) as a folder, and reads the objects in
// folders. For `halley downgrade`, it finds what an earlier release of Halley cannot read, and rewrites a folder in the old formats.

import { type NewerClass, newerClasses } from '@halley/classes'
import { wallMs } from '@halley/clock'
import { FEW_GROUPS } from '@halley/cores'
import {
  checkedAsync,
  type ExportedObject,
  type ExportPage,
  exported,
  HalleyError,
  publicError
} from '@halley/local-client'
import {
  CLASS_BYTES,
  classNameOf,
  EMPTY_RECORD,
  hasIntl,
  hasLargeValue,
  hasValueTypes,
  isLargeObject,
  isWorkflow,
  type Key,
  keyBytes,
  keyFromBytes,
  mergeToFit,
  type ObjectRecord
} from '@halley/model'
import { withoutTable } from '@halley/objects'
import {
  type Change,
  type Entry,
  FIELDS_MARK,
  openLmdbStorage,
  type Storage,
  saveCopy as saveStream
} from '@halley/storage'
import { writeInBatches } from '../driver/disk/batches.ts'
import { isDamage, readCopy, writeCopy } from '../driver/disk/disk.ts'
import { localChanges } from '../driver/disk/disk-copied.ts'
import { readNote } from '../driver/disk/notes.ts'
import { orderDisk, orderDowngrades } from '../driver/disk/order-disk.ts'
import { diskSources } from '../driver/disk/sources.ts'
import { forgetVersions } from '../driver/disk/versions-file.ts'
import { exportSends, FIRST_SENDS, flawOf } from './outbox.ts'
import { entriesOf } from './rows.ts'

/**
 * Saves a copy as a data folder. It has no identity yet: the node that starts on it may bring one, or gets a new one.
 * @throws HalleyError DAMAGED if the copy was cut off
 */
export function saveCopy(folder: string, bytes: AsyncIterable<Uint8Array>): Promise<void> {
  return checkedAsync(() => saveStream(folder, bytes))
}

/**
 * The objects in the data folders of one or several nodes, which must not be running. Where the nodes differ, their versions are merged.
 * Ordered objects follow, each from the longest log of its group.
 * Damaged copies are skipped. If an object has no intact copy, the error is thrown after everything readable has been yielded.
 * @param keys only these objects; none means all
 * @param cut reads the ordered objects as of this consistent snapshot, if all groups have it
 * @throws HalleyError FOLDER_IN_USE, DAMAGED, CORRUPT_VALUE, …
 */
export async function* readCopies(
  folders: readonly string[],
  keys: readonly string[] = [],
  cut?: string
): AsyncGenerator<ExportedObject> {
  const { recordsOnDisks } = await logReaders()
  yield* withStorages(folders, function* (storages) {
    const damaged = new Set<Key>()
    const found = keys.length === 0 ? mergedRecords(storages, damaged) : recordsOf(storages, keys, damaged)
    for (const [key, record] of found) {
      damaged.delete(key)
      const object = exported(key, record, wallMs())
      if (object !== undefined) yield object
    }
    for (const [key, record, pages] of recordsOnDisks(storages.map(orderDisk), cut)) {
      if (keys.length > 0 && !keys.includes(key)) continue
      if (record === undefined) damaged.add(key)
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
 * The messages and webhooks that wait in the same folders, a page at a time. The last page may have a `flaw`.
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
 * Yields one summary if the folders know of ordered objects: the cluster's id as their contexts have it, their highest revision, the time of that
 * revision, and why some objects may be missing (`flaws`).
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
  /** An import has raised the revisions, which earlier versions would lower again. */
  readonly isRaised: boolean
  /** There are more groups than versions before 0.3.0 can read. */
  readonly hasManyGroups: boolean
  /** The time of that revision, in milliseconds since 1970. */
  readonly at: number
  /** Why some objects may be missing, a sentence each. */
  readonly flaws: readonly string[]
}> {
  return withStorages(folders, async function* (storages) {
    const { groupsOnDisk } = await logReaders()
    const survey = groupsOnDisk(storages.map(orderDisk), cut)
    if (survey === undefined) return
    const { cluster, revision, isRaised, at, missing, lagging } = survey
    const flaws: string[] = []
    if (missing.length > 0)
      flaws.push(`the ordered objects of these groups are missing: ${missing.join(', ')}`)
    if (lagging.length > 0)
      flaws.push(
        `these groups may lack their latest writes, because most of their members are missing: ${lagging.join(', ')}`
      )
    const hasManyGroups = survey.groups > FEW_GROUPS
    yield { hasManyGroups, cluster, revision, isRaised, at: at || wallMs(), flaws }
  })
}

/** The library's entry exports this module, and must not load Raft. */
export function logReaders(): Promise<typeof import('@halley/cores/raft')> {
  return import('@halley/cores/raft')
}

export function withStorage<T>(folder: string, use: (storage: Storage) => T | Promise<T>): Promise<T> {
  return checkedAsync(async () => {
    const storage = await openLmdbStorage({ folder })
    try {
      return await use(storage)
    } finally {
      await storage.close()
    }
  })
}

async function* withStorages<T>(
  folders: readonly string[],
  read: (storages: readonly Storage[]) => Iterable<T> | AsyncIterable<T>
): AsyncGenerator<T> {
  const storages: Storage[] = []
  try {
    for (const folder of folders) storages.push(await openLmdbStorage({ folder }))
    yield* read(storages)
  } catch (error) {
    throw publicError(error)
  } finally {
    for (const storage of storages) await storage.close()
  }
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

/** Each key with the merge of its copies. All storages list their keys in the same order, so only one record of each is in memory at a time. */
function* mergedRecords(storages: readonly Storage[], damaged: Set<Key>): Generator<[Key, ObjectRecord]> {
  const onCorrupt = ({ key }: { readonly key: Uint8Array }) => damaged.add(keyFromBytes(key))
  const scans = storages.map((storage) => storage.scan('record', { onCorrupt })[Symbol.iterator]())
  const heads: (Entry | undefined)[] = scans.map((scan) => scan.next().value)
  for (;;) {
    const [first] = heads.filter((head) => head !== undefined).sort((a, b) => Buffer.compare(a.key, b.key))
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

/** A list with the storage's copy of the key. Empty if there is none, or if it is damaged. @param known the copy's bytes, if they were read already */
function intactCopy(storage: Storage, key: Key, damaged: Set<Key>, known?: Uint8Array): ObjectRecord[] {
  try {
    const bytes = known ?? storage.read('record', keyBytes(key))
    return bytes === undefined ? [] : [diskSources(storage).resolve(readCopy(bytes).record)]
  } catch (error) {
    if (!isDamage(error)) throw error
    damaged.add(key)
    return []
  }
}

/** The keys whose copies earlier versions would remove as damaged. */
export interface Oversized {
  /** Code over 64 KiB, or code with a state over 100 KiB. Versions without `--max-code` remove them. */
  readonly objects: readonly string[]
  /** Values without code over 100 KiB. [One earlier release](../operate/upgrading.md#going-back) removes them. */
  readonly values: readonly string[]
  /** The names, as in their source, of classes over 1 MiB, whose calls earlier versions fail. */
  readonly classes?: readonly string[]
  /** The names of workflows, which earlier versions cannot run. */
  readonly workflows?: readonly string[]
  /** The names of classes, and the keys of objects, whose code needs `Intl`, `crypto.subtle` or `onRequest`. Earlier versions lack these. */
  readonly newerGlobals?: readonly string[]
}

/**
 * Searches the data folder of a stopped node for copies that are too large for earlier versions.
 * @throws HalleyError FOLDER_IN_USE, DAMAGED, …
 */
export function findOversized(folder: string): Promise<Oversized> {
  return withStorage(folder, (storage) => {
    const [objects, values]: [Key[], Key[]] = [[], []]
    const newerGlobals = classesIn(storage, (source) => needsNewerGlobals(source) && !isWorkflow(source))
    for (const [key, record] of mergedRecords([storage], new Set())) {
      if (record.siblings.some(({ code, state }) => isLargeObject(code?.source, state))) objects.push(key)
      else if (hasLargeValue(record)) values.push(key)
      if (record.siblings.some(({ code }) => needsNewerGlobals(code?.source))) newerGlobals.push(key)
    }
    const classes = classesIn(storage, (source) => Buffer.byteLength(source) > CLASS_BYTES)
    const workflows = classesIn(storage, isWorkflow)
    return {
      objects,
      values,
      ...(classes.length > 0 && { classes }),
      ...(workflows.length > 0 && { workflows }),
      ...(newerGlobals.length > 0 && { newerGlobals })
    }
  })
}

/** The names of the classes whose source passes `isWanted`. Each node keeps a copy of the sources of all classes that are in use. */
function classesIn(storage: Storage, isWanted: (source: string) => boolean): string[] {
  // The keys that begin with `class ` (start/class-parts.ts): `!` is the character after the space.
  const span = { after: Buffer.from('class '), before: Buffer.from('class!'), onCorrupt: () => {} }
  const names = new Set<string | undefined>()
  for (const { value } of storage.scan('meta', span)) {
    const source = Buffer.from(value).toString()
    if (isWanted(source)) names.add(classNameOf(source))
  }
  return [...names].filter((name) => name !== undefined)
}

/**
 * The keys of the objects in the data folder of a stopped node that have a Date, a Map or a Set in their state, their rows or their sends.
 * Earlier versions cannot decode these.
 * @throws HalleyError FOLDER_IN_USE, DAMAGED, …
 */
export async function findValueTypes(folder: string): Promise<string[]> {
  const { recordsOnDisks } = await logReaders()
  const keys = new Set<string>()
  await withStorage(folder, (storage) => {
    for (const [key, record] of mergedRecords([storage], new Set())) if (recordHasTypes(record)) keys.add(key)
    for (const [key, record, pages] of recordsOnDisks([orderDisk(storage)]))
      if (
        recordHasTypes(record) ||
        Iterator.from(pages).some((page) => page?.rows.some(({ value }) => hasValueTypes(value)))
      )
        keys.add(key)
  })
  // Sends are exported as JSON, which writes these types with the marker below. A string cannot contain the marker: its quotes would be escaped.
  for await (const { sends = [] } of readSends([folder]))
    for (const send of sends) if (JSON.stringify(send).includes('{"$object":["')) keys.add(send.from)
  return [...keys]
}

/**
 * The names, as in their source, of the classes in the data folder of a stopped node that extend `Room`. Earlier versions have no rooms.
 * @throws HalleyError FOLDER_IN_USE, DAMAGED, …
 */
export function findRooms(folder: string): Promise<string[]> {
  return withStorage(folder, (storage) =>
    classesIn(storage, (source) => source.includes('Symbol.for("halley.room")'))
  )
}

/**
 * The classes and workflows in the data folder of a stopped node that use what release 0.3.0 lacks.
 * @throws HalleyError FOLDER_IN_USE, DAMAGED, …
 */
export function findNewerClasses(folder: string): Promise<NewerClass[]> {
  return withStorage(folder, (storage) => [...newerClasses((name) => readNote(storage, `class ${name}`))])
}

function recordHasTypes(record: ObjectRecord | undefined): boolean {
  return record?.siblings.some(({ state }) => hasValueTypes(state)) === true
}

/** The comment by which a bundle asks for `crypto.subtle`, or for `Request` and `Response` (dht/model/src/bundle.ts). */
const ASKS_FOR_GLOBALS = /^\/\/ halley globals: .*\b(?:subtle|http)\b/m

/** Methods such as `localeCompare` do not count: they ran before 0.3.0 too, though without locales. */
function needsNewerGlobals(source: string | undefined): boolean {
  return (
    source !== undefined && (ASKS_FOR_GLOBALS.test(source) || (hasIntl(source) && /\bIntl\b/.test(source)))
  )
}

/**
 * Prepares the data folder of a stopped node for an earlier release of Halley. A key with rivals keeps only the `local` of its own object. For 0.3.0,
 * everything is also rewritten in its old format (dht/model/src/legacy), and each copy holds its source again instead of a hash. If this is interrupted, the
 * folder stays usable by this release. Damaged copies stay as they are.
 * @param to the release; 0.3.0, the default, also serves earlier ones
 * @returns how many copies and `local` states were rewritten
 * @throws HalleyError FOLDER_IN_USE, DAMAGED, DISK_FULL, …
 */
export function downgradeFolder(folder: string, to: '0.3.0' | '0.4.0' = '0.3.0'): Promise<number> {
  return withStorage(folder, async (storage) => {
    const locals = await downgradeLocals(storage)
    if (to === '0.4.0') return locals
    const copies = await writeInBatches(storage, copyDowngrades(storage))
    await writeInBatches(storage, orderDowngrades(storage))
    await diskSources(storage).clear()
    await forgetVersions(storage)
    await storage.write([{ space: 'meta', key: FIELDS_MARK, value: null }])
    return locals + copies
  })
}

function* copyDowngrades(storage: Storage): Generator<Change> {
  for (const { key, value } of storage.scan('record', { onCorrupt: () => {} })) {
    const [whole] = intactCopy(storage, keyFromBytes(key), new Set(), value)
    const rewritten = whole && writeCopy(whole, readCopy(value).mark, true)
    if (rewritten && Buffer.compare(rewritten, value) !== 0) yield { space: 'record', key, value: rewritten }
  }
}

async function downgradeLocals(storage: Storage): Promise<number> {
  let count = 0
  for (const { key, value } of storage.scan('local', { onCorrupt: () => {} })) {
    const local = withoutTable(
      value,
      () => intactCopy(storage, keyFromBytes(key), new Set())[0] ?? EMPTY_RECORD
    )
    if (local === undefined) continue
    await storage.write(localChanges(storage, key, local))
    count++
  }
  return count
}
