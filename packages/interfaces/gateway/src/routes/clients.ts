// The routes with which a web page begins: it loads the client as one file
// (packages/interfaces/client), opens a WebSocket, and asks who its user is.
import { readFile } from 'node:fs/promises'
import type { HalleyNode } from 'halley'
import type { Answer, Call, Route } from '../call.ts'
import { SOCKET_PATH } from '../connections/upgrades.ts'
import { GatewayError } from '../errors/errors.ts'
import { invalid, jwtOf, readQuery } from '../parsing/read-request.ts'
import { JWT_HEADER, type RouteDescription } from './description.ts'
import { jsonWriterFor } from './json-forms.ts'
import { jsonRoute } from './json-route.ts'

const USER: RouteDescription = {
  does: 'Verifies a JWT, and says what methods get as `comet.caller.user` and `claims`.',
  right: 'read',
  isForVisitors: true,
  headers: JWT_HEADER,
  statuses: { 200: 'the JWT is valid, or there is none' },
  answer: { user: 'absent without a JWT', claims: 'the claims that methods see' }
}

const SOCKET: RouteDescription = {
  does: 'Opens a WebSocket that carries requests for objects, many at a time: see [Writing a client](protocols.md#websocket). The token is sent in its first message.',
  right: 'none',
  statuses: {
    101: 'the WebSocket is open',
    400: 'the request does not ask for a WebSocket, as here'
  }
}

/**
 * In a build, packages/tools/cli/bin/bundle.ts bundles the client, and replaces this URL with that
 * of the bundle.
 */
const FILE = new URL('../../../client/src/index.ts', import.meta.url)

const UNBUNDLED = 'the node runs from its sources, where the client is not one file'

const CLIENT: RouteDescription = {
  does: 'Serves the [client](../build/client.md) as a JavaScript module for web pages.',
  right: 'none',
  // Any page may load the client, so that the client can tell it that its origin is not allowed. A
  // browser would only report a module that failed to load.
  isForAllPages: true,
  statuses: { 200: 'the client', 404: UNBUNDLED }
}

export function clientRoutes(node: HalleyNode): Route[] {
  return [
    jsonRoute('GET', '/v1/user', USER, async ({ call }) => {
      const jwt = jwtOf(call.headers)
      if (jwt === undefined) return {}
      const { user, claims = {} } = await node.identify(jwt)
      return { user, claims: jsonWriterFor(call)(claims) }
    }),
    // The adapters intercept a request that opens a WebSocket, so this route only answers all
    // others.
    jsonRoute('GET', SOCKET_PATH, SOCKET, () => {
      throw invalid('this path is for WebSockets; objects are at /v1/objects/{key}')
    }),
    { method: 'GET', path: '/client.js', about: CLIENT, answer: serveClient }
  ]
}

async function serveClient(call: Call): Promise<Answer> {
  readQuery(call)
  if (FILE.pathname.endsWith('.ts')) throw new GatewayError('ROUTE_UNKNOWN', UNBUNDLED)
  const headers = { 'content-type': 'text/javascript; charset=utf-8' }
  return { status: 200, headers, content: await readFile(FILE) }
}
