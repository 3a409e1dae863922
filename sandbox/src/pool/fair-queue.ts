// The queue in front of the sandbox's workers. It is bounded, and fair between keys, which usually
// stand for objects. Each key has its own FIFO queue (a line), and the lines are served
// round-robin. So a key with many jobs delays only itself.
//
//   round   lines that still have their turn in this round
//   next    lines that had their turn; an empty one keeps its position until its next turn
//
// A new key joins the current round, ahead of any flooding key that was already served. A round
// admits a limited number of new keys, so an endless stream of them cannot starve the other lines.
import { Fifo } from './fifo.ts'

interface Line<T> {
  readonly key: string
  readonly items: Fifo<T>
}

export class FairQueue<T> {
  readonly #lines = new Map<string, Line<T>>()
  #round = new Fifo<Line<T>>()
  #next = new Fifo<Line<T>>()
  #newcomers = 0
  #size = 0
  readonly #max: number
  readonly #maxPerKey: number

  constructor(max: number, maxPerKey: number) {
    this.#max = max
    this.#maxPerKey = maxPerKey
  }

  get size(): number {
    return this.#size
  }

  /**
   * Returns false, and does nothing, if the queue or the key's line is full.
   *
   * @param ignoreBounds ignores the bounds, for items whose number is limited elsewhere
   */
  push(key: string, item: T, ignoreBounds = false): boolean {
    if (this.#size >= this.#max && !ignoreBounds) return false
    const line = this.#line(key)
    if (line.items.length >= this.#maxPerKey && !ignoreBounds) return false
    line.items.push(item)
    this.#size++
    return true
  }

  /** Puts back what was taken, at the front of its key's line, regardless of the bounds. */
  unshift(key: string, item: T): void {
    this.#line(key).items.unshift(item)
    this.#size++
  }

  shift(): T | undefined {
    while (this.#size > 0) {
      const line = this.#turn()
      const item = line.items.shift()
      if (item === undefined) {
        this.#lines.delete(line.key)
        continue
      }
      this.#size--
      if (this.#size === 0) this.#clear()
      else this.#next.push(line)
      return item
    }
    return undefined
  }

  /** Empties the queue; each key's items are in order. */
  drain(): T[] {
    const items = [...this.#lines.values()].flatMap((line) => line.items.drain())
    this.#clear()
    return items
  }

  /** The key's line. If it has none, a new one joins the current round or the next. */
  #line(key: string): Line<T> {
    const known = this.#lines.get(key)
    if (known !== undefined) return known
    const line = { key, items: new Fifo<T>() }
    this.#lines.set(key, line)
    if (this.#newcomers < NEWCOMERS) {
      this.#newcomers++
      this.#round.push(line)
    } else this.#next.push(line)
    return line
  }

  /**
   * Removes the line whose turn it is from the round. Begins the next round if this one is over.
   */
  #turn(): Line<T> {
    if (this.#round.length === 0) {
      const over = this.#round
      this.#round = this.#next
      this.#next = over
      this.#newcomers = 0
    }
    return this.#round.shift()!
  }

  #clear(): void {
    this.#lines.clear()
    this.#round = new Fifo()
    this.#next = new Fifo()
    this.#newcomers = 0
    this.#size = 0
  }
}

/** New keys admitted per round. */
const NEWCOMERS = 256
