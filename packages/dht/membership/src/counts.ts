// The counters that this package reports as metrics, each with its help text. Every node counts
// failure detection (liveness) and network coordinates. Gossip is counted only in a ring.
import type { Counts } from '@halley/basics'

export const LIVENESS_COUNTS = {
  suspicions:
    'times that a peer was considered down, because it did not answer or its connection broke',
  recoveries:
    'times that a message came from a peer that was down. If suspicions and recoveries both keep growing, a connection is flapping',
  probes: 'messages sent to see whether a peer is still down',
  peersForgotten:
    'peers that are no longer remembered as down, because that was long ago, or because there are too many'
} as const

export const COORDINATE_COUNTS = {
  roundTripsAsked: 'pings sent to measure the round trip to a peer, for the network coordinate',
  roundTrips: 'pings answered in time, each a measured round trip'
} as const

export const GOSSIP_COUNTS = {
  gossipSent: 'gossip messages sent: digests, answers and member updates',
  gossipReceived: 'messages of gossip received',
  gossipForeign:
    'messages of gossip from nodes of another ring, which has another number of partitions. `halley peers` lists the peers',
  gossipNews: 'times that a message of gossip said something new about a member',
  membershipsRefused:
    'times that the disk refused to store the membership of the ring. Make room on the disk, or replace it'
} as const

export type GossipCounts = Counts<keyof typeof GOSSIP_COUNTS>
