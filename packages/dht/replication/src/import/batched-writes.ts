// Sends the copies of an import to each node in one `write-many`, which is answered when all of
// them are durable or refused. A quorum write (../coordinate/writes.ts) uses this in place of
// `RemoteCopies.write`, so its hints and fallbacks follow the same rules as for a single key.
import type { Millis } from '@halley/basics'
import type { NodeId } from '@halley/model'
import type { Parts } from '../parts.ts'
import type { RemoteWriter, SentCopy } from '../rpc.ts'
import { askBatch, inBatches, takesBatches } from './batches.ts'

interface Write extends SentCopy {
  readonly copy: SentCopy
  readonly writer: RemoteWriter
}

export class BatchedWrites {
  readonly #parts: Parts
  readonly #gathered = new Map<NodeId, Write[]>()

  /** @param parts their `remote` sends the copies for a node that takes no batches */
  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** The copy leaves at the next `flush`. */
  write(to: NodeId, copy: SentCopy, until: Millis, writer: RemoteWriter): void {
    if (!takesBatches(this.#parts, to)) return this.#parts.remote.write(to, copy, until, writer)
    this.#gathered.getOrInsert(to, []).push({ key: copy.key, record: copy.record, copy, writer })
  }

  flush(): void {
    if (this.#gathered.size === 0) return
    for (const [node, writes] of this.#gathered)
      for (const batch of inBatches(writes)) this.#send(node, batch)
    this.#gathered.clear()
  }

  #send(node: NodeId, batch: readonly Write[]): void {
    const copies = batch.map(({ copy }) => copy)
    askBatch(this.#parts, node, { type: 'write-many', copies }, (areStored) => {
      for (const [at, { writer }] of batch.entries()) {
        if (areStored[at]) writer.stored()
        else writer.failed()
      }
    })
  }
}
