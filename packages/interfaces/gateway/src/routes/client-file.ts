// Serves the client (packages/interfaces/client) as one file, so that a web page can use it without installing anything.
import { readFile } from 'node:fs/promises'
import type { Route } from '../call.ts'
import { GatewayError } from '../errors/errors.ts'
import { readQuery } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'

/** In a build, packages/tools/cli/bin/bundle.js bundles the client, and replaces this URL with that of the bundle. */
const FILE = new URL('../../../client/src/index.ts', import.meta.url)

const CLIENT: RouteDescription = {
  does: 'Serves the [client](../build/client.md) as a JavaScript module for web pages.',
  right: 'none',
  // Any page may load the client, so that the client can tell it that its origin is not allowed. A browser would only report a module that failed to load.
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
