// The path at which clients open a WebSocket. The adapters intercept such requests, so the route only answers all others.
import { ModelError } from '@halley/model'
import type { Route } from '../call.ts'
import { SOCKET_PATH } from '../connections/upgrades.ts'
import { readQuery } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'

const SOCKET: RouteDescription = {
  does: 'Opens a WebSocket that carries requests for objects, many at a time: see [protocols.md](protocols.md#websocket). The token is sent in its first message.',
  right: 'none',
  statuses: { 101: 'the WebSocket is open', 400: 'the request does not ask for a WebSocket, as here' },
  example: 'http://127.0.0.1:7070/v1/socket'
}

export const SOCKET_ROUTE: Route = {
  method: 'GET',
  path: SOCKET_PATH,
  about: SOCKET,
  answer: (call) => {
    readQuery(call)
    throw new ModelError('REQUEST_INVALID', 'this path is for WebSockets; objects are at /v1/objects/{key}')
  }
}
