// halley-dht/vite: starts a local cluster with Vite's development server, deploys each save, and
// shows the errors of classes in Vite's overlay (docs/build/pages.md). The page reaches the nodes
// through that server, so it needs no other origin.
import { existsSync, statSync } from 'node:fs'
import type { ClientRequest, IncomingMessage, ServerResponse } from 'node:http'
import { FILE_BYTES, readWholeSync } from '@halley/clock/files'
import type { ErrorPayload, Plugin, ProxyOptions, ViteDevServer } from 'vite'
import type { DevEvent, Place } from '../dev/events.ts'
import { DevProcess } from './dev-process.ts'
import { HASHED_FILE, hashedFilesOf } from './hashed-files.ts'

export interface HalleyOptions {
  /**
   * The folder of the project, whose package.json may list the classes. Default: the working
   * directory.
   */
  readonly project?: string
  /** A folder that keeps the state between runs. Default: none. */
  readonly data?: string
  /** The file of the [destinations](../build/outbox.md#destinations). Default: none. */
  readonly webhooks?: string
  /** Signs the page in as this user, unless its address has `?user=`. Default: none. */
  readonly user?: string
  /** Further flags of `halley dev`, such as `['--node-port', '7171']`. Default: none. */
  readonly flags?: readonly string[]
}

/** Where Vite's server passes requests on to the first node. */
const PREFIX = '/.halley'

/** The plugin: it starts three nodes with Vite's development server, and deploys each save. */
export default function halley({
  project = '.',
  flags = [],
  ...named
}: HalleyOptions = {}): Plugin {
  const words = Object.entries(named).flatMap(([name, value]) =>
    value === undefined ? [] : [`--${name}`, value]
  )
  /**
   * The proxy's live options. Their target is known only when the nodes have started, and is set by
   * the hook that `configureServer` returns.
   */
  let proxy: ProxyOptions = {}
  let allowedHosts: readonly string[] = []
  /**
   * The cleanup function of each server, the oldest first. On a restart Vite creates the new server
   * before it closes the old, which calls `buildEnd`.
   */
  const closers: (() => Promise<void>)[] = []
  return {
    name: 'halley',
    enforce: 'pre',
    config() {
      const toNode: ProxyOptions = {
        target: 'http://127.0.0.1:0',
        ws: true,
        rewrite: (path) => path.slice(PREFIX.length),
        configure: (server, options) => {
          const adjust = (toNode: ClientRequest, request: IncomingMessage) =>
            asLocal(toNode, request, allowedHosts)
          server.on('proxyReq', adjust).on('proxyReqWs', adjust)
          proxy = options
        }
      }
      return { server: { proxy: { [`${PREFIX}/`]: toNode } }, preview: { proxy: {} } }
    },
    async configureServer(server) {
      // Tests bring their own network.
      if (process.env.VITEST !== undefined) return
      const { allowedHosts: allowed } = server.config.server
      // `true` would let any site reach the nodes, which have no tokens.
      allowedHosts = Array.isArray(allowed) ? allowed : []
      const dev = await DevProcess.use(project, [...words, ...flags])
      const unfollow = follow(server, dev)
      closers.push(() => {
        unfollow()
        return dev.release()
      })
      const { node, page } = await dev.started.catch(async (error: unknown) => {
        await closers.pop()?.()
        throw error
      })
      server.middlewares.use((request, response, next) => {
        if (!request.url?.replace(/\?.*/s, '').endsWith('/halley.json')) return next()
        // In middleware mode, Vite has no HTTP server of its own, and passes no WebSockets on. The
        // page then gets the node's address instead of the proxy's.
        sendOptions(page, server.httpServer ? undefined : node, request, response).catch(next)
      })
      return () => {
        proxy.target = node
      }
    },
    buildEnd: () => closers.shift()?.(),
    generateBundle: {
      // Other plugins add the style sheets.
      order: 'post',
      handler(options, bundle) {
        const source = hashedFilesOf(options, bundle).join('\n')
        this.emitFile({ type: 'asset', fileName: HASHED_FILE, source })
      }
    },
    resolveId(source, importer, { ssr }) {
      if (source === 'halley-dht/object' && !ssr)
        this.error(
          `the page would get the code of ${importer}, which belongs on the nodes; import it with "import type"`
        )
    }
  }
}

/**
 * Rewrites the Host and Origin of the page's own requests to `localhost`, before the proxy passes
 * them to the node. The node would otherwise refuse a phone, for example, which reaches Vite under
 * an address that the node does not know. Any other request keeps its headers, so the node still
 * refuses other sites, and names that DNS can rebind.
 * @param allowedHosts names that the developer trusts, as Vite takes them: a leading dot includes
 *   subdomains
 */
function asLocal(
  toNode: ClientRequest,
  { headers }: IncomingMessage,
  allowedHosts: readonly string[]
): void {
  // With HTTPS, Vite speaks HTTP/2, which has no Host.
  const { host = String(headers[':authority'] ?? ''), origin } = headers
  const name = host.replace(/:\d+$/, '')
  const isAllowed = allowedHosts.some(
    (one) => one === name || (one[0] === '.' && `.${name}`.endsWith(one))
  )
  // An IP address, or a name without a dot such as `localhost`, is not in the public DNS.
  const canBeRebound = !isAllowed && !/^(?:[\d.]+|[^.]+)$/.test(name)
  if (canBeRebound || (origin !== undefined && URL.parse(origin)?.host !== host)) return
  toNode.setHeader('host', 'localhost')
  if (origin !== undefined) toNode.setHeader('origin', 'http://localhost')
}

/**
 * Serves `/halley.json`, the client's options. `halley dev` adds a JWT for the user that the page's
 * address names.
 */
async function sendOptions(
  page: string,
  node: string | undefined,
  { headers, socket }: IncomingMessage,
  response: ServerResponse
): Promise<void> {
  const answer = await fetch(`${page}/halley.json`, { headers: { referer: headers.referer ?? '' } })
  if (!answer.ok) throw new Error(await answer.text())
  const isSecure = 'encrypted' in socket || headers['x-forwarded-proto'] === 'https'
  const nodes = [
    node ?? `${isSecure ? 'https' : 'http'}://${headers.host ?? headers[':authority']}${PREFIX}`
  ]
  response.writeHead(200, { 'content-type': 'application/json', 'cache-control': 'no-store' })
  response.end(JSON.stringify({ ...((await answer.json()) as object), nodes }))
}

/** Prints the events, and keeps the overlay current. Returns a function that ends this. */
function follow({ ws, config: { logger } }: ViteDevServer, dev: DevProcess): () => void {
  const showFailure = (): void => {
    const [failure] = dev.failures.values()
    if (failure !== undefined) ws.send(overlayOf(failure))
  }
  let isOverlayShown = dev.failures.size > 0
  const hear = (event: DevEvent): void => {
    const isError = event.event === 'failed' || (event.event === 'logged' && event.isBug)
    logger[isError ? 'error' : 'info'](event.text.replace(/^(?!halley)/gm, 'halley: '))
    // The error is sent only if a page is connected. Otherwise Vite would keep it for the first
    // page that connects, by when it may be fixed.
    if (isError && ws.clients.size > 0) ws.send(overlayOf(event))
    const mayClearError = event.event === 'deployed' || event.event === 'removed'
    if (mayClearError && isOverlayShown) {
      // An update without modules closes the overlay.
      ws.send({ type: 'update', updates: [] })
      if (ws.clients.size > 0) showFailure()
    }
    isOverlayShown = isError || (mayClearError ? dev.failures.size > 0 : isOverlayShown)
  }
  dev.on('event', hear)
  ws.on('connection', showFailure)
  return () => {
    dev.off('event', hear)
    ws.off('connection', showFailure)
  }
}

function overlayOf({
  text,
  place
}: {
  readonly text: string
  readonly place?: Place
}): ErrorPayload {
  const { file, line, column = 1 } = place ?? {}
  const located = file !== undefined &&
    line !== undefined && { loc: { file, line, column }, frame: frameOf(file, line, column) }
  const message = text.replace(/^halley: /, '')
  return {
    type: 'error',
    err: { message, stack: '', plugin: 'halley', ...(file && { id: file }), ...located }
  }
}

/** The lines around a place, as Vite shows them. */
function frameOf(file: string, line: number, column: number): string {
  if (!existsSync(file) || statSync(file).size > FILE_BYTES) return ''
  const lines = String(readWholeSync(file)).split(/\r\n?|\n/)
  const numbered = lines.map((text, at) => `${String(at + 1).padStart(4)} | ${text.slice(0, 200)}`)
  numbered.splice(line, 0, `     | ${' '.repeat(Math.min(200, column - 1))}^`)
  return lines.length < line ? '' : numbered.slice(Math.max(0, line - 3), line + 3).join('\n')
}
