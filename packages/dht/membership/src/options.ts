// The options of membership, with their defaults. Each option is described where it is used, in the
// interfaces that `MembershipOptions` extends.

import { TRANSITION_MS } from '@halley/model'
import type { StandingOptions } from './overlay/standing.ts'
import type { LivenessOptions } from './peers/liveness.ts'
import type { CoordinatesOptions } from './peers/round-trips.ts'
import type { GossipOptions } from './ring/gossip.ts'

export interface MembershipOptions
  extends LivenessOptions,
    CoordinatesOptions,
    GossipOptions,
    StandingOptions {
  /** Partitions of the ring: a power of two, up to 65,536, and the same at all nodes. */
  readonly partitions: number
}

export const MEMBERSHIP_DEFAULTS: MembershipOptions = {
  probeAfterMs: 250,
  probeAtMostMs: 30_000,
  forgetAfterMs: 3_600_000,
  downAtMost: 4_096,
  coordinatesEveryMs: 5_000,
  gossipEveryMs: 1_000,
  gossipOutsidePercent: 10,
  gossipDownPercent: 10,
  // Ten minutes. Programs that join for one job are gone by then. With the session lengths of real
  // networks, most other nodes stay much longer.
  probationMs: TRANSITION_MS,
  // With up to a hundred nodes, their shares differ by at most 15 %. There are still few enough
  // partitions to compare one by one (docs/operate/layout.md).
  partitions: 4_096
}
