// The requests of the overlay simulation: the puts that store the objects, and the lookups and gets
// of each phase.
import { createDemand } from '../demand.ts'
import type { Host } from './host.ts'
import type { StoredObject } from './objects.ts'
import type { Routing } from './routing.ts'
import { SPACE } from './space.ts'
import type { World } from './world.ts'

/** The interval between the initial puts, and the pause after them. */
const PUT_GAP_MS = 10
const PAUSE_MS = 60_000

/**
 * When the first object is stored. All are stored at negative times, because the first phase begins
 * at 0.
 */
export function firstPutAt({ objects }: World): number {
  return objects.all.length === 0 ? 0 : -(objects.all.length * PUT_GAP_MS + PAUSE_MS)
}

export function storeObjects(world: World, routing: Routing): void {
  const put = (object: StoredObject): void => {
    const { now, phase, random } = world
    const { republish } = phase.workload
    // The first republish is at a random time, so that objects are not all republished at once.
    if (republish > 0)
      world.at(now < 0 ? republish * random.objects.next() : now + republish, () => put(object))
    const from = honestNode(world, random.objects.next())
    if (from !== undefined) routing.start(from, object.key, { purpose: 'put' }, object)
  }
  for (const [at, object] of world.objects.all.entries())
    world.at(at * PUT_GAP_MS + firstPutAt(world), () => put(object))
}

/** Starts the requests of the phase that begins now. Each request plans the next. */
export function beginRequests(world: World, routing: Routing): void {
  const { random, phase, members, objects } = world
  const demand = createDemand(phase, world.now, objects.all.length, random.work)
  const planNext = (): void => {
    const at = demand.nextAt(world.now, world.online.length)
    if (at !== undefined) world.at(at, request)
  }
  const request = (): void => {
    planNext()
    // Always draw the same random numbers, regardless of who is online, so that all variants get
    // the same keys.
    const [who, where] = [random.work.next(), random.work.next()]
    const from = honestNode(world, who)
    if (from === undefined) return
    const object = objects.all[demand.objectFor(where)]
    const node =
      phase.workload.targets === 'nodes' ? members.at(Math.floor(where * members.size)) : undefined
    const key = node ?? object?.key ?? Math.floor(where * SPACE)
    const purpose = object === undefined ? 'lookup' : 'get'
    routing.start(from, key, { purpose }, object, phase.measured)
  }
  planNext()
}

/** An honest node that has joined the overlay. @param share a random number from 0 to 1 */
function honestNode({ online }: World, share: number): Host | undefined {
  const begin = Math.floor(share * online.length)
  for (let step = 0; step < online.length; step++) {
    const host = online[(begin + step) % online.length] as Host
    if (!host.isAdversary && host.hasJoined) return host
  }
  return undefined
}
