// The requests of the overlay simulation: the puts that store the objects, and the lookups and gets of each phase.
import { nextArrival } from '../arrivals.ts'
import { createPopularity } from '../popularity.ts'
import type { Objects, StoredObject } from './objects.ts'
import type { Routing } from './routing.ts'
import { SPACE } from './space.ts'
import type { Host, World } from './world.ts'

/** The interval between the initial puts, and the pause after them. */
const PUT_GAP_MS = 10
const PAUSE_MS = 60_000

/** A lookup recorded from a real node, used instead of random ones to validate the model. */
export interface RecordedRequest {
  /** The number of the node. */
  readonly from: number
  readonly key: number
}

export class Workload {
  /** When the first object is stored. All are stored at negative times, because the first phase begins at 0. */
  readonly beginsAt: number
  readonly #world: World
  readonly #objects: readonly StoredObject[]
  readonly #routing: Routing
  readonly #recorded: RecordedRequest | undefined
  /** Maps a random number from 0 to 1 to the object that is requested. */
  #choose: (share: number) => number = () => 0
  #phaseBeganAt = 0
  /** The requests of this phase so far. */
  #issued = 0

  constructor(world: World, { all }: Objects, routing: Routing, recorded?: RecordedRequest) {
    this.#world = world
    this.#objects = all
    this.#routing = routing
    this.#recorded = recorded
    this.beginsAt = all.length === 0 ? 0 : -(all.length * PUT_GAP_MS + PAUSE_MS)
  }

  storeObjects(): void {
    for (const [at, object] of this.#objects.entries())
      this.#world.at(at * PUT_GAP_MS + this.beginsAt, () => this.#put(object))
  }

  beginPhase(): void {
    this.#phaseBeganAt = this.#world.now
    this.#issued = 0
    this.#choose = createPopularity(this.#objects.length, this.#world.phase.workload.popularity)
    this.#planRequest()
  }

  #planRequest(): void {
    const { now, phase, online, random } = this.#world
    const at = nextArrival(
      phase,
      { beganAt: this.#phaseBeganAt, now, issued: this.#issued },
      online.length,
      random.work
    )
    if (at !== undefined) this.#world.at(at, () => this.#request())
  }

  #request(): void {
    const { random, phase, members, hosts } = this.#world
    this.#issued++
    this.#planRequest()
    if (this.#recorded !== undefined)
      return this.#routing.start(
        hosts[this.#recorded.from] as Host,
        this.#recorded.key,
        { purpose: 'lookup' },
        undefined,
        true
      )
    // Always draw the same random numbers, regardless of who is online, so that all variants get the same keys.
    const [who, where] = [random.work.next(), random.work.next()]
    const from = this.#honestNode(who)
    if (from === undefined) return
    const object = this.#objects[this.#choose(where)]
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
