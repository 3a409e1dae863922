// Divides a limited number of slots, such as connections or places in the roster, so that no peer
// and no IP address can take all of them. Each slot is charged to its "holders": a peer, an
// address, or both.
//
// A holder gets another slot only while it holds less than a multiple of what is still free (a
// dynamic threshold, as in the packet buffers of switches). So one peer gets at most two thirds,
// one address four fifths, and the next holder the same fraction of the rest. Fixed quotas would
// have to be small, and would turn away the many honest nodes behind one router or on one machine.
//
// Peer ids are free to create, so the address is what stops an attacker. The peer's share protects
// others at the same address.
import { CountMap } from '@halley/basics'

const MULTIPLES = { peer: 2, address: 4 } as const

/** Who is charged for a slot. */
export type Holder = `${keyof typeof MULTIPLES} ${string}`

/** Stands for all peers whose address is not known. */
export const NO_SOURCE: Holder = 'address unknown'

export class Shares {
  readonly #capacity: number
  readonly #held = new CountMap<Holder>()
  #taken = 0

  constructor(capacity: number) {
    this.#capacity = capacity
  }

  get taken(): number {
    return this.#taken
  }

  hasRoomFor(holders: readonly Holder[]): boolean {
    const free = this.#capacity - this.#taken
    const multipleOf = (holder: Holder): number =>
      MULTIPLES[holder.startsWith('peer') ? 'peer' : 'address']
    return free > 0 && holders.every((holder) => this.#held.of(holder) < multipleOf(holder) * free)
  }

  /**
   * Charges a slot to each of the holders, room or not. Returns a function that frees it, which is
   * idempotent.
   */
  take(holders: readonly Holder[]): () => void {
    let isFree = false
    this.#count(holders, 1)
    return () => {
      if (!isFree) this.#count(holders, -1)
      isFree = true
    }
  }

  /** Like `take`, but undefined if there is no room. */
  tryTake(holders: readonly Holder[]): (() => void) | undefined {
    return this.hasRoomFor(holders) ? this.take(holders) : undefined
  }

  #count(holders: readonly Holder[], change: 1 | -1): void {
    this.#taken += change
    for (const holder of new Set(holders)) this.#held.add(holder, change)
  }
}
