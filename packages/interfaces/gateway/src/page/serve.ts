// Serves the application's page at an address of its own (`--http-page`). Its scripts then have
// another origin than the console, and cannot read an operator's token. The address needs no token,
// and has none of the gateway's routes.
import type { ServerResponse } from 'node:http'
import { CodedError, isPlainObject, parseJson } from '@halley/model'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Releases } from 'halley'
import type { Tokens } from '../access/tokens.ts'
import type { Answer } from '../call.ts'
import { type Connections, sourceAt } from '../connections/connections.ts'
import { GATEWAY_LIMITS } from '../limits.ts'
import { answerPage, plain } from './answer.ts'
import { Site } from './site.ts'

export interface PageParts {
  readonly releases: Releases
  readonly connections: Connections
  /** The text of `--page-options`. */
  readonly options: () => string | undefined
  /** The port of the gateway's main address. */
  readonly port: () => number
  readonly answered: (status: number, seconds: number) => void
  readonly onFault: (fault: unknown) => void
}

export function servePage(app: FastifyInstance, parts: PageParts): void {
  const { connections, options, port, answered, onFault } = parts
  // The large responses in flight, each with the buffer that it sends from. A response is not
  // charged while the cache holds the same buffer. When the cache evicts that buffer, it is charged
  // to each connection that is still sending it.
  const sending = new Map<ServerResponse, ArrayBufferLike>()
  const site = new Site(parts.releases, ({ buffer, byteOffset, length }) => {
    for (const [response, source] of sending)
      if (source === buffer) connections.holdFor(response, Buffer.from(buffer, byteOffset, length))
  })
  const answer = async (request: FastifyRequest): Promise<Answer> => {
    const { method, socket, ip, protocol, hostname } = request
    if (method !== 'GET' && method !== 'HEAD')
      return plain(405, 'This address only serves the page.', {
        allow: 'GET, HEAD',
        connection: 'close'
      })
    try {
      const connection = connections.of(socket)
      if (connection.isProxied) connections.move(connection, sourceAt(ip))
      connections.takeSlot(connection)
      const assumed = JSON.stringify({ nodes: [`${protocol}://${hostname}:${port()}`] })
      return await answerPage(site, request, { given: options(), assumed })
    } catch (error) {
      if (!(error instanceof CodedError)) onFault(error)
      const why = error instanceof CodedError ? error.code : 'INTERNAL'
      return plain(503, `The page is not available at the moment (${why}).`, { 'retry-after': '1' })
    }
  }
  // The answer is given in a hook instead of a route, so that no router decodes the path, and no
  // body is read.
  app.addHook('onRequest', async (request, reply) => {
    const { status, headers, content } = await answer(request)
    if (
      Buffer.isBuffer(content) &&
      content.length >= GATEWAY_LIMITS.unchargedBytes &&
      !reply.raw.closed
    ) {
      sending.set(reply.raw, content.buffer)
      reply.raw.once('close', () => sending.delete(reply.raw))
    }
    return reply
      .code(status)
      .headers({ ...headers, 'x-content-type-options': 'nosniff' })
      .send(content)
  })
  app.addHook('onResponse', (_, { statusCode, elapsedTime }, done) => {
    answered(statusCode, elapsedTime / 1_000)
    done()
  })
}

/**
 * Checks the file of `--page-options`, which every visitor is going to read.
 * @throws Error with the reason
 */
export function parsePageOptions(text: string, tokens: Tokens | undefined): string {
  const options = parseJson(text, 'it')
  if (!isPlainObject(options) || options.nodes === undefined)
    throw new Error(
      'it has to be JSON such as {"nodes": ["https://a.example.org:7070"], "token": "…"}'
    )
  // Every string in the file is checked, because a token under a misspelt name is just as public.
  for (const [, token = ''] of JSON.stringify(options).matchAll(/"((?:[^"\\]|\\.)*)"/g)) {
    const right = tokens?.(token)?.right
    if (right !== undefined && right !== 'call' && right !== 'owned')
      throw new Error(
        `its token has the right "${right}", and every visitor could read it; use a call: token`
      )
  }
  return text
}
