// Knows where in the index there are expired values to shrink or tombstones to purge (endings.ts),
// so that a sweep (sweep.ts) reads only those parts, and none if nothing is due.
//
// The key space is divided into 65,536 cells. For each cell the calendar has the earliest time at
// which one of its copies is due. That takes at most 3 MB, however many keys there are. A copy that
// changes leaves its former time behind, which only causes a needless look at its cell.

import type { Millis } from '@halley/basics'
import { type Bits64, type IndexMark, type Region, regionOf } from '@halley/model'
import { shrinkDelayMs } from './endings.ts'

const CELL_BITS = 16

type Times = Pick<IndexMark, 'n' | 'goneAt' | 'shrinkAt'>

export class Calendar {
  readonly #graceMs: Millis
  /** By N and cell. The times are in seconds, as in the index. */
  readonly #due = new Map<number, Map<Region, number>>()

  constructor(graceMs: Millis) {
    this.#graceMs = graceMs
  }

  get isEmpty(): boolean {
    return this.#due.values().every(({ size }) => size === 0)
  }

  /** When the copy can shrink. Infinity if never. */
  shrinksAt({ goneAt, shrinkAt = goneAt }: Times): Millis {
    return after(shrinkAt, shrinkDelayMs(this.#graceMs))
  }

  /** When the copy can be purged. Infinity if never. */
  purgedAt({ goneAt }: Times): Millis {
    return after(goneAt, this.#graceMs)
  }

  dueAt(times: Times): Millis {
    return Math.min(this.shrinksAt(times), this.purgedAt(times))
  }

  add(position: Bits64, times: Times): void {
    const due = Math.floor(this.dueAt(times) / 1_000)
    if (due === Number.POSITIVE_INFINITY) return
    const cells = this.#due.getOrInsertComputed(times.n, () => new Map())
    const cell = regionOf(position.high >>> (32 - CELL_BITS), CELL_BITS)
    cells.set(cell, Math.min(cells.get(cell) ?? due, due))
  }

  /**
   * Removes the cells that are due, and returns them in order. The caller adds each copy in them
   * again, unless it has ended that copy.
   */
  takeDue(time: Millis): { readonly n: number; readonly cells: Uint32Array }[] {
    return [...this.#due].map(([n, cells]) => {
      const taken: Region[] = []
      for (const [cell, due] of cells) if (due * 1_000 <= time) taken.push(cell)
      for (const cell of taken) cells.delete(cell)
      return { n, cells: Uint32Array.from(taken).sort() }
    })
  }
}

/** A time of the index plus a delay. The index has whole seconds, and 0 for never. */
function after(seconds: number, ms: Millis): Millis {
  return seconds === 0 ? Number.POSITIVE_INFINITY : seconds * 1_000 + ms
}
