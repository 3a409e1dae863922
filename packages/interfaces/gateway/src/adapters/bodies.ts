// Decodes the bodies of HTTP requests to text. Two types are accepted: JSON, and an object's code
// as JavaScript.
import type { IncomingHttpHeaders } from 'node:http'
import { decodeText, outlineOf } from '@halley/model'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Body } from '../call.ts'
import { GatewayError } from '../errors/errors.ts'

/** The accepted media types, each with the kind of body that it is. */
const TYPES = {
  'application/json': 'json',
  'text/javascript': 'code',
  'application/javascript': 'code'
} as const

export function decodeBodies(app: FastifyInstance): void {
  // Reduces the Content-Type to its type and charset, or gives it the route's `assumedType`.
  // Fastify would otherwise reject one with spaces around `=`, or with a harmless malformed
  // parameter.
  app.addHook('onRequest', ({ headers, routeOptions }, _, done) => {
    const [given = '', ...parameters] = headers['content-type']?.split(';') ?? []
    const assumed = routeOptions.config.about?.assumedType
    const type =
      assumed === undefined || Object.hasOwn(TYPES, given.trim().toLowerCase()) ? given : assumed
    if (parameters.length > 0 || type !== given) {
      const [, charset] = /charset\s*=\s*["']?([^"';\s]+)/i.exec(parameters.join(';')) ?? []
      headers['content-type'] = charset === undefined ? type : `${type}; charset=${charset}`
    }
    done()
  })
  app.removeAllContentTypeParsers()
  app.addContentTypeParser(
    Object.keys(TYPES),
    { parseAs: 'buffer' },
    async ({ headers }: FastifyRequest, bytes: Buffer) => bodyOf(headers, bytes)
  )
}

/** @param headers of a request whose Content-Type fastify has accepted */
export function bodyOf(headers: IncomingHttpHeaders, bytes: Buffer | null): Body | undefined {
  if (bytes === null || bytes.length === 0) return undefined
  const kind = kindOf(headers)
  const text = decodeText(bytes)
  if (text === undefined)
    throw unsupported(
      'the body is not UTF-8; send it in UTF-8, as PowerShell does if Content-Type says charset=utf-8'
    )
  // A route that expects JSON parses the text whatever its type. So the values of "code" are
  // counted too, if it begins like JSON.
  return {
    type: kind,
    text,
    values: kind === 'code' && !/^\s*[[{]/.test(text) ? 0 : outlineOf(text).values
  }
}

/** ASCII is a subset of UTF-8. */
const UTF8_CHARSET = /^(?:utf-?8|(?:us-)?ascii)$/i

function kindOf(headers: IncomingHttpHeaders): Body['type'] {
  if (headers['content-type'] === 'application/json' && headers['content-encoding'] === undefined)
    return 'json'
  const encoding = headers['content-encoding'] ?? 'identity'
  if (encoding.toLowerCase() !== 'identity')
    throw unsupported(
      `the body has the Content-Encoding ${encoding.slice(0, 40)}; send it without one`
    )
  const charset = headers['content-type']?.split('charset=')[1] ?? 'utf-8'
  if (!UTF8_CHARSET.test(charset))
    throw unsupported(`the body is in ${charset.slice(0, 40)}; send it in UTF-8`)
  const [type = ''] = headers['content-type']?.split(';') ?? []
  return TYPES[type.trim().toLowerCase() as keyof typeof TYPES]
}

function unsupported(message: string): GatewayError {
  return new GatewayError('MEDIA_TYPE_UNSUPPORTED', message)
}
