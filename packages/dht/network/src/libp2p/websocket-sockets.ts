// The sockets of the WebSocket transport (websocket.ts). The bytes of an encrypted connection
// travel in binary messages, as they would over TCP. Once a WebSocket is open, the limits of
// inbound.ts apply to it. Until then, `SocketServer` has limits of its own.
import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server } from 'node:http'
import { type AddressInfo, isIPv6, type Socket } from 'node:net'
import type { AbortOptions, ComponentLogger, MultiaddrConnection } from '@libp2p/interface'
import { AbstractMultiaddrConnection, ipPortToMultiaddr, type SendResult } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Uint8ArrayList } from 'uint8arraylist'
import { WebSocket, WebSocketServer } from 'ws'
import { type WebSocketEndpoint, webSocketOf } from '../addresses.ts'
import { hasDescriptorsFor } from '../machine.ts'
import type { NetworkTuning } from '../options.ts'

/** The largest message that a node of any release of Halley accepts. Longer writes are split. */
const MESSAGE_BYTES = 2 ** 18
/** Encrypted bytes cannot be compressed. `SocketConnection` answers pings itself. */
const OPTIONS = { maxPayload: MESSAGE_BYTES, perMessageDeflate: false, autoPong: false }

/**
 * Dials a WebSocket address.
 * @throws Error with the reason, such as a certificate that is not trusted or the status of a proxy
 */
export function openSocket(
  remoteAddr: Multiaddr,
  logger: ComponentLogger,
  signal: AbortSignal
): Promise<MultiaddrConnection> {
  signal.throwIfAborted()
  const { host, port, family, isSecure, serverName } = webSocketOf(remoteAddr) as WebSocketEndpoint
  const webSocket = new WebSocket(
    `${isSecure ? 'wss' : 'ws'}://${isIPv6(host) ? `[${host}]` : host}:${port}`,
    {
      ...OPTIONS,
      family,
      ...(serverName !== undefined && {
        servername: serverName,
        headers: { host: `${serverName}:${port}` }
      })
    }
  )
  const { promise, resolve, reject } = Promise.withResolvers<MultiaddrConnection>()
  const giveUp = (): void => {
    reject(signal.reason)
    webSocket.terminate()
  }
  signal.addEventListener('abort', giveUp)
  webSocket.on('error', reject)
  webSocket.once('upgrade', ({ socket }) =>
    // The first message may follow at once, so the connection is created without an `await`.
    webSocket.once('open', () =>
      resolve(new SocketConnection(webSocket, socket, remoteAddr, 'outbound', logger))
    )
  )
  return promise.finally(() => signal.removeEventListener('abort', giveUp))
}

/** Accepts WebSockets at any path. */
export class SocketServer {
  readonly #tuning: NetworkTuning
  readonly #server: Server
  readonly #sockets = new Set<Socket>()
  /** The sockets that are no WebSockets yet, oldest first, each with the timer that ends it. */
  readonly #opening = new Map<Socket, NodeJS.Timeout>()

  constructor(
    tuning: NetworkTuning,
    logger: ComponentLogger,
    accept: (socket: MultiaddrConnection) => void
  ) {
    this.#tuning = tuning
    const webSockets = new WebSocketServer({ ...OPTIONS, noServer: true, clientTracking: false })
    this.#server = createServer((_request, response) => {
      response.writeHead(426, {
        upgrade: 'websocket',
        connection: 'close',
        'content-type': 'text/plain'
      })
      response.end(
        'This port takes WebSocket connections of other nodes. Does the proxy forward "Upgrade"?\n'
      )
    })
    this.#server.on('connection', (socket) =>
      hasDescriptorsFor('peer') ? this.#watch(socket) : socket.destroy()
    )
    this.#server.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
      const { remoteAddress, remotePort } = socket
      if (remoteAddress === undefined || remotePort === undefined) return void socket.destroy()
      webSockets.handleUpgrade(request, socket, head, (webSocket) => {
        this.#endOpening(socket)
        // The zone of a link-local address, such as %eth0, is no part of an /ip6 component.
        const remoteAddr = ipPortToMultiaddr(
          remoteAddress.replace(/%.*/, ''),
          remotePort
        ).encapsulate('/ws')
        accept(new SocketConnection(webSocket, socket, remoteAddr, 'inbound', logger))
      })
    })
    // An accept may fail, for example for lack of file descriptors. The server keeps listening.
    this.#server.on('error', (error) =>
      logger.forComponent('halley:websocket').error('failed - %e', error)
    )
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  async listen({ host, port, family }: WebSocketEndpoint): Promise<void> {
    this.#server.listen({ host, port, ipv6Only: family === 6 })
    await once(this.#server, 'listening')
  }

  async close(): Promise<void> {
    const closed = once(this.#server.close(), 'close')
    for (const socket of this.#sockets) socket.destroy()
    await closed
  }

  /**
   * Limits a socket until it has become a WebSocket. It is closed if that takes too long, and the
   * oldest is closed if there are too many. So idle sockets cannot keep a node out.
   */
  #watch(socket: Socket): void {
    const { maxHalfOpen, handshakeTimeoutMs } = this.#tuning
    const [oldest] = this.#opening.keys()
    if (oldest !== undefined && this.#opening.size >= maxHalfOpen) {
      this.#endOpening(oldest)
      oldest.destroy()
    }
    this.#sockets.add(socket)
    this.#opening.set(socket, setTimeout(() => socket.destroy(), handshakeTimeoutMs).unref())
    socket.once('close', () => {
      this.#endOpening(socket)
      this.#sockets.delete(socket)
    })
  }

  #endOpening(socket: Socket): void {
    clearTimeout(this.#opening.get(socket))
    this.#opening.delete(socket)
  }
}

class SocketConnection extends AbstractMultiaddrConnection {
  readonly #webSocket: WebSocket
  /**
   * The socket below the WebSocket. Only it tells when its buffer is full, and when there is room
   * again.
   */
  readonly #socket: Socket

  constructor(
    webSocket: WebSocket,
    socket: Socket,
    remoteAddr: Multiaddr,
    direction: 'inbound' | 'outbound',
    logger: ComponentLogger
  ) {
    super({ remoteAddr, direction, log: logger.forComponent('halley:websocket') })
    this.#webSocket = webSocket
    this.#socket = socket
    webSocket.on('message', (bytes: Buffer) => this.onData(bytes))
    // Pongs would pile up for a peer that sends pings and never reads.
    webSocket.on('ping', (bytes) => socket.writableNeedDrain || webSocket.pong(bytes))
    webSocket.on('error', (error) => this.abort(error))
    webSocket.on('close', () => this.onTransportClosed())
    socket.on('drain', () => this.safeDispatchEvent('drain'))
  }

  sendData(data: Uint8ArrayList): SendResult {
    for (let at = 0; at < data.byteLength; at += MESSAGE_BYTES)
      this.#webSocket.send(data.subarray(at, Math.min(at + MESSAGE_BYTES, data.byteLength)))
    return { sentBytes: data.byteLength, canSendMore: !this.#socket.writableNeedDrain }
  }

  /** Does not wait for the peer's answer, which a paused peer would never send. */
  async sendClose(options?: AbortOptions): Promise<void> {
    if (this.#webSocket.readyState === WebSocket.CLOSED) return
    const closed = once(this.#webSocket, 'close', options)
    this.#webSocket.close()
    this.#socket.destroySoon()
    await closed
  }

  sendReset(): void {
    this.#webSocket.terminate()
  }

  sendPause(): void {
    this.#webSocket.pause()
  }

  sendResume(): void {
    this.#webSocket.resume()
  }
}
