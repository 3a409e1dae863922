// Derives the random seed of each event (turn). A handler may learn its own seed, which must tell
// it nothing about any other. So the seeds are slices of a hash of the node's secret. One hash
// serves 32 turns.
import { createHash } from 'node:crypto'

const SEED_DIGITS = 64
const SEEDS_PER_HASH = 32

export class Seeds {
  readonly #secret: string
  /** The latest two outputs, since turns decide only roughly in the order of their ids. */
  readonly #blocks: { readonly number: number; readonly digits: string }[] = []

  constructor(secret: string) {
    this.#secret = secret
  }

  /** The turn's seed, in hexadecimal digits. */
  of(turn: number): string {
    const number = Math.floor(turn / SEEDS_PER_HASH)
    let block = this.#blocks[number % 2]
    if (block?.number !== number) {
      const hash = createHash('shake256', { outputLength: (SEEDS_PER_HASH * SEED_DIGITS) / 2 })
      block = { number, digits: hash.update(`${this.#secret}/${number}`).digest('hex') }
      this.#blocks[number % 2] = block
    }
    const start = (turn % SEEDS_PER_HASH) * SEED_DIGITS
    return block.digits.slice(start, start + SEED_DIGITS)
  }
}
