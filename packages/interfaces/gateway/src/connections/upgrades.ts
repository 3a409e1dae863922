// Distinguishes requests that open a WebSocket from all others.
import type { IncomingMessage } from 'node:http'

export const SOCKET_PATH = '/v1/socket'

/**
 * Whether a request with an `Upgrade` header asks for a WebSocket at SOCKET_PATH. Any other is an
 * ordinary request, because some clients always send that header to ask for HTTP/2.
 */
export function asksForSocket({ method, url, headers }: IncomingMessage): boolean {
  return (
    method === 'GET' &&
    url?.split('?', 1)[0] === SOCKET_PATH &&
    /^websocket$/i.test(headers.upgrade ?? '')
  )
}

/**
 * Whether the server has accepted the request as an upgrade. Node.js sets this property, which its
 * types lack.
 */
export function opensSocket(request: IncomingMessage): boolean {
  return 'upgrade' in request && request.upgrade === true
}
