// The requests of the overlay simulation: the puts that store the objects, and the lookups and gets of each phase.
import { createDemand, type Demand } from '../demand.ts'
import type { Host } from './host.ts'
import type { StoredObject } from './objects.ts'
import type { Routing } from './routing.ts'
import { SPACE } from './space.ts'
import type { World } from './world.ts'

/** The interval between the initial puts, and the pause after them. */
const PUT_GAP_MS = 10
const PAUSE_MS = 60_000

export class Workload {
  /** When the first object is stored. All are stored at negative times, because the first phase begins at 0. */
  readonly beginsAt: number
  readonly #world: World
  readonly #routing: Routing

  constructor(world: World, routing: Routing) {
    const { all } = world.objects
    this.#world = world
    this.#routing = routing
    this.beginsAt = all.length === 0 ? 0 : -(all.length * PUT_GAP_MS + PAUSE_MS)
  }

  storeObjects(): void {
    for (const [at, object] of this.#world.objects.all.entries())
      this.#world.at(at * PUT_GAP_MS + this.beginsAt, () => this.#put(object))
  }

  beginPhase(): void {
    const { phase, now, objects, random } = this.#world
    this.#planRequest(createDemand(phase, now, objects.all.length, random.work))
  }

  #planRequest(demand: Demand): void {
    const at = demand.nextAt(this.#world.now, this.#world.online.length)
    if (at !== undefined) this.#world.at(at, () => this.#request(demand))
  }

  #request(demand: Demand): void {
    const { random, phase, members, objects } = this.#world
    this.#planRequest(demand)
    // Always draw the same random numbers, regardless of who is online, so that all variants get the same keys.
    const [who, where] = [random.work.next(), random.work.next()]
    const from = this.#honestNode(who)
    if (from === undefined) return
    const object = objects.all[demand.objectFor(where)]
    const node = phase.workload.targets === 'nodes' ? members.at(Math.floor(where * members.size)) : undefined
    const key = node ?? object?.key ?? Math.floor(where * SPACE)
    const purpose = object === undefined ? 'lookup' : 'get'
    this.#routing.start(from, key, { purpose }, object, phase.measured)
  }

  #put(object: StoredObject): void {
    const { now, phase, random } = this.#world
    const { republish } = phase.workload
    // The first republish is at a random time, so that objects are not all republished at once.
    if (republish > 0)
      this.#world.at(now < 0 ? republish * random.objects.next() : now + republish, () => this.#put(object))
    const from = this.#honestNode(random.objects.next())
    if (from !== undefined) this.#routing.start(from, object.key, { purpose: 'put' }, object)
  }

  /** An honest node that has joined the overlay. @param share a random number from 0 to 1 */
  #honestNode(share: number): Host | undefined {
    const { online } = this.#world
    const begin = Math.floor(share * online.length)
    for (let step = 0; step < online.length; step++) {
      const host = online[(begin + step) % online.length] as Host
      if (!host.isAdversary && host.hasJoined) return host
    }
    return undefined
  }
}
