// What the messages about many keys of an import share: their size, their timeout, and which nodes
// take them.
import { BATCHES_LEVEL } from '@halley/membership'
import { type Key, LISTED_KEYS, type Message, type NodeId, type ObjectRecord } from '@halley/model'
import type { Parts } from '../parts.ts'
import { BATCH_BYTES } from '../replica/batch-reads.ts'
import type { Query } from '../rpc.ts'

/** About what a record of one plain value takes in a message, besides the value. */
const RECORD_OVERHEAD = 128

/** A batch takes longer than one copy, but has to leave a write the time to ask a fallback. */
const TIMEOUT_FACTOR = 3

/** Splits the items into batches that each fit an ordinary frame. */
export function inBatches<Item extends { readonly key: Key; readonly record?: ObjectRecord }>(
  items: readonly Item[]
): Item[][] {
  const batches: Item[][] = []
  let batch: Item[] | undefined
  let bytes = 0
  for (const item of items) {
    const size = item.key.length + (item.record?.siblings[0]?.state.length ?? 0) + RECORD_OVERHEAD
    if (batch === undefined || batch.length === LISTED_KEYS || bytes + size > BATCH_BYTES) {
      batch = []
      bytes = 0
      batches.push(batch)
    }
    batch.push(item)
    bytes += size
  }
  return batches
}

/** Nodes of an open network take none, because they judge each request and each copy by itself. */
export function takesBatches(
  { options, levelOf }: Pick<Parts, 'options' | 'levelOf'>,
  node: NodeId
): boolean {
  return !options.isOpenNetwork && levelOf(node) >= BATCHES_LEVEL
}

/** `done` gets a yes or a no for each item. Items that are missing at the end count as no. */
export function askBatch(
  { rpcs, options, now }: Parts,
  node: NodeId,
  query: Query<Message & { type: 'probe-many' | 'write-many' }>,
  done: (flags: readonly boolean[]) => void
): void {
  const until = now() + TIMEOUT_FACTOR * options.replicaTimeoutMs
  const answered = (answer?: Message) => done(answer?.type === 'flags' ? answer.flags : [])
  rpcs.query(node, until, query, answered, false)
}
