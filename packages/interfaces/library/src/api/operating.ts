// The methods with which an operator watches a node, drains it and changes its ring. They do no I/O
// of their own, so a real node (running-node.ts) and a node of the test network share them.

import { defined, type Millis } from '@halley/basics'
import type { NodeClasses } from '@halley/classes'
import { HalleyError, refuseUnknown } from '@halley/local-client'
import type { Membership, ObjectLimits } from '@halley/model'
import type { Node, NodeOptions } from '@halley/node/cores'
import type {
  Health,
  ObservedDisk,
  ObservedNetwork,
  OperatorRequests,
  Status
} from '@halley/node/health'
import { OWN_VERSION, programsView } from '@halley/node/health'
import type { HalleyNode, MemberView, PeerView, RingView } from './api.ts'

type Member = Membership['members'][number]

export type Operating = Pick<
  HalleyNode,
  'addresses' | 'peers' | 'status' | 'health' | 'readiness' | 'drain' | 'ring' | 'hints' | 'leave'
>

export interface OperatedParts {
  readonly settings: NodeOptions
  readonly node: Node
  readonly network: ObservedNetwork
  readonly classes: NodeClasses
  readonly health: Health<ObservedDisk>
  readonly requests: OperatorRequests
  readonly counters: { all(): Status['counters'] }
  /** The names of this cluster that users put into signed requests (the claim `aud`). */
  readonly audience: { readonly names: readonly string[] }
  readonly deployedLimits: () => ObjectLimits | undefined
  /** How many copies of always-writable objects the disk holds. */
  readonly records: () => number
  readonly addressesOf: (member: Member) => string[]
  /** By the monotonic clock of `health`. */
  readonly startedAt: Millis
}

export function operating(parts: OperatedParts): Operating {
  const { node, network, health, requests, settings } = parts
  return {
    addresses: () => network.addresses(),
    peers: () => peersOf(parts),
    status: () => statusOf(parts),
    health: () => health.view(),
    readiness: (options = {}) => {
      refuseUnknown('readiness', options, { ordered: true })
      return health.readiness(options.ordered ?? false)
    },
    drain: (ms) => health.drain(ms),
    ring: () => ringView(node, network.self, settings.quorum.n, parts.addressesOf),
    hints: () => node.copies.hints,
    async leave(member = network.self) {
      if (node.membership === undefined)
        throw new HalleyError(
          'RING_ABSENT',
          'this node places keys in the overlay, not in a ring; it leaves for good with --leave-on-stop, or stop({ leave: true })'
        )
      await requests.leave(member)
    }
  }
}

function peersOf({ network, node }: OperatedParts): PeerView[] {
  const { coordinates, versions } = node.peers
  return network.peers().map((peer) => ({
    ...peer,
    ...defined({
      estimatedRttMs: coordinates.estimate(peer.id),
      version: versions.of(peer.id)?.version
    })
  }))
}

function statusOf(parts: OperatedParts): Status {
  const { network, node, counters, settings, deployedLimits, health } = parts
  // Anti-entropy: the comparisons in flight, and the copies of which this node is no longer a home,
  // and which it has yet to hand over.
  const { inFlight, leftovers } = node.copies.comparisons
  const role = node.standing?.role ?? 'home'
  const audience = parts.audience.names
  // The core says how far the other nodes are ahead of this one; the status says how far this node
  // is ahead of them.
  const clockAheadMs = -node.clockAhead(health.clock.steady(), health.clock.wall())
  return {
    id: network.self,
    addresses: network.addresses(),
    placement: node.membership === undefined ? 'xor' : 'ring',
    ...(role !== 'home' && { role }),
    ...defined({ cluster: network.cluster?.() }),
    ...(audience.length > 0 && { audience }),
    ...defined({ reach: network.reach?.() }),
    quorum: settings.quorum,
    limits: settings.limits,
    ...defined({ deployedLimits: deployedLimits() }),
    programs: programsView(node.peers.versions),
    peers: network.peers().filter(({ connected }) => connected).length,
    ...defined({ coordinates: node.peers.coordinates.own }),
    ...(clockAheadMs !== 0 && { clockAheadMs }),
    ...health.status,
    ...defined({ copies: health.copies, disk: health.disk.space }),
    records: parts.records(),
    uptimeMs: health.clock.steady() - parts.startedAt,
    load: {
      ...node.load,
      background: inFlight,
      leftovers,
      watchers: node.watchers,
      roomConnections: parts.classes.rooms.size
    },
    ...health.usageOf(node),
    outbox: node.backlog,
    counters: { ...counters.all(), ...node.counts }
  }
}

/**
 * The ring as this node sees it, for objects with `n` copies. Undefined if the node has no ring.
 */
export function ringView(
  node: Node,
  self: string,
  n: number,
  addressesOf: (member: Member) => string[]
): RingView | undefined {
  const { membership } = node
  if (membership === undefined) return undefined
  const { members, ring, digest, rounds, leaving, left } = membership
  const shares = ring.shares(n)
  const views = members.map((member): MemberView => {
    const { first, homes } = shares.get(member.id) ?? { first: 0, homes: 0 }
    const isSelf = member.id === self
    const version = (isSelf ? OWN_VERSION : node.peers.versions.of(member.id))?.version
    return {
      ...member,
      addresses: addressesOf(member),
      self: isSelf,
      up: !node.isDown(member.id),
      first,
      homes,
      ...defined({ version })
    }
  })
  return {
    partitions: ring.partitions,
    copies: n,
    digest: digest.slice(0, 16),
    gossipRounds: rounds,
    ...defined({ leaving, copiesLeft: left }),
    members: views.sort((a, b) => (a.id < b.id ? -1 : 1))
  }
}
