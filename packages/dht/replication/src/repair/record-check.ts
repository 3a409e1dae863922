// The scrubber: reads each stored copy periodically, because disk corruption is found only by
// reading, and a copy may go unread for years. A damaged copy is handled as if a request had found
// it: it is replaced by an empty one, which anti-entropy fills (replica.ts, `disown`).
//
// The copies are read one at a time, spread evenly over `checkEveryMs`, and later while there are
// many requests. The scrub goes round the key space cell by cell. It begins at a random cell, so a
// node that is often restarted still reads all of its copies.
import type { Deadline, Millis } from '@halley/basics'
import { type Key, regionOf } from '@halley/model'
import type { Listing } from '../effects.ts'
import type { BackgroundParts } from '../parts.ts'

/** A cell is one of 4,096 equal parts of the key space. */
const CELL_BITS = 12
const CELLS = 2 ** CELL_BITS
/** Keys of one page of a listing, which is all that the check keeps in memory. */
const PAGE_KEYS = 64
/** The longest time between two copies. A node may be empty when it starts, and soon have many. */
const LONGEST_PAUSE_MS = 3_600_000

export class RecordCheck {
  readonly #init: BackgroundParts
  #cell: number
  /** What is left of the cell. */
  readonly #listings: Listing[] = []
  #keys: Key[] = []
  /** When the next copy is due. Undefined until the index has been read. */
  #dueAt: Millis | undefined
  #isReading = false
  #waitsForThrottle = false

  constructor(init: BackgroundParts) {
    this.#init = init
    this.#cell = init.prng.below(CELLS)
  }

  /** The index has been read, so it is known what is stored here. */
  indexRead(): void {
    this.#dueAt = this.#nextDueAt()
  }

  deadline(): Deadline | undefined {
    if (this.#dueAt === undefined || this.#isReading || this.#waitsForThrottle) return undefined
    return { at: this.#dueAt, reason: 'read the next copy to find damage' }
  }

  /** Reads the next copy if it is due. To be called again when the throttle opens. */
  advance(): void {
    const { now, throttle } = this.#init
    if (this.#dueAt === undefined || this.#isReading || now() < this.#dueAt) return
    this.#waitsForThrottle = !throttle.begin()
    if (this.#waitsForThrottle) return
    this.#isReading = true
    if (this.#keys.length > 0) this.#read()
    else this.#list()
  }

  #nextDueAt(): Millis {
    const { now, trees, options } = this.#init
    const copies = trees.nValues.reduce(
      (sum, n) => sum + trees.tree(n).sum(regionOf(0, 0)).count,
      0
    )
    return now() + Math.min(LONGEST_PAUSE_MS, Math.ceil(options.checkEveryMs / Math.max(1, copies)))
  }

  #list(): void {
    if (this.#listings.length === 0) this.#findCell()
    const listing = this.#listings.shift()
    if (listing === undefined) return this.#done()
    this.#init.listings.ask(listing, ({ keys, more }) => {
      this.#keys = keys.map(({ key }) => key)
      if (more !== undefined) this.#listings.unshift({ ...listing, after: more })
      this.#read()
    })
  }

  /** Advances to the next cell with copies. */
  #findCell(): void {
    const { trees } = this.#init
    const { nValues } = trees
    for (let passed = 0; passed < CELLS && this.#listings.length === 0; passed++) {
      this.#cell = (this.#cell + 1) % CELLS
      const region = regionOf(this.#cell, CELL_BITS)
      for (const n of nValues)
        if (trees.tree(n).sum(region).count > 0)
          this.#listings.push({ n, regions: [region], max: PAGE_KEYS })
    }
  }

  #read(): void {
    const key = this.#keys.shift()
    if (key === undefined) return this.#done()
    const done = (): void => {
      this.#init.counts.add('copiesChecked')
      this.#done()
    }
    this.#init.replica.read(key, { onCopy: done, refused: done }, true)
  }

  #done(): void {
    this.#isReading = false
    this.#dueAt = this.#nextDueAt()
    this.#init.throttle.ended()
  }
}
