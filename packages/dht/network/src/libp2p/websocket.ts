// WebSocket as a transport of libp2p: which addresses it takes. The sockets are in
// websocket-sockets.ts, which is loaded at the first use, so a node that uses only TCP loads
// neither `ws` nor HTTP for it.
//
// It talks to other implementations of libp2p's WebSocket transport. `@libp2p/websockets` (10.1.31)
// is not used, because it is not safe with hostile peers: it limits neither half-open sockets, nor
// frames below 100 MiB, and its dial of a silent server hangs.
import { setMaxListeners } from 'node:events'
import {
  type ComponentLogger,
  type Listener,
  type ListenerEvents,
  type Transport,
  TypedEventEmitter,
  transportSymbol,
  type Upgrader
} from '@libp2p/interface'
import { getThinWaistAddresses } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import { type WebSocketEndpoint, webSocketOf } from '../addresses.ts'
import type { NetworkTuning } from '../options.ts'
import type { SocketServer } from './websocket-sockets.ts'

export function webSockets(
  tuning: NetworkTuning
): (components: { logger: ComponentLogger }) => Transport {
  return ({ logger }) => ({
    [transportSymbol]: true,
    [Symbol.toStringTag]: 'halley-websocket',
    dialFilter: (addresses) => addresses.filter((address) => webSocketOf(address) !== undefined),
    // The node has no certificate. A proxy in front of it ends TLS.
    listenFilter: (addresses) =>
      addresses.filter((address) => webSocketOf(address)?.isSecure === false),
    createListener: ({ upgrader }) => new WebSocketListener(upgrader, logger, tuning),
    async dial(address, options) {
      const { openSocket } = await import('./websocket-sockets.ts')
      const socket = await openSocket(address, logger, options.signal)
      try {
        return await options.upgrader.upgradeOutbound(socket, options)
      } catch (error) {
        socket.abort(error as Error)
        throw error
      }
    }
  })
}

class WebSocketListener extends TypedEventEmitter<ListenerEvents> implements Listener {
  readonly #upgrader: Upgrader
  readonly #logger: ComponentLogger
  readonly #tuning: NetworkTuning
  readonly #closing = new AbortController()
  #listening: { readonly address: Multiaddr; readonly server: SocketServer } | undefined

  constructor(upgrader: Upgrader, logger: ComponentLogger, tuning: NetworkTuning) {
    super()
    this.#upgrader = upgrader
    this.#logger = logger
    this.#tuning = tuning
    // Each handshake in progress adds a listener to this signal, so their number has no limit.
    setMaxListeners(0, this.#closing.signal)
  }

  async listen(address: Multiaddr): Promise<void> {
    const { SocketServer } = await import('./websocket-sockets.ts')
    const { signal } = this.#closing
    const server = new SocketServer(this.#tuning, this.#logger, (socket) => {
      this.#upgrader.upgradeInbound(socket, { signal }).catch((error: Error) => socket.abort(error))
    })
    await server.listen(webSocketOf(address) as WebSocketEndpoint)
    this.#listening = { address, server }
    this.safeDispatchEvent('listening')
  }

  getAddrs(): Multiaddr[] {
    if (this.#listening === undefined) return []
    const { address, server } = this.#listening
    return getThinWaistAddresses(address, server.port).map((one) => one.encapsulate('/ws'))
  }

  updateAnnounceAddrs(): void {}

  async close(): Promise<void> {
    const server = this.#listening?.server
    this.#listening = undefined
    this.#closing.abort()
    await server?.close()
    this.safeDispatchEvent('close')
  }
}
