// Answers plain gets without fastify, whose way for a request takes more than half of the gateway's CPU time.
//
// The first get of a connection goes the usual way: through all hooks, which may refuse it. A later one is plain if it has the very same
// headers and a simple path. Then the hooks would come to the same, so they are not asked again, and the headers are not read again. All
// other requests go the usual way. The answer is the same, to the last byte.
import type { RequestListener, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { steadyMs } from '@halley/clock'
import type { Source } from '@halley/model'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { GetOptions, HalleyNode } from 'halley'
import type { Tokens } from '../admission/tokens.ts'
import type { Connections } from '../connections/connections.ts'
import type { ErrorAnswer } from '../errors/error-answers.ts'
import type { Metrics } from '../monitoring/metrics.ts'
import { CONTEXT_HEADER, readGet } from '../parsing/read-request.ts'
import { endOfRound } from '../rounds.ts'
import { notFound, OBJECT_PATH, shown } from '../routes/objects.ts'

/** What plain gets need of their gateway. */
interface Gateway {
  readonly app: FastifyInstance
  readonly node: HalleyNode
  readonly connections: Connections
  readonly metrics: Metrics
  /** Absent: clients need no token. */
  readonly tokens: (() => Tokens) | undefined
  readonly isStopping: () => boolean
  /** A new id for a request. */
  readonly nextId: () => string
  /** The answer to a request that threw. It is counted and reported. */
  readonly failed: (error: unknown) => ErrorAnswer
}

/** The last get of a connection that went through the hooks. */
interface Passed {
  /** Names and values in turn, as they came. */
  readonly headers: readonly string[]
  readonly tokens: Tokens | undefined
  readonly source: Source
  readonly options: GetOptions
}

/** The key needs no decoding, and there is no query. */
const PLAIN_PATH = /^\/v1\/objects\/([\w.~-]{1,500})$/

/** With these, the answer depends on more than the object, or there is a body. */
const SPECIAL_HEADERS = ['x-request-id', 'if-none-match', 'content-length', 'transfer-encoding', 'expect']

/** The headers that each answer gets from the hooks. For the page of an allowed origin there are more. */
const USUAL_HEADERS = 'cache-control x-request-id'

/** @returns serves any request, a plain get or another one */
export function servePlainGets(gateway: Gateway): RequestListener {
  const { app, connections, tokens, isStopping } = gateway
  const passed = new WeakMap<Socket, Passed>()
  app.addHook('preHandler', (request, reply, done) => {
    if (isPlain(request) && Object.keys(reply.getHeaders()).join(' ') === USUAL_HEADERS)
      passed.set(request.socket, {
        headers: request.raw.rawHeaders,
        tokens: tokens?.(),
        source: connections.of(request.socket).source,
        options: readGet(request)
      })
    done()
  })
  return (request, response) => {
    const last = passed.get(request.socket)
    const [, key] = (last && request.method === 'GET' && PLAIN_PATH.exec(request.url ?? '')) || []
    const isPassed =
      last !== undefined &&
      key !== undefined &&
      !isStopping() &&
      last.tokens === tokens?.() &&
      isSame(last.headers, request.rawHeaders)
    if (!isPassed) return app.routing(request, response)
    const connection = connections.of(request.socket)
    connections.move(connection, last.source)
    answer(gateway, response, key, last.options).catch((error) => connections.fail(connection, error))
  }
}

function isPlain({ method, url, headers }: FastifyRequest): boolean {
  return (
    method === 'GET' && PLAIN_PATH.test(url) && SPECIAL_HEADERS.every((name) => headers[name] === undefined)
  )
}

function isSame(some: readonly string[], others: readonly string[]): boolean {
  return some.length === others.length && some.every((text, at) => text === others[at])
}

async function answer(
  { node, connections, metrics, isStopping, nextId, failed }: Gateway,
  response: ServerResponse,
  key: string,
  options: GetOptions
): Promise<void> {
  const startMs = steadyMs()
  const requestId = nextId()
  const headers = ['cache-control', 'no-store', 'x-request-id', requestId]
  response.once('finish', () => {
    metrics.answered(OBJECT_PATH, 'GET', response.statusCode, (steadyMs() - startMs) / 1_000)
  })
  const send = (status: number, body: object) => {
    const text = JSON.stringify(body)
    headers.push('content-type', 'application/json; charset=utf-8')
    // An idle connection that is kept alive would delay the stop until it times out.
    if (isStopping()) headers.push('connection', 'close')
    headers.push('content-length', String(Buffer.byteLength(text)))
    connections.holdFor(response, text.length)
    response.writeHead(status, headers).end(text)
  }
  try {
    await endOfRound()
    const result = await node.get(key, { ...options, requestId })
    headers.push(CONTEXT_HEADER, result.context)
    if (!result.found) throw notFound(key)
    const { status, tag, body } = shown(result)
    headers.push('etag', `"${tag}"`)
    send(status, body)
  } catch (error) {
    const { status, headers: more, body } = failed(error)
    for (const [name, value] of Object.entries(more)) headers.push(name.toLowerCase(), value)
    send(status, body)
  }
}
