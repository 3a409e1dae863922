// Mailboxes serialize the events of each object. Each key has a gate, a lock that admits one turn
// (the execution of an event) at a time. The other turns wait in a bounded queue.
//
// A turn that waits for other instances "steps aside" (../ordered/reads.ts): it releases the gate,
// but until it has ended, the gate admits only turns that change nothing.

import { TransitMap } from '@halley/basics'
import type { Actor, Key } from '@halley/model'

interface Gate {
  /** The turn that holds the gate. */
  inside: number | undefined
  readonly queue: number[]
  /** The turns that have stepped aside, and have not ended. Absent if there are none. */
  aside: Set<number> | undefined
  /**
   * How often the object has changed since the gate was created. A turn that read the object before
   * the last change has to read again.
   */
  changes: number
  /** Turns that are reading, waiting or inside. */
  present: number
  /**
   * The actor (replica id) of the object's last write, from which a shared commit predicts dots.
   */
  actor: Actor | undefined
}

/**
 * Holds the gate in place of a turn while a shared commit is written. The ids of turns are
 * positive.
 */
export const SHARED = 0

/**
 * Whether a turn may go ahead of those that have stepped aside.
 * @param isNext whether it is the first in the queue
 */
type MayOvertake = (turn: number, isNext: boolean, aside: ReadonlySet<number>) => boolean

export class Mailboxes {
  readonly #max: number
  readonly #mayOvertake: MayOvertake
  readonly #gates = new TransitMap<Key, Gate>()

  /** @param max events that one object may have at a time, waiting and running */
  constructor(max: number, mayOvertake: MayOvertake) {
    this.#max = max
    this.#mayOvertake = mayOvertake
  }

  /**
   * Counts an arriving turn. False if the mailbox is full.
   * @param isRead whether another instance reads this one. Reads have twice the limit, because the
   *   turns that fill the mailbox may be waiting for them
   */
  arrive(key: Key, isRead = false): boolean {
    const known = this.#gates.get(key)
    const gate = known ?? {
      inside: undefined,
      queue: [],
      aside: undefined,
      changes: 0,
      present: 0,
      actor: undefined
    }
    if (gate.present >= (isRead ? 2 : 1) * this.#max) return false
    gate.present++
    if (known === undefined) this.#gates.set(key, gate)
    return true
  }

  present(key: Key): number {
    return this.#gates.get(key)?.present ?? 0
  }

  /** The number of changes so far, to be compared with that of a later call. */
  changes(key: Key): number {
    return this.#gates.get(key)?.changes ?? 0
  }

  /**
   * Admits a turn if the gate is free. Otherwise the turn is queued, and `end` of an earlier turn
   * returns it.
   */
  enter(key: Key, turn: number): boolean {
    const gate = this.#gates.get(key) as Gate
    const { inside, aside, queue } = gate
    if (
      inside !== undefined ||
      (aside !== undefined && !this.#mayOvertake(turn, queue.length === 0, aside))
    ) {
      queue.push(turn)
      return false
    }
    gate.inside = turn
    return true
  }

  /**
   * The turn that holds the gate begins to wait for other instances. The caller must then call
   * `pass`.
   */
  stepAside(key: Key, turn: number): void {
    const gate = this.#gates.get(key) as Gate
    gate.aside ??= new Set()
    gate.aside.add(turn)
  }

  /**
   * Admits a turn that has stepped aside if the gate is free. Otherwise it is the next to be
   * admitted.
   */
  reenter(key: Key, turn: number): boolean {
    const gate = this.#gates.get(key) as Gate
    gate.inside ??= turn
    if (gate.inside !== turn) gate.queue.unshift(turn)
    return gate.inside === turn
  }

  /**
   * Ends a turn, whether it was reading, waiting or inside. Returns the turn that is admitted next,
   * if any.
   */
  end(key: Key, turn: number, changed: boolean): number | undefined {
    const gate = this.#gates.get(key) as Gate
    gate.present--
    if (changed) gate.changes++
    if (gate.aside?.delete(turn) && gate.aside.size === 0) gate.aside = undefined
    if (gate.present === 0) {
      this.#gates.delete(key)
      return undefined
    }
    return this.pass(key, turn)
  }

  /** The turn that holds the gate. */
  inside(key: Key): number | undefined {
    return this.#gates.get(key)?.inside
  }

  /** The turns that wait, in order. */
  queue(key: Key): readonly number[] {
    return this.#gates.get(key)?.queue ?? []
  }

  actor(key: Key): Actor | undefined {
    return this.#gates.get(key)?.actor
  }

  wrote(key: Key, actor: Actor): void {
    const gate = this.#gates.get(key) as Gate
    gate.actor = actor
  }

  /**
   * Gives the gate to a shared commit (shared-commit.ts). `turns` go back to the front of the
   * queue, and all waiting turns have to read the object again.
   */
  hold(key: Key, turns: readonly number[]): void {
    const gate = this.#gates.get(key) as Gate
    gate.inside = SHARED
    gate.changes++
    gate.queue.unshift(...turns)
  }

  /** Frees the gate if `turn` holds it. Returns the turn that is admitted next, if any. */
  pass(key: Key, turn: number): number | undefined {
    const gate = this.#gates.get(key)
    if (gate?.inside !== turn) return undefined
    const next =
      gate.aside === undefined ? gate.queue.shift() : this.#takePassing(gate.queue, gate.aside)
    gate.inside = next
    return next
  }

  /** Takes the first queued turn that has stepped aside, or that may overtake those that have. */
  #takePassing(queue: number[], aside: ReadonlySet<number>): number | undefined {
    const index = queue.findIndex(
      (turn, at) => aside.has(turn) || this.#mayOvertake(turn, at === 0, aside)
    )
    return index < 0 ? undefined : queue.splice(index, 1)[0]
  }
}
