// Writes batches whose values may have tagged fields (packages/dht/model/wire.md). The first such
// batch also stores the key FIELDS_MARK, which raises the format of the database
// (dht/storage/src/format.ts).
import { type Change, FIELDS_MARK, type Storage } from '@halley/storage'
import { ifReadable } from './notes.ts'
import { perStorage } from './per-storage.ts'

const MARK: Change = {
  space: 'meta',
  key: FIELDS_MARK,
  value: new Uint8Array(0),
  usesReserve: true
}

// A damaged mark counts as missing, so that it is written again.
const markOf = perStorage((storage) => ({
  isStored: ifReadable(() => storage.read('meta', FIELDS_MARK)) !== undefined
}))

/**
 * A full disk may refuse one batch and accept the next, so each carries the mark until one is
 * durable.
 */
export function writeMarked(storage: Storage, changes: readonly Change[]): Promise<void> {
  const mark = markOf(storage)
  if (mark.isStored) return storage.write(changes)
  return storage.write([...changes, MARK]).then(() => {
    mark.isStored = true
  })
}
