// A simulated network with many nodes, for the measurements in this folder. It keeps no trace, which would not fit in memory: events are
// passed to a listener.

import { createPrng, type Key, type Millis, type NodeId, type ObjectRecord } from '@halley/model'
import { NODE_DEFAULTS, type NodeOptions } from '@halley/request-path'
import { TRUE_CLOCK } from '../world/clock.ts'
import type { Build } from '../world/host.ts'
import { exactly } from '../world/latency.ts'
import type { LinksOptions } from '../world/network/links.ts'
import { OVERLAY_DEFAULTS, type OverlayOptions } from '../world/network/overlay.ts'
import type { PresenceOptions } from '../world/network/presence.ts'
import type { TraceEvent } from '../world/trace.ts'
import { type Handlers, SIMULATED_DEFAULTS, World, type WorldOptions } from '../world/world.ts'

/** The result of a measurement: numbers by name, printed as JSON. */
export type Results = Readonly<Record<string, number | string | readonly number[]>>

export interface LargeWorldOptions {
  readonly seed: string
  readonly node?: Partial<NodeOptions>
  /** Whether nodes measure round trips, and so have network coordinates. */
  readonly coordinates?: boolean
  /** The nodes that a node connects to: all, or only those in its routing table. */
  readonly reach: 'all' | 'near'
  /** How the network differs from the usual one. */
  readonly links?: Partial<LinksOptions>
  readonly overlay?: Partial<OverlayOptions>
  /** How nodes notice that others are gone. By default, most connections break at once, as if a process had ended. */
  readonly presence?: Partial<PresenceOptions>
  readonly handlers?: Handlers
  /** Builds the nodes. Tests use it to inject faulty ones. */
  readonly build?: Build | undefined
  /** All nodes of a ring have the same weight, and no zone. */
  readonly areAlike?: boolean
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

export function worldOptionsOf(options: Partial<LargeWorldOptions>): WorldOptions {
  const { node, coordinates, reach, links, overlay, presence, areAlike = false } = options
  return {
    node: { ...(coordinates ? NODE_DEFAULTS : SIMULATED_DEFAULTS), ...node },
    links: {
      latency: { leastMs: 1, spreadMs: 80, slowChance: 0, slowMs: 0 },
      farthest: 2,
      loss: 0,
      duplication: 0,
      ordered: true,
      ...links
    },
    disk: { storing: exactly(1), loading: exactly(0), storeFails: 0, loadFails: 0, commits: 'batches' },
    overlay: { ...OVERLAY_DEFAULTS, ...overlay },
    presence: {
      told: 0.9,
      noticing: { leastMs: 1, spreadMs: 50, slowChance: 0.1, slowMs: 3_000 },
      connecting: exactly(50),
      forgetAfterMs: OVERLAY_DEFAULTS.forgetAfterMs + 3_000,
      ...(reach && { reach }),
      ...presence
    },
    handling: exactly(1),
    bytes: false,
    areAlike
  }
}
