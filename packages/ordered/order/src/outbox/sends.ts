// Checks and encodes what handlers give to comet.send and comet.webhook, and the requests of
// workflows.

import { nearestName } from '@halley/basics/spelling'
import {
  EXCHANGE_BYTES,
  encodeValue,
  instanceKey,
  isClassName,
  isPlainObject,
  METHOD_CHARACTERS,
  ModelError,
  parseKey,
  REQUEST_METHODS,
  RESERVED_PREFIX,
  requestContentOf,
  SEND_BYTES,
  type Send,
  toPlainJson,
  type Value,
  WEBHOOK_ATTEMPTS,
  type WebhookContent
} from '@halley/model'
import { pathFault } from './webhook-path.ts'

/** The actions `send`, `webhook`, `request` and `abort` of the sandbox's contract. */
interface SendAction {
  readonly to: string
  readonly method: string
  readonly args: readonly Value[]
  readonly options?: Value
  readonly body?: readonly Value[]
}

/** TRACE is missing on purpose: its response would show the credentials. */
const METHODS = ['GET', 'POST', 'PUT', 'PATCH', 'DELETE']

const CONTENT_TYPE = /^[\w.+-]+\/[\w.+-]+(;[ -~]*)?$/
const CONTENT_TYPE_CHARACTERS = 200

/**
 * The messages and webhooks of a handler, if it has any.
 * @throws ModelError SEND_INVALID, VALUE_INVALID, VALUE_TOO_LARGE
 */
export function sendsOf(actions: readonly { readonly type: string }[]): {
  sends?: readonly Send[]
} {
  let sends: Send[] = []
  for (const action of actions) {
    const send = READERS[action.type]?.(action as unknown as SendAction)
    if (send === undefined) continue
    // A request that is aborted in its own event never leaves.
    if (send.isAbort) sends = sends.filter((earlier) => !isAbortedBy(send, earlier))
    sends.push(send)
  }
  return sends.length === 0 ? {} : { sends }
}

const READERS: Partial<Record<string, (action: SendAction) => Send>> = {
  send: messageOf,
  webhook: webhookOf,
  request: requestOf,
  abort: ({ options }) => ({ ...NO_REQUEST, context: contextOf(options), isAbort: true })
}

const NO_REQUEST = { kind: 'request', to: '', method: '', content: new Uint8Array() } as const

/**
 * An abort is not sent. It closes the sender's requests that have its context, or all of them if it
 * has none.
 */
function isAbortedBy({ context }: Send, send: Send): boolean {
  if (send.kind !== 'request' || send.isAbort) return false
  return (
    context === undefined ||
    (send.context !== undefined && Buffer.compare(send.context, context) === 0)
  )
}

function requestOf({ options, body: pieces }: SendAction): Send {
  const isBytes = pieces?.every((piece) => piece instanceof Uint8Array)
  const body = isBytes ? new Uint8Array(Buffer.concat(pieces as Uint8Array[])) : pieces
  const { method, context, ...rest } = isPlainObject(options)
    ? options
    : ({} as Record<string, Value>)
  const request = requestContentOf({ body, ...rest })
  if (typeof method !== 'string' || !REQUEST_METHODS.includes(method))
    throw invalid(`the method of a request is one of ${REQUEST_METHODS.join(', ')}`)
  const content = encodeValue(request, 'the request', EXCHANGE_BYTES)
  const to = new URL(request.url).origin.slice(0, ORIGIN_CHARACTERS)
  return { kind: 'request', to, method, content, context: contextOf(context) }
}

/** More than a scheme, a port and the longest name in the DNS. */
const ORIGIN_CHARACTERS = 300

function messageOf({ to, method, args, options }: SendAction): Send {
  const { context } = optionsOf('comet.send', options, ['context'])
  try {
    parseKey(to)
    // A message must not create an instance that no client can call.
    const [name = '', ...id] = to.split('/')
    if (id.length > 0 && isClassName(name)) instanceKey(name, id.join('/'))
  } catch (error) {
    throw invalid(`comet.send needs the key of the receiver: ${(error as Error).message}`)
  }
  if (to.startsWith(RESERVED_PREFIX))
    throw invalid(`keys that begin with "${RESERVED_PREFIX}" are Halley's own`)
  if (method.length > METHOD_CHARACTERS)
    throw invalid(`the name of a method has at most ${METHOD_CHARACTERS} characters`)
  const content = encodeValue(args, `the list of arguments of the message ${method}`, SEND_BYTES)
  return { kind: 'message', to, method, content, context: contextOf(context) }
}

function webhookOf({ to, options }: SendAction): Send {
  if (!isClassName(to as unknown))
    throw invalid(
      'comet.webhook needs the name of a destination, not a URL; the operator names them with --webhooks'
    )
  const names = ['method', 'path', 'body', 'contentType', 'context', 'attempts']
  const fields = optionsOf('comet.webhook', options, names)
  const { method: given = 'POST', path = '', body, contentType, context, attempts } = fields
  const method = typeof given === 'string' ? given.toUpperCase() : ''
  if (!METHODS.includes(method))
    throw invalid(`the method of a webhook is one of ${METHODS.join(', ')}`)
  if (typeof path !== 'string') throw invalid('the path of a webhook is text')
  const fault = pathFault(path)
  if (fault !== undefined) throw invalid(fault)
  if (method === 'GET' && body !== undefined)
    throw invalid('a webhook with the method GET has no body')
  if (attempts !== undefined && !isAttemptCount(attempts))
    throw invalid(`the attempts of a webhook are a whole number from 1 to ${WEBHOOK_ATTEMPTS}`)
  const content = encodeValue({ path, ...bodyOf(body, contentType) } satisfies WebhookContent)
  return { kind: 'webhook', to, method, content, context: contextOf(context), attempts }
}

function isAttemptCount(value: Value): value is number {
  return (
    typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= WEBHOOK_ATTEMPTS
  )
}

/** The bytes of a body, and its default media type. */
function encodeBody(value: Value): [body: Uint8Array, type: string] {
  if (value instanceof Uint8Array) return [value, 'application/octet-stream']
  if (typeof value === 'string')
    return [new TextEncoder().encode(value), 'text/plain; charset=utf-8']
  return [new TextEncoder().encode(JSON.stringify(toPlainJson(value))), 'application/json']
}

function bodyOf(value: Value | undefined, type: Value | undefined): Omit<WebhookContent, 'path'> {
  if (value === undefined) return {}
  const [body, defaultType] = encodeBody(value)
  if (body.length > SEND_BYTES)
    throw new ModelError(
      'VALUE_TOO_LARGE',
      `the body of a webhook takes ${body.length} bytes; at most ${SEND_BYTES} are allowed`
    )
  const contentType = type ?? defaultType
  if (
    typeof contentType === 'string' &&
    contentType.length <= CONTENT_TYPE_CHARACTERS &&
    CONTENT_TYPE.test(contentType)
  )
    return { body, contentType }
  throw invalid('the contentType of a webhook is a media type, such as application/xml')
}

function contextOf(context: Value | undefined): Uint8Array | undefined {
  return context === undefined ? undefined : encodeValue(context, 'the context', SEND_BYTES)
}

function optionsOf(
  call: string,
  options: Value = {},
  names: readonly string[]
): Partial<Record<string, Value>> {
  const allowed = `its options are an object with ${names.join(', ')}`
  if (!isPlainObject(options)) throw invalid(`${call} got a wrong second argument; ${allowed}`)
  const unknown = Object.keys(options).find((name) => !names.includes(name))
  if (unknown !== undefined)
    throw invalid(
      `${call} has no option ${unknown.slice(0, 64)}; the nearest one is ${nearestName(unknown, names)}; ${allowed}`
    )
  return options as Record<string, Value>
}

function invalid(message: string): ModelError {
  return new ModelError('SEND_INVALID', message)
}
