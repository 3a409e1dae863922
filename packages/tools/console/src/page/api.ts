// The console's requests to the node that serves it. They use only the public HTTP API. An object's
// `name` is its key, with a mark in front if it is ordered (keys.ts).
import { type Client, createClient } from '@halley/client'
import { wallMs } from '@halley/clock'
import { bareKey, isOrdered } from './keys.ts'

// biome-ignore lint/suspicious/noExplicitAny: each route answers in its own form
export type Json = any

export interface Answer {
  readonly body: Json
  /** Identifies the versions in the answer, for a later write. */
  readonly context: string | undefined
  /** The time at the node, to the second. The browser's clock may be wrong. */
  readonly at: number
}

export class ApiError extends Error {
  readonly code: string
  readonly details: Json
  /** True if the error is the node's answer, as "not found" is. False if asking again may help. */
  readonly isFinal: boolean

  constructor({ code, message, ...details }: Json, isFinal = true) {
    super(message)
    this.isFinal = isFinal
    this.code = code
    this.details = details
  }
}

interface RequestParts {
  readonly headers?: Readonly<Record<string, string>>
  /** JSON text, because `JSON.stringify` would round large numbers that the user typed. */
  readonly json?: string
  readonly timeoutMs?: number
}

/**
 * The address of the node. The page's own address is this plus `/console`. A proxy may add a path
 * in front.
 */
export const NODE = new URL('.', location.href).href.slice(0, -1)

/** The token's key in sessionStorage. */
const KEPT = 'halley-token'
let token = sessionStorage.getItem(KEPT) ?? undefined
let client: Client | undefined

/** The token is forgotten when the tab is closed. */
export function setToken(text: string | undefined): void {
  token = text
  if (text === undefined) sessionStorage.removeItem(KEPT)
  else sessionStorage.setItem(KEPT, text)
  client?.close()
  client = undefined
}

export function hasToken(): boolean {
  return token !== undefined
}

/** Yields each time the object changes. The client connects on first use. */
export function watch(name: string, signal: AbortSignal): AsyncIterable<unknown> {
  client ??= createClient({ nodes: NODE, ...(token !== undefined && { token }) })
  return (isOrdered(name) ? client.ordered : client).watch(bareKey(name), { signal })
}

/** @throws ApiError */
export async function ask(
  method: string,
  path: string,
  { headers, json, timeoutMs }: RequestParts = {}
): Promise<Answer> {
  const response = await fetch(NODE + path, {
    method,
    ...(timeoutMs !== undefined && { signal: AbortSignal.timeout(timeoutMs) }),
    headers: {
      'halley-types': 'true',
      ...headers,
      ...(token !== undefined && { authorization: `Bearer ${token}` }),
      ...(json !== undefined && { 'content-type': 'application/json' })
    },
    ...(json !== undefined && { body: json })
  }).catch(unreachable)
  // A proxy whose node is down answers with its own error page, which is not JSON.
  const body = await response.json().catch(unreachable)
  if (response.status >= 400)
    throw new ApiError(body.error, response.status < 500 && response.status !== 429)
  const at = Date.parse(response.headers.get('date') ?? '') || wallMs()
  return { body, context: response.headers.get('halley-context') ?? undefined, at }
}

/**
 * The timeout of a GET. Without one, a connection to a machine that has lost power would never
 * fail, and the page would not ask again.
 */
export const READ_TIMEOUT_MS = 120_000

/** The body of a GET. @throws ApiError */
export async function read<T = Json>(path: string, timeoutMs = READ_TIMEOUT_MS): Promise<T> {
  return (await ask('GET', path, { timeoutMs })).body
}

function unreachable(): never {
  throw new ApiError(
    { code: 'NODE_UNREACHABLE', message: `the node at ${location.host} is not responding` },
    false
  )
}

/**
 * A key or an id as one segment of a path.
 * @throws ApiError for `.` and `..`, which browsers resolve
 */
export function segmentOf(key: string): string {
  if (key !== '.' && key !== '..') return encodeURIComponent(key)
  const message = `a browser cannot request the key "${key}"; use the halley command instead`
  throw new ApiError({ code: 'URL_INVALID', message })
}

/** @throws ApiError as `segmentOf` does */
export function objectPath(name: string, rest = ''): string {
  return `/v1/${isOrdered(name) ? 'ordered' : 'objects'}/${segmentOf(bareKey(name))}${rest}`
}

/** @param payload JSON, or empty if there is none */
export function withPayload(path: string, payload: string): string {
  return payload.trim() === '' ? path : `${path}?payload=${encodeURIComponent(payload)}`
}

/**
 * Turns what the user typed into JSON. Valid JSON is returned as it is, because parsing it would
 * round large numbers. Other text becomes a string.
 * @throws ApiError if it begins like JSON but is invalid
 */
export function jsonOf(text: string): string {
  try {
    JSON.parse(text)
    return text
  } catch (error) {
    if (!/^\s*["[{]/.test(text)) return JSON.stringify(text)
    throw new ApiError({
      code: 'JSON_INVALID',
      message: `this is not JSON: ${(error as Error).message}`
    })
  }
}

/** What `exportOf` returns if the nodes of an open network do not show the object to this node. */
export const WITHHELD = Symbol('withheld')

/**
 * The object's state and code, undefined if there is no object, or WITHHELD. It runs no handler,
 * and creates no Raft groups.
 * @throws ApiError
 */
export async function exportOf(name: string): Promise<Json> {
  const query = `key=${encodeURIComponent(bareKey(name))}${isOrdered(name) ? '&ordered=true&rows=false' : ''}`
  try {
    const { objects, silent } = await read(`/v1/export?${query}`)
    return objects[0] ?? (silent.length > 0 ? WITHHELD : undefined)
  } catch (error) {
    if ((error as ApiError).code !== 'NOT_A_HOME') throw error
    return WITHHELD
  }
}

/** The rights (scopes) of tokens. Each includes those before it. */
const RIGHTS = ['none', 'monitor', 'read', 'write', 'operate']

/** What the node lets this page do. */
export interface Access {
  /**
   * The token's right, one of RIGHTS. Undefined if the node requires a token, and the page has none
   * that the node knows.
   */
  readonly right: string | undefined
  /**
   * Whether this address serves only objects. The address of `--http-admin` then serves the rest.
   */
  readonly isPublic: boolean
}

/**
 * Finds the token's right by listing keys. That needs the highest right, and its error names the
 * right that the token has.
 */
export async function findAccess(): Promise<Access> {
  const refusal = await refusalOf(
    '/v1/keys?limit=1',
    'RIGHT_MISSING',
    'ADMIN_ONLY',
    'TOKEN_INVALID'
  )
  if (refusal === undefined) return { right: 'operate', isPublic: false }
  if (refusal.code === 'ADMIN_ONLY') return { right: 'write', isPublic: true }
  if (refusal.code === 'TOKEN_INVALID') return { right: undefined, isPublic: false }
  const { right } = refusal.details
  // A token that can only call classes may not even list them.
  if (!RIGHTS.includes(right)) return { right: 'none', isPublic: false }
  // It remains to find out whether this address is public. The node checks a request's right before
  // its address, so the listing was refused too early to tell. The status needs only `monitor`, and
  // so gets as far as the check of the address.
  return { right, isPublic: (await refusalOf('/v1/status', 'ADMIN_ONLY')) !== undefined }
}

/**
 * The error of a GET, or undefined if it succeeds.
 * @throws ApiError with any other code than these
 */
function refusalOf(path: string, ...codes: readonly string[]): Promise<ApiError | undefined> {
  return read(path).then(
    () => undefined,
    (error: ApiError) => (codes.includes(error.code) ? error : Promise.reject(error))
  )
}

/**
 * Whether the page may use the routes that need this right. A public address serves none of those
 * that need `monitor` or `operate`.
 */
export function may({ right = '', isPublic }: Access, needed: string): boolean {
  if (isPublic && (needed === 'monitor' || needed === 'operate')) return false
  return RIGHTS.indexOf(right) >= RIGHTS.indexOf(needed)
}
