// The routes that call and watch the methods of a class. They are open to visitors: clients with
// the scope `call`, who may all have the same token because it is part of a web page.

import type { Mutable } from '@halley/basics'
import {
  boxedFromJson,
  HTTP_METHOD,
  PAYLOAD_BYTES,
  sha256,
  type Value,
  WAIT_MS
} from '@halley/model'
import { type CallOptions, type Classes, HalleyError, type QueryOptions } from 'halley'
import type { Answer, Call, JoinedRooms, Route, State } from '../call.ts'
import { stringify } from '../json-text.ts'
import { BODY_LIMITS } from '../limits.ts'
import {
  callerOptions,
  invalid,
  jsonOf,
  parseStrictJson,
  readQuery
} from '../parsing/read-request.ts'
import { requestIdOptions } from '../parsing/request-ids.ts'
import { retryOptions, unquoted } from '../parsing/retries.ts'
import { ACTING_QUERY, JWT_HEADER, type RouteDescription } from './description.ts'
import { jsonWriterFor, resultsAsJson, TYPES_HEADER } from './json-forms.ts'
import { RETRY_HEADERS, WORK } from './objects.ts'
import { SharedResult, sharingResults, withPatches } from './shared-results.ts'
import { PATCH, WATCH, WATCH_HEADERS } from './watching.ts'

export const METHOD_PATH = '/v1/classes/:class/:id/:method'

const PATH = {
  class: 'name of the class',
  id: 'name of the instance',
  method: 'name of a public method'
}

export const UNDEFINED_QUERY = {
  undefined:
    'the indices of the arguments that are `undefined`, such as `0,2`. The JSON has `null` in their places'
}

const CALL: RouteDescription = {
  does: `Calls a method of an instance of a class. The body is a JSON array of the arguments, of at most ${PAYLOAD_BYTES} bytes; without a body there are none. An error that the method throws has the status 422, its own \`code\` and \`message\`, and the name of the \`method\`.`,
  right: 'write',
  bodyLimit: BODY_LIMITS.call,
  isOnSockets: true,
  isFast: true,
  isForVisitors: true,
  path: PATH,
  query: {
    wait: `how long to wait if the method replies later, such as \`60s\`, at most ${WAIT_MS / 60_000} minutes`,
    ...UNDEFINED_QUERY,
    ...ACTING_QUERY
  },
  headers: {
    'Halley-Proof':
      'a [user’s](../build/client.md#users) signature of a get of the key `CLASS/ID`, with the payload `[method, ...arguments]`, in which `{"$undefined": true}` stands for `undefined`',
    ...JWT_HEADER,
    ...TYPES_HEADER,
    ...RETRY_HEADERS,
    'Idempotency-Key':
      'as for a put. With the scope `call` and no user, it has to be a UUID or 32 hex digits',
    'Halley-After':
      'with `Idempotency-Key`: the key of an earlier call. This call [runs after it](../build/client.md#the-order-of-calls), or fails with `PRECONDITION_FAILED`',
    'Halley-Connection':
      'on a WebSocket: the id of its connection to the [room](#rooms-on-a-websocket) of this instance, for `this.room.connection`',
    'If-Match': 'refused: let the method check its condition',
    'If-None-Match': 'refused as well'
  },
  answerHeaders: {
    'Halley-Sessions':
      'with `Idempotency-Key`: calls of this class may be [numbered](../../packages/dht/model/wire.md#sessions)'
  },
  assumedType: 'application/json',
  statuses: { 200: 'the method has run, and its changes are durable' },
  answer: { value: 'the result; `null` if the method returned nothing', ...WORK },
  errors: ['TOO_MANY_INSTANCES', 'PRECONDITION_FAILED', 'NO_REPLY', 'DURATION_INVALID'],
  example: "http://127.0.0.1:7070/v1/classes/seats/concert-7/book -d '[12]'"
}

export const WATCH_METHOD: RouteDescription = {
  ...WATCH,
  does: 'Watches a method that only reads: sends its result, and then each different one, as server-sent events (`text/event-stream`).',
  isForVisitors: true,
  path: PATH,
  query: {
    args: 'a JSON array of the arguments. Default: none',
    ...UNDEFINED_QUERY,
    ...ACTING_QUERY
  },
  headers: WATCH_HEADERS,
  answer: {
    value: 'the result',
    patch: PATCH,
    revision: WORK.revision,
    error:
      'in an event `error`: what the method threw, or why the instance does not answer right now'
  },
  errors: ['METHOD_WRITES', 'BUSY', 'JSON_INVALID'],
  example: '-N http://127.0.0.1:7070/v1/classes/seats/concert-7/free'
}

/** @param stopping ends all watches */
export function methodRoutes(classes: Classes, stopping: AbortSignal): Route[] {
  const path = METHOD_PATH
  return [
    { method: 'POST', path, about: CALL, answer: (call) => callMethod(classes, call) },
    {
      method: 'GET',
      path,
      about: WATCH_METHOD,
      answer: (call) => watchMethod(classes, call, stopping)
    }
  ]
}

/**
 * Refuses the generated method behind `onRequest`, which only incoming.ts may call. A client could
 * otherwise give it any URL, any cookie, and a user.
 * @throws HalleyError METHOD_UNKNOWN
 */
export function checkCallable(method: string): void {
  if (method !== HTTP_METHOD) return
  throw new HalleyError(
    'METHOD_UNKNOWN',
    `${method} cannot be called; send a request to /v1/http/{class}/{id}`
  )
}

/**
 * The check of rights for a watch of this method, in case its class is a workflow. The right `read`
 * allows only watching a run's status. For a visitor, the run itself decides, but only if the watch
 * began as a visitor's. Any other watch ends when its token is lowered to `call`.
 */
export function runRights(call: Call, method: string): { readonly authorizeRun?: () => void } {
  return call.isVisitor()
    ? {}
    : { authorizeRun: () => call.requireRight(method === 'status' ? 'read' : 'write') }
}

/**
 * Tells the client that it may number its calls of this class (dht/model/src/requests/sessions.ts).
 */
const SESSIONS = { 'halley-sessions': '1' }

async function callMethod(classes: Classes, call: Call): Promise<Answer> {
  const [name = '', id = '', method = ''] = call.params
  checkCallable(method)
  const query = readQuery(call)
  const options = resultsAsJson(call, readCall(call, query))
  const args = readArguments(call, query)
  const joined = call.headers['halley-connection']
  try {
    const { value, revision, usage, coordinator } = await (joined === undefined
      ? classes.call(name, id, method, args, options)
      : roomsOf(call).find(`${name}/${id}`, String(joined)).call(method, args, options))
    const body = { value: jsonWriterFor(call)(value), revision, usage, coordinator }
    // Only an ordered instance has a revision.
    const mayNumber = options.idempotencyKey !== undefined && revision !== undefined
    return mayNumber ? { status: 200, headers: SESSIONS, body } : { status: 200, body }
  } catch (error) {
    throw shown(error, call)
  }
}

function roomsOf({ socket }: Call): JoinedRooms {
  if (socket === undefined)
    throw invalid('Halley-Connection is for the WebSocket that has joined the room')
  return socket.rooms
}

export function watchMethod(classes: Classes, call: Call, stopping: AbortSignal): Answer {
  const [name = '', id = '', method = call.about.calls ?? ''] = call.params
  checkCallable(method)
  return watchAnswer(call, stopping, (args, options) =>
    classes.watch(name, id, method, args, { ...options, ...runRights(call, method) })
  )
}

/** Begins the watch of a method or a query function. */
type Watch = (
  args: readonly (Value | undefined)[],
  options: QueryOptions
) => ReturnType<Classes['watch']>

export function watchAnswer(call: Call, stopping: AbortSignal, watch: Watch): Answer {
  const results = resultsOf(watch, call, AbortSignal.any([stopping, call.signal()]))
  return { status: 200, changes: withPatches(call, 'value', results) }
}

async function* resultsOf(
  watch: Watch,
  call: Call,
  signal: AbortSignal
): AsyncGenerator<State, void, void> {
  const query = readQuery(call)
  const args = argumentsOf(parseStrictJson(query.args ?? '[]', 'the parameter "args"'), query)
  const options = {
    ...callerOptions(call, query),
    signal,
    ...(call.isVisitor() && { isVisitor: true })
  }
  const results = watch(args, { ...options, ...sharingResults(call) })
  try {
    for await (const { value = null, revision, isProvisional, error } of results) {
      const body = { value: jsonWriterFor(call)(value), revision, isProvisional }
      yield error === undefined ? { tag: tagOfResult(body), body } : { error: shown(error, call) }
    }
  } catch (error) {
    throw shown(error, call)
  }
}

function tagOfResult({ value, isProvisional }: Record<'value' | 'isProvisional', unknown>): string {
  const hash = value instanceof SharedResult ? value.hash : sha256(stringify(value))
  // A provisional result, which may miss instances, has a different tag. A client that reconnects
  // with that tag must get the complete result, even if its value is the same.
  return (isProvisional ? sha256(hash) : hash).slice(0, 24)
}

/** A UUID, or as many hex digits. */
const UNGUESSABLE = /^(?:[0-9a-f]-?){32,}$/i

export function readCall(call: Call, query: Record<string, string>): CallOptions {
  if ((call.headers['if-match'] ?? call.headers['if-none-match']) !== undefined)
    throw invalid(
      'a call has no If-Match or If-None-Match; let the method check its condition, and throw'
    )
  const { wait } = query
  const after = call.headers['halley-after']
  const options: Mutable<CallOptions> = Object.assign(
    callerOptions(call, query),
    retryOptions(call)
  )
  if (typeof after === 'string') options.after = unquoted(after)
  if (wait !== undefined) options.wait = wait
  if (wait !== undefined && call.onWaiting) options.onWaiting = call.onWaiting
  if (!call.isVisitor()) return Object.assign(options, requestIdOptions(call))
  // An anonymous visitor's idempotency key has to be unguessable. Keys are scoped by token and
  // user, so anonymous visitors share a scope, and one who guessed another's key would get that
  // answer. The address cannot be part of the scope, because a retry may come from a new one.
  const { idempotencyKey, proof, jwt } = options
  const isAnonymous = proof === undefined && jwt === undefined
  if (isAnonymous && idempotencyKey !== undefined && !UNGUESSABLE.test(idempotencyKey))
    throw invalid(
      'other visitors have this token too, so the Idempotency-Key has to be a random UUID, or 32 random hex digits'
    )
  // A visitor's requests are not traced, or any of them could fill the logs.
  return { ...options, requestId: call.id, isVisitor: true }
}

/** The arguments in the body of a call. Without a body there are none. */
export function readArguments(
  { body }: Call,
  query: Record<string, string>
): readonly (Value | undefined)[] {
  return argumentsOf(body === undefined ? [] : jsonOf(body), query)
}

export function argumentsOf(
  json: unknown,
  query: Record<string, string>
): readonly (Value | undefined)[] {
  if (!Array.isArray(json))
    throw new HalleyError(
      'ARGUMENTS_INVALID',
      'the arguments are a JSON array, such as [12] or [{"seat": 12}]'
    )
  const args = boxedFromJson(json) as (Value | undefined)[]
  if (query.undefined === undefined) return args
  for (const index of query.undefined.split(',')) {
    if (!/^\d+$/.test(index) || args[Number(index)] !== null)
      throw new HalleyError(
        'ARGUMENTS_INVALID',
        'the parameter `undefined` lists the indices of arguments that are null in the JSON, such as 0,2'
      )
    args[Number(index)] = undefined
  }
  return args
}

/** The error as the client may see it. A visitor learns nothing about the source of the class. */
export function shown<T>(error: T, call: Call): T | HalleyError {
  if (!(error instanceof HalleyError) || !call.isVisitor()) return error
  const { stack, file: _file, line, column: _column, ...details } = error.details
  // The sandbox ends its messages with a position in the source, which is cut off here. The message
  // of an error that a method has thrown is the author's own, and stays as it is.
  const hasPosition = details.method === undefined && (stack ?? line) !== undefined
  const message = hasPosition
    ? error.message.replace(/, (?:at|near) (?!most |least ).*$/s, '')
    : error.message
  return new HalleyError(error.code, message, details)
}
