// The adapter for HTTP requests. Fastify matches the path and reads the body; this file turns
// fastify's request into a Call, runs the route, and turns the Answer into fastify's reply.
// ../call.ts defines both types.
//
// The hooks take `done` instead of being `async`, which saves a promise for each hook and request.
import {
  errorCodes,
  type FastifyInstance,
  type FastifyReply,
  type FastifyRequest,
  type RouteOptions
} from 'fastify'
import { admit } from '../access/admit.ts'
import { clientAddress } from '../access/proxies.ts'
import { bodyLimitOf, bodyTooLarge } from '../access/sizes.ts'
import { Credential } from '../access/tokens.ts'
import { type Answer, type Body, type Call, type Route, splitUrl } from '../call.ts'
import { deliverEarlyAnswers } from '../connections/early-answers.ts'
import { isReceiving, mayBeGone } from '../connections/half-close.ts'
import { chargeMemory } from '../connections/request-limits.ts'
import { opensSocket } from '../connections/upgrades.ts'
import { pendingDisconnects } from '../event-loop.ts'
import { stringify } from '../json-text.ts'
import { readQuery } from '../parsing/read-request.ts'
import { chooseRequestId, REQUEST_ID_HEADER } from '../parsing/request-ids.ts'
import { needOf, type RouteDescription } from '../routes/description.ts'
import { decodeBodies } from './bodies.ts'
import { defaultRetryAfter, disconnectSignal, type Endpoint } from './endpoint.ts'
import { asEventStream, EVENT_STREAM } from './event-stream.ts'
import { serveIncoming, withOriginal } from './incoming.ts'
import type { Sockets } from './sockets.ts'

export function serveHttp(app: FastifyInstance, endpoint: Endpoint, sockets: Sockets): void {
  app.setReplySerializer(stringify)
  admitRequests(app, endpoint)
  decodeBodies(app)
  dropAbandonedWrites(app)
  serveRoutes(app, endpoint, sockets)
  answerErrors(app, endpoint, sockets)
  finishAnswers(app, endpoint)
}

function admitRequests(app: FastifyInstance, endpoint: Endpoint): void {
  app.setGenReqId(({ headers }) => chooseRequestId(headers, endpoint.nextId()))
  app.addHook('onRequest', (request, reply, done) => {
    const { id, raw, headers, routeOptions } = request
    // An object can change at any moment, so HTTP caches must not store answers. A client can still
    // revalidate with the ETag.
    reply.header('cache-control', 'no-store')
    if (!endpoint.isStopping()) reply.header(REQUEST_ID_HEADER, id)
    const need = needOf(routeOptions.config.about, splitUrl(request.url).query, paramsOf(request))
    const preflight = admit(endpoint, need, Credential.from(headers, endpoint.tokens), {
      request: raw,
      response: reply.raw,
      ip: () => request.ip,
      setHeader: (name, value) => reply.header(name, value)
    })
    if (preflight === undefined) done()
    else send(reply, preflight)
  })
}

/** Drops a write whose client has already disconnected. ../event-loop.ts says why. */
function dropAbandonedWrites(app: FastifyInstance): void {
  app.addHook('preHandler', ({ method, raw: { socket } }, reply, done) => {
    if (method === 'GET' || method === 'HEAD') return done()
    void pendingDisconnects().then(async () => {
      if (!mayBeGone(socket) || (await isReceiving(socket))) return done()
      reply.hijack()
      socket.destroy()
    })
  })
}

function serveRoutes(app: FastifyInstance, endpoint: Endpoint, sockets: Sockets): void {
  const { connections } = endpoint
  const serve = async ({ about, answer }: Route, request: FastifyRequest, reply: FastifyReply) => {
    const base = toCall(reply, about, endpoint)
    const call = about.isForClass ? withOriginal(base, request, endpoint.tokens) : base
    if (opensSocket(request.raw)) {
      readQuery(call)
      return sockets.open(reply, call)
    }
    const answered = await answer(call)
    const { changes } = answered
    send(reply, changes ? await asEventStream(changes, request.raw, endpoint) : answered)
  }
  for (const route of endpoint.routes.all) {
    const { method, path, about } = route
    const options: RouteOptions = {
      method: about.handlesHead ? [method, 'HEAD'] : method,
      url: path,
      config: { about },
      // A HEAD request for an endless answer would never finish.
      exposeHeadRoute: !about.isEndless,
      bodyLimit: bodyLimitOf(route).bytes,
      // An `async` handler would have to wait until the reply has been sent, which is expensive.
      handler: (request, reply) => {
        serve(route, request, reply)
          .catch((error) => fail(reply, error, endpoint, sockets))
          .catch((error) => connections.fail(connections.of(request.socket), error))
      }
    }
    if (about.isForClass) serveIncoming(app, options)
    else app.route(options)
  }
}

function paramsOf({ params }: FastifyRequest): string[] {
  return Object.values(params as Record<string, string>)
}

function toCall(reply: FastifyReply, about: RouteDescription, { tokens }: Endpoint): Call {
  const { request } = reply
  const { isVisitor, requireRight } = Credential.from(request.headers, tokens)
  return {
    id: request.id,
    method: request.method,
    about,
    params: paramsOf(request),
    query: splitUrl(request.url).query,
    headers: request.headers,
    body: request.body as Body | undefined,
    address: clientAddress(request.ip),
    connection: request.socket,
    isVisitor,
    requireRight,
    isGone: () => mayBeGone(request.socket),
    isReceiving: () => isReceiving(request.socket),
    signal: () => disconnectSignal(reply.raw)
  }
}

function send(reply: FastifyReply, { status, headers = {}, body, content }: Answer): void {
  reply
    .code(status)
    .headers(headers)
    .send(body ?? content)
}

function fail(reply: FastifyReply, error: unknown, { failed }: Endpoint, sockets: Sockets): void {
  if (opensSocket(reply.request.raw)) sockets.refuse(reply, failed(error))
  else send(reply, failed(error))
}

/** Answers the errors that occur before a route runs. */
function answerErrors(app: FastifyInstance, endpoint: Endpoint, sockets: Sockets): void {
  app.setErrorHandler((error, { routeOptions }, reply) => {
    const isTooLarge = error instanceof errorCodes.FST_ERR_CTP_BODY_TOO_LARGE
    fail(reply, isTooLarge ? bodyTooLarge(routeOptions.bodyLimit) : error, endpoint, sockets)
  })
  app.setNotFoundHandler(({ method, url }, reply) => {
    const error = endpoint.routes.missing(method, splitUrl(url).path)
    if (error.details.allowed !== undefined) reply.header('allow', error.details.allowed)
    throw error
  })
}

function finishAnswers(app: FastifyInstance, { connections, metrics, isStopping }: Endpoint): void {
  deliverEarlyAnswers(app, connections)
  chargeMemory(app, connections)
  app.addHook('onSend', (_, reply, _payload, done) => {
    // An idle keep-alive connection would delay the shutdown until it times out.
    if (isStopping()) reply.header('connection', 'close')
    const seconds = defaultRetryAfter(reply.statusCode)
    if (seconds !== undefined && !reply.hasHeader('retry-after'))
      reply.header('retry-after', seconds)
    done()
  })
  app.addHook('onResponse', ({ routeOptions, method }, reply, done) => {
    // A watch lasts as long as its client wants, so its duration means nothing.
    if (reply.getHeader('content-type') !== EVENT_STREAM)
      metrics.answered(
        routeOptions.url ?? 'unknown',
        method,
        reply.statusCode,
        reply.elapsedTime / 1_000
      )
    done()
  })
}

declare module 'fastify' {
  interface FastifyContextConfig {
    readonly about?: RouteDescription
  }
}
