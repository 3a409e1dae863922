// Kademlia with the lookup that Halley's nodes run (membership/src/overlay/lookup.ts), for the
// setting `overlay.halley`. A node fills its first table only when it needs it, so a million nodes
// fit in memory.
//
// Halley's lookup, called `core` here, decides whom to ask. This file sends the requests, and tells
// the core which nodes have answered, are late or have failed. To detect lying nodes, the core also
// probes beyond the k nearest.
import { BUCKET_CONTACTS, EXACT, LATE_AFTER, Lookup as Paths, Wariness } from '@halley/membership'
import type { Ids } from '../overlay/ids.ts'
import { Kademlia } from './kademlia.ts'
import type { Lookup } from './peer.ts'

export class Halley extends Kademlia {
  /** Until the table is filled: the nodes to fill it from. */
  #all: Ids | undefined
  /** Halley's record of whether recent lookups have met lying nodes. */
  readonly #wariness = new Wariness()
  /** Whether the node is one of the initial ones, and `#makeUpJoin` has yet to run for it. */
  #lacksJoin = false

  get isFilled(): boolean {
    return this.#all === undefined
  }

  override fill(all: Ids): void {
    this.#all = all
    this.#lacksJoin = true
  }

  override closest(key: number, count: number): number[] {
    this.#fillNow()
    return super.closest(key, count)
  }

  override onContact(id: number): void {
    this.#fillNow()
    super.onContact(id)
  }

  /**
   * Runs Halley's lookup. A refresh uses only one path, and ends when its bucket has enough
   * contacts.
   */
  override route(lookup: Lookup): void {
    const { k, paths, replicas, timeout } = this.settings.overlay
    const { key, via, purpose } = lookup
    const isRefresh = purpose === 'refresh'
    if (this.#lacksJoin) this.#makeUpJoin(lookup)
    // How many of the nearest nodes have to answer: k for a join, and otherwise the share EXACT of
    // k, but at least one for each replica.
    const width = purpose === 'join' ? k : Math.max(replicas, Math.ceil(EXACT * k))
    const core = isRefresh
      ? this.#begin(key, BUCKET_CONTACTS, 1, via)
      : this.#begin(key, width, paths, via)
    const advance = (): void => {
      if (!lookup.isRunning) return
      if (isRefresh && this.bucket(key).length >= BUCKET_CONTACTS) return lookup.end()
      const toAsk = core.next()
      this.#wariness.note(core, this.now)
      if (core.isOver) return lookup.end(this.#resultOf(key, core.respondents))
      for (const id of toAsk) {
        this.ask(id, {
          lookup,
          run: (other) => other.answer(lookup),
          reply: (named) => {
            core.answered(id, named, true, this.#rangeOf(id))
            advance()
          },
          timeout: () => {
            core.failed(id)
            advance()
          }
        })
        if ('ms' in timeout)
          this.after(LATE_AFTER * timeout.ms, () => {
            core.late(id)
            advance()
          })
      }
    }
    advance()
  }

  #begin(key: number, width: number, paths: number, via?: number): Paths<number> {
    const { k } = this.settings.overlay
    return new Paths<number>({
      seeds: [...this.closest(key, k), ...(via === undefined ? [] : [via])],
      self: this.id,
      distanceOf: (id) => this.distance(key, id),
      acquaintanceOf: () => undefined,
      width,
      paths,
      k,
      farProbes: this.#wariness.farProbes(this.now)
    })
  }

  /**
   * Simulates the lookup of the node's join, without time or messages, so that the node has met as
   * many liars as one that really joined.
   */
  #makeUpJoin(first: Lookup): void {
    const { k, paths } = this.settings.overlay
    const core = this.#begin(this.id, k, paths)
    const request = { key: this.id, returned: first.returned } as Lookup
    while (!core.isOver)
      for (const id of core.next()) {
        const other = this.network.isOnline(id) ? this.network.peer(id) : undefined
        if (other === undefined) core.failed(id)
        else core.answered(id, other.answer(request), true, this.#rangeOf(id))
      }
    this.#wariness.note(core, this.now)
    this.#lacksJoin = false
  }

  #rangeOf(id: number): number | undefined {
    return this.settings.overlay.perRange > 0 ? this.network.rangeOf(id) : undefined
  }

  /** As for the other protocols, a lookup is judged by the honest nodes that it has reached. */
  #resultOf(key: number, respondents: readonly number[]): number[] {
    return [this.id, ...respondents]
      .filter((id) => !this.network.adversaries.has(id))
      .sort((a, b) => this.distance(key, a) - this.distance(key, b))
      .slice(0, this.settings.overlay.replicas)
  }

  #fillNow(): void {
    const all = this.#all
    this.#all = undefined
    if (all !== undefined) super.fill(all)
  }
}
