// Mailboxes serialize the events of each object. Each key has a gate, a lock that admits one turn (the execution of an event) at a time.
// The other turns wait in a bounded queue.
import { type Key, TransitMap } from '@halley/model'

interface Gate {
  /** The turn that holds the gate. */
  inside?: number
  readonly queue: number[]
  /** How often the object has changed since the gate was created. A turn that read the object before the last change has to read again. */
  changes: number
  /** Turns that are reading, waiting or inside. */
  present: number
}

export class Mailboxes {
  readonly #max: number
  readonly #gates = new TransitMap<Key, Gate>()

  /** @param max events that one object may have at a time, waiting and running */
  constructor(max: number) {
    this.#max = max
  }

  /** A turn arrives. False if the mailbox is full. */
  arrive(key: Key): boolean {
    const gate = this.#gates.get(key) ?? { queue: [], changes: 0, present: 0 }
    if (gate.present >= this.#max) return false
    gate.present++
    this.#gates.set(key, gate)
    return true
  }

  isIdle(key: Key): boolean {
    return !this.#gates.has(key)
  }

  /** The number of changes so far, to be compared with that of a later call. */
  changes(key: Key): number {
    return this.#gates.get(key)?.changes ?? 0
  }

  /** Admits a turn if the gate is free. Otherwise the turn is queued, and `end` of an earlier turn returns it. */
  enter(key: Key, turn: number): boolean {
    const gate = this.#gates.get(key) as Gate
    if (gate.inside !== undefined) {
      gate.queue.push(turn)
      return false
    }
    gate.inside = turn
    return true
  }

  /** Ends a turn, whether it was reading, waiting or inside. Returns the turn that is admitted next, if any. */
  end(key: Key, turn: number, changed: boolean): number | undefined {
    const gate = this.#gates.get(key) as Gate
    gate.present--
    if (changed) gate.changes++
    if (gate.present === 0) {
      this.#gates.delete(key)
      return undefined
    }
    if (gate.inside !== turn) return undefined
    const next = gate.queue.shift()
    if (next === undefined) delete gate.inside
    else gate.inside = next
    return next
  }
}
