// Serves the console (packages/console): a page, and the files that it loads. It asks the node by the routes that everybody has.
import { readdir, readFile } from 'node:fs/promises'
import { extname } from 'node:path'
import { gunzipSync } from 'node:zlib'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { GatewayError } from '../errors/errors.ts'
import { readQuery } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'

/** packages/cli/bin/bundle.js makes the files, compressed, and replaces this URL. */
const FOLDER = new URL('../../../console/dist/', import.meta.url)

const PAGE: RouteDescription = {
  does: 'Answers the [console](console.md), a web page.',
  right: 'none',
  isForAllPages: true,
  statuses: { 200: 'the page', 404: 'the node runs from its sources, where the console is not built' },
  example: 'http://127.0.0.1:7070/console'
}

const FILE: RouteDescription = {
  does: 'Answers a file that the console needs. Its name changes with its contents.',
  right: 'none',
  statuses: { 200: 'the file', 404: 'there is none with this name' },
  example: 'http://127.0.0.1:7070/console/main.js'
}

const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.wasm': 'application/wasm'
}

/**
 * The page shows what anybody has written. Should it ever take some of that for HTML, the browser still runs nothing, and asks no other
 * host.
 */
const POLICY = [
  "default-src 'none'",
  // The sandbox is WebAssembly.
  "script-src 'self' 'wasm-unsafe-eval'",
  ...['style', 'img', 'connect', 'worker'].map((kind) => `${kind}-src 'self'`),
  ...['form-action', 'base-uri', 'frame-ancestors'].map((name) => `${name} 'none'`)
].join('; ')

export function serveConsole(app: FastifyInstance): void {
  app.get('/console', { config: { about: PAGE } }, (request, reply) => send('index.html', request, reply))

  app.get<{ Params: { file: string } }>('/console/:file', { config: { about: FILE } }, (request, reply) => {
    const { file } = request.params
    if (file === '') return reply.redirect('../console')
    return send(file, request, reply)
  })
}

async function send(name: string, request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
  readQuery(request)
  const files = await readdir(FOLDER).catch(() => undefined)
  if (files === undefined) throw new GatewayError('ROUTE_UNKNOWN', PAGE.statuses[404] as string)
  if (!files.includes(`${name}.gz`))
    throw new GatewayError('ROUTE_UNKNOWN', 'the console has no such file; load its page again')
  const compressed = await readFile(new URL(`${name}.gz`, FOLDER))
  const isTaken = /\bgzip\b/.test(String(request.headers['accept-encoding']))
  if (isTaken) reply.header('Content-Encoding', 'gzip')
  return reply
    .headers({
      'Content-Security-Policy': POLICY,
      'Referrer-Policy': 'no-referrer',
      'X-Content-Type-Options': 'nosniff',
      // Only the names of the other files change with their contents. Errors are not kept either.
      ...(name === 'index.html' ? {} : { 'Cache-Control': 'public, max-age=31536000, immutable' }),
      Vary: 'Accept-Encoding'
    })
    .type(TYPES[extname(name)] ?? 'application/octet-stream')
    .send(isTaken ? compressed : gunzipSync(compressed))
}
