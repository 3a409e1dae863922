// Distinguishes requests that open a WebSocket from all others.
import { IncomingMessage } from 'node:http'

export const SOCKET_PATH = '/v1/socket'

/**
 * A request that counts as an upgrade only if it opens a WebSocket at SOCKET_PATH. Node.js would otherwise treat every request with an
 * `Upgrade` header as one, and some clients always send that header to ask for HTTP/2.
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
