// Opens the UDP sockets of the DHT node and the tracker, with minimal overhead: each packet is sent with one call, and without a DNS lookup.
//
// An answer has to come from the address that was asked, or clients and NATs drop it. Node.js does not tell at which address a wildcard socket
// has received a packet. So each address of the machine gets a socket of its own beside the wildcard's, as in DNS and NTP servers.
import { createSocket, type RemoteInfo, type SocketOptions } from 'node:dgram'
import { networkInterfaces } from 'node:os'
import { every } from '@halley/clock'
import { type Endpoint, familyOf, showEndpoint } from './addresses.ts'
import { listenError } from './errors.ts'

/** The source of a packet, as the socket reports it. */
export type Sender = Readonly<Pick<RemoteInfo, 'address' | 'port'>>

export interface Destination extends Endpoint {
  /** The local address to send from, as it was passed with the request. Default: the system chooses. */
  readonly via?: string | undefined
}

type Receiver = (packet: Buffer, from: Sender, via?: string) => unknown

export interface UdpSocket {
  /** The address that the socket listens on. */
  readonly local: Endpoint
  /** Never throws. A packet that cannot be sent is lost, like any other. */
  send(packet: Uint8Array, to: Destination): void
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
  received: Receiver,
  onFault: (error: unknown) => void,
  both = false
): Promise<UdpSocket> {
  // This socket is exclusive, so it fails if another process has the port.
  const exclusive = await openSocket(at, received, onFault, both)
  if (at.ip !== '0.0.0.0' && at.ip !== '::') return exclusive
  const { local } = exclusive
  await exclusive.close()
  const wildcard = await openSocket(local, received, onFault, both, SHARED)
  const sockets = new Map<string | undefined, UdpSocket>()
  const followAddresses = async () => {
    const ips = ownAddresses().filter((ip) => both || familyOf(ip) === familyOf(at.ip))
    for (const [ip, socket] of sockets) if (!ips.includes(ip!) && sockets.delete(ip)) await socket.close()
    for (const ip of ips) {
      if (sockets.has(ip)) continue
      const receivedHere: Receiver = (packet, from) => received(packet, from, ip)
      // A new IPv6 address cannot be bound at once. The wildcard serves it until a later try succeeds.
      const socket = await openSocket({ ...local, ip }, receivedHere, onFault, false, SHARED).catch(
        () => undefined
      )
      if (socket !== undefined) sockets.set(ip, socket)
    }
  }
  let following = followAddresses().catch(onFault)
  await following
  const stopFollowing = every(ADDRESSES_MS, () => {
    following = following.then(followAddresses).catch(onFault)
  })
  return {
    local,
    send: (packet, to) => (sockets.get(to.via) ?? wildcard).send(packet, to),
    close: async () => {
      stopFollowing()
      await following
      await Promise.all([wildcard, ...sockets.values()].map((socket) => socket.close()))
    }
  }
}

/** Without link-local IPv6 addresses, which need a zone. */
function ownAddresses(): string[] {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? [])
  return all.filter(({ scopeid }) => !scopeid).map(({ address }) => address)
}

async function openSocket(
  at: Endpoint,
  received: Receiver,
  onFault: (error: unknown) => void,
  both: boolean,
  sharing: Partial<SocketOptions> = {}
): Promise<UdpSocket> {
  const family = familyOf(at.ip)
  const socket = createSocket({
    ...sharing,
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
/** How often the machine's addresses are read, since a floating one may arrive at any time. */
const ADDRESSES_MS = 1_000
/** Lets sockets share a port. On Linux, `reuseAddr` would also let other users take it. */
const SHARED = process.platform === 'linux' ? { reusePort: true } : { reuseAddr: true }
