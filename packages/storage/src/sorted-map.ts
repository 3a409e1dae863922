// A map ordered by byte keys, as in a database. It holds the data of the in-memory storage, and the log's changes that are not in the
// database yet.
import type { Span } from './engine.ts'

/** A key as text with one character for each byte. The order of such texts is the order of the bytes. */
export function toText(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString('latin1')
}

/** The keys are given as text; see `toText`. */
export class SortedMap<V> {
  readonly #values = new Map<string, V>()
  /** All keys in order. Undefined after a key was added or deleted, until the order is needed again. */
  #sorted: string[] | undefined

  get size(): number {
    return this.#values.size
  }

  get(key: string): V | undefined {
    return this.#values.get(key)
  }

  set(key: string, value: V): void {
    if (!this.#values.has(key)) this.#sorted = undefined
    this.#values.set(key, value)
  }

  delete(key: string): void {
    if (this.#values.delete(key)) this.#sorted = undefined
  }

  /** Another map with the same values. */
  copy(): SortedMap<V> {
    const copied = new SortedMap<V>()
    for (const [key, value] of this.#values) copied.set(key, value)
    return copied
  }

  /** The first `max` keys within the span, in order. */
  keys({ after, before }: Span, max = Number.POSITIVE_INFINITY): string[] {
    this.#sorted ??= [...this.#values.keys()].sort()
    const from = after === undefined ? 0 : firstAbove(this.#sorted, toText(after), true)
    const to = before === undefined ? this.#sorted.length : firstAbove(this.#sorted, toText(before), false)
    return this.#sorted.slice(from, Math.min(to, from + max))
  }
}

/** The index of the first text that is greater than `text`; or, if not strict, greater or equal. */
function firstAbove(sorted: readonly string[], text: string, isStrict: boolean): number {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    const found = sorted[middle]!
    if (found > text || (!isStrict && found === text)) high = middle
    else low = middle + 1
  }
  return low
}
