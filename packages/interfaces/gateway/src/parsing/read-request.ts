// Validates a request for an object (a Call, see ../call.ts), and turns its key, query, headers and
// body into the options of the node's get, put or delete.
//
//   PUT /v1/objects/caf%C3%A9   Halley-Context: owA…
//       {"value": {"a": 1}, "w": 3, "ttl": "8h"}
//   PUT /v1/objects/lock        If-None-Match: *
//       {"value": "mine"}
//   PUT /v1/objects/greeting    Content-Type: text/javascript
//       export default { … }
//   GET /v1/objects/greeting?payload=%7B%22name%22%3A%22Ann%22%7D&wait=60s
//
// Unknown parameters and properties are refused, not ignored. Otherwise a typo such as
// `{"vlaue": 1}` would store an empty object.

import type { Mutable } from '@halley/basics'
import { nearestName } from '@halley/basics/spelling'
import {
  boxedFromJson,
  decodeContext,
  isPlainObject,
  KEY_BYTES,
  ModelError,
  orderedKey,
  parseJsonText,
  parseKey,
  unlessInvalid,
  type Value
} from '@halley/model'
import type {
  DeleteOptions,
  DeployOptions,
  GetOptions,
  InspectOptions,
  PutOptions,
  WatchOptions
} from 'halley'
import type { Body, Call } from '../call.ts'
import { GatewayError } from '../errors/errors.ts'
import { requestIdOptions } from './request-ids.ts'
import { retryOptions } from './retries.ts'
import { CONTEXT_HEADER, contextOf, parseTags, type Tag } from './tags.ts'

const PIN_HEADER = 'halley-pin'
export const UPDATE_HEADER = 'halley-update'
const PROOF_HEADER = 'halley-proof'
const JWT_HEADER = 'halley-jwt'

/** @throws GatewayError KEY_TOO_LARGE, ModelError KEY_INVALID */
export function readKey({ params: [key = ''] }: Call): string {
  const used = Buffer.byteLength(key)
  if (used > KEY_BYTES) {
    const message = `the key has ${used} bytes; at most ${KEY_BYTES} are allowed`
    throw new GatewayError('KEY_TOO_LARGE', message, { used, allowed: KEY_BYTES })
  }
  return parseKey(key)
}

// Gets are the hot path, so the options are assigned one by one, which is cheaper than spreading.
export function readGet(call: Call): GetOptions {
  const query = readQuery(call)
  const pin = call.headers[PIN_HEADER]
  const options: Mutable<GetOptions> = requestIdOptions(call)
  if (typeof pin === 'string') options.pin = pin
  if (query.wait !== undefined) options.wait = query.wait
  if (query.ownedBy !== undefined) options.ownedBy = query.ownedBy
  if (readFlag(query, 'ownCopy')) options.ownCopy = true
  return Object.assign(
    options,
    callerOptions(call, query),
    retryOptions(call),
    payloadOption(query)
  )
}

export function readWatch(call: Call): WatchOptions {
  const query = readQuery(call)
  return { ...callerOptions(call, query), ...demandOptions(call, query), ...payloadOption(query) }
}

/**
 * The `after` parameter for logs: the number of the last line that the client has.
 * @throws ModelError REQUEST_INVALID
 */
export function readAfter(call: Call): number {
  const { after = '0' } = readQuery(call)
  const number = /^\d{1,16}$/.test(after) ? Number(after) : Number.NaN
  if (Number.isSafeInteger(number)) return number
  throw invalid('"after" has to be the "seq" of a line that was answered before')
}

export function readDelete(call: Call): DeleteOptions {
  const query = readQuery(call)
  if (call.body !== undefined) throw invalid('a DELETE has no body')
  const force = readFlag(query, 'force')
  if (force) call.requireRight('operate')
  return {
    ...(force && { force }),
    ...claimOptions(call, query),
    ...demandOptions(call, query),
    ...callerOptions(call, query),
    ...requestIdOptions(call),
    ...retryOptions(call),
    ...contextOption(call),
    ...payloadOption(query),
    ...conditionOptions(call, query)
  }
}

/** @param properties the result of `readPutBody`, if the caller has it already */
export function readPut(call: Call, properties?: Record<string, unknown>): PutOptions {
  const query = readQuery(call)
  const { body } = call
  if (body === undefined) {
    throw invalid(
      'a PUT needs a body: JSON such as {"value": 1}, or handler code as text/javascript'
    )
  }
  return {
    ...(body.type === 'code'
      ? { code: body.text }
      : readPutJson(properties ?? readPutBody(call, body))),
    ...callerOptions(call, query),
    ...requestIdOptions(call),
    ...retryOptions(call),
    ...contextOption(call),
    ...demandOptions(call, query),
    ...claimOptions(call, query),
    ...updateOption(call),
    ...conditionOptions(call, query)
  }
}

/**
 * Whether the query asks for a `set`, which replaces all versions.
 * @throws ModelError REQUEST_INVALID if the other options forbid it
 */
export function isSet(
  call: Call,
  { code, context }: PutOptions,
  value: Value | undefined
): value is Value {
  if (!readFlag(readQuery(call), 'set')) return false
  if (value !== undefined && code === undefined && context === undefined) return true
  throw invalid('with "set" a PUT has a value, but neither code nor a context')
}

export function readDeploy(call: Call): DeployOptions {
  const query = readQuery(call)
  const { body } = call
  const { code, signature } =
    body?.type === 'code'
      ? { code: body.text }
      : body === undefined
        ? {}
        : checkProperties(call, body)
  if (!TEXT.is(code))
    throw invalid('the body is the code as text/javascript, or JSON such as {"code": "…"}')
  return {
    code,
    ...optional('signature', signature, TEXT),
    ...(readFlag(query, 'dryRun') ? { dryRun: true } : {}),
    ...callerOptions(call, query),
    ...requestIdOptions(call),
    ...retryOptions(call),
    ...demandOptions(call, query),
    ...claimOptions(call, query),
    ...updateOption(call),
    ...conditionOptions(call, query)
  }
}

/** A query parameter that is true or false; undefined if it is absent. */
export function readFlag(query: Record<string, string>, name: string): boolean | undefined {
  if (query[name] === undefined) return undefined
  if (query[name] === 'false') return false
  if (query[name] === 'true' || query[name] === '') return true
  throw invalid(`the parameter "${name}" has to be "true", or absent`)
}

/** The properties of a put's JSON body. */
export function readPutBody(call: Call, body: Body): Record<string, unknown> {
  return checkProperties(call, body, '; to store a value, wrap it: {"value": …}')
}

function readPutJson({
  code,
  signature,
  value,
  n,
  r,
  w,
  ttl
}: Record<string, unknown>): PutOptions {
  return {
    ...optional('code', code, TEXT),
    ...optional('signature', signature, TEXT),
    ...(value === undefined ? {} : { value: boxedFromJson(value) }),
    ...optional('n', n, NUMBER),
    ...optional('r', r, NUMBER),
    ...optional('w', w, NUMBER),
    ...optional('ttl', ttl, DURATION)
  }
}

/**
 * The properties of a JSON body. Only those in the route's description are allowed.
 *
 * The body is required, even if it is `{}`. A foreign web page can make the operator's browser send
 * a POST without a body to any address, but not one with a JSON body.
 * @param wanted the error message for a request without a JSON body
 */
export function readProperties(call: Call, wanted: string): Record<string, unknown> {
  readQuery(call)
  const { body } = call
  if (body === undefined || body.type === 'code') throw invalid(wanted)
  return checkProperties(call, body)
}

export function checkProperties(call: Call, body: Body, advice = ''): Record<string, unknown> {
  const json = jsonOf(body)
  if (!isPlainObject(json)) throw invalid(`the body is JSON, but not an object${advice}`)
  const allowed = Object.keys(call.about.body ?? {})
  const unknown = Object.keys(json).find((name) => !allowed.includes(name))
  if (unknown === undefined) return json
  throw invalid(`the body has an unknown property ${refusedName(unknown, allowed)}`)
}

/** The end of a message about a name that is not allowed. */
export function refusedName(name: string, allowed: readonly string[]): string {
  const quoted = JSON.stringify(name.slice(0, 100))
  if (allowed.length === 0) return `${quoted}; none are allowed here`
  return `${quoted}; the nearest one is "${nearestName(name, allowed)}"; allowed: ${allowed.join(', ')}`
}

export function jsonOf(body: Body): unknown {
  return parseStrictJson(body.text, 'the body')
}

/** The value in a query parameter. */
export function parseValue(text: string, what: string): Value {
  return boxedFromJson(parseStrictJson(text, what))
}

// A repeated name or a number that would be rounded is an error, so that nothing is lost silently.
// `boxedFromJson` limits the nesting.
export function parseStrictJson(text: string, what: string): unknown {
  try {
    return parseJsonText(text, what)
  } catch (error) {
    if (!(error instanceof ModelError)) throw error
    throw new GatewayError('JSON_INVALID', error.message)
  }
}

/** The query parameters. Only those in the route's description are allowed, each at most once. */
export function readQuery(call: Call): Record<string, string> {
  if (call.query === '') return {}
  const found: Record<string, string> = {}
  const allowed = Object.keys(call.about.query ?? {})
  for (const part of call.query.split('&')) {
    if (part === '') continue
    const [name = '', value = ''] = part.split(/=(.*)/s).map(decodeQuery)
    if (!allowed.includes(name))
      throw invalid(`unknown query parameter ${refusedName(name, allowed)}`)
    if (found[name] !== undefined) throw invalid(`the query gives ${name} twice`)
    found[name] = value
  }
  return found
}

function decodeQuery(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll('+', ' '))
  } catch {
    throw new GatewayError('URL_INVALID', 'the query has a malformed percent-encoding')
  }
}

/** The user's JWT, not yet verified. */
export function jwtOf({ [JWT_HEADER]: jwt }: Call['headers']): string | undefined {
  return typeof jwt === 'string' ? jwt.replace(/^Bearer +/i, '') : undefined
}

/** The options that tell handlers who the client is. */
export function callerOptions(
  { address, headers }: Call,
  { user, claims }: Record<string, string>
): CallerOptions {
  const proof = headers[PROOF_HEADER]
  const jwt = jwtOf(headers)
  const options: CallerOptions = {}
  if (address !== undefined) options.address = address
  if (typeof proof === 'string') options.proof = proof
  if (jwt !== undefined) options.jwt = jwt
  if (user === undefined && claims !== undefined)
    throw invalid('the parameter "claims" needs a "user"')
  // The request was admitted with the right `operate` (`needOf`).
  if (user !== undefined)
    options.actAs =
      claims === undefined
        ? { user }
        : { user, claims: parseValue(claims, 'the parameter "claims"') as object }
  return options
}

type CallerOptions = Mutable<Pick<GetOptions, 'address' | 'proof' | 'jwt' | 'actAs'>>

function contextOption(call: Call): { context?: string } {
  const context = call.headers[CONTEXT_HEADER]
  return typeof context === 'string' ? { context } : {}
}

function conditionOptions(
  call: Call,
  query: Record<string, string>
): Pick<DeleteOptions, 'ifMatch' | 'ifNoneMatch'> {
  const [match, noneMatch] = [decodeHeader(call, 'if-match'), decodeHeader(call, 'if-none-match')]
  if ((match && query.ifMatch) || (noneMatch && query.ifNoneMatch))
    throw invalid('the query and a header give the same condition; send only one of them')
  // A weak tag never satisfies If-Match, but it can fail If-None-Match (RFC 9110, section 13.1).
  const ifMatch = readContexts(call, query.ifMatch ?? match, ({ weak }) => !weak)
  const ifNoneMatch = readContexts(call, query.ifNoneMatch ?? noneMatch)
  return { ...(ifMatch && { ifMatch }), ...(ifNoneMatch && { ifNoneMatch }) }
}

// The contexts in the tags of a condition. A tag that is not a context of this key cannot match any
// version, so it is dropped.
function readContexts(
  call: Call,
  text: string | undefined,
  isCompared: (tag: Tag) => boolean = () => true
): '*' | string[] | undefined {
  if (text === undefined) return undefined
  const tags = parseTags(text)
  if (tags === '*') return tags
  if (tags.length === 0)
    throw invalid(
      'If-Match and If-None-Match need the ETag of an answer, or *; one of them is empty'
    )
  const key = call.about.isOrdered ? orderedKey(readKey(call)) : readKey(call)
  return tags
    .filter(isCompared)
    .map(contextOf)
    .filter((context) => unlessInvalid(() => decodeContext(key, context)) !== undefined)
}

/** Whether the request's If-Match, if it has one, names the state with this context. */
export function matchesContext(call: Call, context: string): boolean {
  const contexts = readContexts(call, decodeHeader(call, 'if-match'), ({ weak }) => !weak) ?? '*'
  return contexts === '*' || contexts.includes(context)
}

/** Whether If-None-Match says that the client already has the answer with this tag. */
export function hasTag(call: Call, tag: string): boolean {
  const header = decodeHeader(call, 'if-none-match')
  if (header === undefined) return false
  const tags = parseTags(header)
  return tags === '*' || tags.some(({ text }) => text === tag)
}

/** Node.js decodes headers as Latin-1, but shells send UTF-8. */
function decodeHeader({ headers }: Call, name: 'if-match' | 'if-none-match'): string | undefined {
  const text = headers[name]
  return text === undefined ? undefined : Buffer.from(text, 'latin1').toString()
}

function payloadOption({ payload }: Record<string, string>): { payload?: Value } {
  return payload === undefined ? {} : { payload: parseValue(payload, 'the payload') }
}

/** The code (`pin`) and the creator's public key (`ownedBy`) that the object must have. */
function demandOptions(
  call: Call,
  { ownedBy }: Record<string, string>
): Pick<GetOptions, 'pin' | 'ownedBy'> {
  const pin = call.headers[PIN_HEADER]
  return { ...(typeof pin === 'string' && { pin }), ...(ownedBy !== undefined && { ownedBy }) }
}

export function readInspect(call: Call): InspectOptions {
  return claimOptions(call, readQuery(call))
}

/**
 * The options by which a client acts as the object's creator, which the API calls its owner. The
 * header `Halley-Owner` counts only with the parameter `owned`, because a program may send that
 * header with every request, for its classes.
 */
function claimOptions(
  call: Call,
  query: Record<string, string>
): Pick<DeployOptions, 'ownerProof' | 'owned' | 'adopt' | 'handTo'> {
  const [adopt, { handTo }] = [readFlag(query, 'adopt'), query]
  const proof = readFlag(query, 'owned') ? readOwner(call) : undefined
  if (proof !== undefined && proof.ownerProof === undefined)
    throw invalid('"owned" needs the header Halley-Owner')
  return {
    ...(proof && { ...proof, owned: true }),
    ...(adopt && { adopt }),
    ...(handTo !== undefined && { handTo })
  }
}

function updateOption(call: Call): { update?: true } {
  const update = call.headers[UPDATE_HEADER]
  if (update === undefined) return {}
  if (update === 'true') return { update: true }
  throw invalid('the header Halley-Update has to be "true", or absent')
}

/** The type of a property, with its name for an error message. */
interface PropertyType<T> {
  readonly wanted: string
  is(thing: unknown): thing is T
}

const TEXT: PropertyType<string> = { wanted: 'a string', is: (thing) => typeof thing === 'string' }
const NUMBER: PropertyType<number> = {
  wanted: 'a number',
  is: (thing) => typeof thing === 'number'
}
const DURATION: PropertyType<number | string> = {
  wanted: 'a number of milliseconds, or a string such as "8h"',
  is: (thing) => NUMBER.is(thing) || TEXT.is(thing)
}

function optional<N extends string, T>(
  name: N,
  thing: unknown,
  type: PropertyType<T>
): { [K in N]?: T } {
  if (thing === undefined) return {}
  if (!type.is(thing)) throw invalid(`"${name}" has to be ${type.wanted}`)
  return { [name]: thing } as { [K in N]?: T }
}

export function invalid(message: string): ModelError {
  return new ModelError('REQUEST_INVALID', message)
}

/**
 * The proof in the header `Halley-Owner`, that the client holds the key of the creator (in the API,
 * the owner) of a class or an object. The node verifies it, if the request needs one.
 */
export function readOwner({ headers }: Call): { readonly ownerProof?: string } {
  const proof = headers['halley-owner']
  return typeof proof === 'string' ? { ownerProof: proof } : {}
}
