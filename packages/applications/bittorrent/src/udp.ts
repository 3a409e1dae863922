// Opens the UDP sockets of the DHT node and the tracker, with minimal overhead: each packet is sent with one call, and without a DNS lookup.
import { createSocket, type RemoteInfo } from 'node:dgram'
import { type Endpoint, familyOf, showEndpoint } from './addresses.ts'
import { listenError } from './errors.ts'

/** The source of a packet, as the socket reports it. */
export type Sender = Readonly<Pick<RemoteInfo, 'address' | 'port'>>

export interface UdpSocket {
  /** The address that the socket listens on. */
  readonly local: Endpoint
  /** Never throws. A packet that cannot be sent is lost, like any other. */
  send(packet: Uint8Array, to: Endpoint): void
  close(): Promise<void>
}

/**
 * @param received called with each packet
 * @param onFault called if `received` throws or rejects
 * @param both whether an IPv6 socket also receives IPv4 packets, if the system allows it; it shows their addresses as `::ffff:192.0.2.1`
 * @throws BittorrentError PORT_IN_USE, LISTEN_FAILED
 */
export async function listenUdp(
  at: Endpoint,
  received: (packet: Buffer, from: Sender) => unknown,
  onFault: (error: unknown) => void,
  both = false
): Promise<UdpSocket> {
  const family = familyOf(at.ip)
  const socket = createSocket({
    type: family === 4 ? 'udp4' : 'udp6',
    ipv6Only: family === 6 && !both,
    recvBufferSize: RECEIVE_BYTES,
    // Only addresses are passed to the socket, never names, so there is nothing to look up.
    lookup: (address, _options, done) => done(null, address, family)
  })
  await new Promise<void>((resolve, reject) => {
    socket.once('error', reject)
    socket.bind({ address: at.ip, port: at.port }, resolve)
  }).catch((error: NodeJS.ErrnoException) => {
    socket.close()
    throw listenError(showEndpoint(at), error)
  })
  socket.removeAllListeners('error')
  // The kernel reports here that an earlier packet could not be delivered, which is not an error of the socket.
  socket.on('error', () => {})
  socket.on('message', (packet, from) => {
    try {
      const served = received(packet, from)
      if (served instanceof Promise) served.catch(onFault)
    } catch (error) {
      onFault(error)
    }
  })
  const { address, port } = socket.address()
  return {
    local: { ip: address, port },
    send: (packet, to) => {
      try {
        socket.send(packet, to.port, to.ip)
      } catch {
        // Node throws for port 0, which others can name, and for a socket that was closed while the answer was prepared.
      }
    },
    close: () => new Promise((resolve) => socket.close(() => resolve()))
  }
}

/** Buffer for packets that arrive while the event loop is busy. The kernel may allow less. */
const RECEIVE_BYTES = 1 << 22
