// The storage adapter for the Raft groups of ordered objects (packages/ordered/order/src/disk).
// Their keys are stored under a prefix in the database's `meta` space.

import { type Change, type Storage, StorageError } from '@halley/storage'
import {
  type Effect,
  type Input,
  type OrderChange,
  type OrderDisk,
  withoutMembers
} from '../../cores/index.ts'
import type { UntimedEvent } from '../../health/event-monitor.ts'
import { writeMarked } from './fields-mark.ts'

const PREFIX = 'order/'

/** The value that tells the core that a checksum is wrong. */
const DAMAGED = new Uint8Array(0)

/** Entries that a scan reads at a time. Most scans want only the first few. */
const BATCH_SIZE = { first: 8, max: 512 }

/** The port through which the groups read the disk. They write by effects (`writeOrder`). */
export function orderDisk(storage: Storage): OrderDisk {
  return {
    room: () => storage.room?.(),
    read(key) {
      try {
        return storage.read('meta', keyOf(key))
      } catch (error) {
        if (error instanceof StorageError && error.code === 'CORRUPT_VALUE') return DAMAGED
        throw error
      }
    },
    // Damaged entries are yielded too, in their place in the order of the keys.
    *scan(span) {
      const remaining = {
        after: keyOf(span.after),
        before: keyOf(span.before),
        reverse: span.reverse
      }
      for (let limit = BATCH_SIZE.first; ; limit = Math.min(4 * limit, BATCH_SIZE.max)) {
        const damaged: Uint8Array[] = []
        let count = 0
        const onCorrupt = ({ key }: { readonly key: Uint8Array }) => damaged.push(key)
        for (const entry of storage.scan('meta', { ...remaining, limit, onCorrupt })) {
          for (const key of damaged.splice(0)) yield [nameOf(key), DAMAGED]
          yield [nameOf(entry.key), entry.value]
          remaining[span.reverse ? 'before' : 'after'] = entry.key
          count++
        }
        // After a full batch, the next one begins behind its last intact entry. So it finds the
        // damaged keys that are left here again.
        if (count === limit) continue
        for (const key of damaged) yield [nameOf(key), DAMAGED]
        return
      }
    }
  }
}

/** Answers `order.write`. */
export function writeOrder(
  storage: Storage,
  { changes }: Effect & { type: 'order.write' }
): Promise<Input> {
  return writeMarked(storage, changes.map(changeOf)).then(written, unwritten)
}

function written(): Input {
  return { type: 'order.written' }
}

/** The error is not passed on, because health/disk-health.ts reports the cause. */
function unwritten(error: unknown): Input {
  if (error instanceof StorageError) return { type: 'order.unwritten' }
  throw error
}

/**
 * Whether the node stores any data of ordered objects, if only the record that their groups were
 * created.
 */
export function hasOrder(storage: Storage): boolean {
  for (const _ of orderDisk(storage).scan({ after: '', before: '\xff' })) return true
  return false
}

/**
 * The changes that remove all that the groups have stored. The record of their creation goes last,
 * so that a crash leaves no membership without it.
 */
export function* orderRemovals(storage: Storage): Generator<Change> {
  for (const [key] of orderDisk(storage).scan({ after: '', before: '\xff', reverse: true }))
    yield changeOf([key, null])
}

/**
 * Removes the memberships from a database that is a backup or a copy. Returns how many there were.
 */
export async function dropMembers(storage: Storage): Promise<number> {
  const changes = withoutMembers(orderDisk(storage))
  await storage.write(changes.map(changeOf))
  return changes.length
}

/**
 * The log's line for a group whose data is damaged or unreadable, or for a peer whose groups were
 * created separately from this node's.
 */
export function orderEvent(
  effect: Effect & { type: 'order.damaged' | 'order.foreign' }
): UntimedEvent {
  if (effect.type === 'order.damaged' && effect.unreadable !== undefined)
    return {
      level: 'error',
      event: 'entry-unreadable',
      message: `this node's log of group ${effect.group} of the ordered objects has an intact entry that this version of Halley cannot read (${effect.unreadable}), so the node does not serve that group`,
      remedy:
        'Start the version that wrote the entry, or a later one. Keep the data folder: "halley recover" would drop the entry and all after it',
      details: { group: effect.group }
    }
  if (effect.type === 'order.damaged')
    return {
      level: 'error',
      event: 'seat-damaged',
      message: `this node's log of group ${effect.group} of the ordered objects is damaged, so it gives up its membership there`,
      remedy:
        'Replace the disk. The other members fill the group again; only if most of them are gone for good, see "halley recover", which can lose acknowledged writes',
      details: { group: effect.group }
    }
  return {
    level: 'error',
    event: 'foundings-differ',
    message: `the ordered objects of ${effect.peer} were set up apart from those of this node. Nothing is merged: the two nodes see different objects`,
    remedy:
      'Export the ordered objects of one side, start its nodes on empty data folders, and import them',
    details: { peer: effect.peer }
  }
}

function changeOf([key, value, hint]: OrderChange): Change {
  return { space: 'meta', key: PREFIX + key, value, usesReserve: true, isNew: hint === 'new' }
}

function keyOf(name: string): Uint8Array {
  return Buffer.from(PREFIX + name, 'latin1')
}

function nameOf(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1', PREFIX.length)
}
