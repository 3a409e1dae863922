// The encryption of connections: libp2p's Noise with Node's ciphers (ciphers.ts), a limit on unsent bytes, and one patch.
import { noise } from '@chainsafe/libp2p-noise'
import type { ConnectionEncrypter, MessageStream, SecuredConnection } from '@libp2p/interface'
import type { Uint8ArrayList } from 'uint8arraylist'
import { channelCrypto } from './ciphers.ts'
import type { Components } from './types.ts'

/**
 * Streams apply backpressure to a slow peer, but yamux's control frames do not. They would pile up for a peer that sends pings and never
 * reads.
 */
const UNSENT_BYTES = 2 ** 25

export function encrypter(components: Components): ConnectionEncrypter {
  const plain = noise({ crypto: channelCrypto })(components)
  return {
    ...plain,
    secureInbound: async (raw, options) => adapted(raw, await plain.secureInbound(raw, options)),
    secureOutbound: async (raw, options) => adapted(raw, await plain.secureOutbound(raw, options))
  }
}

function adapted(raw: MessageStream, secured: SecuredConnection): SecuredConnection {
  // Noise passes on a message in pieces, and TCP reports a drain after each piece. Unsent bytes would then collect below the limit's reach.
  const send = raw.send.bind(raw)
  raw.send = (message) => send(message.subarray())
  secured.connection.maxWriteBufferLength = UNSENT_BYTES
  readWithoutErrors(secured.connection)
  return secured
}

/**
 * At the end of every chunk, Noise finds no further length, and throws an error to say so. The greatest length makes it wait as well.
 * Without that error, a call on three nodes takes about a tenth less CPU time.
 *
 * `decoder` and its `lengthDecoder` are private. A test checks them with the real library.
 */
function readWithoutErrors(connection: MessageStream): void {
  const { decoder } = connection as unknown as { decoder: { lengthDecoder(bytes: Uint8ArrayList): number } }
  decoder.lengthDecoder = (bytes) => (bytes.byteLength < 2 ? 0xffff : bytes.getUint16(0))
}
