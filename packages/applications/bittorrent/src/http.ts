// The HTTP server of the trackers and the pkarr relay. It is open to anybody, so it limits how many
// connections each address may have, and how long they may take.
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { createServer, type RequestListener, type Server } from 'node:http'
import { type AddressInfo, type ListenOptions, Server as TcpServer } from 'node:net'
import {
  canonicalIp,
  type Endpoint,
  holderOf,
  invalidAddress,
  parseEndpoint,
  showEndpoint
} from '@halley/mainline'
import { Shares } from '@halley/membership'
import { hasDescriptorsFor } from 'halley/internal'
import type { BittorrentCounts } from './counts.ts'
import { listenError } from './errors.ts'

/** Largest HTTP header: a scrape has 74 info-hashes of 60 characters and a path. */
const HEADER_BYTES = 8_192
/** Open connections of one server, besides WebSockets. */
const MAX_CONNECTIONS = 10_000
/**
 * Connections that may wait to be accepted: the default limit of Linux. Beyond it, clients repeat
 * their handshake after 1, 3, 7 and 15 s.
 */
export const BACKLOG = 4_096
/** Time for a client to send all headers. */
const HEADERS_MS = 10_000
/** Time for a client to send the whole request. */
const REQUEST_MS = 15_000
/** Interval at which the two timeouts above are checked. */
const CHECK_MS = 1_000
/**
 * Time after which a client that reads no answers is disconnected: longer than any announcement
 * takes.
 */
const STALLED_MS = 60_000
/** Time that an idle connection is kept open. */
const IDLE_MS = 5_000
/** Time between two attempts of `resetWaiting` to open the port again. */
const REOPEN_MS = 100
/** Time for open requests to finish when the server stops. */
const GRACE_MS = 5_000

export interface HttpServerOptions {
  readonly counts: BittorrentCounts
  /** The counter of refused connections. */
  readonly busy: 'trackerBusy' | 'pkarrBusy'
  /** How many connections may be open. */
  readonly connections?: number | undefined
}

/** For each socket, the function that frees its place among the open connections. */
const releases = new WeakMap<object, () => void>()

/** Where each server listens, until it is stopped. */
const listening = new WeakMap<Server, ListenOptions>()

/** Creates the server, which does not listen yet. */
export function createHttpServer(options: HttpServerOptions, listener: RequestListener): Server {
  const { counts, busy, connections = MAX_CONNECTIONS } = options
  const server: Server = createServer(
    {
      // Node.js would otherwise not answer clients that always offer HTTP/2, as Java's does.
      shouldUpgradeCallback: ({ headers }) =>
        headers.upgrade?.toLowerCase() === 'websocket' && server.listenerCount('upgrade') > 0,
      // Small clients write their requests by hand.
      requireHostHeader: false,
      maxHeaderSize: HEADER_BYTES,
      headersTimeout: HEADERS_MS,
      requestTimeout: REQUEST_MS,
      connectionsCheckingInterval: CHECK_MS,
      keepAliveTimeout: IDLE_MS
    },
    listener
  )
  server.timeout = STALLED_MS
  // Otherwise Node.js drops the answer to a client that closes its side after the request.
  Object.assign(server, { httpAllowHalfOpen: true })
  const open = new Shares(connections)
  server.on('connection', (socket) => {
    const { remoteAddress: ip } = socket
    const mayStay = ip !== undefined && hasDescriptorsFor('client')
    const release = mayStay ? open.tryTake([holderOf(canonicalIp(ip))]) : undefined
    if (release !== undefined) return void releases.set(socket.once('close', release), release)
    if (ip !== undefined) {
      counts.add(busy)
      counts.full('HTTP connections', `further ones from ${ip} are closed`)
    }
    socket.destroy()
  })
  // An error after the start means that a connection could not be accepted, as when the process has
  // no file descriptors left. Without a listener, the error would end the process.
  server.once('listening', () => server.on('error', counts.fault))
  return server
}

/** Stops counting a connection towards the server's limit. */
export function releaseConnection(socket: object): void {
  releases.get(socket)?.()
}

/** Takes no more requests, and gives open ones time to finish. */
export async function closeHttp(server: Server): Promise<void> {
  listening.delete(server)
  const grace = setTimeout(() => server.closeAllConnections(), GRACE_MS)
  await new Promise((resolve) => server.close(resolve))
  clearTimeout(grace)
}

/** @returns the port @throws BittorrentError PORT_IN_USE, LISTEN_FAILED */
export async function listenHttp(
  server: Server,
  at: Endpoint,
  isDualStack: boolean
): Promise<number> {
  const options = { host: at.ip, backlog: BACKLOG, ipv6Only: at.ip.includes(':') && !isDualStack }
  server.listen({ ...options, port: at.port })
  await once(server, 'listening').catch((error) => {
    throw listenError(showEndpoint(at), error)
  })
  const { port } = server.address() as AddressInfo
  listening.set(server, { ...options, port })
  return port
}

/**
 * Makes the kernel reset all connections that wait to be accepted, by closing the port and opening
 * it again. Open connections stay. Accepting and closing each one would cost a third of an answer,
 * and a round of the event loop.
 */
export function resetWaiting(server: Server): void {
  const reopen = () => {
    const options = listening.get(server)
    if (options === undefined || server.listening) return
    server.listen(options)
    // A failure is reported as the server's error.
    setTimeout(reopen, REOPEN_MS).unref()
  }
  // This uses the TCP server's `close`, because the HTTP server's would close idle connections too.
  TcpServer.prototype.close.call(server)
  reopen()
}

/** @throws MainlineError ADDRESS_INVALID */
export async function resolveEndpoint(text: string): Promise<Endpoint> {
  const { host, port } = parseEndpoint(text)
  try {
    return { ip: canonicalIp((await lookup(host)).address), port }
  } catch (error) {
    throw invalidAddress(host, `cannot resolve ${host}`, error)
  }
}
