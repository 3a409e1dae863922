// Listens on a UDP port, for the node and for every server of the project. Each packet is sent with
// one call, and without a DNS lookup.
//
// An answer has to come from the address that was asked, or clients and NATs drop it. Node.js does
// not tell at which address a wildcard socket has received a packet. So each address of the machine
// gets a socket of its own beside the wildcard's, as in DNS and NTP servers.
import { createSocket, type SocketOptions } from 'node:dgram'
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { isIP } from 'node:net'
import { LruMap } from '@halley/basics'
import { every, guarded } from '@halley/clock'
import { machineAddresses } from './machine.ts'

/**
 * Gets a packet, its source, and the local address that it was sent to, if the listener has
 * several.
 */
export type UdpReceiver = (
  packet: Buffer,
  from: {
    /** The IP address of the sender. */
    readonly address: string
    /** The port of the sender. */
    readonly port: number
  },
  via?: string
) => unknown

export interface UdpOptions {
  /** Called if the receiver throws or rejects. */
  readonly onFault: (error: unknown) => void
  /**
   * Whether a listener on IPv6 also receives IPv4, if the system allows it. Such a source may look
   * like `::ffff:192.0.2.1`.
   */
  readonly isDualStack?: boolean
  /**
   * Whether a packet without `via` leaves from the address to which its destination has last sent.
   * This holds for 65,536 destinations.
   */
  readonly remembers?: boolean
  /** Closes the listener. */
  readonly signal?: AbortSignal
}

export interface UdpListener {
  /** Where it listens. */
  readonly local: {
    /** The IP address at which it listens. */
    readonly ip: string
    /** The port at which it listens. */
    readonly port: number
  }
  /**
   * Never throws. A packet that cannot be sent is lost, like any other.
   * @param to `via` is the local address to send from, as the receiver got it
   * @param onSent gets the error, if there is one
   */
  send(
    packet: Uint8Array,
    to: {
      /** The IP address of the receiver. */
      readonly ip: string
      /** The port of the receiver. */
      readonly port: number
      /** The local address to send from, as the receiver of a packet got it. */
      readonly via?: string | undefined
    },
    onSent?: (error: Error | null) => void
  ): void
  /**
   * Lets the kernel queue only about this many small packets, and drop further ones. `Infinity`
   * restores the default.
   */
  limitQueue?(packets: number): void
  /** Stops listening. */
  close(): Promise<void>
}

/** Buffer for packets that arrive while the event loop is busy. The kernel may allow less. */
const RECEIVE_BYTES = 1 << 22
/**
 * What a small packet takes of that buffer. Linux charges twice as much, but also doubles the size
 * that it is asked for.
 */
const PACKET_BYTES = 416
/** How often the machine's addresses are read, since a floating one may arrive at any time. */
const ADDRESSES_MS = 1_000
const REMEMBERED = 65_536
/** Lets sockets share a port. On Linux, `reuseAddr` would also let other users take it. */
const SHARED = process.platform === 'linux' ? { reusePort: true } : { reuseAddr: true }

/**
 * Listens on a UDP port. On `0.0.0.0` or `::`, it can answer from the address that was asked.
 * @throws Error with the system's code, such as `EADDRINUSE`
 */
export async function listenUdp(
  { ip, port }: UdpListener['local'],
  received: UdpReceiver,
  options: UdpOptions
): Promise<UdpListener> {
  const guardedOptions = { ...options, onFault: guarded(options.onFault) }
  const at = { ip: isIP(ip) === 0 ? (await lookup(ip, 4)).address : ip, port }
  // This socket does not share its port, so it fails if another process has that. On a wildcard
  // address it is only that test, and is replaced by sockets that share the port.
  let listener = await openSocket(at, received, guardedOptions)
  if (listener.local.ip === '0.0.0.0' || listener.local.ip === '::') {
    await listener.close()
    listener = await openAtEachAddress(listener.local, received, guardedOptions)
  }
  if (options.signal?.aborted) await listener.close()
  else options.signal?.addEventListener('abort', listener.close)
  return listener
}

/**
 * Listens on a wildcard address, with a further socket for each address of the machine (see the
 * top).
 */
async function openAtEachAddress(
  local: UdpListener['local'],
  received: UdpReceiver,
  options: UdpOptions
): Promise<UdpListener> {
  const { onFault, isDualStack } = options
  const wildcard = await openSocket(local, received, options, SHARED)
  const sockets = new Map<string | undefined, UdpListener>()
  const lastAsked = options.remembers ? new LruMap<string, string>(REMEMBERED) : undefined
  const followAddresses = async () => {
    const ips = ownAddresses().filter(
      (ip) => isIP(ip) === isIP(local.ip) || (isDualStack && isIP(ip) === 4)
    )
    for (const [ip, socket] of sockets)
      if (!ips.includes(ip!) && sockets.delete(ip)) await socket.close()
    for (const ip of ips) {
      if (sockets.has(ip)) continue
      const receivedHere: UdpReceiver = (packet, from) => {
        lastAsked?.set(`${from.address} ${from.port}`, ip)
        return received(packet, from, ip)
      }
      // A new IPv6 address cannot be bound at once. The wildcard serves it until a later try
      // succeeds.
      const socket = await openSocket({ ...local, ip }, receivedHere, { onFault }, SHARED).catch(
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
    send: (packet, to, onSent) =>
      (sockets.get(to.via ?? lastAsked?.get(`${to.ip} ${to.port}`)) ?? wildcard).send(
        packet,
        to,
        onSent
      ),
    limitQueue: (packets) => {
      for (const socket of [wildcard, ...sockets.values()]) socket.limitQueue?.(packets)
    },
    close: async () => {
      stopFollowing()
      await following
      await Promise.all([wildcard, ...sockets.values()].map((socket) => socket.close()))
    }
  }
}

/** Without link-local IPv6 addresses, which need a zone. */
function ownAddresses(): string[] {
  const all = machineAddresses()
  return all.filter(({ scopeid }) => !scopeid).map(({ address }) => address)
}

async function openSocket(
  at: UdpListener['local'],
  received: UdpReceiver,
  { onFault, isDualStack }: UdpOptions,
  sharing: Partial<SocketOptions> = {}
): Promise<UdpListener> {
  const family = isIP(at.ip)
  const socket = createSocket({
    ...sharing,
    type: family === 4 ? 'udp4' : 'udp6',
    ipv6Only: family === 6 && !isDualStack,
    recvBufferSize: RECEIVE_BYTES,
    // Only addresses are passed to the socket, never names, so there is nothing to look up.
    lookup: (address, _options, done) => done(null, address, family)
  })
  const listening = once(socket, 'listening')
  // Without `exclusive`, the workers of a cluster would share one socket.
  socket.bind({ address: at.ip, port: at.port, exclusive: true })
  await listening.catch((error: unknown) => {
    socket.close()
    throw error
  })
  // The kernel reports here that an earlier packet could not be delivered, which is not an error of
  // the socket.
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
  let closed: Promise<void> | undefined
  return {
    local: { ip: address, port },
    send: (packet, { ip, port }, onSent) => {
      const sent = onSent && guarded(onSent)
      try {
        socket.send(packet, port, family === 6 && !ip.includes(':') ? `::ffff:${ip}` : ip, sent)
      } catch (error) {
        // Node throws for port 0, which others can name, and for a socket that was closed while the
        // answer was prepared.
        sent?.(error as Error)
      }
    },
    limitQueue: (packets) => {
      if (closed === undefined)
        socket.setRecvBufferSize(Math.min(RECEIVE_BYTES, Math.ceil(packets * PACKET_BYTES)))
    },
    close: () => (closed ??= new Promise((resolve) => socket.close(resolve)))
  }
}
