// Starts a plain js-libp2p kad-dht node, without Halley on top, and adapts it to the lab's
// interface (node.ts). Experiments use it as a baseline.
import { noise } from '@chainsafe/libp2p-noise'
import { steadyMs } from '@halley/clock'
import { identify } from '@libp2p/identify'
import type { PeerId, PrivateKey } from '@libp2p/interface'
import { type KadDHT, kadDHT, passthroughMapper, type QueryEvent } from '@libp2p/kad-dht'
import { ping } from '@libp2p/ping'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import type { Settings } from '../experiment/settings.ts'
import type { Tcp } from './distances.ts'
import { positionOf } from './identities.ts'
import type { Outcome, RealNode, Step } from './node.ts'

const PROTOCOL = '/halley/lab/kad/1.0.0'
/**
 * The limit for connections. It is high because all nodes are on one machine, so a node gets all
 * its connections from one address, and may get many at once.
 */
const CONNECTIONS = 10_000
/**
 * The ping interval of idle connections. libp2p's default of 10 s would use most of the machine's
 * CPU.
 */
const TEST_EVERY_MS = 60_000
/**
 * kad-dht holds back queries until its first self-query has run. Queries with this option start at
 * once.
 */
const START_IMMEDIATELY = { isSelfQuery: true }
/** The longest delay that a timer supports. */
const NEVER_MS = 2 ** 31 - 1
const JOIN_TIMEOUT_MS = 60_000
const USUAL_TIMEOUT_MS = 5_000

/** Private parts of the library. */
interface Internals {
  readonly routingTable: {
    readonly kb: { toIterable(): Iterable<{ readonly peerId: PeerId }> }
    closestPeers(position: Uint8Array): PeerId[]
  }
  readonly contentFetching: {
    getMany(key: Uint8Array, options: object): AsyncIterable<QueryEvent>
  }
  readonly rpc: {
    readonly handlers: {
      [name in 'FIND_NODE' | 'GET_VALUE']: { handle(...args: unknown[]): unknown }
    }
  }
}

/**
 * Starts a node, and joins the network through its contacts.
 * @throws AggregateError if no contact answers
 * @param isHidden whether the node is behind NAT, and therefore does not advertise itself
 */
export async function startKadDht(
  privateKey: PrivateKey,
  { k, alpha, paths, prefix, refresh, timeout }: Settings['overlay'],
  contacts: readonly string[],
  isHidden: boolean,
  transport: Tcp = tcp()
): Promise<RealNode> {
  const ms = 'ms' in timeout ? timeout.ms : USUAL_TIMEOUT_MS
  const libp2p = await createLibp2p({
    privateKey,
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [transport],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionManager: {
      maxConnections: CONNECTIONS,
      inboundConnectionThreshold: CONNECTIONS,
      maxIncomingPendingConnections: CONNECTIONS
    },
    connectionMonitor: { pingInterval: TEST_EVERY_MS },
    services: {
      identify: identify(),
      ping: ping(),
      dht: kadDHT({
        protocol: PROTOCOL,
        clientMode: isHidden,
        // kad-dht stores only validated records. A key's first segment selects the validator.
        validators: { lab: async () => {} },
        selectors: { lab: () => 0 },
        peerInfoMapper: passthroughMapper,
        kBucketSize: k,
        prefixLength: prefix,
        alpha,
        disjointPaths: paths,
        // With an infinite interval, libp2p does not adapt the timeout.
        networkDialTimeout: { interval: Number.POSITIVE_INFINITY, minTimeout: ms, maxTimeout: ms },
        // The library also refreshes its buckets from then on, every five minutes.
        initialQuerySelfInterval: refresh > 0 ? refresh : NEVER_MS,
        ...(refresh > 0 && { querySelfInterval: refresh })
      })
    }
  })
  const { dht } = libp2p.services
  const { routingTable, rpc, contentFetching } = dht as KadDHT & Internals
  let served = 0
  for (const handler of [rpc.handlers.FIND_NODE, rpc.handlers.GET_VALUE]) {
    const handle = handler.handle.bind(handler)
    handler.handle = (...args) => {
      served++
      return handle(...args)
    }
  }
  const lookUp = (
    key: Uint8Array,
    until: readonly string[],
    signal: AbortSignal
  ): Promise<Outcome> => {
    const isEnough = (event: QueryEvent): boolean =>
      event.name === 'PEER_RESPONSE' && until.includes(event.from.toString())
    return follow(
      dht,
      key,
      dht.getClosestPeers(key, { ...START_IMMEDIATELY, signal }),
      isEnough,
      signal
    )
  }
  const refreshTable = async (): Promise<void> => {
    await lookUp(libp2p.peerId.toMultihash().bytes, [], AbortSignal.timeout(JOIN_TIMEOUT_MS))
  }
  if (contacts.length > 0) {
    const signal = AbortSignal.timeout(JOIN_TIMEOUT_MS)
    try {
      await Promise.any(contacts.map((address) => libp2p.dial(multiaddr(address), { signal })))
    } catch (error) {
      await libp2p.stop()
      throw error
    }
    await refreshTable()
  }
  return {
    addresses: libp2p.getMultiaddrs().map(String),
    get served() {
      return served
    },
    ask: (request, timeoutMs) => {
      const signal = AbortSignal.timeout(timeoutMs)
      if (request.kind === 'lookup') return lookUp(request.key, request.until, signal)
      const key = Buffer.from(request.key)
      if (request.kind === 'put') return store(dht, key, new Uint8Array(request.bytes), signal)
      const isEnough = ({ name }: QueryEvent): boolean =>
        request.isForOne === true && name === 'VALUE'
      const events = contentFetching.getMany(key, { ...START_IMMEDIATELY, signal })
      return follow(dht, key, events, isEnough, signal)
    },
    refreshTable,
    contacts: () => [...routingTable.kb.toIterable()].map(({ peerId }) => peerId.toString()),
    stop: async () => libp2p.stop()
  }
}

/** Stores a value at the nodes nearest to its key. */
async function store(
  dht: KadDHT,
  key: Uint8Array,
  value: Uint8Array,
  signal: AbortSignal
): Promise<Outcome> {
  const began = steadyMs()
  const holders: string[] = []
  for await (const event of dht.put(key, value, { ...START_IMMEDIATELY, signal }))
    if (event.name === 'PEER_RESPONSE' && event.messageName === 'PUT_VALUE')
      holders.push(event.from.toString())
  return { ms: steadyMs() - began, holders }
}

/** Consumes a lookup's events until it ends, or until one of them satisfies the caller. */
async function follow(
  dht: KadDHT,
  key: Uint8Array,
  events: AsyncIterable<QueryEvent>,
  isEnough: (event: QueryEvent) => boolean,
  signal: AbortSignal
): Promise<Outcome> {
  const began = steadyMs()
  // One step for each request that has ended.
  const steps: Step[] = []
  // `depths` has the number of hops to each node that the lookup has heard of. A lookup begins with
  // the k nearest nodes in the table.
  const near = (dht as KadDHT & Internals).routingTable.closestPeers(positionOf(key))
  const depths = new Map(near.map((peer) => [peer.toString(), 1]))
  const askedAt = new Map<string, number>()
  const end = (peer: PeerId, closer?: readonly { readonly id: PeerId }[]): void => {
    const node = peer.toString()
    const depth = depths.get(node) ?? 1
    for (const { id } of closer ?? [])
      if (!depths.has(id.toString())) depths.set(id.toString(), depth + 1)
    const ms = steadyMs() - (askedAt.get(node) ?? began)
    steps.push({ node, depth, ...(closer !== undefined && { ms }) })
  }
  try {
    for await (const event of events) {
      if (event.name === 'DIAL_PEER') askedAt.set(event.peer.toString(), steadyMs())
      else if (event.name === 'QUERY_ERROR') end(event.from)
      else if (event.name === 'PEER_RESPONSE') end(event.from, event.closer)
      if (isEnough(event)) break
    }
  } catch (error) {
    if (!signal.aborted) throw error
    return { ms: steadyMs() - began, steps, error: 'TIMEOUT' }
  }
  return { ms: steadyMs() - began, steps }
}
