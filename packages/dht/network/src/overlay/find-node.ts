// Sends Kademlia's FIND_NODE, the request of a lookup, over a connection. All requests of this node
// to one peer share one stream, as libp2p's specification allows. Opening a stream costs several
// times as much as a request.
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { Uint8ArrayList } from 'uint8arraylist'
import { dialPeer, parsedPeerId } from '../libp2p/dial.ts'
import { acceptance } from '../libp2p/optimistic.ts'
import { afterAdaptiveTimeout } from '../libp2p/timeouts.ts'
import type { Components } from '../libp2p/types.ts'
import type { NodeId } from '../port.ts'
import { KAD_PROTOCOL } from '../protocol.ts'
import { decodeResponse, encodeMessage, TYPES, withLength } from './kad-messages.ts'
import type { NamedNodes } from './named-nodes.ts'

const RESPONSE_BYTES = 512 * 1024

export const responsesOf = (stream: Stream): ReturnType<typeof lpStream> =>
  lpStream(stream, { maxDataLength: RESPONSE_BYTES, maxBufferSize: RESPONSE_BYTES })

/**
 * Asks one node which nodes it knows near a key, and dials it if necessary. The nodes that it names
 * can then be dialled by their ids.
 *
 * Resolves to up to k nodes, without the one that was asked and without this one; to undefined if
 * there is no answer. Never rejects.
 */
export type AskNearest = (
  peer: NodeId,
  key: Uint8Array,
  signal: AbortSignal,
  timeoutMs?: number
) => Promise<NodeId[] | undefined>

/** @param usualMs the default timeout, for the dial and the response together */
export function askOnOpenStreams(
  components: Components,
  named: NamedNodes,
  usualMs: number
): AskNearest {
  const self = components.peerId.toString()
  const dial: Libp2p['dial'] = (...target) => components.connectionManager.openConnection(...target)
  const channels = new WeakMap<Connection, Channel>()

  async function ask(peer: NodeId, key: Uint8Array, signal: AbortSignal): Promise<NodeId[]> {
    const connection = await dialPeer({ dial }, parsedPeerId(peer), { signal })
    const used = channels.get(connection)
    // A request that fails on a used stream is repeated on a new one. The peer's kad-dht resets a
    // stream that has been idle for ten seconds, perhaps while this request is in flight.
    const response = await used?.request(key, signal).catch(() => signal.throwIfAborted())
    if (response !== undefined) return response
    if (channels.get(connection) === used)
      channels.set(connection, new Channel(connection, named, signal))
    return channels.get(connection)!.request(key, signal)
  }

  return (peer, key, signal, timeoutMs = usualMs) =>
    new Promise((resolve) => {
      if (signal.aborted) return resolve(undefined)
      // A caller that loses interest leaves the request running. Ending it would break the stream
      // for all other requests.
      const giveUp = (): void => resolve(undefined)
      const late = new AbortController()
      const cancel = afterAdaptiveTimeout(timeoutMs, () => late.abort())
      for (const one of [signal, late.signal]) one.addEventListener('abort', giveUp)
      ask(peer, key, late.signal)
        .then(
          (ids) => resolve([...new Set(ids)].filter((id) => id !== self && id !== peer)),
          giveUp
        )
        .finally(() => {
          cancel()
          signal.removeEventListener('abort', giveUp)
        })
    })
}

/**
 * A stream of requests. They do not wait for each other, and their responses come in the same
 * order.
 */
class Channel {
  readonly #named: NamedNodes
  readonly #opened: Promise<Stream>
  #responses: ReturnType<typeof lpStream> | undefined
  #lastResponse: Promise<unknown> = Promise.resolve()

  constructor(connection: Connection, named: NamedNodes, signal: AbortSignal) {
    this.#named = named
    this.#opened = connection.newStream(KAD_PROTOCOL, { signal, negotiateFully: false })
  }

  /** If this rejects, so do all later requests. */
  async request(key: Uint8Array, signal: AbortSignal): Promise<NodeId[]> {
    const stream = await this.#opened
    const giveUp = (): void => stream.abort(signal.reason)
    signal.addEventListener('abort', giveUp)
    try {
      signal.throwIfAborted()
      stream.send(new Uint8ArrayList(...withLength(encodeMessage(TYPES.findNode, key))))
      const response = Promise.all([acceptance(stream), this.#lastResponse]).then(() => {
        this.#responses ??= responsesOf(stream)
        return this.#responses.read()
      })
      this.#lastResponse = response
      return decodeResponse((await response).subarray()).flatMap(
        (peer) => this.#named.add(peer) ?? []
      )
    } catch (error) {
      stream.abort(error as Error)
      throw error
    } finally {
      signal.removeEventListener('abort', giveUp)
    }
  }
}
