// Prepares a database that was restored from a backup, or copied from another data folder. The node
// may have kept running after the copy was taken. Replicated records catch up from the other
// replicas, but nothing brings the replica-local state (`local`) up to date, so handlers begin
// without it.
import {
  bytesByOwner,
  indexKey,
  indexValue,
  keyFromBytes,
  readIndexEntry,
  withoutState
} from '@halley/model'
import type { Change, Storage } from '@halley/storage'
import type { UntimedEvent } from '../../health/event-monitor.ts'
import { readCopy } from './disk.ts'
import { isDamage } from './notes.ts'
import { diskSources } from './sources.ts'

/** Changes in one write. */
const BATCH = 1_000

/**
 * Removes `local` from all objects, and logs that. Idempotent, so the process may end at any time.
 */
export async function dropLocals(
  storage: Storage,
  log: (event: UntimedEvent) => void
): Promise<void> {
  const changes: Change[] = []
  let objects = 0
  const onCorrupt = ({ key }: { readonly key: Uint8Array }) =>
    changes.push({ space: 'local', key, value: null })
  for (const { key, value } of storage.scan('local', { onCorrupt })) {
    // The entry also records the ticks of this replica's timers, which stay.
    const ticksOnly = withoutState(value)
    if (ticksOnly === value) continue
    objects++
    changes.push(...localChanges(storage, key, ticksOnly))
    if (changes.length >= BATCH) await storage.write(changes.splice(0))
  }
  await storage.write(changes)
  if (objects === 0) return
  log({
    level: 'warn',
    event: 'local-dropped',
    message: `this replica's \`local\` was emptied in ${objects} of its objects`,
    cause: 'the data folder is a backup or a copy, so it may be out of date',
    remedy:
      'To move a stopped node to another disk and keep `local`, copy its data folder and start it there with --moved the first time',
    details: { objects }
  })
}

/** The changes that replace the `local` of a copy, while no node runs. */
function localChanges(storage: Storage, key: Uint8Array, value: Uint8Array): Change[] {
  return [{ space: 'local', key, value }, ...updatedIndexEntry(storage, key, value)]
}

/** The index entry of a copy, with the space that it takes with this `local`. */
function updatedIndexEntry(storage: Storage, name: Uint8Array, local: Uint8Array): Change[] {
  try {
    const bytes = storage.read('record', name)
    const { record, mark } = bytes === undefined ? {} : readCopy(bytes)
    if (record === undefined || mark === undefined) return []
    const key = indexKey(mark.n, keyFromBytes(name))
    const value = storage.read('index', key)
    const entry = value && readIndexEntry(key, value)
    if (entry === undefined) return []
    const held = bytesByOwner(diskSources(storage).resolve(record), local)
    return [{ space: 'index', key, value: indexValue({ ...entry, held }) }]
  } catch (error) {
    // A damaged copy is reported and replaced when it is first read.
    if (isDamage(error)) return []
    throw error
  }
}
