// Sets up kad-dht, libp2p's Kademlia implementation. It keeps the buckets of the routing table (routing-table.ts), and serves libp2p's
// `peerRouting`. It starts no lookups of its own, and find-node.ts answers the requests of other nodes.
//
// This is the only file that reaches into private parts of the library. Tests check each of these parts with the real library, whose
// version is pinned.
import { contentRoutingSymbol, type PeerId, type PeerInfo, type Stream } from '@libp2p/interface'
import { type KadDHT, type KadDHTComponents, kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { usable } from '../addresses.ts'
import { limitBytes } from '../faults.ts'
import { withHandler, withParts } from '../libp2p/components.ts'
import type { Components } from '../libp2p/types.ts'
import type { NetworkTuning } from '../options.ts'
import {
  BUCKET_BITS,
  BUCKET_SIZE,
  KAD_PROTOCOL,
  LOOKUP_CONCURRENCY,
  peerTimeoutMs,
  streamLimit
} from '../protocol.ts'
import { type AskNearest, askOnOpenStreams, RESPONSE_BYTES, serveLookups } from './find-node.ts'
import { requireFew } from './kad-messages.ts'
import type { NamedNodes } from './named-nodes.ts'
import { type Buckets, RoutingTable } from './routing-table.ts'

/** Concurrent streams to one peer. kad-dht opens one for each request, up to 64, but by default drops incoming ones beyond 32. */
export const KAD_STREAMS = 64

/** The longest delay of a timer. */
const NEVER_MS = 2 ** 31 - 1

/** A response as it is on the wire. */
interface Answer {
  readonly closer: { multiaddrs: Uint8Array[] }[]
  readonly providers: readonly unknown[]
}

/** kad-dht stores every peer that this event reports. */
interface Discovery {
  safeDispatchEvent(name: 'peer', event: { readonly detail: PeerInfo }): void
}

interface Internals {
  readonly network: Discovery & {
    _writeReadMessage(this: Discovery, stream: Stream, request: unknown, options: unknown): Promise<Answer>
  }
  readonly routingTable: Buckets
  readonly routingTableRefresh: { afterStart(): void }
}

const parts = new WeakMap<KadDHT, { readonly table: RoutingTable; readonly ask: AskNearest }>()

export function askNearestBy(dht: KadDHT): AskNearest {
  return parts.get(dht)!.ask
}

export function routingTableOf(dht: KadDHT): RoutingTable {
  return parts.get(dht)!.table
}

/** The factory of the service. @param named receives the nodes that responses name */
export function overlayDht(tuning: NetworkTuning, named: NamedNodes): (components: Components) => KadDHT {
  const timeoutMs = peerTimeoutMs(tuning.lookupTimeoutMs)
  const create = kadDHT({
    protocol: KAD_PROTOCOL,
    // A program's own DHT keeps its records under the default prefix.
    datastorePrefix: '/halley',
    ...streamLimit(KAD_STREAMS),
    clientMode: false,
    peerInfoMapper: passthroughMapper,
    kBucketSize: BUCKET_SIZE,
    prefixLength: BUCKET_BITS,
    alpha: LOOKUP_CONCURRENCY,
    initialQuerySelfInterval: NEVER_MS,
    querySelfInterval: NEVER_MS,
    // Otherwise searches for a peer would wait for the first self-query.
    allowQueryWithZeroPeers: true,
    networkDialTimeout: fixed(timeoutMs),
    pingNewContactTimeout: fixed(tuning.dialTimeoutMs),
    pingOldContactTimeout: fixed(tuning.dialTimeoutMs)
  })
  return (components) => {
    const ping = async (peer: unknown): Promise<number> => {
      if (table.wants((peer as PeerId).toString())) return 0
      throw new Error('only Halley adds nodes to the routing table')
    }
    const dht = withHandler(
      (inner) => {
        // Without a topology, kad-dht does not try to add every peer that connects.
        const registrar = { ...inner.registrar, register: async () => '', unregister: () => {} }
        return create(withParts(inner as Components & KadDHTComponents, { registrar, ping: { ping } }))
      },
      () =>
        (stream, { remotePeer }) =>
          serveLookups(stream, remotePeer, table, components)
    )(components)
    const { network, routingTable, routingTableRefresh } = dht as unknown as Internals
    const table = new RoutingTable(routingTable)
    routingTableRefresh.afterStart = () => {}
    checkResponses(network)
    parts.set(dht, { table, ask: askOnOpenStreams(components, named, timeoutMs) })
    // In libp2p's `contentRouting`, a program's puts would seem to succeed.
    return Object.defineProperty(dht, contentRoutingSymbol, { value: undefined })
  }
}

/**
 * libp2p would adapt a timeout to durations that it measures by the wall clock. If that clock is set back, the timeout becomes NaN, and
 * every query fails from then on. With an infinite interval the measurements have no influence.
 */
function fixed(ms: number) {
  return { interval: Number.POSITIVE_INFINITY, minTimeout: ms, maxTimeout: ms }
}

/** In its own searches, kad-dht takes responses of 4 MB, and stores every peer and address in them. This checks each one before it does. */
function checkResponses(network: Internals['network']): void {
  const exchange = network._writeReadMessage
  network._writeReadMessage = async (stream, request, options) => {
    limitBytes(stream, RESPONSE_BYTES)
    const named: PeerInfo[] = []
    const collector: Discovery = { safeDispatchEvent: (_, { detail }) => named.push(detail) }
    const answer = await exchange.call(collector, stream, request, options)
    requireFew(answer.closer.length, answer.providers.length)
    for (const [at, peer] of named.entries()) {
      const multiaddrs = usable(peer.multiaddrs)
      answer.closer[at]!.multiaddrs = multiaddrs.map((address) => address.bytes)
      network.safeDispatchEvent('peer', { detail: { ...peer, multiaddrs } })
    }
    return answer
  }
}
