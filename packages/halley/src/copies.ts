// Backups: saves the stream of `HalleyNode.copy` as a data folder, and reads the objects in such folders without starting a node.
import { wallMs } from '@halley/clock'
import { type Key, keyBytes, keyFromBytes, mergeToFit, type ObjectRecord } from '@halley/model'
import { recordsOnDisks } from '@halley/node'
import type { Entry, Storage } from '@halley/storage'
import { readCopy } from './adapters/disk.ts'
import { orderDisk } from './adapters/order-disk.ts'
import { HalleyError, publicError } from './errors.ts'
import { type ExportedObject, exported } from './exports.ts'

/**
 * Saves a copy as a data folder. It has no identity yet: the node that starts on it may bring one, or gets a new one.
 * @throws HalleyError DAMAGED if the copy was cut off
 */
export async function saveCopy(folder: string, bytes: AsyncIterable<Uint8Array>): Promise<void> {
  // Loaded only here, because most users of the library need no database.
  const storage = await import('@halley/storage')
  try {
    await storage.saveCopy(folder, bytes)
  } catch (error) {
    throw publicError(error)
  }
}

/**
 * The objects in the data folders of one or several nodes, which must not be running. Where the nodes differ, their versions are merged.
 * Ordered objects follow, each from the longest log of its group.
 * Damaged copies are skipped. If an object has no intact copy, the error is thrown after everything readable has been yielded.
 * @param keys only these objects; none means all
 * @throws HalleyError FOLDER_IN_USE, DAMAGED, CORRUPT_VALUE, …
 */
export async function* readCopies(
  folders: readonly string[],
  keys: readonly string[] = []
): AsyncGenerator<ExportedObject> {
  const { openLmdbStorage } = await import('@halley/storage')
  const storages: Storage[] = []
  try {
    for (const folder of folders) storages.push(await openLmdbStorage({ folder }))
    const damaged = new Set<Key>()
    const found = keys.length === 0 ? mergedRecords(storages, damaged) : recordsOf(storages, keys, damaged)
    for (const [key, record] of found) {
      damaged.delete(key)
      const object = exported(key, record, wallMs())
      if (object !== undefined) yield object
    }
    for (const [key, record] of recordsOnDisks(storages.map(orderDisk))) {
      if (keys.length > 0 && !keys.includes(key)) continue
      if (record === undefined) damaged.add(key)
      const object = record && exported(key, record, wallMs())
      if (object !== undefined) yield { ...object, ordered: true }
    }
    if (damaged.size === 0) return
    const message = `all copies of these objects are damaged: ${[...damaged].join(', ')}; the others were read`
    throw new HalleyError('CORRUPT_VALUE', message)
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
    const copies = storages.flatMap((storage) => {
      try {
        return storage.read('record', keyBytes(key)) ?? []
      } catch (error) {
        if ((error as { code?: unknown }).code !== 'CORRUPT_VALUE') throw error
        damaged.add(key)
        return []
      }
    })
    if (copies.length > 0) yield [key, mergedOf(copies)]
  }
}

/** All storages have their records in the same order, so one record of each is in memory at a time. */
function* mergedRecords(storages: readonly Storage[], damaged: Set<Key>): Generator<[Key, ObjectRecord]> {
  const onCorrupt = ({ key }: { readonly key: Uint8Array }) => damaged.add(keyFromBytes(key))
  const scans = storages.map((storage) => storage.scan('record', { onCorrupt })[Symbol.iterator]())
  const heads: (Entry | undefined)[] = scans.map((scan) => scan.next().value)
  for (;;) {
    const [first] = heads.filter((head) => head !== undefined).sort((a, b) => Buffer.compare(a.key, b.key))
    if (first === undefined) return
    const copies: Uint8Array[] = []
    for (const [at, head] of heads.entries()) {
      if (head === undefined || Buffer.compare(head.key, first.key) !== 0) continue
      copies.push(head.value)
      heads[at] = scans[at]?.next().value
    }
    yield [keyFromBytes(first.key), mergedOf(copies)]
  }
}

function mergedOf(copies: readonly Uint8Array[]): ObjectRecord {
  return copies.map((bytes) => readCopy(bytes).record).reduce(mergeToFit)
}
