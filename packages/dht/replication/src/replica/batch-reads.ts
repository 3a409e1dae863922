// Reads the small copies of many keys at once, at this node or with one RPC to a peer. Exports use
// it (../repair/collect.ts).
//
// A batch is only a shortcut. It has an empty record for each copy that it does not deliver,
// whatever the reason. The caller then reads that copy alone, and learns the reason.

import { BATCHES_LEVEL } from '@halley/membership'
import { EMPTY_RECORD, type Key, type NodeId, type ObjectRecord, siblingBytes } from '@halley/model'
import type { Parts } from '../parts.ts'
import type { Reader } from './copy.ts'
import type { Replica } from './replica.ts'

/** The copies of a batch have at most this many bytes, so that they fit an ordinary frame. */
export const BATCH_BYTES = 60_000

/** Copies that a batch waits for at the same time, if they are not at hand. */
const PENDING_READS = 16

/** Gets the records in the order of the keys. Those at the end may be missing. */
type OnRecords = (records: readonly ObjectRecord[]) => void

export function readBatch(parts: Parts, node: NodeId, keys: readonly Key[], done: OnRecords): void {
  const { self, replica, rpcs, rpcDeadline, levelOf } = parts
  if (node === self) return readOwnBatch(replica, keys, done)
  if (levelOf(node) < BATCHES_LEVEL) return done([])
  rpcs.query(
    node,
    rpcDeadline(),
    { type: 'read-many', keys },
    (answer) => done(answer?.type === 'records' ? answer.records : []),
    false
  )
}

export function readOwnBatch(
  replica: Pick<Replica, 'readForRequest'>,
  keys: readonly Key[],
  done: OnRecords
): void {
  const records: ObjectRecord[] = []
  let bytes = 0
  let pending = 0
  let isAdvancing = false
  const finish = (at: number, record: ObjectRecord): void => {
    bytes += recordBytes(record)
    if (bytes <= BATCH_BYTES) records[at] = record
    pending--
    // A copy at hand arrives within the loop, which continues by itself.
    if (!isAdvancing) advance()
  }
  const advance = (): void => {
    isAdvancing = true
    while (pending < PENDING_READS && bytes < BATCH_BYTES && records.length < keys.length) {
      const at = records.push(EMPTY_RECORD) - 1
      pending++
      const reader: Reader = {
        onCopy: ({ record }) => finish(at, record),
        refused: () => finish(at, EMPTY_RECORD)
      }
      replica.readForRequest(keys[at] as Key, reader, 'export')
    }
    isAdvancing = false
    if (pending === 0) done(records)
  }
  advance()
}

export function recordBytes(record: ObjectRecord | undefined): number {
  return record?.siblings.reduce((sum, sibling) => sum + siblingBytes(sibling), 0) ?? 0
}
