// The names of Halley's protocols in libp2p, and the constants of the overlay. All nodes of a
// network must use the same names, otherwise they do not find each other.
import { PING_PROTOCOL } from '@libp2p/ping'

/** The protocol of the streams that carry frames. */
export const HALLEY_PROTOCOL = '/halley/2.0.0'

/** The protocol of the streams that carry large frames (links/lanes.ts). */
export const LARGE_PROTOCOL = '/halley/large/1.0.0'

/**
 * The protocol by which two nodes find out whether they belong to one cluster
 * (cluster/handshakes.ts).
 */
export const HANDSHAKE_PROTOCOL = '/halley/meeting/1.0.0'

/** The same, with an introduction before the greetings (cluster/introduction.ts). */
export const INTRODUCTION_PROTOCOL = '/halley/meeting/2.0.0'

/** The protocol by which two nodes agree to close an idle connection (peers/idle.ts). */
export const PARTING_PROTOCOL = '/halley/parting/1.0.0'

/** The protocol of the overlay. Its name keeps it apart from the public network of IPFS. */
export const KAD_PROTOCOL = '/halley/kad/1.0.0'

export { BUCKET_SIZE } from '@halley/membership'

/**
 * The routing table has a bucket for each prefix of this many bits. kad-dht's default of 6 bits is
 * too coarse: with more than about 1,000 nodes its lookups miss some of the nearest ones
 * (`halley lab run lookups`). 16 bits are enough for a million nodes.
 */
export const BUCKET_BITS = 16

/** Kademlia's α: how many nodes a lookup asks at the same time. */
export const LOOKUP_CONCURRENCY = 4

/**
 * How long a lookup waits for the answer of one peer, and later for a connection to it, in whole
 * milliseconds. Both together are shorter than the whole lookup. Otherwise one silent peer could
 * use up its time, and its result could not be used.
 */
export function peerTimeoutMs(lookupTimeoutMs: number): number {
  return Math.floor(lookupTimeoutMs * 0.4)
}

/**
 * The maximum number of Halley streams on one connection. Usually there is one; more exist for a
 * moment while an old one is not yet known to be dead.
 */
export const STREAMS_PER_CONNECTION = 4

/**
 * Options for the handler of a protocol: the limit on streams per connection, in each direction.
 * Once a protocol has a handler, libp2p ignores the limit that `newStream` is given, and allows 64
 * outbound streams unless the handler says otherwise.
 */
export function streamLimit(streams: number): {
  maxInboundStreams: number
  maxOutboundStreams: number
} {
  return { maxInboundStreams: streams, maxOutboundStreams: streams }
}

/**
 * The protocol by which a node asks another one to relay for it, or to connect it with a client of
 * that relay (reach/relay.ts).
 */
export const RELAY_PROTOCOL = '/halley/relay/1.0.0'

/**
 * The protocol by which a relay hands a connection to its client, the unreachable node that it
 * relays for.
 */
export const RELAYED_PROTOCOL = '/halley/relayed/1.0.0'

/** The protocol by which two nodes behind NAT coordinate hole punching (reach/punch.ts). */
export const PUNCH_PROTOCOL = '/halley/punch/1.0.0'

/** The protocol by which a node says that its older connections are dead (reach/moves.ts). */
export const MOVED_PROTOCOL = '/halley/moved/1.0.0'

/** The protocol by which a node asks others to dial it back (reach/dial-back.ts). */
export const DIAL_BACK_PROTOCOL = '/halley/dial-back/1.0.0'

/**
 * The protocol of the sockets of swarms (libp2p/channels.ts). They belong to the embedding program,
 * so it is not one of Halley's own.
 */
export const SWARM_PROTOCOL = '/halley/swarm/1.0.0'

/**
 * The protocols that a peer needs to be admitted (cluster/access-control.ts): libp2p's identify,
 * and the handshake.
 */
export const OPEN_PROTOCOLS: ReadonlySet<string> = new Set([
  '/ipfs/id/1.0.0',
  '/ipfs/id/push/1.0.0',
  HANDSHAKE_PROTOCOL,
  INTRODUCTION_PROTOCOL
])

/**
 * Halley's own protocols. Its limits, and its checks for faults (faults.ts), apply only to these.
 */
export const HALLEY_PROTOCOLS: ReadonlySet<string> = new Set([
  HANDSHAKE_PROTOCOL,
  INTRODUCTION_PROTOCOL,
  HALLEY_PROTOCOL,
  LARGE_PROTOCOL,
  KAD_PROTOCOL,
  DIAL_BACK_PROTOCOL,
  MOVED_PROTOCOL,
  PARTING_PROTOCOL,
  PUNCH_PROTOCOL,
  RELAY_PROTOCOL,
  RELAYED_PROTOCOL
])

/** Whether every node speaks the protocol. Any other belongs to the program that runs the node. */
export function isOwnProtocol(protocol: string): boolean {
  return (
    HALLEY_PROTOCOLS.has(protocol) || OPEN_PROTOCOLS.has(protocol) || protocol === PING_PROTOCOL
  )
}

/**
 * Whether the stream belongs to the embedding program. A stream has no protocol until its two ends
 * have agreed on one.
 */
export function isProgramStream({ protocol }: { readonly protocol: string }): boolean {
  return protocol !== '' && !isOwnProtocol(protocol)
}
