// Tells requests that open a WebSocket from all others. The server, its hooks and the WebSocket adapter need this.
import { IncomingMessage } from 'node:http'

export const SOCKET_PATH = '/v1/socket'

/**
 * A request that knows whether it opens a WebSocket here. Node.js would otherwise hand over every request with an `Upgrade` header, and
 * some clients send one with each request, to ask for HTTP/2. Those are answered as usual.
 */
export class Upgradable extends IncomingMessage {
  declare private isAsked: boolean

  // The parser sets this before it adds the headers, and reads it after them.
  get upgrade(): boolean {
    return (
      this.isAsked &&
      this.method === 'GET' &&
      this.url?.split('?', 1)[0] === SOCKET_PATH &&
      /^websocket$/i.test(this.headers.upgrade ?? '')
    )
  }

  set upgrade(isAsked: boolean | null) {
    this.isAsked = isAsked === true
  }
}

export function opensSocket(request: IncomingMessage): boolean {
  return request instanceof Upgradable && request.upgrade
}
