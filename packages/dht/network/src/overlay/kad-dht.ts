// Extends kad-dht, libp2p's Kademlia implementation, with what Halley needs: a single RPC to one node, control of the routing table,
// validation of messages, and refusal of records. This is the only file that reaches into private parts of the library. Tests check each of
// these parts with the real library, whose version is pinned.
import {
  type Connection,
  contentRoutingSymbol,
  type PeerId,
  type PeerInfo,
  type Stream
} from '@libp2p/interface'
import type { KadDHT } from '@libp2p/kad-dht'
import { peerIdFromString } from '@libp2p/peer-id'
import { usable } from '../addresses.ts'
import { limitBytes, violation } from '../faults.ts'
import type { NodeId } from '../port.ts'
import { BUCKET_SIZE } from '../protocol.ts'
import type { RangeBound } from './address-ranges.ts'

/** An answer as it is on the wire. */
interface Answer {
  readonly closer: { multiaddrs: Uint8Array[] }[]
  readonly providers: readonly unknown[]
}

/** kad-dht stores and dials every peer that this event reports. */
interface Discovery {
  safeDispatchEvent(name: 'peer', event: { readonly detail: PeerInfo }): void
}

type RequestType = 'FIND_NODE' | 'GET_VALUE' | 'PUT_VALUE' | 'GET_PROVIDERS' | 'ADD_PROVIDER'

interface Handler {
  /** Resolves to the answer, if the request has one. An error resets the stream. */
  handle(
    from: PeerId,
    request: { readonly type: RequestType; readonly key?: Uint8Array }
  ): Promise<object | undefined>
}

interface Internals {
  readonly network: Discovery & {
    _writeReadMessage(this: Discovery, stream: Stream, request: unknown, options: unknown): Promise<Answer>
    sendRequest(
      to: PeerId,
      message: { readonly type: 'FIND_NODE'; readonly key: Uint8Array },
      options: { readonly signal: AbortSignal; readonly path: object }
    ): AsyncIterable<{ readonly name: string; readonly closer?: readonly { readonly id: PeerId }[] }>
  }
  readonly routingTable: {
    add(peer: PeerId, options?: unknown): Promise<void>
    addEventListener(name: 'peer:remove', listener: (event: { readonly detail: PeerId }) => void): void
    closestPeers(position: Uint8Array): PeerId[]
    find(peer: PeerId): Promise<PeerId | undefined>
    remove(peer: PeerId): Promise<void>
  }
  readonly rpc: {
    readonly handlers: Record<RequestType, Handler>
    onIncomingStream(stream: Stream, connection: Connection): Promise<void>
  }
}

function internalsOf(dht: KadDHT): Internals {
  return dht as unknown as Internals
}

/**
 * Asks one node which nodes it knows near a key; kad-dht itself offers only whole lookups.
 *
 * Resolves to up to k nodes, without the one that was asked and without this one; to undefined if there is no answer. Never rejects.
 */
export type AskNearest = (peer: NodeId, key: Uint8Array, signal: AbortSignal) => Promise<NodeId[] | undefined>

/** kad-dht requires the lookup path that an RPC belongs to. This RPC belongs to none. */
const NO_LOOKUP = { index: -1, queued: 0, running: 0, total: 0 }

export function askNearestBy(dht: KadDHT): AskNearest {
  const { network } = internalsOf(dht)
  return async (peer, key, signal) => {
    const options = { signal, path: NO_LOOKUP }
    try {
      const events = network.sendRequest(peerIdFromString(peer), { type: 'FIND_NODE', key }, options)
      for await (const event of events)
        if (event.name === 'PEER_RESPONSE') return (event.closer ?? []).map(({ id }) => id.toString())
    } catch {
      // The caller treats a failure like any missing answer, and falls back to a full lookup.
    }
    return undefined
  }
}

/** The nodes that kad-dht queries in lookups, and returns to others. */
export interface RoutingTable {
  /** Rejects if the peer is not in the table afterwards. */
  add(peer: PeerId): Promise<void>
  remove(peer: PeerId): Promise<void>
  /** The k peers nearest to a position. */
  nearest(position: Uint8Array): NodeId[]
}

/**
 * Halley adds peers to the table and removes them, because kad-dht does it badly. kad-dht pings a new peer once: if the peer is slow at
 * that moment, it stays out of the table for as long as it is connected. And a peer that is gone stays in the table until 20 others compete
 * for its place.
 */
export function routingTableOf(dht: KadDHT): RoutingTable {
  const { routingTable } = internalsOf(dht)
  return {
    async add(peer) {
      await routingTable.add(peer)
      if ((await routingTable.find(peer)) === undefined) throw new Error('the peer did not answer')
    },
    remove: (peer) => routingTable.remove(peer),
    nearest: (position) => routingTable.closestPeers(position).map(String)
  }
}

/**
 * Keeps peers that the bound does not admit out of the routing table, whether Halley or kad-dht adds them.
 * @param addressOf the far end of the peer's connection; undefined if there is none
 */
export function boundRoutingTable(
  dht: KadDHT,
  bound: Pick<RangeBound, 'admit' | 'release'>,
  addressOf: (peer: PeerId) => string | undefined
): void {
  const { routingTable } = internalsOf(dht)
  const add = routingTable.add.bind(routingTable)
  routingTable.addEventListener('peer:remove', ({ detail }) => bound.release(detail.toString()))
  routingTable.add = async (peer, options) => {
    const address = addressOf(peer)
    if (address === undefined || !bound.admit(peer.toString(), address)) return
    try {
      await add(peer, options)
    } finally {
      if ((await routingTable.find(peer)) === undefined) bound.release(peer.toString())
    }
  }
}

/**
 * Keeps visitors out of the routing table. They would take the places of homes in answers, and the asker would conclude that it knows all
 * homes near a key. A peer's role is known only once it has answered the table's ping.
 */
export function excludeFromRoutingTable(dht: KadDHT, isVisitor: (peer: PeerId) => boolean): void {
  const { routingTable } = internalsOf(dht)
  const add = routingTable.add.bind(routingTable)
  routingTable.add = async (peer, options) => {
    if (!isVisitor(peer)) await add(peer, options)
    if (isVisitor(peer)) await routingTable.remove(peer)
  }
}

/** An honest answer names k peers, and perhaps the one whose id is the key. */
const ANSWER_PEERS = 2 * BUCKET_SIZE
const ANSWER_BYTES = 512 * 1024
/** A request has one key, and a stream of its own. */
const REQUEST_BYTES = 16 * 1024

/** kad-dht takes messages of 4 MB, and stores and dials every peer and address in an answer. This checks each message before it does. */
export function checkMessages(dht: KadDHT): void {
  const { network, rpc } = internalsOf(dht)
  const serve = rpc.onIncomingStream.bind(rpc)
  rpc.onIncomingStream = (stream, connection) => {
    // An honest peer may try to put a larger record, so that is no fault.
    limitBytes(stream, REQUEST_BYTES, (reason) => new Error(reason))
    return serve(stream, connection)
  }
  const exchange = network._writeReadMessage
  network._writeReadMessage = async (stream, request, options) => {
    limitBytes(stream, ANSWER_BYTES)
    const named: PeerInfo[] = []
    const collector: Discovery = { safeDispatchEvent: (_, { detail }) => named.push(detail) }
    const answer = await exchange.call(collector, stream, request, options)
    if (named.length > ANSWER_PEERS || answer.providers.length > 0)
      throw violation(
        `the answer names ${answer.closer.length} peers and ${answer.providers.length} providers`
      )
    for (const [at, peer] of named.entries()) {
      const multiaddrs = usable(peer.multiaddrs)
      answer.closer[at]!.multiaddrs = multiaddrs.map((address) => address.bytes)
      network.safeDispatchEvent('peer', { detail: { ...peer, multiaddrs } })
    }
    return answer
  }
}

/**
 * Stops kad-dht from storing what peers send. It has no limit for provider records, and no option to refuse them.
 *
 * A plain kad-dht node cannot know that, so its requests are no faults. A put fails, a provider record is dropped because the protocol has
 * no answer to it, and a search gets the nearer peers.
 */
export function refuseRecords(dht: KadDHT): void {
  const { handlers } = internalsOf(dht).rpc
  const nearerPeers: Handler = {
    async handle(from, request) {
      return { ...(await handlers.FIND_NODE.handle(from, request)), type: request.type, key: request.key }
    }
  }
  handlers.GET_VALUE = nearerPeers
  handlers.GET_PROVIDERS = nearerPeers
  handlers.PUT_VALUE = { handle: () => Promise.reject(new Error('this overlay stores no records')) }
  handlers.ADD_PROVIDER = { handle: async () => undefined }
}

/** Keeps the overlay out of libp2p's `contentRouting`, where a program's puts would seem to succeed. */
export function peerRoutingOnly<Components>(
  create: (components: Components) => KadDHT
): (components: Components) => KadDHT {
  return (components) => Object.defineProperty(create(components), contentRoutingSymbol, { value: undefined })
}
