// Serves the console (packages/tools/console): a page, and the files that it loads. The console
// uses the same routes as any other client.
import { readdir, readFile } from 'node:fs/promises'
import { gunzipSync } from 'node:zlib'
import type { Answer, Call, Route } from '../call.ts'
import { GatewayError } from '../errors/errors.ts'
import { mediaTypeOf } from '../page/media-types.ts'
import { readQuery } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'

/** packages/tools/cli/bin/bundle.ts builds and compresses the files, and replaces this URL. */
const FOLDER = new URL('../../../../tools/console/dist/', import.meta.url)

const UNBUILT = 'the node runs from its sources, where the console is not built'

const PAGE: RouteDescription = {
  does: 'Serves the [console](../operate/operating.md#the-console), a web page.',
  right: 'none',
  isForAllPages: true,
  statuses: { 200: 'the page', 404: UNBUILT }
}

const FILE: RouteDescription = {
  does: 'Serves a file that the console needs. Its name changes with its contents.',
  right: 'none',
  statuses: { 200: 'the file', 404: 'there is none with this name' },
  example: 'http://127.0.0.1:7070/console/main.js'
}

/**
 * The page displays untrusted data. If it ever treats some as HTML, the browser still runs no
 * script and contacts no other host.
 */
const POLICY = [
  "default-src 'none'",
  // The sandbox is WebAssembly.
  "script-src 'self' 'wasm-unsafe-eval'",
  ...['style', 'img', 'connect', 'worker'].map((kind) => `${kind}-src 'self'`),
  ...['form-action', 'base-uri', 'frame-ancestors'].map((name) => `${name} 'none'`)
].join('; ')

export const CONSOLE_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/console', about: PAGE, answer: (call) => serveFile('index.html', call) },
  {
    method: 'GET',
    path: '/console/:file',
    about: FILE,
    answer: (call) =>
      call.params[0]
        ? serveFile(call.params[0], call)
        : { status: 302, headers: { location: '../console' } }
  }
]

async function serveFile(name: string, call: Call): Promise<Answer> {
  readQuery(call)
  const files = await readdir(FOLDER).catch(() => undefined)
  if (files === undefined) throw new GatewayError('ROUTE_UNKNOWN', UNBUILT)
  if (!files.includes(`${name}.gz`))
    throw new GatewayError('ROUTE_UNKNOWN', 'the console has no such file; load its page again')
  const compressed = await readFile(new URL(`${name}.gz`, FOLDER))
  const acceptsGzip = /\bgzip\b/.test(String(call.headers['accept-encoding']))
  return {
    status: 200,
    headers: {
      ...(acceptsGzip ? { 'content-encoding': 'gzip' } : {}),
      'content-security-policy': POLICY,
      'referrer-policy': 'no-referrer',
      'x-content-type-options': 'nosniff',
      // Every file but the page has a name that changes with its contents, so it can be cached
      // forever.
      ...(name === 'index.html' ? {} : { 'cache-control': 'public, max-age=31536000, immutable' }),
      vary: 'Accept-Encoding',
      'content-type': mediaTypeOf(name)
    },
    content: acceptsGzip ? compressed : gunzipSync(compressed)
  }
}
