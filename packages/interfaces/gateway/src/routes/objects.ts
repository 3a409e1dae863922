// The routes for one object: put, deploy, get, inspect, logs, source and delete. Most of this file
// is their descriptions, from which docs/reference/http-api.md is generated. An answer carries a
// context, which names the versions that the client has seen, in a header and in its ETag. If there
// are concurrent versions (siblings), the body lists them.

import {
  OBJECT_LIMITS,
  PAYLOAD_BYTES,
  PLAIN_VALUE_BYTES,
  REPLICAS,
  SIBLINGS,
  showDot,
  VALUE_BYTES,
  WAIT_MS,
  withoutFailureMessages,
  withoutSends,
  withoutTimerNames
} from '@halley/model'
import {
  type GetOptions,
  type GetResult,
  HalleyError,
  type HalleyNode,
  type Inspection,
  type ObjectStore,
  type WriteResult
} from 'halley'
import { directlyTo, type SendDirectly, toGetResult, toWriteResult } from 'halley/internal'
import type { Answer, Call, Route } from '../call.ts'
import { ObjectNotFound } from '../errors/errors.ts'
import { endOfRound } from '../event-loop.ts'
import { BODY_LIMITS } from '../limits.ts'
import {
  hasTag,
  isSet,
  matchesContext,
  readAfter,
  readDelete,
  readDeploy,
  readGet,
  readInspect,
  readKey,
  readPut,
  readPutBody,
  readQuery
} from '../parsing/read-request.ts'
import { tagOf, type Versioned, versionHeaders } from '../parsing/tags.ts'
import { ACTING_QUERY, JWT_HEADER, OWNED_BY_QUERY, type RouteDescription } from './description.ts'
import { SET_QUERY, senderOf, usualFormOf, usualPut } from './direct.ts'
import {
  type JsonWriter,
  jsonDecoderFor,
  jsonWriterFor,
  resultsAsJson,
  TYPES_HEADER
} from './json-forms.ts'
import { mayOperate } from './may-operate.ts'
import { peek } from './peek.ts'
import { SIBLING_FIELDS, siblingFields, tagOfRead } from './siblings.ts'
import { watchRoute } from './watching.ts'

// Descriptions that several routes share.
const PAYLOAD = `JSON of at most ${PAYLOAD_BYTES} bytes, which handlers read as \`caller.payload\``
const CONTEXT =
  'the context of an earlier response: only the versions in that response are superseded, instead of all'
const PIN =
  'SHA-256 of the code that the object must have, as `inspect` shows it; otherwise the error is `PIN_MISMATCH`'
const PROOF =
  'signed by the user of the client ([Users](../build/client.md#users)), for the handlers’ `caller.user`'
// The command line sends its conditions in the query.
const CONDITIONS = {
  ifMatch: 'the same as the header `If-Match`',
  ifNoneMatch: 'the same as the header `If-None-Match`'
}
const CONDITION_HEADERS = {
  'If-Match':
    'an `ETag`: write only if the object is still as it was in that response. `*`: write only if the object exists. While nodes fail, [two such writes can both succeed](../start/consistency.md#no-single-winner)',
  'If-None-Match':
    '`*`: write only if there is no object. An `ETag`: write only if the object has changed since that response'
}
export const RETRY_HEADERS = {
  'Idempotency-Key':
    'a random id, such as a UUID: a [retry](../build/client.md#retries) with the same id gets the first response. Send `Halley-Elapsed` too, or a retry after a crash may run again',
  'Halley-Elapsed':
    'with `Idempotency-Key`: milliseconds since the first attempt, `0` for that one. A retry with this header is not run if an earlier attempt may have been'
}
const CALLER_HEADERS = { 'Halley-Proof': PROOF, ...JWT_HEADER, ...TYPES_HEADER, ...RETRY_HEADERS }
const ANSWER_HEADERS = {
  'Halley-Context':
    'names the versions in this response: send it with the PUT or DELETE that should supersede them',
  'Halley-Revision': 'for an ordered object: the same as `revision`'
}
const TAG = { ETag: 'identifies this response, for `If-Match` and `If-None-Match`' }
const REVISION =
  'for an ordered object: a number that grows with each change, and serves as a fencing token'
export const WORK = {
  revision: REVISION,
  usage: 'what the handlers used: `instructions`, `steps`, and `memory` in bytes',
  coordinator: 'id of the node that coordinated the request'
}
const WRITTEN = {
  versions: 'names of the new versions; empty if the object stayed as it was',
  value: 'what a handler passed to `comet.answer`; absent if nothing',
  ...WORK
}
const AFTER_PUT = {
  code: 'SHA-256 of the code that the object has now; absent if it has none',
  warnings:
    'likely mistakes in the code: each has a `message`, and may have `file`, `line` and `column`',
  concurrent: 'names of all versions that are there now, if there are several',
  signed: 'for code with a signature: whether the node that stored it accepts the operator’s key'
}

const OWNED_QUERY = {
  owned:
    '`true`: the request is the [creator’s](../build/objects/guarding.md#an-owner), and has the header `Halley-Owner`'
}
const OWNER_PROOF = {
  'Halley-Owner':
    'with `owned`: the creator’s [proof](../../packages/dht/model/wire.md#owners) for this request'
}
const HAND_TO_QUERY = {
  handTo: 'with `owned`: the public key that is the creator from now on, or `nobody`'
}

const UPDATE =
  '`true`: only change an existing object; if there is none, the error is `NOT_FOUND`. A value reaches `onUpdate` only with this header'
const CODE = `JavaScript of at most ${OBJECT_LIMITS.codeBytes} bytes (\`--max-code\`): a module whose default export is the object`
const SIGNATURE = 'signature of the code, as `halley sign` prints it'

/** The errors of a request whose handler may change the object. */

const PUT_ERRORS: RouteDescription['errors'] = [
  'NOT_FOUND',
  'PIN_MISMATCH',
  'OWNER_MISMATCH',
  'NOT_OWNER',
  'CODE_INVALID',
  'CODE_TOO_LARGE',
  'QUORUM_INVALID',
  'DURATION_INVALID'
]

const PUT: RouteDescription = {
  does: 'Stores a value, creates an object with code, or gives a value to its `onUpdate`. The body is JSON with the properties below, or the code itself as `text/javascript`.',
  right: 'write',
  bodyLimit: BODY_LIMITS.object,
  isFast: true,
  query: {
    set: '`true`: the value replaces all versions without code, whether the client has seen them or not',
    ...CONDITIONS,
    ...OWNED_BY_QUERY,
    ...OWNED_QUERY,
    ...HAND_TO_QUERY,
    ...ACTING_QUERY
  },
  headers: {
    ...CONDITION_HEADERS,
    'Halley-Context': CONTEXT,
    'Halley-Pin': PIN,
    ...CALLER_HEADERS,
    'Halley-Update': UPDATE,
    ...OWNER_PROOF
  },
  body: {
    value: `what to store, at most 1 MiB (${PLAIN_VALUE_BYTES} bytes encoded); with \`code\`, properties that replace those of the module’s state, which has at most ${VALUE_BYTES} bytes (\`--max-state\`)`,
    code: CODE,
    signature: SIGNATURE,
    ttl: 'lifetime: milliseconds, or a string such as `"8h"`. Default: unlimited. With `set`, `"keep"` leaves it as it is',
    n: `copies of the object, 1 to ${REPLICAS}. Default of \`n\`, \`r\` and \`w\`: those of the object, or else of the node`,
    r: 'copies that a read waits for, 1 to `n`',
    w: 'copies that a write waits for, 1 to `n`'
  },
  statuses: { 200: 'the object is durable at `w` nodes' },
  answerHeaders: { ...ANSWER_HEADERS, ...TAG },
  answer: {
    ...WRITTEN,
    ...AFTER_PUT,
    ttlIgnored:
      '`true` if `ttl` has not set the lifetime, because the object existed or chooses its own'
  },
  errors: PUT_ERRORS,
  example: `-X PUT http://127.0.0.1:7070/v1/objects/colour -H 'content-type: application/json' -d '{"value": "blue"}'`
}

const DEPLOY: RouteDescription = {
  does: 'Gives an object new code, and keeps its state ([New code](../build/objects.md#new-code)). Only its creator may. If there is no object, it is created. The body is the code as `text/javascript`, or JSON with the properties below.',
  right: 'operate',
  bodyLimit: BODY_LIMITS.code,
  query: {
    dryRun:
      '`true`: write nothing, and respond with the state that the object would have as `value`',
    ...CONDITIONS,
    ...OWNED_BY_QUERY,
    ...OWNED_QUERY,
    adopt:
      '`true`, with `owned`: become the creator of an object whose creator is not a key, or that was handed to this key',
    ...HAND_TO_QUERY,
    ...ACTING_QUERY
  },
  headers: {
    ...CONDITION_HEADERS,
    'Halley-Pin': PIN,
    ...CALLER_HEADERS,
    'Halley-Update': UPDATE,
    ...OWNER_PROOF
  },
  body: { code: CODE, signature: SIGNATURE },
  statuses: { 200: 'the object has the new code, durable at `w` nodes' },
  answerHeaders: ANSWER_HEADERS,
  answer: { ...WRITTEN, ...AFTER_PUT },
  errors: PUT_ERRORS,
  example: `http://127.0.0.1:7070/v1/objects/greeting/code -H 'content-type: text/javascript' -d 'export default { onGet() { return "hello" } }'`
}

const GET: RouteDescription = {
  does: 'Gets an object. The response is the result of its `onGet`, or its state if it has none. HEAD never runs `onGet`: for such an object it only reports that it exists, and its context.',
  right: 'read',
  isFast: true,
  // The route handles HEAD itself, because HEAD must not run `onGet`. Besides, fastify's own HEAD
  // route would send `Content-Length: 0` where the length is unknown.
  handlesHead: true,
  query: {
    payload: PAYLOAD,
    wait: `how long to wait if the object replies later, such as \`60s\`, at most ${WAIT_MS / 60_000} minutes`,
    ownCopy:
      '`true`: read only this node’s copy, which needs no quorum and [may be stale](../start/consistency.md#a-node-that-is-alone). Not for ordered objects, and not with `payload` or `wait`',
    ...OWNED_BY_QUERY,
    ...ACTING_QUERY
  },
  headers: {
    'Halley-Pin': PIN,
    ...CALLER_HEADERS,
    'If-Match':
      'an `ETag`: fail unless the object is still as it was in that response. The check precedes `onGet`, but is not atomic with it, and a retry is checked again',
    'If-None-Match':
      'the `ETag` of an earlier response: the status is 304 if the value is unchanged and no handler ran'
  },
  statuses: {
    200: 'the object has one value',
    300: 'concurrent versions [conflict](../build/objects/concurrent.md#conflicts). The body has `siblings`, `context` and `error`, but no `value`',
    304: 'the client already has this response'
  },
  answerHeaders: { ...ANSWER_HEADERS, ...TAG },
  answer: {
    value: 'the result of `onGet`, or the state',
    version: 'name of the version',
    ownedBy: 'the public key of its creator, if that is a key',
    ...SIBLING_FIELDS,
    error: 'in a conflict: the `code` `CONFLICT`, and a `message` that says how to resolve it',
    context: 'with `siblings`: the same as the header',
    mayBeStale: '`true` with `ownCopy`; otherwise absent',
    ...WORK
  },
  errors: [
    'NOT_FOUND',
    'PRECONDITION_FAILED',
    'PIN_MISMATCH',
    'OWNER_MISMATCH',
    'NO_REPLY',
    'OWN_COPY_UNAVAILABLE',
    'JSON_INVALID',
    'DURATION_INVALID'
  ],
  example: '-i http://127.0.0.1:7070/v1/objects/colour'
}

const INSPECT: RouteDescription = {
  does: 'Shows the versions of an object and the nodes that hold them, but never its state or its code. The sends of its outbox, and with an `onGet` the names of its timers and the messages of failures, need the scope `operate` or the creator’s proof.',
  right: 'read',
  query: OWNED_QUERY,
  headers: OWNER_PROOF,
  statuses: { 200: 'there is an object, or the tombstone of a deleted one' },
  answerHeaders: ANSWER_HEADERS,
  answer: {
    versions:
      'a list. Each item has `version`, `kind` (`value` or `tombstone`), `codeHash`, `owner` (the node that put it), `ownedBy` and `handedTo` (public keys), `handlers`, `stateBytes`, `rows` (their `count` and `bytes`), `timers`, [`timerFailures`](../build/testing.md#timers), [`upgradeFailure`](../build/objects/concurrent.md#deploys), `writtenAt` and `expiresAt` (milliseconds since 1970)',
    replicas:
      'a list. Each item has `node`, `role` (`home`, `fallback` or `leased`), and the names of its `versions`',
    quorum: '`n`, `r` and `w` of the object',
    spent:
      'how much of their budgets the object and its account have used ([Budgets](../build/objects.md#budgets)). `allowed` is 0 if there is no such budget',
    limits:
      'the object’s limits at this node: the `instructions` and `memoryBytes` of an event, the largest `codeBytes` and number of `siblings`, and the largest `stateBytes` with code and without (`valueBytes`)',
    outbox:
      'if [messages or webhooks](../build/outbox.md) of the object wait or have failed: `size`, the first 20 `waiting` and the last 20 `failed`. Each send has `id`, `kind`, `to`, `method`, `sentAt`, `attempts`, `isAnswered` and `error`',
    stuck:
      'if the object is [stuck](../build/testing.md#stuck-objects). For each cause: `kind` (`siblings`, `merge` or `timer`), `since`, `code`, `cause`, `remedy`, and the `message` of the error',
    revision: REVISION,
    coordinator: WORK.coordinator
  },
  errors: ['NOT_FOUND', 'NOT_OWNER'],
  example: 'http://127.0.0.1:7070/v1/objects/colour/inspect'
}

const LOGS: RouteDescription = {
  does: 'Shows what the handlers of an object logged at this node. Other nodes are not asked.',
  // The lines and the messages of failures may show what the handlers keep from readers.
  right: 'operate',
  query: { after: 'only lines with a larger `seq`. Default: 0, all lines that are kept' },
  statuses: { 200: 'always, even if there are no lines or no object' },
  answer: {
    node: 'id of this node',
    lines:
      'a list. Each item has `seq`, `at` (milliseconds since 1970), `event`, the `method` of a class, `text`, and `failed: true` if the handler failed',
    lost: 'whether lines after `after` were dropped, because there were too many'
  },
  example: "'http://127.0.0.1:7070/v1/objects/colour/logs?after=0'"
}

const SOURCE: RouteDescription = {
  does: 'Shows the code of an object whose state has `source: "public"`. For others the error is `REFUSED`.',
  right: 'read',
  statuses: { 200: 'there is an object with code' },
  answer: { sources: 'for each version: `version`, `hash` (SHA-256, in hex) and `source`' },
  errors: ['REFUSED', 'NOT_FOUND'],
  example: 'http://127.0.0.1:7070/v1/objects/greeting/source'
}

const DELETE: RouteDescription = {
  does: 'Deletes an object. If it has code, its `onDelete` decides. Without one, only its creator may delete it.',
  right: 'write',
  query: {
    payload: PAYLOAD,
    force:
      '`true`: delete the object whoever created it, and without running `onDelete`. Needs the scope `operate`, and on an open network a node that may import the object',
    ...CONDITIONS,
    ...OWNED_BY_QUERY,
    ...OWNED_QUERY,
    ...ACTING_QUERY
  },
  headers: {
    ...CONDITION_HEADERS,
    'Halley-Context': CONTEXT,
    'Halley-Pin': 'as for a put, but not for ordered objects',
    ...CALLER_HEADERS,
    ...OWNER_PROOF
  },
  statuses: { 200: 'the deletion is durable at `w` nodes' },
  answerHeaders: ANSWER_HEADERS,
  answer: WRITTEN,
  errors: ['NOT_FOUND', 'OWNER_MISMATCH', 'NOT_OWNER', 'CONFLICT', 'JSON_INVALID'],
  example: '-X DELETE http://127.0.0.1:7070/v1/objects/colour'
}

export const OBJECT_PATH = '/v1/objects/:key'
export const ORDERED_PATH = '/v1/ordered/:key'

/**
 * Always-writable objects and ordered (linearizable) ones have the same routes.
 * @param stopping ends all watches
 */
export function keySpaceRoutes(node: HalleyNode, stopping: AbortSignal): Route[] {
  const routesOf = (path: string, store: ObjectStore): Route[] => [
    ...objectRoutes(path, store, node.id),
    watchRoute(`${path}/watch`, store, stopping)
  ]
  const asOrdered = (route: Route): Route => ({
    ...route,
    about: { ...route.about, isOrdered: true }
  })
  return [...routesOf(OBJECT_PATH, node), ...routesOf(ORDERED_PATH, node.ordered).map(asOrdered)]
}

/** @param path of one object, such as `/v1/objects/:key` */
export function objectRoutes(path: string, store: ObjectStore, nodeId: string): Route[] {
  const routes: Route[] = [
    { method: 'PUT', path, about: PUT, answer: (call) => put(store, call, directlyTo(store)) },
    { method: 'POST', path: `${path}/code`, about: DEPLOY, answer: (call) => deploy(store, call) },
    { method: 'GET', path, about: GET, answer: (call) => get(store, call, directlyTo(store)) },
    {
      method: 'GET',
      path: `${path}/inspect`,
      about: INSPECT,
      answer: (call) => inspect(store, call)
    },
    {
      method: 'GET',
      path: `${path}/logs`,
      about: LOGS,
      answer: (call) => logs(store, call, nodeId)
    },
    { method: 'GET', path: `${path}/source`, about: SOURCE, answer: (call) => source(store, call) },
    { method: 'DELETE', path, about: DELETE, answer: (call) => remove(store, call) }
  ]
  return routes.map((route) => ({ ...route, about: { ...route.about, isOnSockets: true } }))
}

const mayBeUsualPut = usualFormOf(PUT, ['', SET_QUERY])
const isUsualGet = usualFormOf(GET, [''])

async function put(
  store: ObjectStore,
  call: Call,
  send: SendDirectly | undefined
): Promise<Answer> {
  const key = readKey(call)
  const properties =
    call.body?.type === 'json' && mayBeUsualPut(call) ? readPutBody(call, call.body) : undefined
  const usual = send && properties && usualPut(call, key, properties)
  const written =
    send && usual
      ? toWriteResult(key, await send(usual, senderOf(call, call.signal())))
      : await putWithOptions(store, key, call, properties)
  // If a handler ran, the client does not know the stored value. The tag then differs from that of
  // a get, which has to send the value.
  const tag = tagOf(written.context, ranHandler(written) ? 0 : 1)
  return writeAnswer(call, written, tagged(written, tag))
}

function putWithOptions(
  store: ObjectStore,
  key: string,
  call: Call,
  properties: Record<string, unknown> | undefined
): Promise<WriteResult> {
  const { value, ...options } = { ...readPut(call, properties), signal: call.signal() }
  if (isSet(call, options, value)) return store.set(key, value, options)
  return store.put(key, value === undefined ? options : { ...options, value })
}

async function deploy(store: ObjectStore, call: Call): Promise<Answer> {
  const [key, options] = [readKey(call), { ...readDeploy(call), signal: call.signal() }]
  return writeAnswer(call, await store.deploy(key, options))
}

async function get(
  store: ObjectStore,
  call: Call,
  send: SendDirectly | undefined
): Promise<Answer> {
  const key = readKey(call)
  const isHead = call.method === 'HEAD'
  const isUsual = send !== undefined && !isHead && isUsualGet(call)
  const options = isUsual ? senderOf(call) : resultsAsJson(call, readGet(call))
  await endOfRound()
  const result = isUsual
    ? toGetResult(key, await send({ op: 'get', key }, options), jsonDecoderFor(call))
    : await read(store, key, options, call)
  const { context } = result
  if (!result.found) throw new ObjectNotFound(key, { read: result })
  if ('isWithheld' in result) return { status: 200, headers: tagged(result, tagOf(context)) }
  const tag = tagOfRead(result)
  const headers = tagged(result, tag)
  const status = result.isConflict ? 300 : 200
  const body = gotBody(result, jsonWriterFor(call))
  // A handler may answer differently each time, so its answers are always sent.
  if (ranHandler(result) || !hasTag(call, tag)) return { status, headers, body }
  // The body of a HEAD answer is not sent, but it determines Content-Length.
  return { status: 304, headers, body: isHead ? body : undefined }
}

/**
 * Gets the object for a request with options. For HEAD or If-Match, it first reads the object
 * without running `onGet` (peek.ts), because a false If-Match must keep `onGet` from running
 * (RFC 9110, section 13.1.1).
 */
async function read(
  store: ObjectStore,
  key: string,
  options: GetOptions,
  call: Call
): ReturnType<typeof peek> {
  const isHead = call.method === 'HEAD'
  if (!isHead && call.headers['if-match'] === undefined) return store.get(key, options)
  const peeked = await peek(store, key, options)
  const isWithheld = 'isWithheld' in peeked
  // A condition is ignored if the status would not be 2xx without it (section 13.2.1).
  const isSuccess = peeked.found && (isWithheld || !peeked.isConflict)
  if (isSuccess && !matchesContext(call, peeked.context))
    throw new HalleyError(
      'PRECONDITION_FAILED',
      'the object is not in the state that If-Match names'
    )
  return isWithheld && peeked.found && !isHead ? store.get(key, options) : peeked
}

async function inspect(store: ObjectStore, call: Call): Promise<Answer> {
  const key = readKey(call)
  const options = readInspect(call)
  const found = await store.inspect(key, options)
  const inspection =
    options.ownerProof !== undefined || mayOperate(call) ? found : withoutSecrets(found)
  // An object without versions is still shown if it has sends, because those outlast a deletion.
  if (inspection.versions.length === 0 && !inspection.outbox?.size) throw new ObjectNotFound(key)
  return { status: 200, headers: versionHeaders(inspection), body: inspectBody(inspection) }
}

/**
 * Removes the messages of failures, the names of timers and the sends, which may reveal a state
 * that `onGet` hides. Only an operator or the object's creator is shown them.
 */
function withoutSecrets(inspection: Inspection): Inspection {
  // The hashes of the code that has an `onGet`. Only such code can hide its state.
  const hidden = inspection.versions
    .filter(({ handlers }) => handlers.includes('onGet'))
    .map(({ codeHash }) => codeHash)
  const versions = inspection.versions.map((version) =>
    hidden.includes(version.upgradeFailure?.codeHash ?? version.codeHash)
      ? withoutFailureMessages(withoutTimerNames(version))
      : version
  )
  const stuck =
    hidden.length > 0 ? inspection.stuck?.map(({ message: _, ...rest }) => rest) : undefined
  const outbox = inspection.outbox && withoutSends(inspection.outbox)
  return { ...inspection, versions, ...(stuck && { stuck }), ...(outbox && { outbox }) }
}

function logs(store: ObjectStore, call: Call, node: string): Answer {
  return { status: 200, body: { node, ...store.logs(readKey(call), readAfter(call)) } }
}

async function source(store: ObjectStore, call: Call): Promise<Answer> {
  const key = readKey(call)
  readQuery(call)
  const sources = await store.source(key)
  if (sources.length === 0) throw new ObjectNotFound(key, { what: 'object with code' })
  return { status: 200, body: { sources } }
}

async function remove(store: ObjectStore, call: Call): Promise<Answer> {
  const key = readKey(call)
  const { found, ...written } = await store.delete(key, {
    ...readDelete(call),
    signal: call.signal()
  })
  if (!found) throw new ObjectNotFound(key)
  return writeAnswer(call, written)
}

function writeAnswer(call: Call, written: WriteResult, headers = versionHeaders(written)): Answer {
  const { context: _, value, ...rest } = written
  const toJson = jsonWriterFor(call)
  return {
    status: 200,
    headers,
    body: value === undefined ? rest : { ...rest, value: toJson(value) }
  }
}

function gotBody(result: GetResult, toJson: JsonWriter): object {
  const { version, ownedBy, siblings, context, revision, usage, coordinator, mayBeStale } = result
  const value = result.isConflict ? undefined : toJson(result.value ?? null)
  const body = { value, version, ownedBy, revision, usage, coordinator, mayBeStale }
  return siblings === undefined ? body : { ...body, ...siblingFields(result, toJson), context }
}

function inspectBody({ limits = OBJECT_LIMITS, ...inspection }: Inspection): object {
  const { versions, replicas, quorum, spent, outbox, stuck, revision, coordinator } = inspection
  return {
    versions: versions.map(({ dot, ...version }) => ({ version: showDot(dot), ...version })),
    replicas: replicas.map((replica) => ({
      ...replica,
      ...(replica.versions && { versions: replica.versions.map((dot) => showDot(dot)) })
    })),
    quorum,
    spent,
    outbox,
    stuck,
    revision,
    coordinator,
    limits: { ...limits, valueBytes: PLAIN_VALUE_BYTES, siblings: SIBLINGS }
  }
}

function ranHandler({ usage }: Pick<GetResult, 'usage'>): boolean {
  return usage.instructions > 0
}

function tagged(result: Versioned, tag: string): Record<string, string> {
  const headers = versionHeaders(result)
  headers.etag = `"${tag}"`
  return headers
}
