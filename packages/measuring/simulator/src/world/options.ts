// The options of a simulated world, and their usual values.
import { NODE_DEFAULTS, type NodeOptions } from '@halley/node/cores'
import type { DiskOptions } from './disk.ts'
import { exactly, type Latency } from './latency.ts'
import type { LinksOptions } from './network/links.ts'
import { OVERLAY_DEFAULTS, type OverlayOptions } from './network/overlay.ts'
import type { PresenceOptions } from './network/presence.ts'

export interface WorldOptions {
  /** All nodes of a ring have the weight 1, and no zone. By default both are drawn. */
  readonly areAlike?: boolean
  readonly node: NodeOptions
  readonly links: LinksOptions
  readonly disk: DiskOptions
  readonly overlay: OverlayOptions
  readonly presence: PresenceOptions
  /** How long a handler runs. */
  readonly handling: Latency
  /**
   * Whether messages are encoded and decoded on their way, as on a real network. This tests the
   * codec, and costs time.
   */
  readonly bytes: boolean
}

/**
 * The options of real nodes, but without probation, which would outlast most runs, and without
 * measuring round trips, which costs time.
 */
export const SIMULATED_DEFAULTS: NodeOptions = {
  ...NODE_DEFAULTS,
  probationMs: 0,
  coordinatesEveryMs: 365 * 24 * 3_600_000
}

/** How a world differs from the usual one. */
export interface WorldChanges extends Partial<Pick<WorldOptions, 'areAlike' | 'bytes'>> {
  readonly node?: Partial<NodeOptions>
  /** Whether nodes measure round trips, and so have network coordinates. */
  readonly coordinates?: boolean
  readonly reach?: PresenceOptions['reach']
  readonly links?: Partial<LinksOptions>
  readonly disk?: Partial<DiskOptions>
  readonly overlay?: Partial<OverlayOptions>
  /**
   * How nodes notice that others are gone. By default, most connections break at once, as if a
   * process had ended.
   */
  readonly presence?: Partial<PresenceOptions>
}

export function worldOptionsOf(changes: WorldChanges): WorldOptions {
  const {
    node,
    coordinates,
    reach,
    links,
    disk,
    overlay,
    presence,
    areAlike = false,
    bytes = false
  } = changes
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
    disk: {
      storing: exactly(1),
      loading: exactly(0),
      storeFails: 0,
      loadFails: 0,
      commits: 'batches',
      ...disk
    },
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
    bytes,
    areAlike
  }
}
