// Gives each WebSocket and request of the client its own TCP connection in Node.js.
//
// Node.js would put them on one pooled HTTP/2 session if a proxy offers that. The session outlives
// a WebSocket that is abandoned, so the next one would be just as dead. And `close()` of a
// WebSocket waits for the peer, so only the TCP socket can end a dead connection.

/** The parts of undici's interface that are used here. Node.js implements `fetch` with undici. */
interface Dispatcher {
  dispatch(options: object, handler: Handler): boolean
  readonly webSocketOptions?: unknown
}

interface Handler {
  onRequestUpgrade?(controller: unknown, status: number, headers: unknown, tcp: TcpSocket): unknown
}

export interface TcpSocket {
  destroy(): void
}

const GLOBAL_DISPATCHER = Symbol.for('undici.globalDispatcher.2')

/**
 * The options for `fetch` or `new WebSocket` that bypass the pool. They wrap the program's
 * dispatcher, whose proxy and certificates still apply.
 * Undefined in a browser or another runtime, and if the program has replaced `WebSocket`.
 */
export function ownConnection(onUpgrade?: (tcp: TcpSocket) => void): object | undefined {
  if (globalThis.process?.getBuiltinModule?.('node:http')?.WebSocket !== WebSocket) return undefined
  const shared: Dispatcher | undefined = Reflect.get(globalThis, GLOBAL_DISPATCHER)
  if (shared === undefined) return undefined
  const dispatcher: Dispatcher = {
    webSocketOptions: shared.webSocketOptions,
    dispatch: (options, handler) =>
      shared.dispatch(
        { ...options, allowH2: false, reset: true },
        {
          ...handler,
          onRequestUpgrade(controller, status, headers, tcp) {
            onUpgrade?.(tcp)
            return handler.onRequestUpgrade?.call(this, controller, status, headers, tcp)
          }
        }
      )
  }
  return { dispatcher }
}
