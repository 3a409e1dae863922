// The route by which a page learns who its user is, as the methods see it.
import type { HalleyNode } from 'halley'
import type { Route } from '../call.ts'
import { JWT_HEADER, type RouteDescription } from './description.ts'
import { jsonWriterFor } from './json-forms.ts'
import { jsonRoute } from './json-route.ts'

const USER: RouteDescription = {
  does: 'Verifies a JWT, and says what methods get as `comet.caller.user` and `claims`.',
  right: 'read',
  isForVisitors: true,
  headers: JWT_HEADER,
  statuses: { 200: 'the JWT is valid, or there is none' },
  answer: { user: 'absent without a JWT', claims: 'the claims that methods see' },
  errors: ['a user who signs in'],
  example: 'http://127.0.0.1:7070/v1/user'
}

export function userRoute(node: Pick<HalleyNode, 'identify'>): Route {
  return jsonRoute('GET', '/v1/user', USER, async ({ call }) => {
    const jwt = call.headers['halley-jwt']?.toString().replace(/^Bearer +/i, '')
    if (jwt === undefined) return {}
    const { user, claims = {} } = await node.identify(jwt)
    return { user, claims: jsonWriterFor(call)(claims) }
  })
}
