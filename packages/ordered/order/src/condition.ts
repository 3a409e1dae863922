// Computes the metrics of the Raft groups at this node: storage, missing members, late timers.
// It only reads, so it wakes no quiescent (idle) group. It reads the state on the disk, which is up
// to a heartbeat old.
import type { Millis } from '@halley/basics'
import { under } from '@halley/model'
import { keyNumber } from './disk/journal.ts'
import type { Group } from './groups/group.ts'
import { countOf, KEYS } from './objects/format.ts'
import { receiptBytesOf } from './objects/receipt-room.ts'
import type { OrderOptions } from './options.ts'

export interface Condition {
  /** Bytes that the objects and their rows take in the groups of which this node is a member. */
  readonly storedBytes: number
  /** `storedBytes` as a share of the limit. */
  readonly storageUsed: number
  /** Bytes that receipts take in these groups, in addition. */
  readonly receiptBytes: number
  /** How many nodes have used up the storage that each may fill (`ownerStorageBytes`). */
  readonly ownersFull: number
  /** The groups that this node leads which have fewer than N current members. */
  readonly short: number
  /** How long the earliest timer or expiry is overdue, in the groups that this node leads. */
  readonly lateMs: Millis
}

/** What one group has stored. */
interface Reading {
  /** The index of the log's last entry when the reading was taken. */
  readonly index: number
  /** For each node that objects are charged to: the key of its counter, and the bytes. */
  readonly usage: readonly (readonly [key: string, bytes: number])[]
  readonly storedBytes: number
  readonly receiptBytes: number
  /** When the group's earliest timer or expiry is due. Infinity if it has none. */
  readonly firstWake: Millis
}

/** Cache of the readings of quiescent groups, which do not change. */
const quiescent = new WeakMap<Group, Reading>()

export function conditionOf(
  groups: readonly Group[],
  options: OrderOptions,
  wall: Millis
): Condition {
  const usage = new Map<string, number>()
  let [storedBytes, receiptBytes, short, lateMs] = [0, 0, 0, 0]
  for (const group of groups) {
    const reading = readingOf(group)
    for (const [key, bytes] of reading.usage) usage.set(key, (usage.get(key) ?? 0) + bytes)
    storedBytes += reading.storedBytes
    receiptBytes += reading.receiptBytes
    if (group.raft.leader === undefined) continue
    if (currentMembers(group) < options.quorum.n) short++
    lateMs = Math.max(lateMs, wall - reading.firstWake)
  }
  const ownersFull = [...usage.values()].filter(
    (bytes) => bytes >= options.ownerStorageBytes
  ).length
  const storageUsed = storedBytes / options.storageBytes
  return { storedBytes, storageUsed, receiptBytes, ownersFull, short, lateMs }
}

/** `storedBytes` alone, which takes no scan. */
export function storedBytesOf(group: Group): number {
  const known = quiescent.get(group)
  return known?.index === group.raft.log.last.index
    ? known.storedBytes
    : countOf(group.read(KEYS.usage))
}

function readingOf(group: Group): Reading {
  const { log, isQuiescent } = group.raft
  const known = quiescent.get(group)
  if (known?.index === log.last.index) return known
  const reading: Reading = {
    index: log.last.index,
    usage: Array.from(log.scan(under(KEYS.usage)), ([key, value]) => [key, countOf(value)]),
    storedBytes: countOf(group.read(KEYS.usage)),
    receiptBytes: receiptBytesOf(group.read(KEYS.receiptBytes)),
    firstWake: firstWake(group)
  }
  if (isQuiescent && log.checkpoint.index === log.last.index && !log.isWritingState)
    quiescent.set(group, reading)
  return reading
}

/**
 * How many voters are up to date. In a quiescent group all count although they are silent, because
 * it quiesces only while all are current.
 */
function currentMembers({ raft, reconfiguration }: Group): number {
  const { voters } = raft.log.configuration.members
  return voters.filter(
    (member) => raft.isQuiescent || reconfiguration?.stateOf(member) === 'current'
  ).length
}

function firstWake({ raft }: Group): Millis {
  for (const [key] of raft.log.scan(under(KEYS.timer))) return keyNumber(key, KEYS.timer.length)
  return Number.POSITIVE_INFINITY
}
