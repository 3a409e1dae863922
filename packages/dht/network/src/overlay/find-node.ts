// Both ends of Kademlia's FIND_NODE. A connection has one stream for all requests of each side, as libp2p's specification allows, because
// opening a stream costs several times as much as a request.
import { hash } from 'node:crypto'
import type { Connection, Libp2p, PeerId, Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { CODE_P2P } from '@multiformats/multiaddr'
import { forwardedError } from '../faults.ts'
import { dialPeer, parsedPeerId } from '../libp2p/dial.ts'
import type { Components } from '../libp2p/types.ts'
import type { NodeId } from '../port.ts'
import { BUCKET_SIZE, KAD_PROTOCOL } from '../protocol.ts'
import { decodeRequest, decodeResponse, encodeMessage, encodePeer, TYPES } from './kad-messages.ts'
import { type NamedNodes, peerIdOf } from './named-nodes.ts'
import type { RoutingTable } from './routing-table.ts'

/** The limit on the size of a request, which holds only one key. */
const REQUEST_BYTES = 16 * 1024
const RESPONSE_BYTES = 512 * 1024

export const responsesOf = (stream: Stream): ReturnType<typeof lpStream> =>
  lpStream(stream, { maxDataLength: RESPONSE_BYTES, maxBufferSize: RESPONSE_BYTES })

/**
 * Asks one node which nodes it knows near a key, and dials it if necessary. The nodes that it names can then be dialled by their ids.
 *
 * Resolves to up to k nodes, without the one that was asked and without this one; to undefined if there is no answer. Never rejects.
 */
export type AskNearest = (
  peer: NodeId,
  key: Uint8Array,
  signal: AbortSignal,
  timeoutMs?: number
) => Promise<NodeId[] | undefined>

/** @param usualMs the default timeout, for the dial and the response together */
export function askOnOpenStreams(components: Components, named: NamedNodes, usualMs: number): AskNearest {
  const self = components.peerId.toString()
  const dial: Libp2p['dial'] = (...target) => components.connectionManager.openConnection(...target)
  const channels = new WeakMap<Connection, Channel>()

  async function ask(peer: NodeId, key: Uint8Array, signal: AbortSignal): Promise<NodeId[]> {
    const connection = await dialPeer({ dial }, parsedPeerId(peer), { signal })
    const used = channels.get(connection)
    // kad-dht resets a stream that has been idle for ten seconds, perhaps while this request is on its way.
    const response = await used?.request(key, signal).catch(() => signal.throwIfAborted())
    if (response !== undefined) return response
    if (channels.get(connection) === used) channels.set(connection, new Channel(connection, named, signal))
    return channels.get(connection)!.request(key, signal)
  }

  return (peer, key, signal, timeoutMs = usualMs) =>
    new Promise((resolve) => {
      if (signal.aborted) return resolve(undefined)
      // A caller that loses interest leaves the request running. Ending it would break the stream for all other requests.
      const giveUp = (): void => resolve(undefined)
      const late = new AbortController()
      const timer = setTimeout(() => late.abort(), timeoutMs).unref()
      for (const one of [signal, late.signal]) one.addEventListener('abort', giveUp)
      ask(peer, key, late.signal)
        .then((ids) => resolve(ids.filter((id) => id !== self && id !== peer)), giveUp)
        .finally(() => {
          clearTimeout(timer)
          signal.removeEventListener('abort', giveUp)
        })
    })
}

/** A stream of requests. They do not wait for each other, and their responses come in the same order. */
class Channel {
  readonly #named: NamedNodes
  readonly #opened: Promise<{ stream: Stream; messages: ReturnType<typeof lpStream> }>
  #lastResponse: Promise<unknown> = Promise.resolve()

  constructor(connection: Connection, named: NamedNodes, signal: AbortSignal) {
    this.#named = named
    this.#opened = connection.newStream(KAD_PROTOCOL, { signal }).then((stream) => ({
      stream,
      messages: responsesOf(stream)
    }))
  }

  /** If this rejects, so do all later requests. */
  async request(key: Uint8Array, signal: AbortSignal): Promise<NodeId[]> {
    const { stream, messages } = await this.#opened
    try {
      const sent = messages.write(encodeMessage(TYPES.findNode, key), { signal })
      const response = Promise.all([sent, this.#lastResponse]).then(() => messages.read({ signal }))
      this.#lastResponse = response
      return decodeResponse((await response).subarray()).flatMap((peer) => this.#named.add(peer) ?? [])
    } catch (error) {
      stream.abort(error as Error)
      throw error
    }
  }
}

/**
 * Answers the requests of one stream. This overlay stores no records. A plain kad-dht node cannot know that, so its requests are no faults:
 * a put fails, a provider record is dropped because the protocol has no response to it, and a search gets the nearer peers.
 */
export async function serveLookups(
  stream: Stream,
  asker: PeerId,
  table: RoutingTable,
  components: Components
): Promise<void> {
  const messages = lpStream(stream, { maxDataLength: REQUEST_BYTES, maxBufferSize: 2 * REQUEST_BYTES })
  for (;;) {
    const request = await messages.read().catch((error: Error) => {
      // An honest peer may try to put a larger record, so that is no fault either.
      if (error.name !== 'UnexpectedEOFError') throw forwardedError(error)
    })
    if (request === undefined) return stream.close()
    const { type, key } = decodeRequest(request.subarray())
    if (type === TYPES.addProvider) continue
    if (type === TYPES.ping) await messages.write(encodeMessage(type))
    else if (type === TYPES.putValue || type > TYPES.ping || key === undefined)
      throw new Error('this overlay answers only lookups')
    else {
      const ids = table.nearest(hash('sha256', key, 'buffer'), BUCKET_SIZE + 1)
      const nearest = ids.filter((id) => id !== asker.toString()).slice(0, BUCKET_SIZE)
      const peers = nearest.map((id) => table.encoded(id) as Uint8Array)
      const sought = await peerWithId(key, asker, table, components)
      await messages.write(
        encodeMessage(type, type === TYPES.findNode ? undefined : key, [...peers, ...sought])
      )
    }
  }
}

/** A search for a peer has its id as the key. It also finds this node, and peers that are in no table, such as visiting nodes. */
async function peerWithId(
  key: Uint8Array,
  asker: PeerId,
  table: RoutingTable,
  { peerId, peerStore, addressManager }: Components
): Promise<Uint8Array[]> {
  // A peer id's second byte is the length of the rest. Most keys fail this test, and need not be parsed.
  if (key[1] !== key.length - 2) return []
  try {
    const peer = peerIdOf(key)
    if (peer.equals(asker) || table.has(peer.toString())) return []
    const addresses = peer.equals(peerId)
      ? addressManager.getAddresses().map((address) => address.decapsulateCode(CODE_P2P))
      : (await peerStore.getInfo(peer)).multiaddrs
    const encoded = addresses.map(({ bytes }) => bytes)
    return encoded.length === 0 ? [] : [encodePeer(key, encoded)]
  } catch {
    // The key is no id, or not that of a known peer.
    return []
  }
}
