// The part of a simulated disk that holds the Raft logs and states of ordered objects: a sorted map of what is durable.
import type { OrderChange, OrderDisk } from '@halley/request-path'

export class OrderMap implements OrderDisk {
  readonly #values = new Map<string, Uint8Array>()
  readonly #keys: string[] = []

  read(key: string): Uint8Array | undefined {
    return this.#values.get(key)
  }

  *scan({
    after,
    before,
    reverse
  }: Parameters<OrderDisk['scan']>[0]): Iterable<readonly [string, Uint8Array]> {
    const step = (key: string): string | undefined => (reverse ? this.#previous(key) : this.#next(key))
    for (
      let key = step(reverse ? before : after);
      key !== undefined && key > after && key < before;
      key = step(key)
    )
      yield [key, this.#values.get(key) as Uint8Array]
  }

  apply(changes: Iterable<OrderChange>): void {
    for (const [key, value] of changes) {
      if (value === null) {
        if (this.#values.delete(key)) this.#keys.splice(this.#countUpTo(key) - 1, 1)
        continue
      }
      if (!this.#values.has(key)) this.#keys.splice(this.#countUpTo(key), 0, key)
      this.#values.set(key, value)
    }
  }

  /** Gives one of the values a wrong checksum. */
  damage(which: number): void {
    const key = this.#keys[which % this.#keys.length]
    if (key !== undefined) this.#values.set(key, new Uint8Array(0))
  }

  copy(): OrderMap {
    const copy = new OrderMap()
    copy.apply(this.#values)
    return copy
  }

  #next(key: string): string | undefined {
    return this.#keys[this.#countUpTo(key)]
  }

  #previous(key: string): string | undefined {
    return this.#keys[this.#countUpTo(key) - (this.#values.has(key) ? 2 : 1)]
  }

  /** The number of keys up to and including this one. */
  #countUpTo(key: string): number {
    let [low, high] = [0, this.#keys.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if ((this.#keys[middle] as string) <= key) low = middle + 1
      else high = middle
    }
    return low
  }
}
