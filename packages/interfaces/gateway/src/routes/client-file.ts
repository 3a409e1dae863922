// Serves the client (packages/interfaces/client) as one file, so that a web page can use it without installing anything.
import { readFile } from 'node:fs/promises'
import type { Route } from '../call.ts'
import { GatewayError } from '../errors/errors.ts'
import { readQuery } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'

/** packages/tools/cli/bin/bundle.js puts the file there, and replaces this URL. */
const FILE = new URL('../../../client/src/index.ts', import.meta.url)

const CLIENT: RouteDescription = {
  does: 'Serves the [client](../build/client.md) as a JavaScript module for web pages.',
  right: 'none',
  // This lets the client tell a page that its origin is not allowed. A browser would only report that the module failed to load.
  isForAllPages: true,
  statuses: { 200: 'the client', 404: 'the node runs from its sources, where the client is not one file' },
  example: 'http://127.0.0.1:7070/client.js'
}

export const CLIENT_ROUTE: Route = {
  method: 'GET',
  path: '/client.js',
  about: CLIENT,
  answer: async (call) => {
    readQuery(call)
    if (FILE.pathname.endsWith('.ts')) throw new GatewayError('ROUTE_UNKNOWN', CLIENT.statuses[404] as string)
    const headers = { 'content-type': 'text/javascript; charset=utf-8' }
    return { status: 200, headers, content: await readFile(FILE) }
  }
}
