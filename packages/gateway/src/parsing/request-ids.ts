// Gives each HTTP request an id, under which it stands in the logs: the one in its header X-Request-Id, or a new one. The answer has it in
// the same header.
import { randomBytes } from 'node:crypto'
import { REQUEST_ID_CHARACTERS } from '@halley/model'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { GetOptions } from 'halley'

const HEADER = 'x-request-id'
const USABLE = new RegExp(`^[!-~]{1,${REQUEST_ID_CHARACTERS}}$`)

/** @returns makes the id of a request that does not go through fastify */
export function nameRequests(app: FastifyInstance): () => string {
  const start = randomBytes(4).toString('hex')
  let count = 0
  const next = () => `${start}-${(++count).toString(36)}`
  app.setGenReqId(({ headers }) => requestIdOf(headers, next()))
  app.addHook('onRequest', ({ id }, reply, done) => {
    reply.header(HEADER, id)
    done()
  })
  return next
}

/** The id of a request: `ownId`, unless the client gave one. */
export function requestIdOf(headers: FastifyRequest['headers'], ownId: string): string {
  const given = headers[HEADER]
  return typeof given === 'string' && USABLE.test(given) ? given : ownId
}

/** The options of the library that name the request. */
export function requestNameOf({ id, headers }: FastifyRequest): Pick<GetOptions, 'requestId' | 'traced'> {
  return { requestId: id, traced: headers[HEADER] === id }
}
