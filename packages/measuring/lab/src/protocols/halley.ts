// Kademlia with the lookup that Halley's nodes run (membership/src/overlay/lookup.ts), for the setting `overlay.halley`. A node fills its
// first table only when it needs it, so a million nodes fit in memory.
import { BUCKET_CONTACTS, EXACT, LATE_AFTER, Lookup as Paths, WARY_MS } from '@halley/membership'
import type { Ids } from '../overlay/ids.ts'
import { Kademlia } from './kademlia.ts'
import type { Lookup } from './peer.ts'

export class Halley extends Kademlia {
  /** Until the table is filled: the nodes to fill it from. */
  #all: Ids | undefined
  #waryUntil = Number.NEGATIVE_INFINITY

  override fill(all: Ids): void {
    this.#all = all
  }

  override closest(key: number, count: number): number[] {
    this.#fillNow()
    return super.closest(key, count)
  }

  override onContact(id: number): void {
    this.#fillNow()
    super.onContact(id)
  }

  /** A refresh is a walk on one path, which ends when its bucket has enough contacts. */
  override route(lookup: Lookup): void {
    const { k, paths, perRange, replicas, timeout } = this.settings.overlay
    const { key, via, purpose } = lookup
    const isWalk = purpose === 'refresh'
    const core = new Paths<number>({
      seeds: [...this.closest(key, k), ...(via === undefined ? [] : [via])],
      self: this.id,
      distanceOf: (id) => this.distance(key, id),
      acquaintanceOf: () => undefined,
      width: isWalk ? BUCKET_CONTACTS : purpose === 'join' ? k : Math.max(replicas, Math.ceil(EXACT * k)),
      paths: isWalk ? 1 : paths,
      k,
      isWary: this.now < this.#waryUntil
    })
    const advance = (): void => {
      if (!lookup.isRunning) return
      if (isWalk && this.bucket(key).length >= BUCKET_CONTACTS) return lookup.end()
      const toAsk = core.next()
      if (core.hasMetLiars) this.#waryUntil = this.now + WARY_MS
      if (core.isOver) return lookup.end(this.#resultOf(key, core.respondents))
      for (const id of toAsk) {
        this.ask(id, {
          lookup,
          run: (other) => other.answer(lookup),
          reply: (named) => {
            core.answered(id, named, true, perRange > 0 ? this.network.rangeOf(id) : undefined)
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
