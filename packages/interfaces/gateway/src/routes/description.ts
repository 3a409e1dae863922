// The type of a route's description: its rights, limits, parameters, answers and errors. The
// gateway refuses query parameters and body properties that are not described, and
// docs/reference/http-api.md is generated from the descriptions.
import { unescape as percentDecoded } from 'node:querystring'
import { TRACKER_PREFIX } from '@halley/model'
import type { Need } from '../access/tokens.ts'
import type { STATUSES } from '../errors/statuses.ts'
import type { BodyLimit } from '../limits.ts'

/** Maps names to their documentation. */
type Texts = Readonly<Record<string, string>>

export interface RouteDescription extends Omit<Need, 'className'> {
  readonly does: string
  /** The answer is a stream that does not end by itself. */
  readonly isEndless?: true
  /**
   * The route is the twin, for ordered objects, of one under /v1/objects. The manual describes both
   * at once.
   */
  readonly isOrdered?: true
  /** The method that the route calls on an instance, if the path does not name the method. */
  readonly calls?: string
  /** Pages of any origin may request it. */
  readonly isForAllPages?: true
  /**
   * A class answers the request. It may come from anybody and from any page, and the class decides
   * about CORS.
   */
  readonly isForClass?: true
  /** The route handles HEAD itself. Otherwise HEAD runs the GET and discards the body. */
  readonly handlesHead?: true
  /** Simple requests may take the fast path. The answer must be JSON. */
  readonly isFast?: true
  /**
   * A WebSocket carries this route whatever right it needs. Without this, it only carries routes
   * that need `read` or no right.
   */
  readonly isOnSockets?: true
  /** The request lasts as long as a connection to a room, and needs its right all that time. */
  readonly isJoin?: true
  /** Default: BODY_LIMITS.usual. */
  readonly bodyLimit?: BodyLimit
  /** Parameters in the path, except `key`. */
  readonly path?: Texts
  /** Query parameters. */
  readonly query?: Texts
  readonly headers?: Texts
  /** Properties of a JSON body. */
  readonly body?: Texts
  /**
   * The media type of a body that does not declare one of ours, as with `curl -d`. Default: such a
   * body is refused.
   */
  readonly assumedType?: 'application/json' | 'text/javascript'
  /** The meaning of each status that is not an error. Default: the status is always 200. */
  readonly statuses?: Readonly<Record<number, string>>
  readonly answerHeaders?: Texts
  /** Properties of the JSON in the answer. */
  readonly answer?: Texts
  /** The error codes that are particular to the route. */
  readonly errors?: readonly (keyof typeof STATUSES)[]
  /** The arguments of `curl`. Default: the route's URL, which suits a GET without parameters. */
  readonly example?: string
}

/** How a request names a user who has no key pair. */
export const JWT_HEADER = {
  'Halley-JWT':
    'a JWT of the [identity provider](../build/client.md#signing-in), for the handlers’ `caller.user` and `caller.claims`'
}
export const OWNER_HEADER = {
  'Halley-Owner':
    'a proof that the client holds the key of the [creator](../build/deploying.md#owners)'
}
export const OWNED_BY_QUERY = {
  ownedBy:
    'the public key that the object must [belong to](../build/objects/guarding.md#an-owner); otherwise the error is `OWNER_MISMATCH`'
}
export const ACTING_QUERY = {
  user: '[act as](../build/client.md#acting-as-a-user) this `caller.user`, which needs the scope `operate`',
  claims: 'with `user`: JSON for `caller.claims`'
}

/** What one request needs from its token. */
export interface RequestNeed extends Need, Pick<RouteDescription, 'isForAllPages' | 'isForClass'> {
  /** The request may wait for minutes for a later reply. */
  readonly isWaiting?: boolean
}

/**
 * @param about undefined if no route matches. There is then nothing to protect, and the adapter
 *   answers with an error.
 * @param params of the path. On a route for visitors, the first names the class
 */
export function needOf(
  about: RouteDescription | undefined,
  query: string,
  params: readonly string[]
): RequestNeed {
  if (about === undefined) return { right: 'none' }
  if (about.isForClass) return about
  const isWaiting = hasParameter(about, query, 'wait')
  // Acting as a user needs `operate`. So do the objects that hold the BitTorrent trackers' keys and
  // policy, which a program's token must not read or change.
  if (hasParameter(about, query, 'user') || isTrackers(params[0]))
    return { right: 'operate', isWaiting }
  const { right, isForVisitors } = about
  return isForVisitors ? { right, isForVisitors, className: params[0], isWaiting } : about
}

function hasParameter(about: RouteDescription, query: string, name: string): boolean {
  return query !== '' && about.query?.[name] !== undefined && new URLSearchParams(query).has(name)
}

/** Whether the key is one of the BitTorrent trackers' own. @param key percent-decoded or not */
function isTrackers(key = ''): boolean {
  return (key.includes('%') ? percentDecoded(key) : key).startsWith(TRACKER_PREFIX)
}
