// The settings and shared state that access-control.ts passes to the other classes of this folder
// (its "parts"). A part that needs more extends `AccessParts`.
import type { OwnRole, QuorumVote } from '@halley/membership'
import type { Connection } from '@libp2p/interface'
import type { NetworkTuning } from '../options.ts'
import type { NetworkEvents, NodeId } from '../port.ts'
import type { ClusterOptions } from './greeting.ts'
import type { PeerStates, RepeatHandshakes } from './peer-states.ts'
import type { TrustedPeers } from './trusted-peers.ts'

export interface AccessEvents extends Required<Pick<NetworkEvents, 'onMismatch' | 'onExcluded'>> {
  /** The peer has become a visiting node, or has ceased to be one. */
  onRole(connection: Connection): void
}

export interface AccessParts {
  readonly self: NodeId
  readonly options: ClusterOptions
  readonly tuning: NetworkTuning
  readonly events: AccessEvents
  /** Whether this node is a home or a visiting node. */
  readonly role: OwnRole
  /**
   * The peers' vote on N, R and W (dht/membership/src/peers/quorum-vote.ts). Undefined if the node
   * has no quorum settings.
   */
  readonly vote: QuorumVote | undefined
  /** The keys of the cluster's secrets (secret.ts). */
  readonly keys: readonly Uint8Array[]
  readonly peers: PeerStates
  readonly trusted: TrustedPeers
  readonly repeatHandshakes: RepeatHandshakes
  readonly isStopped: () => boolean
}
