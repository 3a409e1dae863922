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
  /** Error codes, or groups of them, in addition to those of any request. */
  readonly errors?: readonly (keyof typeof ERRORS_OF | AnsweredCode)[]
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
    'a proof that the client holds the key of an [owner](../build/deploying.md#owners)'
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

type AnsweredCode = keyof typeof STATUSES

/** Groups of error codes that several routes have in common. */
export const ERRORS_OF = {
  'any request': [
    'REQUEST_INVALID',
    'URL_INVALID',
    'HTTP_INVALID',
    'CODING_UNSUPPORTED',
    'HEADERS_TOO_LARGE',
    'REQUEST_SLOW',
    'HOST_FOREIGN',
    'ORIGIN_FOREIGN',
    'TOKEN_INVALID',
    'RIGHT_MISSING',
    'ADMIN_ONLY',
    'CONNECTIONS_FULL',
    'ROUTE_UNKNOWN',
    'METHOD_NOT_ALLOWED',
    'STOPPING',
    'INTERNAL',
    'RECORD_INVALID',
    'MESSAGE_INVALID',
    'MEMBERSHIP_INVALID'
  ],
  'a body': ['BODY_TOO_LARGE', 'MEDIA_TYPE_UNSUPPORTED', 'JSON_INVALID'],
  'a key': ['KEY_INVALID', 'KEY_TOO_LARGE'],
  'the nodes that hold the object': [
    'READ_QUORUM_UNMET',
    'NO_REPLICA',
    'TIMEOUT',
    'BUSY',
    'STORAGE_FAILED',
    'CLUSTER_MISMATCH',
    'CALLER_UNPROVEN',
    'IDEMPOTENCY_KEY_REUSED',
    'PROOF_INVALID',
    'PROOF_EXPIRED'
  ],
  'a user who signs in': [
    'JWT_INVALID',
    'JWT_EXPIRED',
    'JWT_KEYS_UNAVAILABLE',
    'SIGN_IN_UNSUPPORTED'
  ],
  'an ordered object': [
    'NO_MAJORITY',
    'FOUNDER_UNREACHABLE',
    'ORDERED_UNSUPPORTED',
    'CONFLICT',
    'NOT_A_HOME'
  ],
  'a class': ['CLASS_UNKNOWN', 'CLASS_UNAVAILABLE', 'NO_MAJORITY', 'FOUNDER_UNREACHABLE'],
  'a method': [
    'METHOD_UNKNOWN',
    'ARGUMENTS_INVALID',
    'METHOD_THREW',
    'NOT_AN_INSTANCE',
    'QUERY_MISPLACED',
    'READ_UNSUPPORTED',
    'INSTANCE_UNREACHABLE'
  ],
  'a room': ['NOT_A_ROOM', 'ROOM_FULL', 'NOT_JOINED', 'DISCONNECTED', 'ROOMS_UNSUPPORTED'],
  'an index': [
    'INDEX_UNKNOWN',
    'INDEX_BUILDING',
    'INDEX_UNSUPPORTED',
    'SCAN_EXCEEDED',
    'TIMEOUT',
    'BUSY'
  ],
  'a write': [
    'WRITE_QUORUM_UNMET',
    'CONTEXT_AHEAD',
    'CLOCK_OFF',
    'SIBLINGS_FULL',
    'RECORD_FULL',
    'STORAGE_EXCEEDED'
  ],
  'a context or a condition': ['CONTEXT_INVALID', 'PRECONDITION_FAILED'],
  'a handler': [
    'REFUSED',
    'HANDLER_THREW',
    'PROMISE_PENDING',
    'VALUE_INVALID',
    'VALUE_TOO_LARGE',
    'STATE_TOO_LARGE',
    'STATE_NOT_REPLICAS',
    'TIMER_INVALID',
    'SEND_INVALID',
    'SENDS_EXCEEDED',
    'OUTBOX_UNSUPPORTED',
    'OUTBOX_FULL',
    'DESTINATION_UNKNOWN',
    'INSTRUCTIONS_EXCEEDED',
    'STEPS_EXCEEDED',
    'MEMORY_EXCEEDED',
    'STACK_EXCEEDED',
    'WALL_CLOCK_EXCEEDED',
    'BUDGET_EXCEEDED',
    'CHAIN_TIMEOUT',
    'CHAIN_LOST',
    'SANDBOX_FAULT',
    'CLOSED',
    'ROWS_UNAVAILABLE',
    'ROW_TOO_LARGE',
    'ROWS_EXCEEDED',
    'INDEX_KEY_INVALID',
    'UNIQUE_TAKEN',
    'ROWS_FULL'
  ]
} as const satisfies Readonly<Record<string, readonly AnsweredCode[]>>
