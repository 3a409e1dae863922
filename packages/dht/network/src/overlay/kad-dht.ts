// Sets up kad-dht, libp2p's Kademlia implementation. It keeps the routing table (routing-table.ts),
// answers requests on streams, and serves libp2p's `peerRouting`. It starts no lookups of its own.
// The package's README says why each private member is used.
import {
  contentRoutingSymbol,
  NotFoundError,
  type PeerRouting,
  type PeerStore,
  peerDiscoverySymbol,
  peerRoutingSymbol
} from '@libp2p/interface'
import { type KadDHT, type KadDHTComponents, kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { peerAddresses, withinLimit } from '../addresses.ts'
import { withHandler, withParts } from '../libp2p/components.ts'
import type { Components } from '../libp2p/types.ts'
import type { NetworkTuning } from '../options.ts'
import type { Directory } from '../peers/directory.ts'
import {
  BUCKET_BITS,
  BUCKET_SIZE,
  KAD_PROTOCOL,
  LOOKUP_CONCURRENCY,
  peerTimeoutMs,
  streamLimit
} from '../protocol.ts'
import { type AskNearest, askOnOpenStreams } from './find-node.ts'
import { withCheckedRequests, withCheckedResponse } from './kad-streams.ts'
import { adaptRouting } from './peer-routing.ts'
import { type Buckets, RoutingTable } from './routing-table.ts'

/**
 * Concurrent streams to one peer. kad-dht opens one for each request, up to 64, but by default
 * drops incoming ones beyond 32.
 */
export const KAD_STREAMS = 64

/** The longest delay of a timer. */
const NEVER_MS = 2 ** 31 - 1

/** What kad-dht has in place of a datastore. */
const NO_RECORDS: Partial<Components['datastore']> = {
  get: () => Promise.reject(new NotFoundError()),
  put: () => Promise.reject(new Error('this overlay stores no records')),
  *query() {}
}

const parts = new WeakMap<KadDHT, { readonly table: RoutingTable; readonly ask: AskNearest }>()

export function askNearestBy(dht: KadDHT): AskNearest {
  return parts.get(dht)!.ask
}

export function routingTableOf(dht: KadDHT): RoutingTable {
  return parts.get(dht)!.table
}

/** The factory of the service. */
export function overlayDht(
  tuning: NetworkTuning,
  directory: Directory
): (components: Components) => KadDHT {
  const timeoutMs = peerTimeoutMs(tuning.lookupTimeoutMs)
  const create = kadDHT({
    protocol: KAD_PROTOCOL,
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
  return withHandler((components) => {
    const { registrar, peerStore, connectionManager: manager } = components
    const dht = create(
      withParts(components as Components & KadDHTComponents, {
        // This registrar ignores kad-dht's listener for new peers, so kad-dht does not try to add
        // every peer that connects.
        registrar: { ...registrar, register: async () => '', unregister: () => {} },
        connectionManager: {
          isDialable: (...target) => manager.isDialable(...target),
          openStream: async (...target) =>
            withCheckedResponse(await manager.openStream(...target), directory.named)
        },
        peerStore: addressBook(() => table, directory, peerStore),
        datastore: NO_RECORDS,
        // Halley removes the nodes that are gone, so those of a full bucket need no ping.
        ping: { ping: async () => 0 }
      })
    )
    const table: RoutingTable = new RoutingTable(
      (dht as KadDHT & { routingTable: Buckets }).routingTable
    )
    parts.set(dht, { table, ask: askOnOpenStreams(components, directory.named, timeoutMs) })
    // libp2p finds a service's abilities under these symbols. It is not to use this overlay for
    // content routing or peer discovery, and gets an adapted peer routing (peer-routing.ts).
    const hidden = { value: undefined }
    return Object.defineProperties(dht, {
      [contentRoutingSymbol]: hidden,
      [peerDiscoverySymbol]: hidden,
      [peerRoutingSymbol]: {
        value: adaptRouting(
          (dht as KadDHT & { [peerRoutingSymbol]: PeerRouting })[peerRoutingSymbol],
          peerStore
        )
      }
    })
  }, withCheckedRequests)
}

/**
 * What kad-dht has in place of the peer store. Its tags are dropped, because a program's own
 * kad-dht uses the same names.
 */
function addressBook(
  table: () => RoutingTable,
  directory: Directory,
  store: PeerStore
): Partial<PeerStore> {
  const blank = { addresses: [], protocols: [], metadata: new Map(), tags: new Map() }
  return {
    all: async () => [],
    merge: async (id) => ({ ...blank, id }),
    getInfo: async (id) => ({ id, multiaddrs: table().addressesOf(id.toString()) ?? [] }),
    // A search for a peer also finds those that are in no table, such as visiting nodes.
    async get(id) {
      const reported = directory.reportedBy(id.toString())
      const known =
        reported.length > 0
          ? reported
          : withinLimit(peerAddresses((await store.getInfo(id)).multiaddrs))
      if (known.length === 0) throw new NotFoundError()
      return {
        ...blank,
        id,
        addresses: known.map((multiaddr) => ({ multiaddr, isCertified: false }))
      }
    }
  }
}

/**
 * libp2p would adapt a timeout to durations that it measures by the wall clock. If that clock is
 * set back, the timeout becomes NaN, and every query fails from then on. With an infinite interval
 * the measurements have no influence.
 */
function fixed(ms: number) {
  return { interval: Number.POSITIVE_INFINITY, minTimeout: ms, maxTimeout: ms }
}
