// Starts the gateway: the HTTP interface of a node. The gateway decides nothing about objects. It checks each request, calls the
// HalleyNode, and turns the result or the error into an HTTP answer.
//
//   const gateway = await startGateway(node, { host: '127.0.0.1', port: 7070, tokens: '/etc/halley/tokens' })
//   …
//   await gateway.stop()      // open requests finish; the node goes on running
import type { Server as HttpsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { Quota } from '@halley/model'
import type { FastifyInstance } from 'fastify'
import { HalleyError, type HalleyNode } from 'halley'
import { understandBodies } from './adapters/bodies.ts'
import { servePlainGets } from './adapters/fast-path.ts'
import { dropGivenUp } from './adapters/given-up.ts'
import { Sockets } from './adapters/socket-session.ts'
import { parseCertificate } from './admission/certificate.ts'
import { refuseForeignPages } from './admission/foreign-pages.ts'
import { namedProxies } from './admission/proxies.ts'
import { readReloaded } from './admission/reloaded.ts'
import { checkTokens, parseTokens, refuseOperators } from './admission/tokens.ts'
import { type ConnectionCounts, Connections } from './connections/connections.ts'
import { deliverEarlyAnswers } from './connections/early-answers.ts'
import { Incidents } from './connections/incidents.ts'
import { serveInTurn } from './connections/pipelining.ts'
import { connectionFigures, limitRequests } from './connections/request-limits.ts'
import { type Address, answerClientErrors, createServer, listen } from './connections/server.ts'
import { opensSocket } from './connections/upgrades.ts'
import { type ErrorAnswer, errorAnswer } from './errors/error-answers.ts'
import { GATEWAY_LIMITS } from './limits.ts'
import { LastHour, serveFigures } from './monitoring/last-hour.ts'
import { createMetrics, type Figure, type Metrics } from './monitoring/metrics.ts'
import { expiryFigure, Warnings } from './monitoring/warnings.ts'
import { nameRequests } from './parsing/request-ids.ts'
import { serveClient } from './routes/client-file.ts'
import { serveConsole } from './routes/console.ts'
import { RouteTable } from './routes/description.ts'
import { serveExports } from './routes/exports.ts'
import { serveHealth } from './routes/health.ts'
import { serveKeys } from './routes/keys.ts'
import { serveObjects } from './routes/objects.ts'
import { serveOperators } from './routes/operators.ts'
import { serveRepair } from './routes/repair.ts'
import { serveRing } from './routes/ring.ts'
import { EVENT_STREAM, serveWatching, watchesOf } from './routes/watching.ts'

export interface GatewayOptions extends Address {
  /** Host names that clients may use for this gateway, besides `host` and the addresses of this machine. Default: none. */
  readonly names?: readonly string[]
  /** File of the tokens that clients need (tokens.ts). Default: none, and every client may do everything. */
  readonly tokens?: string
  /** Files in PEM with a certificate and its private key, which may be the same file. Default: none, and the gateway serves HTTP without TLS. */
  readonly tls?: { readonly cert: string; readonly key: string }
  /** An address that serves everything. The other one then serves only objects and the health of the node. Default: none. */
  readonly admin?: Address
  /** Addresses, or ranges such as 10.0.0.0/8, of proxies whose `X-Forwarded-For` is trusted. Default: none. */
  readonly proxies?: readonly string[]
  /** Origins of the web pages that may send requests, such as `https://app.example`; `*` for all. Default: none but the gateway itself. */
  readonly origins?: readonly string[]
  /** Clients that may be connected at once. Default: 1,024. */
  readonly connections?: number
  /** Called with what the operator should know, as a line for the log. Default: prints to standard error. */
  readonly onNotice?: (line: string) => void
  /** Called with faults of the gateway or the node. The client only sees INTERNAL. Default: prints to standard error. */
  readonly onFault?: (fault: unknown) => void
}

export interface Gateway {
  /** `http://127.0.0.1:7070` */
  readonly url: string
  /** The same for `admin`. */
  readonly adminUrl?: string
  /** The URL that everybody may use from other machines, if there is one: without tokens, and beyond loopback. */
  readonly openUrl?: string
  /** Reads the tokens and the certificate again. This also happens every few seconds. */
  reload(): Promise<void>
  /** Adds figures to `/metrics`: what the process counts besides the node. */
  show(figures: readonly Figure[]): void
  /** Refuses new requests, lets open ones finish, and closes all connections. Idempotent. */
  stop(): Promise<void>
}

/** @throws GatewayError PORT_IN_USE, LISTEN_FAILED, TOKENS_INVALID, CERTIFICATE_INVALID */
export async function startGateway(node: HalleyNode, options: GatewayOptions): Promise<Gateway> {
  const { admin, names = [], connections: allowed = GATEWAY_LIMITS.connections } = options
  const {
    onFault = (fault) => console.error('halley gateway:', fault),
    onNotice = (line) => console.error('halley gateway:', line)
  } = options
  const { tokens, certificate } = await readFiles(options, onNotice)
  const isProxy = namedProxies(options.proxies ?? [])
  const hour = new LastHour(node)
  const metrics = createMetrics(node, hour)
  const state = { isStopping: false }
  /** Aborted when all watches have to end. */
  const watches = new AbortController()
  const watch = watchesOf(node, watches.signal)
  const http = { connections: 0, allowed, refused: 0, open: false }
  const incidents = { errors: new Incidents(onNotice), drops: new Incidents(onNotice) }
  metrics.show([
    ...connectionFigures({ counts: http, ...incidents }),
    expiryFigure(() => certificate?.current)
  ])
  const warnings = new Warnings(node, tokens, certificate)

  const connected: Connections[] = []
  const sockets: Sockets[] = []
  const close = () => {
    for (const each of sockets) each.finish()
    watches.abort()
    return Promise.all(apps.map((app) => app.close()))
  }

  const create = (host: string, counts: ConnectionCounts, isPublic: boolean) => {
    const app = createServer(isProxy, onFault, certificate?.current.context)
    const routes = new RouteTable(app)
    const connections = new Connections(app.server, {
      ...incidents,
      counts,
      needsToken: tokens !== undefined,
      isProxy,
      memory: new Quota(GATEWAY_LIMITS.memoryBytes),
      notice: onNotice
    })
    connected.push(connections)
    answerClientErrors(app, connections, onFault)
    watchRequests(app, state, metrics)
    const nextId = nameRequests(app)
    deliverEarlyAnswers(app, connections)
    refuseForeignPages(app, {
      names: [host, ...names],
      origins: options.origins ?? [],
      hasTokens: tokens !== undefined,
      isProxy
    })
    if (tokens !== undefined) checkTokens(app, connections, () => tokens.current)
    limitRequests(app, connections)
    understandBodies(app)
    dropGivenUp(app)
    const failed = (error: unknown) => {
      const answer = errorAnswer(error, onFault)
      metrics.failed(answer.body.error.code)
      return answer
    }
    const carried = tokens && (() => tokens.current)
    const socket = new Sockets({
      app,
      routes,
      connections,
      metrics,
      tokens: carried,
      failed,
      watch,
      isPublic
    })
    sockets.push(socket)
    answerErrors(app, routes, socket, failed)
    const isStopping = () => state.isStopping
    const serve = servePlainGets({
      app,
      node,
      connections,
      metrics,
      tokens: carried,
      isStopping,
      nextId,
      failed
    })
    serveInTurn(app, connections, serve)
    warnings.serve(app)
    serveObjects(app, node)
    serveKeys(app, node)
    socket.serve()
    serveClient(app)
    serveConsole(app)
    serveWatching(app, connections, watch, onFault)
    serveOperators(app, node, metrics, http)
    serveFigures(app, hour)
    serveHealth(app, node)
    serveRepair(app, node)
    serveRing(app, node)
    serveExports(app, node)
    return app
  }
  const main = create(options.host, http, admin !== undefined)
  const apps = [main]
  try {
    if (admin !== undefined) {
      refuseOperators(main)
      const app = create(admin.host, { ...http }, false)
      apps.push(app)
      await listen(app, admin)
    }
    await listen(main, options)
  } catch (error) {
    await close()
    throw error
  }
  const protocol = certificate === undefined ? 'http' : 'https'
  const [url = '', adminUrl] = apps.map((app) => urlOf(protocol, addressOf(app)))
  const openApp = tokens === undefined ? apps.find((app) => !isLoopback(addressOf(app))) : undefined
  http.open = openApp !== undefined

  const endHour = hour.begin()
  const reload = async () => {
    if (await tokens?.reload()) for (const connections of connected) connections.recheck()
    if (certificate !== undefined && (await certificate.reload()))
      for (const { server } of apps) (server as HttpsServer).setSecureContext(certificate.current.context)
    warnings.log(onNotice)
  }
  warnings.log(onNotice)
  const isReloading = tokens !== undefined || certificate !== undefined
  const reloading = isReloading ? setInterval(reload, GATEWAY_LIMITS.reloadMs).unref() : undefined
  const stop = async () => {
    state.isStopping = true
    endHour()
    clearInterval(reloading)
    const grace = setTimeout(() => {
      for (const connections of connected) connections.closeAll()
    }, GATEWAY_LIMITS.graceMs)
    await close()
    clearTimeout(grace)
  }
  let stopped: Promise<void> | undefined
  return {
    url,
    ...(adminUrl === undefined ? {} : { adminUrl }),
    ...(openApp === undefined ? {} : { openUrl: urlOf(protocol, addressOf(openApp)) }),
    reload,
    show: metrics.show,
    stop: () => {
      stopped ??= stop()
      return stopped
    }
  }
}

async function readFiles({ tokens, tls }: GatewayOptions, notice: (line: string) => void) {
  return {
    tokens:
      tokens === undefined ? undefined : await readReloaded('TOKENS_INVALID', [tokens], parseTokens, notice),
    certificate:
      tls === undefined
        ? undefined
        : await readReloaded('CERTIFICATE_INVALID', [tls.cert, tls.key], parseCertificate, notice)
  }
}

// Hooks that run for each request take `done`. With an `async` function, each would cost another round of promises.
function watchRequests(app: FastifyInstance, state: { isStopping: boolean }, metrics: Metrics): void {
  app.addHook('onRequest', (_, reply, done) => {
    // HTTP caches must keep no answer, since the object may change at any moment. A client can still revalidate one by its ETag.
    reply.header('Cache-Control', 'no-store')
    if (state.isStopping) throw new HalleyError('STOPPING', 'this node is shutting down')
    done()
  })
  app.addHook('onSend', (_, reply, _payload, done) => {
    // An idle connection that is kept alive would delay the stop until it times out.
    if (state.isStopping) reply.header('connection', 'close')
    done()
  })
  app.addHook('onResponse', (request, reply, done) => {
    // A watch lasts as long as its client likes.
    if (reply.getHeader('content-type') !== EVENT_STREAM) {
      const route = request.routeOptions.url ?? 'unknown'
      metrics.answered(route, request.method, reply.statusCode, reply.elapsedTime / 1_000)
    }
    done()
  })
}

function answerErrors(
  app: FastifyInstance,
  routes: RouteTable,
  sockets: Sockets,
  failed: (error: unknown) => ErrorAnswer
): void {
  app.setErrorHandler((error, request, reply) => {
    const answer = failed(error)
    if (opensSocket(request)) {
      sockets.refuse(request, reply, answer)
      return reply
    }
    const { status, headers, body } = answer
    return reply.code(status).headers(headers).type('application/json; charset=utf-8').send(body)
  })
  app.setNotFoundHandler((request, reply) => {
    const error = routes.missing(request.method, request.url.split('?', 1)[0] as string)
    if (error.details.allowed !== undefined) reply.header('allow', error.details.allowed)
    throw error
  })
}

function addressOf({ server }: FastifyInstance): AddressInfo {
  return server.address() as AddressInfo
}

function isLoopback({ address }: AddressInfo): boolean {
  return address.startsWith('127.') || address === '::1'
}

function urlOf(protocol: 'http' | 'https', { address, family, port }: AddressInfo): string {
  return `${protocol}://${family === 'IPv6' ? `[${address}]` : address}:${port}`
}
