// A simulated network with many nodes, for the measurements in this folder. It keeps no trace, which would not fit in memory: events are
// passed to a listener.
import { createPrng, type Key, type NodeId, type ObjectRecord, type Prng } from '@halley/model'
import { NODE_DEFAULTS, type NodeOptions } from '@halley/request-path'
import type { Build } from '../world/host.ts'
import { exactly } from '../world/latency.ts'
import type { LinksOptions } from '../world/network/links.ts'
import type { RelayOptions } from '../world/network/nat.ts'
import { OVERLAY_DEFAULTS, type OverlayOptions } from '../world/network/overlay.ts'
import type { PresenceOptions } from '../world/network/presence.ts'
import type { TraceEvent } from '../world/trace.ts'
import { type Handlers, SIMULATED_DEFAULTS, World } from '../world/world.ts'

/** The result of a measurement: numbers by name, printed as JSON. */
export type Results = Readonly<Record<string, number | string | readonly number[]>>

export interface LargeWorldOptions {
  readonly seed: string
  readonly node?: Partial<NodeOptions>
  /** Whether nodes measure round trips, and so have network coordinates. */
  readonly coordinates?: boolean
  /** The nodes that a node connects to: all, or only those in its routing table. */
  readonly reach: 'all' | 'near'
  /** How well relays work for nodes behind NAT. */
  readonly relays?: RelayOptions
  /** How the network differs from the usual one. */
  readonly links?: Partial<LinksOptions>
  readonly overlay?: Partial<OverlayOptions>
  /** How nodes notice that others are gone. By default, most connections break at once, as if a process had ended. */
  readonly presence?: Partial<PresenceOptions>
  readonly handlers?: Handlers
  /** Makes the nodes. Tests plant faults with it. */
  readonly build?: Build | undefined
  /** All nodes of a ring have the same weight, and no zone. */
  readonly areAlike?: boolean
  /** Is called with each event. */
  readonly listen: (event: TraceEvent) => void
}

export interface LargeWorld {
  readonly world: World
  readonly prng: Prng
  /** Nodes that are up. */
  readonly live: NodeId[]
  /** Adds a new node, which knows one of the others. */
  grow(behindNat?: boolean): NodeId
  /** The node dies. */
  leave(node: NodeId): void
  /** The record on the node's disk. */
  holds(node: NodeId, key: Key): ObjectRecord
}

export function largeWorld(options: LargeWorldOptions): LargeWorld {
  const prng = createPrng(options.seed)
  const world = emptyWorld(options)
  const live: NodeId[] = []
  let born = 0
  return {
    world,
    prng,
    live,
    grow: (behindNat) => {
      const id = `n${born++}`
      world.add(id, live.length === 0 ? [] : [prng.pick(live)], { offsetMs: 0, drift: 0 }, behindNat)
      live.push(id)
      return id
    },
    leave: (id) => {
      live.splice(live.indexOf(id), 1)
      world.crash(id, true)
    },
    holds: (id, key) => world.host(id).disk.copy(key).record
  }
}

/** A large world without nodes. */
export function emptyWorld(options: LargeWorldOptions): World {
  const {
    seed,
    node = {},
    coordinates = false,
    reach,
    relays,
    links,
    overlay,
    presence,
    handlers,
    areAlike = false,
    listen
  } = options
  const world = new World(
    seed,
    {
      node: { ...(coordinates ? NODE_DEFAULTS : SIMULATED_DEFAULTS), ...node },
      links: {
        latency: { leastMs: 1, spreadMs: 80, slowChance: 0, slowMs: 0 },
        farthest: 2,
        loss: 0,
        duplication: 0,
        ordered: true,
        ...(relays === undefined ? {} : { relays }),
        ...links
      },
      disk: { storing: exactly(1), loading: exactly(0), storeFails: 0, loadFails: 0, commits: 'batches' },
      overlay: { ...OVERLAY_DEFAULTS, ...overlay },
      presence: {
        told: 0.9,
        noticing: { leastMs: 1, spreadMs: 50, slowChance: 0.1, slowMs: 3_000 },
        connecting: exactly(50),
        forgetAfterMs: OVERLAY_DEFAULTS.forgetAfterMs + 3_000,
        reach,
        ...presence
      },
      handling: exactly(1),
      bytes: false,
      areAlike
    },
    options.build,
    handlers
  )
  world.trace.listen(listen)
  return world
}
