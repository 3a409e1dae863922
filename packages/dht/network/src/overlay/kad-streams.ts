// Checks what peers send to kad-dht. By itself, kad-dht reads messages of up to 4 MB, and stores
// the records, peers and addresses in them. So kad-dht.ts gives it a `Layer` in place of each
// stream, and only checked messages are passed into that.
import type { MessageStream, Stream, StreamHandler } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { Uint8ArrayList } from 'uint8arraylist'
import { peerAddresses, withinLimit } from '../addresses.ts'
import { forwardedError } from '../faults.ts'
import { Layer } from '../libp2p/layer.ts'
import { responsesOf } from './find-node.ts'
import {
  decodeRequest,
  decodeResponse,
  encodeMessage,
  encodePeer,
  TYPES,
  withLength
} from './kad-messages.ts'
import type { NamedNodes } from './named-nodes.ts'

/** The limit on the size of a request, which holds only one key. */
const REQUEST_BYTES = 16 * 1024

/** A layer can stand in for a stream, because kad-dht only writes, reads and ends its streams. */
const asStream = (layer: MessageStream): Stream => layer as Stream

export function withCheckedRequests(answer: StreamHandler): StreamHandler {
  return (stream, connection) => {
    const checked = new Layer(stream)
    const ends = [answer(asStream(checked), connection), passRequests(stream, checked)]
    return Promise.race(ends).finally(() => checked.onTransportClosed())
  }
}

/**
 * Passes a peer's lookups on to kad-dht, one at a time. This overlay stores no records. A plain
 * kad-dht node cannot know that, so its other requests are not faults: a put fails, and a provider
 * record is dropped, because the protocol has no response to it.
 */
async function passRequests(from: Stream, to: Layer): Promise<void> {
  const messages = lpStream(from, {
    maxDataLength: REQUEST_BYTES,
    maxBufferSize: 2 * REQUEST_BYTES
  })
  for (;;) {
    const request = await messages.read().catch((error: Error) => {
      // An honest peer may try to put a larger record, so that is no fault either.
      if (error.name !== 'UnexpectedEOFError') throw forwardedError(error)
    })
    if (request === undefined) return from.close()
    const { type, key } = decodeRequest(request.subarray())
    if (type === TYPES.addProvider) continue
    if (type === TYPES.putValue || type > TYPES.ping)
      throw new Error('this overlay answers only lookups')
    // kad-dht refuses GET_PROVIDERS for a key that is not a multihash. So unless the key begins
    // with 0x12, the multihash code of SHA-256, the request is served as FIND_NODE. Both responses
    // have just the nearer peers.
    const served = type === TYPES.getProviders && key?.[0] !== 0x12 ? TYPES.findNode : type
    to.onData(new Uint8ArrayList(...withLength(encodeMessage(served, key))))
    // The next request waits until this response is sent, so a peer that never reads cannot fill
    // the memory.
    await new Promise((resolve) => to.addEventListener('idle', resolve, { once: true }))
    await from.onDrain()
  }
}

/**
 * Wraps a stream that kad-dht has opened, so that its one response has only usable addresses.
 * `named` receives the nodes that the response names, so that kad-dht can dial them.
 */
export function withCheckedResponse(stream: Stream, named: NamedNodes): Stream {
  const checked = new Layer(stream)
  const pass = (response: Uint8ArrayList): void => {
    const peers = decodeResponse(response.subarray()).map((peer) => {
      named.add(peer)
      return encodePeer(
        peer.id,
        withinLimit(peerAddresses(peer.addresses)).map(({ bytes }) => bytes)
      )
    })
    checked.onData(
      new Uint8ArrayList(...withLength(encodeMessage(TYPES.findNode, undefined, peers)))
    )
  }
  responsesOf(stream)
    .read()
    .then(pass)
    .catch((error: Error) => checked.abort(error))
  return asStream(checked)
}
