// Tracks the connections of one HTTP address from the moment they are accepted, and enforces the
// limits that they share. Limits apply per source: an IPv4 address or an IPv6 /64.
//
//   accepted ──▶ lobby ── has a token (if one is required), and a slot is free ──▶ holds a slot
//
// There are `--http-connections` slots for clients. Requests for objects need a slot. If all are
// taken, a new client gets the slot of a connection that has been idle for a second, or else one
// from the source with the most slots. Failing that, it gets CONNECTIONS_FULL. Requests that
// monitor or operate the node are served in the lobby, so they get through while the node is busy.
//
// The lobby holds connections without a slot. When it is full, the source with the most connections
// in it loses its oldest one.
//
// Memory. Requests and unread answers are charged to their source. Near the limit, further requests
// from that source are refused. Above the limit, the source that holds the most loses its largest
// connection.
import type { Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import { steadyMs } from '@halley/clock'
import { type Quota, type Source, sourceOf } from '@halley/model'
import { HalleyError } from 'halley'
import { hasDescriptorsFor } from 'halley/internal'
import { clientAddress, type IsProxy } from '../access/proxies.ts'
import { GatewayError } from '../errors/errors.ts'
import { GATEWAY_LIMITS } from '../limits.ts'
import { BySource, maxBy } from './by-source.ts'
import type { Incidents } from './incidents.ts'
import { type Stranger, Strangers } from './strangers.ts'

export interface ConnectionCounts {
  /** Open connections. */
  connections: number
  readonly allowed: number
  /** Clients that were refused since the start. */
  refused: number
}

export interface ConnectionOptions {
  /** Updated in place. */
  readonly counts: ConnectionCounts
  readonly needsToken: boolean
  readonly isProxy: IsProxy
  /** In bytes. */
  readonly memory: Quota
  /** Connections that ended with an error. */
  readonly errors: Incidents
  /** Connections that were closed to enforce a limit. */
  readonly drops: Incidents
  readonly notice: (line: string) => void
}

export interface Connection extends Stranger {
  /**
   * Whether the connection comes from a listed proxy. Its source is then the client of its latest
   * request.
   */
  readonly isProxied: boolean
  /** When it connected, or received its last answer. */
  lastMs: number
  /** The memory that is charged to it. */
  bytes: number
  hasSlot: boolean
  isClosed: boolean
  /** Ends the requests that its token no longer allows. */
  recheck?: (() => void) | undefined
}

const STOP_POLL_MS = 20

export class Connections {
  readonly #options: ConnectionOptions
  readonly #all = new Set<Connection>()
  readonly #bySocket = new WeakMap<Socket, Connection>()
  readonly #inSlots = new BySource<Connection>()
  readonly #lobby = new BySource<Connection>()
  /**
   * The connections that have yet to present a required token. Each has a few seconds and a few
   * kilobytes for that.
   */
  readonly #strangers = new Strangers<Connection>((connection, why) => this.drop(connection, why))
  #hasLoggedFull = false

  constructor(server: Server, options: ConnectionOptions) {
    this.#options = options
    server.prependListener('connection', (tcp: Socket) => this.#accept(tcp))
    // A failed accept would otherwise end the process.
    server.once('listening', () =>
      server.on('error', ({ message }) =>
        options.errors.add(`a connection could not be accepted: ${message}`)
      )
    )
    const isSecure = server instanceof TlsServer
    if (isSecure) this.#followHandshakes(server)
    server.on(isSecure ? 'secureConnection' : 'connection', (socket: Socket) =>
      this.#strangers.listen(this.of(socket), socket)
    )
    // A server that stops closes its idle connections. But Node.js also takes a connection for idle
    // while its answer is still being sent. So the closing is put off until no request is in
    // flight.
    const closeIdle = server.closeIdleConnections.bind(server)
    server.closeIdleConnections = () => {
      if (this.#all.values().every(({ requests }) => requests === 0)) closeIdle()
      else setTimeout(server.closeIdleConnections, STOP_POLL_MS)
    }
  }

  /** The connection of a request's socket. */
  of(socket: Socket): Connection {
    return this.#bySocket.get(socket) as Connection
  }

  /** Ends the requests that the tokens no longer allow. */
  recheck(): void {
    for (const connection of this.#all) connection.recheck?.()
  }

  closeAll(): void {
    for (const connection of this.#all) this.close(connection)
  }

  close(connection: Connection): void {
    if (connection.isClosed) return
    this.hold(connection, -connection.bytes)
    connection.isClosed = true
    connection.tcp.destroy()
    this.#all.delete(connection)
    this.#placeOf(connection).delete(connection.source, connection)
    this.#strangers.delete(connection)
    const { counts } = this.#options
    counts.connections = this.#all.size
    if (counts.connections < counts.allowed / 2) this.#hasLoggedFull = false
  }

  /** Closes a connection to enforce a limit. */
  drop(connection: Connection, why: string): void {
    if (!connection.isClosed)
      this.#options.drops.add(`closed a connection from ${connection.source}: ${why}`)
    this.close(connection)
  }

  /**
   * Counts and logs an error that ends a connection. A client that merely disconnects is not an
   * error.
   */
  report({ source, isClosed }: Pick<Connection, 'source' | 'isClosed'>, error: unknown): void {
    const { code = '', reason, message = String(error) } = Object(error)
    if (isClosed || ['ECONNRESET', 'EPIPE', 'ETIMEDOUT'].includes(code)) return
    // The message may contain text from the client.
    const why = JSON.stringify(String(reason ?? message).slice(0, 200))
    this.#options.errors.add(`a connection from ${source} ended with an error: ${why}`)
  }

  /** Ends a connection because of an error. */
  fail(connection: Connection, error: unknown): void {
    this.report(connection, error)
    this.close(connection)
  }

  // ── slots ──

  /** Charges the connection to another source from now on. */
  move(connection: Connection, source: Source): void {
    if (source === connection.source || connection.isClosed) return
    const place = this.#placeOf(connection)
    place.delete(connection.source, connection)
    place.add(source, connection)
    this.#options.memory.add(connection.source, -connection.bytes)
    this.#options.memory.add(source, connection.bytes)
    connection.source = source
  }

  /** Records that the client has presented a valid token. */
  trust(connection: Connection): void {
    this.#strangers.delete(connection)
  }

  /** Records that the connection has no valid token. It has a few seconds to present one. */
  distrust(connection: Connection): void {
    if (!connection.isClosed && this.isTrusted(connection)) this.#strangers.add(connection)
  }

  isTrusted(connection: Connection): boolean {
    return !this.#strangers.has(connection)
  }

  /**
   * Gives the connection a slot, if necessary by taking one from the source that has the most.
   * @throws GatewayError CONNECTIONS_FULL
   */
  takeSlot(connection: Connection): void {
    if (this.takeSlotIfFree(connection)) return
    const { counts, notice } = this.#options
    const { allowed } = counts
    const largest = this.#inSlots.largest()
    // A slot is taken only from a source that has at least two more. With a difference of one, two
    // sources would keep taking the slot from each other.
    if (largest.size > this.#inSlots.countOf(connection.source) + 1) {
      const leastBusy = maxBy(largest, ({ requests }) => -requests) as Connection
      this.drop(
        leastBusy,
        `it has ${largest.size} of ${allowed} connections, and another address needs one`
      )
      this.takeSlotIfFree(connection)
      return
    }
    counts.refused++
    if (!this.#hasLoggedFull)
      notice(
        `all ${allowed} HTTP connections are in use: further clients are refused, unless --http-connections allows more`
      )
    this.#hasLoggedFull = true
    const message = `this node serves ${allowed} connections at once, and all are in use`
    throw new GatewayError('CONNECTIONS_FULL', message, { allowed, retryAfterMs: 1_000 })
  }

  /**
   * Gives the connection a slot if one is free, or held by an idle connection.
   * @returns whether it has a slot
   */
  takeSlotIfFree(connection: Connection): boolean {
    if (connection.hasSlot || connection.isClosed) return true
    if (!this.#hasFreeSlot()) {
      // The holder of a slot that has been idle longest. If none is idle, this is any connection,
      // and the next line rejects it.
      const idle = maxBy(this.#all, ({ hasSlot, requests, lastMs }) =>
        hasSlot && requests === 0 ? -lastMs : Number.NEGATIVE_INFINITY
      ) as Connection
      if (!idle.hasSlot || idle.requests > 0 || steadyMs() - idle.lastMs < GATEWAY_LIMITS.idleMs)
        return false
      this.close(idle)
    }
    this.#lobby.delete(connection.source, connection)
    this.#inSlots.add(connection.source, connection)
    connection.hasSlot = true
    return true
  }

  // ── memory ──

  /**
   * Charges memory to a connection, which may close it or another one. A negative amount releases
   * memory.
   */
  hold(connection: Connection, bytes: number): void {
    if (connection.isClosed) return
    const { memory } = this.#options
    connection.bytes += bytes
    memory.add(connection.source, bytes)
    while (bytes > 0 && memory.isExceeded) {
      const [source] = maxBy(memory.held, ([, held]) => held) ?? []
      const largest = maxBy(this.#all, (each) =>
        each.source === source ? each.bytes : 0
      ) as Connection
      this.drop(largest, 'its requests and unread answers hold more than its share of the memory')
    }
  }

  /**
   * Charges the body of a response until it has been sent.
   * @returns what to send. A long text is encoded here, because Node.js would keep both the text
   *   and its bytes until the client has read them.
   */
  holdFor(response: ServerResponse, text: string | Buffer): string | Buffer {
    if (text.length < GATEWAY_LIMITS.unchargedBytes) return text
    const connection = this.of(response.req.socket)
    const body = typeof text === 'string' ? Buffer.from(text) : text
    const { length } = body
    this.hold(connection, length)
    response.once('close', () => this.hold(connection, -length))
    return body
  }

  /** @throws HalleyError BUSY if the source of the connection holds its share of the memory */
  checkMemory({ source }: Connection): void {
    const { memory } = this.#options
    if (memory.admits(source)) return
    const message =
      'the requests and unread answers of this address hold its share of the memory of this node'
    throw new HalleyError('BUSY', message, { allowed: memory.allowed })
  }

  #accept(tcp: Socket): void {
    const { counts, needsToken, isProxy } = this.#options
    const connection: Connection = {
      tcp,
      isProxied: isProxy(tcp.remoteAddress),
      source: sourceAt(tcp.remoteAddress),
      requests: 0,
      lastMs: steadyMs(),
      bytes: 0,
      hasSlot: false,
      isClosed: false
    }
    this.#all.add(connection)
    this.#lobby.add(connection.source, connection)
    counts.connections = this.#all.size
    this.#follow(tcp, connection)
    if (needsToken) this.#strangers.add(connection)
    else if (this.#hasFreeSlot()) this.takeSlotIfFree(connection)
    if (!hasDescriptorsFor('client'))
      return this.drop(
        connection,
        'file descriptors are running short; raise their limit (ulimit -n)'
      )
    if (this.#lobby.size <= GATEWAY_LIMITS.lobby) return
    const [oldest] = this.#lobby.largest()
    counts.refused++
    this.drop(oldest as Connection, 'too many connections wait to be served')
  }

  #follow(socket: Socket, connection: Connection): void {
    this.#bySocket.set(socket, connection)
    // Node.js removes its own error listener when it hands a socket over for an upgrade.
    socket.on('error', (error) => this.fail(connection, error))
    socket.once('close', () => this.close(connection))
  }

  // Links each TLS socket to its connection. Node.js does not expose the TCP socket under a TLS
  // socket, but both have the same endpoints.
  #followHandshakes(server: TlsServer): void {
    const handshakes = new Map<string, Connection>()
    const endpointsOf = (socket: Socket) =>
      `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress}`
    server.on('connection', (tcp: Socket) => {
      const [endpoints, connection] = [endpointsOf(tcp), this.of(tcp)]
      handshakes.set(endpoints, connection)
      tcp.once(
        'close',
        () => handshakes.get(endpoints) === connection && handshakes.delete(endpoints)
      )
    })
    server.prependListener('secureConnection', (socket) => {
      const connection = handshakes.get(endpointsOf(socket))
      // A socket that was reset has no endpoints.
      if (connection === undefined) socket.destroy()
      else this.#follow(socket, connection)
    })
    // By now the socket is closed, and may have lost its endpoints.
    server.prependListener('tlsClientError', (error, socket) => {
      this.report(
        handshakes.get(endpointsOf(socket)) ?? { source: sourceAt(), isClosed: false },
        error
      )
    })
  }

  #hasFreeSlot(): boolean {
    return this.#inSlots.size < this.#options.counts.allowed
  }

  #placeOf({ hasSlot }: Connection): BySource<Connection> {
    return hasSlot ? this.#inSlots : this.#lobby
  }
}

/**
 * @param given as a socket or X-Forwarded-For shows it. Everything that is not an address counts as
 *   one source.
 */
export function sourceAt(given?: string): Source {
  const address = clientAddress(given)
  return address === undefined ? 'an unknown address' : sourceOf(address)
}
