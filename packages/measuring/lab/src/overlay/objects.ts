// The objects of a workload in the overlay simulation: which nodes hold each one, permanently or in
// their caches.
import type { Prng } from '@halley/basics'
import type { Phase } from '../experiment/settings.ts'
import type { Host } from './host.ts'
import { brief } from './ids.ts'
import { SPACE } from './space.ts'

export interface StoredObject {
  readonly key: number
  holders: Host[]
  /** The nodes that have a cached copy, each with the time at which it expires. */
  readonly cached: Map<Host, number>
}

/** The simulation's current time and phase. */
type Clock = Readonly<{ now: number; phase: Phase }>

export class Objects {
  /** The most popular first. */
  readonly all: readonly StoredObject[]
  readonly #clock: Clock
  readonly #byKey: ReadonlyMap<number, StoredObject>
  /** The objects that each node holds permanently. */
  readonly #held = new Map<Host, Set<StoredObject>>()

  constructor(count: number, random: Prng, clock: Clock) {
    this.#clock = clock
    this.all = Array.from({ length: count }, () => ({
      key: random.below(SPACE),
      holders: [],
      cached: new Map()
    }))
    this.#byKey = new Map(this.all.map((object) => [object.key, object]))
  }

  find(key: number): StoredObject | undefined {
    return this.#byKey.get(key)
  }

  withKey(key: number): StoredObject {
    const object = this.find(key)
    if (object !== undefined) return object
    throw new RangeError(
      `no object has the key ${brief(key)}: workload.objects makes them, and network.keys lists them`
    )
  }

  has({ holders, cached }: StoredObject, host: Host): boolean {
    return (
      holders.includes(host) || (cached.get(host) ?? Number.NEGATIVE_INFINITY) > this.#clock.now
    )
  }

  heldBy(host: Host): StoredObject[] {
    return [...(this.#held.get(host) ?? [])]
  }

  /** Adds holders, and forgets those that will not return. */
  store(object: StoredObject, hosts: readonly Host[]): void {
    const keepsIdentity = this.#clock.phase.churn.identity === 'same'
    const holders = new Set(object.holders.filter((host) => keepsIdentity || host.isOnline))
    for (const host of hosts) {
      holders.add(host)
      this.#held.set(host, (this.#held.get(host) ?? new Set()).add(object))
    }
    object.holders = [...holders]
  }

  cache(object: StoredObject, host: Host, lifetime: number): void {
    object.cached.set(host, this.#clock.now + lifetime)
  }

  /** Forgets the objects of a host that has left for good. */
  drop(host: Host): void {
    this.#held.delete(host)
  }
}
