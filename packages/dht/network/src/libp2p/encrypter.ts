// The encryption of connections: libp2p's Noise with Node's ciphers (ciphers.ts), and a limit on unsent bytes.
import { noise } from '@chainsafe/libp2p-noise'
import type { ConnectionEncrypter, MessageStream, SecuredConnection } from '@libp2p/interface'
import { StreamConnection } from '../reach/stream-connection.ts'
import { channelCrypto } from './ciphers.ts'
import { relayedConnections } from './muxer.ts'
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
    secureInbound: async (raw, options) => limited(raw, await plain.secureInbound(raw, options)),
    secureOutbound: async (raw, options) => limited(raw, await plain.secureOutbound(raw, options))
  }
}

function limited(raw: MessageStream, secured: SecuredConnection): SecuredConnection {
  // Noise passes on a write in pieces, and TCP reports a drain after each piece. Unsent bytes would collect there, where the limit misses them.
  const send = raw.send.bind(raw)
  raw.send = (message) => send(message.subarray())
  secured.connection.maxWriteBufferLength = UNSENT_BYTES
  if (raw instanceof StreamConnection) relayedConnections.add(secured.connection)
  return secured
}
