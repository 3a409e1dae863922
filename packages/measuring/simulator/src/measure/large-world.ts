// A simulated network with many nodes, for the measurements in this folder. It keeps no trace,
// which would not fit in memory: events are passed to a listener.

import { createPrng, type Millis } from '@halley/basics'
import type { Key, NodeId, ObjectRecord } from '@halley/model'
import { TRUE_CLOCK } from '../world/clock.ts'
import type { Build } from '../world/host.ts'
import { type WorldChanges, worldOptionsOf } from '../world/options.ts'
import type { TraceEvent } from '../world/trace.ts'
import { type Handlers, World } from '../world/world.ts'

/** The result of a measurement: numbers by name, printed as JSON. */
export type Results = Readonly<Record<string, number | string | readonly number[]>>

export interface LargeWorldOptions extends WorldChanges {
  readonly seed: string
  /** The nodes that a node connects to: all, or only those in its routing table. */
  readonly reach: 'all' | 'near'
  readonly handlers?: Handlers
  /** Builds the nodes. Tests use it to inject faulty ones. */
  readonly build?: Build | undefined
  /** Is called with each event. */
  readonly listen?: (event: TraceEvent) => void
}

export type LargeWorld = ReturnType<typeof largeWorld>

export function largeWorld(options: LargeWorldOptions) {
  const prng = createPrng(options.seed)
  const world = emptyWorld(options)
  /** The nodes that are up. */
  const live: NodeId[] = []
  /** Adds a new node, which knows one of the others. */
  const grow = (behindNat?: boolean): NodeId => {
    const id = `n${world.hosts.size}`
    world.add(id, live.length === 0 ? [] : [prng.pick(live)], TRUE_CLOCK, behindNat)
    live.push(id)
    return id
  }
  return {
    world,
    prng,
    live,
    grow,
    /** Adds nodes, one every `everyMs`. Those after the first `open` are behind NAT. */
    populate(nodes: number, everyMs: Millis, open = nodes): void {
      for (let at = 0; at < nodes; at++) {
        grow(at >= open)
        world.agenda.pass(everyMs)
      }
    },
    /** The node dies. */
    leave(id: NodeId): void {
      live.splice(live.indexOf(id), 1)
      world.crash(id, true)
    },
    /** The record on the node's disk. */
    holds: (id: NodeId, key: Key): ObjectRecord => world.host(id).disk.copy(key).record
  }
}

/** A large world without nodes yet. */
export function emptyWorld(options: LargeWorldOptions): World {
  const world = new World(options.seed, worldOptionsOf(options), options.build, options.handlers)
  world.trace.listen(options.listen ?? (() => {}))
  return world
}
