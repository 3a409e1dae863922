// The command line's HTTP client: sends one request to a node's gateway, and returns the answer or
// throws its error.
//
// This does not use `fetch`, which normalizes paths: an object named `..` would become a step to
// the parent path.

import { randomUUID } from 'node:crypto'
import {
  type IncomingMessage,
  type OutgoingHttpHeaders,
  type RequestOptions,
  request
} from 'node:http'
import type { SecureContext } from 'node:tls'
import { readAtMost } from '@halley/clock/streams'
import { isPlainObject, STORED_VALUE_BYTES, toJson, type Value } from '@halley/model'
import { CliError, hasCode, unless } from '../errors.ts'
import { readText, readToken } from '../input/files.ts'
import { jsonBytesOf, parseLazily } from '../input/lazy-json.ts'
import { type OwnerOptions, proofOf } from './owner.ts'

/** A node, and the token for it. */
export interface Target extends OwnerOptions {
  /** `http://127.0.0.1:7070`, or `https://example.org/halley` behind a proxy. */
  readonly node: string
  /**
   * If the command has several nodes, this chooses the node of each request, in place of `node`.
   */
  readonly failover?: NodeChoice | undefined
  /** The token, or `@` and a file with it. */
  readonly token?: string
  /** A file with certificates to trust. */
  readonly ca?: string
  /**
   * The user of requests that run handlers: a JWT or `@` and a file with it, or else a name and
   * claims to act as.
   */
  readonly jwt?: string
  readonly user?: string
  readonly claims?: Value
}

export type Send<T> = (target: Target, apiRequest: ApiRequest) => Promise<T>

/** Chooses which of several nodes gets a request. failover.ts implements it. */
export interface NodeChoice {
  readonly nodes: readonly string[]
  /**
   * Calls `send` with a target that has only one node, and again with others as far as that is
   * safe.
   */
  send<T>(target: Target, apiRequest: ApiRequest, send: Send<T>): Promise<T>
}

export interface ApiRequest {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE'
  readonly path: string
  readonly context?: string | undefined
  /** Hash of the code that the object must have. */
  readonly pin?: string | undefined
  /** The proof of a single object's owner, for this request. */
  readonly ownerProof?: string | undefined
  /** For a watch: the id of the last event that was read. */
  readonly lastEvent?: string | undefined
  /** For a put that only changes an existing object. */
  readonly update?: boolean | undefined
  /** Sent as JSON. */
  readonly body?: unknown
  /**
   * Milliseconds to wait for the answer beyond ANSWER_MS, for a get that waits for a later reply.
   */
  readonly extraMs?: number | undefined
  /** Milliseconds of silence after which the request fails, in place of ANSWER_MS. */
  readonly silenceMs?: number | undefined
  /** For a watch: the interval at which the node is to send heartbeats, in milliseconds. */
  readonly heartbeatMs?: number
  /**
   * Set for a request that is retried (objects.ts). `id` is the same in all attempts, so that the
   * node runs the request at most once. `elapsedMs` is the time since the first attempt if some
   * attempt may have run, and otherwise 0.
   */
  readonly attempt?: { readonly id: string; readonly elapsedMs: number }
  /**
   * Keeps the connection alive, because more requests follow. Without `attempt`, the request has to
   * be idempotent.
   */
  readonly isOneOfMany?: boolean
  /**
   * The answer is a page of an export. It may then be larger than ANSWER_BYTES, and is read with
   * `parseLazily`.
   */
  readonly isExport?: boolean
  /** Ends the wait for the answer. */
  readonly signal?: AbortSignal | undefined
}

type JsonObject = Readonly<Record<string, unknown>>

/** `Body` is the type that the route promises. It is not checked. */
export interface Reply<Body = JsonObject> {
  readonly status: number
  readonly context?: string
  /** When the answer was sent, by the server's clock and to the second. */
  readonly sentAt?: number
  readonly body: Body
}

/**
 * The idle timeout of a connection: longer than a node takes for any request. A slow but active
 * transfer never times out.
 */
const ANSWER_MS = 30_000
/** The largest answer that is parsed at once. */
const ANSWER_BYTES = 64 * 1024 * 1024
/**
 * The largest answer that is a page of an export. A page holds no more bytes than the largest
 * record. In JSON, one stored byte may become the 14 characters `{"$bytes":""},`.
 */
export const EXPORT_PAGE_BYTES = 16 * STORED_VALUE_BYTES

/** A watch has lost its node after this many missing heartbeats. */
const MISSED_HEARTBEATS = 3

/**
 * Sends the request once, or to one node after another if the target has several.
 * @throws CliError with the node's own code and details, or NODE_UNREACHABLE, NOT_A_NODE,
 *   FILE_UNREADABLE, FILE_INVALID
 */
export async function ask<Body = JsonObject>(
  target: Target,
  apiRequest: ApiRequest
): Promise<Reply<Body>> {
  if (target.failover) return target.failover.send(target, apiRequest, ask<Body>)
  const response = await exchange(target, apiRequest)
  const { statusCode: status = 0, headers } = response
  const body = (await bodyOf(target, apiRequest, response)) as Body
  const context = headers['halley-context']
  const sentAt = Date.parse(headers.date ?? '')
  return {
    status,
    body,
    ...(typeof context === 'string' && { context }),
    ...(sentAt > 0 && { sentAt })
  }
}

/** The body of the answer to a GET. @throws CliError as `ask` */
export async function getJson<Body = JsonObject>(target: Target, path: string): Promise<Body> {
  return (await ask<Body>(target, { method: 'GET', path })).body
}

/** The body of the answer to a POST. @throws CliError as `ask` */
export async function postJson<Body = JsonObject>(
  target: Target,
  path: string,
  body?: unknown
): Promise<Body> {
  return (await ask<Body>(target, { method: 'POST', path, body })).body
}

/**
 * Gets an object that is expected to be absent, and returns the context of the answer (the token
 * that names the versions a get saw). A NOT_FOUND has a context too.
 * @throws CliError as `ask`, for errors other than NOT_FOUND
 */
export async function contextOfAbsent(target: Target, path: string): Promise<string | undefined> {
  const apiRequest = { method: 'GET', path } as const
  if (target.failover)
    return target.failover.send(target, apiRequest, (one) => contextOfAbsent(one, path))
  const response = await exchange(target, apiRequest)
  await bodyOf(target, apiRequest, response).catch(unless('NOT_FOUND'))
  return response.headers['halley-context']?.toString()
}

/**
 * Streams a response of any length.
 * @param type its media type
 * @throws CliError as `ask`, also while the bytes are read
 */
export async function* download(
  target: Target,
  type: string,
  wanted: Omit<ApiRequest, 'method'>
): AsyncGenerator<Uint8Array> {
  const apiRequest = { ...wanted, method: 'GET' } as const
  const response = await exchange(target, apiRequest)
  const { statusCode: status = 0, headers } = response
  if (status !== 200 || !headers['content-type']?.startsWith(type)) {
    await bodyOf(target, apiRequest, response)
    throw notANode(target.node, status)
  }
  // Only a watch has heartbeats.
  const heartbeatMs = Number(headers['halley-heartbeat'])
  response.setTimeout(heartbeatMs > 0 ? MISSED_HEARTBEATS * heartbeatMs : ANSWER_MS)
  try {
    yield* response
  } catch (error) {
    throw unreachable(target.node, apiRequest, error)
  }
}

/**
 * Whether the request has no id, and may be repeated all the same. That holds for most GETs, but
 * not for the get of an always-writable object: it runs a handler, which may change the object.
 */
export function isIdempotent({ method, path, attempt, isOneOfMany }: ApiRequest): boolean {
  return (
    attempt === undefined &&
    (isOneOfMany === true || (method === 'GET' && !ALWAYS_WRITABLE.test(path)))
  )
}

/**
 * Whether the error suggests a wrong address: for example, the connection was refused, or the name
 * is unknown. A connection that broke or timed out does not count. Callers ignore this sign once a
 * node has answered at the address.
 */
export function isMisaddressed(error: unknown): boolean {
  if (!hasCode(error, 'NODE_UNREACHABLE') || error.cause === undefined) return false
  return !BROKEN_OFF.has((error.cause as NodeJS.ErrnoException).code)
}

export function isTimeout({ cause }: CliError): boolean {
  return (cause as NodeJS.ErrnoException | undefined)?.code === TIMED_OUT
}

/** The system's error code, which is also used for an idle timeout. */
const TIMED_OUT = 'ETIMEDOUT'

const ABORTED = 'ABORT_ERR'

/** Errors of a connection that ended or timed out, so that a request on it may have arrived. */
const BROKEN_OFF: ReadonlySet<string | undefined> = new Set([
  'ECONNRESET',
  'EPIPE',
  TIMED_OUT,
  ABORTED
])

/** The path of an object. */
export function objectPath(key: string, rest = '', isOrdered = false): string {
  return `/v1/${isOrdered ? 'ordered' : 'objects'}/${encodeURIComponent(key)}${rest}`
}

export type Query = Readonly<Record<string, string | number | boolean | undefined>>

/** Adds these parameters to the path's query, except those that are undefined. */
export function withQuery(path: string, query: Query): string {
  const given = Object.entries(query).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}=${encodeURIComponent(value)}`
  )
  return given.length === 0 ? path : `${path}${path.includes('?') ? '&' : '?'}${given.join('&')}`
}

/** A value as a query parameter, such as the payload of a get. */
export function jsonParameter(value: Value | undefined): string | undefined {
  return value === undefined ? undefined : JSON.stringify(toJson(value))
}

export interface Condition {
  readonly ifAbsent?: boolean
  readonly ifMatch?: string
}

/**
 * The query parameters for `--if-absent` and `--if-match`. The command line does not use the header
 * If-Match, because a node of an old version would ignore it and write anyway. Such a node refuses
 * the parameter.
 */
export function conditionQuery({ ifAbsent, ifMatch }: Condition): Query {
  return ifAbsent ? { ifNoneMatch: '*' } : { ifMatch }
}

/** Sends the request, and resolves when the response's headers have arrived. */
async function exchange(target: Target, apiRequest: ApiRequest): Promise<IncomingMessage> {
  const { node, token, jwt, ownerKey } = target
  const {
    method,
    path,
    body,
    extraMs = 0,
    silenceMs = ANSWER_MS + extraMs,
    isOneOfMany
  } = apiRequest
  const { hostname, port, protocol, pathname } = new URL(node)
  // Most nodes are reached without TLS, and commands start faster without loading it.
  const isSecure = protocol === 'https:'
  const send = isSecure ? (await import('node:https')).request : request
  const bytes = body === undefined ? undefined : jsonBytesOf(body)
  const hasUser = RUNS_HANDLERS.test(path)
  const hasOwner = ownerKey !== undefined && method !== 'GET' && CHECKS_OWNER.test(path)
  const options: RequestOptions = {
    host: hostname.replace(/^\[(.*)\]$/, '$1'),
    port: port || (isSecure ? 443 : 80),
    method,
    path: `${pathname.replace(/\/$/, '')}${hasUser ? withActing(path, target) : path}`,
    headers: {
      ...headersOf(apiRequest, token && (await tokenIn(token)), bytes),
      ...(hasUser && jwt !== undefined && { 'Halley-JWT': await tokenIn(jwt) }),
      ...(hasOwner && { 'Halley-Owner': await proofOf(ownerKey) })
    },
    // This also replaces the 5 s of Node's global agent.
    timeout: silenceMs,
    signal: apiRequest.signal,
    ...(isOneOfMany ? {} : { agent: false }),
    ...(isSecure && target.ca !== undefined && { secureContext: await trusting(target.ca) })
  }
  return new Promise((resolve, reject) => {
    let response: IncomingMessage | undefined
    const asking = send(options, (begun) => {
      response = begun
      resolve(begun)
    })
    asking.on('error', (error) => reject(unreachable(node, apiRequest, error)))
    const giveUp = (): void => {
      const seconds = (asking.socket?.timeout ?? silenceMs) / 1_000
      const silent = response ?? asking
      silent.destroy(Object.assign(new Error(`no answer within ${seconds} s`), { code: TIMED_OUT }))
    }
    asking.on('timeout', giveUp).end(bytes)
  })
}

/**
 * Cache of TLS contexts by their file, because making one parses the certificates of all
 * authorities.
 */
const contexts = new Map<string, SecureContext>()

async function trusting(file: string): Promise<SecureContext> {
  const { createSecureContext, getCACertificates } = await import('node:tls')
  if (!contexts.has(file)) {
    const own = await readText(file)
    if (!own.includes('BEGIN CERTIFICATE'))
      throw new CliError('FILE_INVALID', `${file} has no certificate in PEM`, { file })
    contexts.set(file, createSecureContext({ ca: [own, ...getCACertificates()] }))
  }
  return contexts.get(file) as SecureContext
}

/** The paths whose writes carry the proof of the owner's key (owner.ts). */
const CHECKS_OWNER = /^\/v1\/(?:classes|releases|import)\b/

/** The requests that run a handler of an always-writable object. */
const ALWAYS_WRITABLE = /^\/v1\/objects\/[^/?]+(?:\/code)?(?:\?|$)/

/**
 * The paths whose requests may run handlers, and so carry the user: objects, methods, queries and
 * workflows.
 */
const RUNS_HANDLERS =
  /^\/v1\/(?:(?:objects|ordered)\/[^/?]+(?:\/code|\/watch)?|classes(?:\/[^/?]+){3}|queries(?:\/[^/?]+){2}|workflows(?:\/[^/?]+){2,4})(?:\?|$)/

/**
 * The token itself, or the one in `@FILE`. The file is read for each request, so that a watch
 * resumes with a renewed token.
 */
async function tokenIn(argument: string): Promise<string> {
  const token = argument.startsWith('@') ? await readToken(argument.slice(1)) : argument
  if (/^[ -~]*$/.test(token)) return token
  throw new CliError(
    'REQUEST_INVALID',
    'a token or JWT is one line of ASCII; this one may have been cut off or wrapped when it was copied'
  )
}

/** Adds `--user` and `--claims` to the path's query. */
function withActing(path: string, { user, claims }: Target): string {
  return user === undefined ? path : withQuery(path, { user, claims: jsonParameter(claims) })
}

function headersOf(apiRequest: ApiRequest, token?: string, body?: Buffer): OutgoingHttpHeaders {
  const { path, context, pin, lastEvent, update, heartbeatMs, attempt, ownerProof } = apiRequest
  return {
    'Halley-Types': 'true',
    ...(token !== undefined && { Authorization: `Bearer ${token}` }),
    // A proxy may repeat a request that the command sends only once.
    ...(ALWAYS_WRITABLE.test(path) && { 'Idempotency-Key': randomUUID() }),
    ...(attempt && { 'Idempotency-Key': attempt.id, 'Halley-Elapsed': attempt.elapsedMs }),
    ...(context !== undefined && { 'Halley-Context': context }),
    ...(pin !== undefined && { 'Halley-Pin': pin }),
    ...(ownerProof !== undefined && { 'Halley-Owner': ownerProof }),
    ...(lastEvent !== undefined && { 'Last-Event-ID': lastEvent }),
    ...(heartbeatMs !== undefined && { 'Halley-Heartbeat': heartbeatMs }),
    // Without this header, an import raises the revisions of the cluster's ordered objects by a
    // fixed margin. The commands know the revisions at the source, so they raise them themselves,
    // and only if they have to (docs/operate/backup.md#revisions).
    ...(path.startsWith('/v1/import') && { 'Halley-Keep-Revisions': 'true' }),
    ...(update && { 'Halley-Update': 'true' }),
    ...(body !== undefined && {
      'Content-Type': 'application/json',
      'Content-Length': body.length
    })
  }
}

/** The JSON of a successful answer. @throws CliError for any other */
async function bodyOf(
  { node }: Target,
  apiRequest: ApiRequest,
  response: IncomingMessage
): Promise<JsonObject> {
  const { statusCode: status = 0 } = response
  const maxBytes = apiRequest.isExport ? EXPORT_PAGE_BYTES : ANSWER_BYTES
  const tooLarge = () => new Error(`the answer is larger than ${maxBytes} bytes`)
  const broken = (error: unknown) => Promise.reject(unreachable(node, apiRequest, error))
  const bytes = await readAtMost(response, maxBytes, tooLarge).catch(broken)
  const body = parsed(bytes, apiRequest.isExport === true && status === 200)
  if (body !== undefined && status < 400) return body
  const { code, message, ...details } = (body?.error ?? {}) as Record<string, unknown>
  // The error of a method keeps its own message, and its code says nothing about the node.
  if (typeof details.method === 'string') throw new CliError(String(code), String(message), details)
  // A get that finds nothing has a context too.
  const context = response.headers['halley-context']
  if (code === 'NOT_FOUND' && typeof context === 'string') details.context = context
  if (typeof code === 'string' && typeof message === 'string')
    throw new CliError(code, `${message}${positionOf(message, details)}`, details)
  if (!FROM_PROXY.has(status)) throw notANode(node, status, outcomeOf(apiRequest))
  const why = `no node answers at ${node}: a proxy says ${status}${doubtOf(apiRequest)}`
  throw new CliError('NODE_UNREACHABLE', why, { node, status, ...outcomeOf(apiRequest) })
}

/** What proxies answer when their node is down or slow. */
const FROM_PROXY = new Set([502, 503, 504])

function parsed(bytes: Buffer, isLazy: boolean): Record<string, unknown> | undefined {
  try {
    const json = isLazy ? parseLazily(bytes) : JSON.parse(String(bytes))
    return isPlainObject(json) ? json : undefined
  } catch (error) {
    if (error instanceof SyntaxError) return undefined
    throw error
  }
}

function notANode(node: string, status: number, more = {}): CliError {
  const message = `the server at ${node} is not a Halley node (status ${status})`
  return new CliError('NOT_A_NODE', message, { status, ...more })
}

// The position in the object's code, unless the message already has it.
function positionOf(message: string, { line, column }: Record<string, unknown>): string {
  if (typeof line !== 'number' || message.includes(`line ${line}`) || message.includes(`:${line}:`))
    return ''
  return `, at line ${line}, column ${column}`
}

/**
 * The error's details for a request that was sent and got no answer. They say `outcome: 'unknown'`,
 * except for a GET or an `isOneOfMany` request that has no id.
 */
function outcomeOf({ method, isOneOfMany, attempt }: ApiRequest): { outcome?: 'unknown' } {
  return attempt === undefined && (method === 'GET' || isOneOfMany) ? {} : { outcome: 'unknown' }
}

/** What an error's message adds if the request may have arrived. */
function doubtOf({ method, isOneOfMany }: ApiRequest): string {
  return method === 'GET' || isOneOfMany ? '' : '; the request may have been carried out'
}

/** Turns the error of a connection into NODE_UNREACHABLE, with advice for the usual causes. */
function unreachable(node: string, apiRequest: ApiRequest, error: unknown): CliError {
  const { code, message } = error as NodeJS.ErrnoException
  let why = message
  if (code === 'ECONNREFUSED')
    why = 'connection refused; "halley start" starts one, --node names another'
  if (code === 'ECONNRESET') why += '; the node may be short of file descriptors (see its log)'
  if (code === 'ECONNRESET' && node.startsWith('http:'))
    why += '; a node with TLS has an https address'
  if (code === ABORTED) why = 'it has stopped answering'
  if (code === 'EPROTO') why = 'it does not speak TLS; write http instead of https'
  if (code !== undefined && /SELF_SIGNED|UNABLE_TO_(?:VERIFY|GET_ISSUER)/.test(code))
    why = 'its certificate is unknown here; --ca FILE or NODE_EXTRA_CA_CERTS=FILE makes it known'
  // The HTTP parser's errors mean that something has answered.
  const mayHaveArrived = BROKEN_OFF.has(code) || code?.startsWith('HPE_')
  if (mayHaveArrived) why += doubtOf(apiRequest)
  const details = { node, ...(mayHaveArrived && outcomeOf(apiRequest)) }
  return new CliError('NODE_UNREACHABLE', `no node answers at ${node}: ${why}`, details, error)
}
