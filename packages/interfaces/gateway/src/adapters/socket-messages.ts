// Parses the messages that a client sends on a WebSocket. socket-session.ts shows the protocol.
import { isPlainObject, outlineOf, startOfProperty } from '@halley/model'
import type { Body } from '../call.ts'
import { GatewayError } from '../errors/errors.ts'
import { BODY_LIMITS, GATEWAY_LIMITS } from '../limits.ts'
import { invalid, refusedName } from '../parsing/read-request.ts'
import type { RouteDescription } from '../routes/description.ts'

export interface Message {
  readonly token?: string
  readonly cancel?: number
  /** For a message to a room: the id of the request that has joined the room. */
  readonly to?: number
  readonly id?: number
  readonly method?: string
  readonly path?: string
  readonly headers?: Readonly<Record<string, unknown>>
  /** The body is not parsed before its route has accepted its size. */
  readonly body?: Body
  /** If there is a body: the text of the message with that body cut out. */
  readonly envelope?: string
}

type Property = Exclude<keyof Message, 'envelope'>

const IS_VALID: Readonly<Record<Property, (thing: unknown) => boolean>> = {
  token: (thing) => typeof thing === 'string',
  cancel: Number.isSafeInteger,
  to: Number.isSafeInteger,
  id: Number.isSafeInteger,
  method: (thing) => typeof thing === 'string',
  path: (thing) => typeof thing === 'string',
  headers: isPlainObject,
  body: () => true
}

const PROPERTIES = Object.keys(IS_VALID).length

/** @throws GatewayError JSON_INVALID, HEADERS_TOO_LARGE, ModelError REQUEST_INVALID */
export function readMessage(text: string): Message {
  const start = startOfProperty(text, 'body', PROPERTIES)
  if (start === undefined) {
    const message = readEnvelope(text)
    // `startOfProperty` misses the name "body" if it is written with escapes.
    return 'body' in message ? withBody(message, text, JSON.stringify(message.body)) : message
  }
  const { end, values } = outlineOf(text, start)
  // The envelope is the message with `0` in place of its body, so it is cheap to parse.
  const envelope = `${text.slice(0, start)}0${text.slice(end)}`
  return withBody(readEnvelope(envelope), envelope, text.slice(start, end), values)
}

function withBody(
  message: Message,
  envelope: string,
  text: string,
  values = outlineOf(text).values
): Message {
  // The parsed message is changed in place, because a copy would cost as much as parsing it.
  return Object.assign(message, { envelope, body: { type: 'json', text, values } as const })
}

function readEnvelope(text: string): Message {
  const [allowed, { values }] = [GATEWAY_LIMITS.headerBytes, BODY_LIMITS.usual]
  // Each value takes at least one character, so the values of a short text need not be counted.
  if (text.length > allowed || (text.length > values && outlineOf(text).values > values)) {
    const message = `besides its body, the message has more than ${allowed} bytes or ${values} values`
    throw new GatewayError('HEADERS_TOO_LARGE', message, { allowed })
  }
  let json: unknown
  try {
    json = JSON.parse(text)
  } catch (error) {
    throw new GatewayError('JSON_INVALID', `the message is not JSON: ${(error as Error).message}`)
  }
  if (!isPlainObject(json)) throw invalid('a message has to be a JSON object')
  for (const name of Object.keys(json)) {
    const isValid = Object.hasOwn(IS_VALID, name) ? IS_VALID[name as Property] : undefined
    if (isValid?.(json[name]) !== true)
      throw invalid(`the message has a wrong property ${JSON.stringify(name.slice(0, 100))}`)
  }
  return json
}

/** Cache of the header names that each route accepts, in lower case. */
const HEADER_NAMES = new WeakMap<RouteDescription, ReadonlySet<string>>()

/** Refuses a header that the route does not accept, because it could be a misspelt condition. */
export function readHeaders(
  about: RouteDescription,
  given: Readonly<Record<string, unknown>>
): Record<string, string> {
  let names = HEADER_NAMES.get(about)
  if (names === undefined) {
    names = new Set(
      [...Object.keys(about.headers ?? {}), 'X-Request-Id'].map((name) => name.toLowerCase())
    )
    HEADER_NAMES.set(about, names)
  }
  const headers: Record<string, string> = {}
  for (const name in given) {
    const [lower, value] = [name.toLowerCase(), given[name]]
    if (!names.has(lower)) throw invalid(`unknown header ${refusedName(name, [...names])}`)
    if (typeof value !== 'string') throw invalid(`the header ${lower} is not text`)
    headers[lower] = value
  }
  return headers
}
