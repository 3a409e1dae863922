// Tokens: who may do what. The operator keeps them in a file, one in a line, behind the right that they give:
//
//   monitor  fcde2b2edba56bf408601fb7      # Prometheus
//   read     2c26b46b68ffc68ff99b453c
//   write    486ea46224d1bb4fb680f34f      # the shop
//   operate  9f86d081884c7d659a2feaa0
//
// Each right includes those before it. A client sends its token as `Authorization: Bearer TOKEN`. No message shows a line of the file.
import { createHmac, randomBytes } from 'node:crypto'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { Connection, Connections } from '../connections/connections.ts'
import { GatewayError } from '../errors/errors.ts'

/** From the least to the greatest. Each route says which one it needs. */
export const RIGHTS = ['monitor', 'read', 'write', 'operate'] as const
export type Right = (typeof RIGHTS)[number]

/** The right that a token gives; undefined if it is unknown. */
export type Tokens = (token: string) => Right | undefined

/**
 * @param mayBeEmpty a text without tokens then locks everybody out
 * @throws Error if the text has no tokens, or a line that cannot be understood
 */
export function parseTokens(text: string, mayBeEmpty = false): Tokens {
  // The tokens are found by a hash with a secret of this process, so the time that it takes tells nothing about them.
  const secret = randomBytes(32)
  const hashOf = (token: string) => createHmac('sha256', secret).update(token).digest('base64')
  const rights = new Map<string, Right>()
  for (const [at, line] of text.split(/\r\n?|\n/).entries()) {
    const entry = line.replace(/(?:^|\s)#.*$/, '').trim()
    if (entry === '') continue
    const [, name = '', typed = ''] = /^(\w+)[:=]?\s+(\S+)$/.exec(entry) ?? []
    const right = RIGHTS.find((one) => one === name.toLowerCase())
    const token = typed.replace(/^["']|["']$/g, '')
    if (right === undefined || !/^[!-~]+$/.test(token))
      throw new Error(`line ${at + 1} is not a right (${RIGHTS.join(', ')}) and a token behind it`)
    const hash = hashOf(token)
    if (rights.has(hash)) throw new Error(`line ${at + 1} repeats a token`)
    rights.set(hash, right)
  }
  if (rights.size === 0 && !mayBeEmpty) throw new Error('it has no tokens')
  return (token) => rights.get(hashOf(token))
}

/** The right that a request needs. Without a route there is nothing to protect: the answer is ROUTE_UNKNOWN or METHOD_NOT_ALLOWED. */
export function neededRight(request: FastifyRequest): Right | 'none' {
  return request.is404 ? 'none' : (request.routeOptions.config.about?.right ?? 'operate')
}

/** Refuses requests whose token does not give the right that they need, and ends those that lose it before their answer is complete. */
export function checkTokens(app: FastifyInstance, connections: Connections, tokens: () => Tokens): void {
  // Made outside the hook, so that an idle connection does not keep its last request in memory.
  const recheckIdle =
    (connection: Connection, token = '') =>
    () => {
      if (tokens()(token) === undefined) connections.distrust(connection)
    }
  app.addHook('onRequest', (request, reply, done) => {
    const { raw, method, headers, socket } = request
    const [, token] = /^Bearer +(\S+)\s*$/i.exec(headers.authorization ?? '') ?? []
    const before = tokens()
    const right = token === undefined ? undefined : before(token)
    const needed = neededRight(request)
    const connection = connections.of(socket)
    // Only clients with a token may keep a connection.
    if (right === undefined) reply.header('connection', 'close')
    else connections.trust(connection)
    connection.recheck = () => {
      // A write that has begun cannot be taken back, so its client learns the outcome.
      const isWriting = method !== 'GET' && method !== 'HEAD' && raw.complete
      if (!isWriting && refusalOf(needed, token, tokens()) !== undefined) connections.close(connection)
    }
    reply.raw.once('finish', () => {
      connection.recheck = recheckIdle(connection, token)
      if (tokens() !== before) connection.recheck()
    })
    checkRight(needed, token, () => right)
    done()
  })
}

/** @throws GatewayError TOKEN_INVALID or RIGHT_MISSING */
export function checkRight(needed: Right | 'none', token: string | undefined, tokens: Tokens): void {
  const refusal = refusalOf(needed, token, tokens)
  if (refusal !== undefined) throw refusal
}

/** Why the token does not give the right; undefined if it does. */
export function refusalOf(
  needed: Right | 'none',
  token: string | undefined,
  tokens: Tokens
): GatewayError | undefined {
  if (needed === 'none') return undefined
  const right = token === undefined ? undefined : tokens(token)
  if (right === undefined) return invalidToken(token)
  if (RIGHTS.indexOf(right) >= RIGHTS.indexOf(needed)) return undefined
  const message = `the token gives the right "${right}", but this request needs "${needed}"`
  return new GatewayError('RIGHT_MISSING', message, { right, needed })
}

export function invalidToken(token: string | undefined): GatewayError {
  const message = token === undefined ? 'this request needs a token' : 'this node does not know the token'
  return new GatewayError('TOKEN_INVALID', message)
}

/** Refuses requests that watch or operate the node, because another address serves them. */
export function refuseOperators(app: FastifyInstance): void {
  app.addHook('onRequest', (request, _, done) => {
    checkPublic(neededRight(request))
    done()
  })
}

/** @throws GatewayError ADMIN_ONLY */
export function checkPublic(needed: Right | 'none'): void {
  if (needed === 'monitor' || needed === 'operate')
    throw new GatewayError('ADMIN_ONLY', 'this address serves only objects; ask the one of --http-admin')
}
