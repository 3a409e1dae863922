// Sets up kad-dht, libp2p's Kademlia implementation. It keeps the buckets of the routing table (routing-table.ts), and serves libp2p's
// `peerRouting`. It starts no lookups of its own, and find-node.ts answers the requests of other nodes.
//
// This is the only file that reaches into private parts of kad-dht. Tests check each of these parts with the real library, whose
// version is pinned.
import { contentRoutingSymbol, type MessageStream, type PeerId, type Stream } from '@libp2p/interface'
import { type KadDHT, type KadDHTComponents, kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { Uint8ArrayList } from 'uint8arraylist'
import { withinLimit } from '../addresses.ts'
import { withHandler, withParts } from '../libp2p/components.ts'
import { Layer } from '../libp2p/layer.ts'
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
import { type AskNearest, askOnOpenStreams, responsesOf, serveLookups } from './find-node.ts'
import { decodeResponse, encodeMessage, encodePeer, TYPES, withLength } from './kad-messages.ts'
import { isUsableAddress, type NamedNodes } from './named-nodes.ts'
import { type Buckets, RoutingTable } from './routing-table.ts'

/** Concurrent streams to one peer. kad-dht opens one for each request, up to 64, but by default drops incoming ones beyond 32. */
export const KAD_STREAMS = 64

/** The longest delay of a timer. */
const NEVER_MS = 2 ** 31 - 1

interface Internals {
  readonly routingTable: Buckets & {
    /** Sorts the table's nodes every five seconds, and has libp2p redial the nearest. The redialer does that. */
    closestPeerTagger: unknown
    readonly kb: {
      /** Whether a node may be added. */
      verify(contact: { peerId: PeerId }): Promise<boolean>
      /** Yields the nodes of a full bucket that make room. */
      ping(): Iterable<never>
    }
  }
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
    networkDialTimeout: fixed(timeoutMs)
  })
  return (components) => {
    const dht = withHandler(
      (inner) => {
        // This registrar ignores kad-dht's listener for new peers, so kad-dht does not try to add every peer that connects.
        const registrar = { ...inner.registrar, register: async () => '', unregister: () => {} }
        const manager = inner.connectionManager
        const connectionManager: Partial<typeof manager> = {
          isDialable: (...target) => manager.isDialable(...target),
          openStream: async (...target) => withCheckedResponse(await manager.openStream(...target))
        }
        return create(withParts(inner as Components & KadDHTComponents, { registrar, connectionManager }))
      },
      // kad-dht's own handler of requests is discarded.
      () =>
        (stream, { remotePeer }) =>
          serveLookups(stream, remotePeer, table, components)
    )(components)
    const { routingTable, routingTableRefresh } = dht as unknown as Internals
    const table = new RoutingTable(routingTable)
    routingTableRefresh.afterStart = () => {}
    routingTable.closestPeerTagger = undefined
    // Only Halley adds and removes nodes, so kad-dht need not ping any.
    routingTable.kb.verify = async ({ peerId }) => table.wants(peerId.toString())
    routingTable.kb.ping = () => []
    parts.set(dht, { table, ask: askOnOpenStreams(components, named, timeoutMs) })
    // The overlay stores no records, so it is kept out of libp2p's `contentRouting`. There, the embedding program's puts would seem to succeed.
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

/** In its own searches, kad-dht takes responses of 4 MB, and stores every peer and address in them. So it gets a checked copy of each. */
function withCheckedResponse(stream: Stream): Stream {
  const checked = new Layer(stream)
  const pass = (response: Uint8ArrayList): void => {
    const peers = decodeResponse(response.subarray()).map(({ id, addresses }) =>
      encodePeer(id, withinLimit(addresses.filter(isUsableAddress)))
    )
    checked.onData(new Uint8ArrayList(...withLength(encodeMessage(TYPES.findNode, undefined, peers))))
  }
  responsesOf(stream)
    .read()
    .then(pass)
    .catch((error: Error) => checked.abort(error))
  // kad-dht only writes, reads and ends it.
  return checked as MessageStream as Stream
}
