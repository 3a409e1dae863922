// A small libp2p protocol that reads Halley's store. The caller sends keys, and gets `key: value`
// for each. Every message has its length in front of it. Both sides are pipes from a source through
// transforms to a sink.
import type { Libp2p, PeerId, Stream } from '@libp2p/interface'
import type { HalleyNode } from 'halley-dht'
import * as lengthPrefixed from 'it-length-prefixed'
import { pipe } from 'it-pipe'

const PROTOCOL = '/example/lookup/1.0.0'
const MESSAGE_BYTES = 64 * 1024

type Texts = Iterable<string> | AsyncIterable<string>

export function serveLookups(node: HalleyNode): Promise<void> {
  async function* answer(keys: Texts) {
    for await (const key of keys) {
      const { found, value } = await node.get(key)
      yield `${key}: ${found ? JSON.stringify(value) : 'not found'}`
    }
  }
  return node.libp2p.handle(PROTOCOL, (stream) =>
    pipe(stream, decode, answer, encode, sendTo(stream))
  )
}

export async function lookUp(
  libp2p: Libp2p,
  peer: PeerId,
  keys: readonly string[]
): Promise<string[]> {
  const stream = await libp2p.dialProtocol(peer, PROTOCOL)
  const [answers] = await Promise.all([
    Array.fromAsync(pipe(stream, decode)),
    pipe(keys, encode, sendTo(stream))
  ])
  return answers
}

async function* decode(chunks: AsyncIterable<Parameters<Stream['send']>[0]>) {
  for await (const message of lengthPrefixed.decode(chunks, { maxDataLength: MESSAGE_BYTES }))
    yield new TextDecoder().decode(message.subarray())
}

async function* encode(texts: Texts) {
  for await (const text of texts)
    yield lengthPrefixed.encode.single(new TextEncoder().encode(text)).subarray()
}

/**
 * A sink that waits while the peer is slow, and ends its side of the stream after the last chunk.
 */
function sendTo(stream: Stream) {
  return async (chunks: AsyncIterable<Uint8Array>): Promise<void> => {
    for await (const chunk of chunks) {
      stream.send(chunk)
      while (stream.writableNeedsDrain) await stream.onDrain()
    }
    await stream.close()
  }
}
