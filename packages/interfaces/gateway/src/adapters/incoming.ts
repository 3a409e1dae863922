// The part of the HTTP adapter for classes that answer HTTP themselves (routes/incoming.ts). Their
// requests are passed on as they came: with any method, below any path, and with a body of any
// type, which is not decoded.
import { HTTP_METHOD, REQUEST_METHODS } from '@halley/model'
import type { FastifyInstance, FastifyRequest, RouteOptions } from 'fastify'
import { Credential, type CurrentTokens } from '../access/tokens.ts'
import type { Body, Call } from '../call.ts'

export function serveIncoming(app: FastifyInstance, options: RouteOptions): void {
  void app.register(async (scope) => {
    // Fastify refuses some content types, so it is shown a neutral one. The class gets the real
    // header from `rawHeaders`.
    scope.addHook('onRequest', ({ headers }, _, done) => {
      headers['content-type'] = 'application/octet-stream'
      done()
    })
    scope.addContentTypeParser(
      'application/octet-stream',
      { parseAs: 'buffer' },
      async (_: FastifyRequest, bytes: Buffer): Promise<Body> => ({
        type: 'bytes',
        text: bytes.toString('latin1'),
        values: 0
      })
    )
    for (const url of [options.url, `${options.url}/*`])
      scope.route({ ...options, url, method: REQUEST_METHODS, exposeHeadRoute: false })
  })
}

/**
 * The call with the URL and the headers that the client sent, except those that hold one of the
 * gateway's tokens.
 */
export function withOriginal(call: Call, request: FastifyRequest, tokens: CurrentTokens): Call {
  const { protocol, host, url, raw } = request
  const isOurs = (name: string, authorization: string): boolean =>
    name === 'authorization' && Credential.from({ authorization }, tokens).grant !== undefined
  const headers = raw.rawHeaders.flatMap((name, at): [string, string][] => {
    const value = raw.rawHeaders[at + 1] as string
    return at % 2 === 0 && !isOurs(name.toLowerCase(), value) ? [[name, value]] : []
  })
  // The instance's part of the path: /v1/http/CLASS/ID.
  const own = /^(?:\/[^/?]*){4}/.exec(url)?.[0] ?? url
  return {
    ...call,
    // access/visits.ts identifies a call by its class, its id and its method.
    params: [...call.params.slice(0, 2), HTTP_METHOD],
    original: {
      url: `${protocol}://${host || 'localhost'}${url}`,
      path: URL.parse(own, 'http://a')?.pathname ?? own,
      headers
    },
    isVisitor: () => true
  }
}
