// The part of a simulated disk that holds the Raft logs and states of ordered objects: a sorted map
// of what is durable.

import { SortedMap } from '@halley/basics'
import type { Span } from '@halley/model'
import type { OrderChange, OrderDisk } from '@halley/node/cores'

/** Most scans end early, so they fetch this many keys at a time. */
const CHUNK = 16

export class SimulatedOrderDisk implements OrderDisk {
  #values = new SortedMap<Uint8Array>()

  read(key: string): Uint8Array | undefined {
    return this.#values.get(key)
  }

  *scan(span: Span): Iterable<readonly [string, Uint8Array]> {
    const rest = { ...span }
    for (
      let keys = this.#values.keys(rest, CHUNK);
      keys.length > 0;
      keys = this.#values.keys(rest, CHUNK)
    )
      for (const key of keys) {
        rest[span.reverse ? 'before' : 'after'] = key
        yield [key, this.#values.get(key) as Uint8Array]
      }
  }

  apply(changes: Iterable<OrderChange>): void {
    for (const [key, value] of changes)
      if (value === null) this.#values.delete(key)
      else this.#values.set(key, value)
  }

  /**
   * Damages one of the values. It becomes empty, which is how a value with a wrong checksum is
   * read.
   */
  damage(which: number): void {
    // The key `E` is never damaged. It is the spare copy of `F`, the record that the groups exist
    // (ordered/order/src/disk/layout.ts). Only a backup could help a lone node that has lost both.
    const keys = this.#values.keys({}).filter((key) => key !== 'E')
    const key = keys[which % keys.length]
    if (key !== undefined) this.#values.set(key, new Uint8Array(0))
  }

  copy(): SimulatedOrderDisk {
    const copy = new SimulatedOrderDisk()
    copy.#values = this.#values.copy()
    return copy
  }
}
