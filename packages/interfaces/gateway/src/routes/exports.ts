// The routes that export and import all objects of a network, and that copy one node's database.
// They bypass handlers, which may hide or protect an object, so they need the right `operate`.
import { Readable } from 'node:stream'
import type { CopyStreams } from '@halley/backups/copy-stream'
import {
  CodedError,
  encodedToJson,
  encodeJson,
  isPlainObject,
  PLAIN_VALUE_BYTES,
  parseKey,
  type WithValue,
  withinSize,
  withLazyValue
} from '@halley/model'
import type { ExportedObject, ExportedRows, ExportedVersion, ExportPage, HalleyNode } from 'halley'
import { exportLine } from 'halley/internal'
import type { Answer, Call, Route } from '../call.ts'
import { BODY_LIMITS } from '../limits.ts'
import { parsed, readImportBody } from '../parsing/large-bodies.ts'
import {
  invalid,
  parseStrictJson,
  readFlag,
  readOwner,
  readQuery
} from '../parsing/read-request.ts'
import { OWNER_HEADER, type RouteDescription } from './description.ts'
import { jsonRoute } from './json-route.ts'

const VERSION = {
  value: 'the state',
  code: 'with `handlers`, the names of its handlers',
  handlers:
    'see `code`. `(deployed)` marks an operator’s code, which has [no budgets](../operate/resources.md#budgets)',
  signature: 'an operator’s signature of the code',
  timers: 'a list. Each item has `name`, `due`, `every`, `on`',
  n: 'with `r` and `w`, if the object has its own',
  r: 'see `n`',
  w: 'see `n`',
  owner: 'the node whose client put the object',
  expiresAt: 'in milliseconds since 1970',
  fields: 'the version’s [tagged fields](../../packages/dht/model/wire.md#tagged-fields), in hex'
}

const EXPORT: RouteDescription = {
  does: 'Shows the objects of the whole network, a page at a time: first the always-writable ones, then the ordered ones. [`halley export`](../operate/backup.md) gets all pages.',
  right: 'operate',
  query: {
    next: 'the `next` of the previous page',
    key: 'only this object',
    classes:
      'comma-separated class names. Of the ordered objects, only their instances and Halley’s own objects are exported',
    rows: '`false`, with `key`: without its rows',
    ordered:
      '`true`: only ordered objects. `false`: none of them. Default: both kinds, or `false` with `key`'
  },
  answer: {
    objects: 'a list. Each item has `key`, and the properties that `POST /v1/import` takes',
    unread: 'keys that are missing, because a copy could not be read',
    silent: 'nodes that did not answer, so that objects may be missing',
    total:
      'on the last page of always-writable objects: their number, if the pages have covered all copies of this node',
    ordered: '`true` if the keys on this page are those of ordered objects',
    sends:
      'on the last pages: the messages and webhooks that wait or have failed, for `POST /v1/sends`',
    flaw: 'on the last page: why sends may be lost or repeated by an import',
    revision: 'also on the last page: the highest revision of any group',
    next: 'present if there is another page'
  },
  errors: ['KEY_INVALID', 'NO_REPLICA', 'NO_MAJORITY']
}

/** The limit on objects in one import request. They are checked without a break. */
const BATCH_OBJECTS = 512

const IMPORT: RouteDescription = {
  does: 'Stores an object from an export in place of the current one. No handler runs. A value without an `owner` under the key of an instance [becomes that instance](../build/modelling.md#importing-values).',
  right: 'operate',
  // With concurrent versions, an object can be four times the maximum size.
  bodyLimit: { bytes: 4 * BODY_LIMITS.object.bytes, values: 4 * BODY_LIMITS.object.values },
  query: {
    ifNoneMatch: '`*`: only if there is no object',
    whileHeld:
      '`true`: replace an instance only while its class is held for at least another 15 seconds',
    dryRun: '`true`: only check the body, and store nothing'
  },
  headers: {
    ...OWNER_HEADER,
    'Halley-Keep-Revisions':
      '`true`: do not [raise the revisions](../operate/backup.md#revisions) of ordered objects first, as for an export of this cluster'
  },
  body: {
    key: 'name of the object',
    ordered: '`true` for an ordered object',
    ...VERSION,
    cbor: 'instead of `value`: the state as [CBOR](../../packages/dht/model/wire.md) in base64, for versions whose JSON would exceed the limit of a body',
    versions: 'instead of these, if there are concurrent versions: a list of them',
    rows: 'the [rows](../build/rows.md) of an ordered object, each with `key` and `value`: at most 1,000, with 1 MiB. An export lists the connections of a room here too, marked with `connection`',
    series: 'for more rows, which come first and in parts: any text, the same in all requests',
    part: 'with `series`: 0, 1 and so on. The last part has the state, and replaces the object',
    ifMatch:
      'a context: only if the object has not changed since. `*`: only if there is an object. `null`: only if there is none',
    objects: `instead of all these: a list of up to ${BATCH_OBJECTS} such bodies, which are stored concurrently`
  },
  statuses: { 200: 'the object is durable, or it had expired' },
  answer: {
    versions:
      'names of the new versions; empty if the object had expired, and for a part of its rows',
    revision: 'the revision, for an ordered object',
    context: 'with `ifMatch`: that of the new versions',
    flaw: 'absent: an import fails if it cannot raise the revisions',
    results: 'for `objects`: the response for each, or its `error`'
  },
  errors: [
    'PRECONDITION_FAILED',
    'CONFLICT',
    'NOT_OWNER',
    'ROWS_FULL',
    'VALUE_INVALID',
    'VALUE_TOO_LARGE',
    'QUORUM_INVALID',
    'TIMER_INVALID'
  ],
  example: `-X POST http://127.0.0.1:7070/v1/import -H 'content-type: application/json' -d '{"key": "colour", "value": "blue"}'`
}

const SET_ASIDE: RouteDescription = {
  does: 'Shows the objects that this node has [set aside](../operate/failures.md#a-node-was-away-for-over-a-week), a page at a time.',
  right: 'operate',
  query: { next: 'the `next` of the previous page' },
  answer: {
    objects: 'a list, as in `GET /v1/export`',
    unread: 'keys whose records are damaged',
    next: 'present if there is another page'
  },
  errors: ['KEY_INVALID']
}

const DROP_SET_ASIDE: RouteDescription = {
  does: 'Deletes all objects that this node has set aside.',
  right: 'operate',
  answer: { dropped: 'their number' }
}

const COPY: RouteDescription = {
  does: 'Copies the database of this node, while it is in use. [`halley backup`](../operate/backup.md) turns the response into a data folder.',
  right: 'operate',
  statuses: { 200: 'the copy follows, as `application/octet-stream`' },
  example: 'http://127.0.0.1:7070/v1/copy --output copy'
}

/** Like `jsonRoute`, but the answer is put together outside the heap: it may have over 100 MB. */
function pageRoute(
  path: string,
  about: RouteDescription,
  pageOf: (query: Record<string, string>) => Promise<Pick<ExportPage, 'objects' | 'unread'>>
): Route {
  const answer = async (call: Call): Promise<Answer> => {
    const { objects, ...rest } = await pageOf(readQuery(call))
    // This builds `{"objects":[A,B],"next":…}`. The two `slice(1)` drop the first comma, and the
    // opening brace of `rest`.
    const lines = objects.flatMap((object) => [Buffer.from(','), exportLine(object)]).slice(1)
    const end = `],${JSON.stringify(rest).slice(1)}`
    const content = Buffer.concat([Buffer.from('{"objects":['), ...lines, Buffer.from(end)])
    return { status: 200, headers: { 'content-type': 'application/json; charset=utf-8' }, content }
  }
  return { method: 'GET', path, about, answer }
}

export function exportRoutes(node: HalleyNode & Partial<CopyStreams>): Route[] {
  const copy: Route['answer'] = (call) => {
    readQuery(call)
    const content = node.copyStream?.() ?? Readable.from(node.copy(), { objectMode: false })
    return { status: 200, headers: { 'content-type': 'application/octet-stream' }, content }
  }
  return [
    { method: 'GET', path: '/v1/copy', about: COPY, answer: copy },
    pageRoute('/v1/export', EXPORT, (query) => exportPage(node, query)),
    pageRoute('/v1/set-aside', SET_ASIDE, async (query) => {
      const { objects, unread, next } = await node.setAside.export(query.next)
      return { objects, unread, next }
    }),
    jsonRoute('DELETE', '/v1/set-aside', DROP_SET_ASIDE, () => node.setAside.drop()),
    jsonRoute('POST', '/v1/import', IMPORT, async ({ call, query }) => {
      const { ifNoneMatch } = query
      if (ifNoneMatch !== undefined && ifNoneMatch !== '*')
        throw invalid('here, "ifNoneMatch" can only be *')
      const options = {
        ifAbsent: ifNoneMatch === '*',
        ...(readFlag(query, 'dryRun') && { dryRun: true }),
        ...(readFlag(query, 'whileHeld') && { whileHeld: true }),
        ...readOwner(call),
        keepRevisions: call.headers['halley-keep-revisions'] === 'true'
      }
      const { objects, ...one } = readImportBody(call)
      if (objects === undefined) return importOne(node, one, options)
      return { results: await importAll(node, objects, one, options) }
    })
  ]
}

/**
 * The cursor of a page of ordered objects: `ordered.SILENT.CURSOR`. It carries the nodes that did
 * not answer (`silent`) on the earlier pages, because each page reports all of them.
 */
const ORDERED_CURSOR = /^ordered\.([\w~]*)\.([\w-]*)$/

function orderedCursor(silent: readonly string[], cursor = ''): string {
  return `ordered.${silent.join('~')}.${cursor}`
}

/**
 * A page of the export of one key, or of all objects. The whole export has the always-writable
 * objects first. The `next` of their last page is an `orderedCursor`, which begins the ordered
 * ones.
 */
async function exportPage(
  node: HalleyNode,
  query: Record<string, string>
): Promise<ExportPage & { readonly ordered?: true }> {
  const ordered = readFlag(query, 'ordered')
  if (query.key !== undefined) {
    if (ordered) {
      const options = { next: query.next, withRows: readFlag(query, 'rows') }
      return { ...(await node.ordered.exportOne(query.key, options)), ordered }
    }
    if (query.next !== undefined) throw invalid('with "key" there is only one page')
    return node.exportOne(query.key)
  }
  const { next = ordered ? orderedCursor([]) : undefined } = query
  const [, names, cursor] = ORDERED_CURSOR.exec(next ?? '') ?? []
  if (names === undefined) {
    const page = await node.export(next)
    if (page.next !== undefined || ordered === false) return page
    // This is the last page of always-writable objects. Without groups, no ordered ones follow.
    const hasGroups = (await node.ordered.groups()).length > 0
    return hasGroups ? { ...page, next: orderedCursor(page.silent) } : page
  }
  // The cursor carries the nodes that did not answer, so that the last page still names them.
  const silent = names === '' ? [] : names.split('~')
  const only = query.classes === undefined ? [] : [{ classes: query.classes.match(/[^,]+/g) ?? [] }]
  const page = await node.ordered.export(cursor || undefined, ...only)
  return {
    ...page,
    silent,
    ordered: true,
    ...(page.next !== undefined && { next: orderedCursor(silent, page.next) })
  }
}

interface ImportOptions {
  readonly ifAbsent: boolean
  readonly dryRun?: boolean
  readonly whileHeld?: boolean
  readonly keepRevisions: boolean
  readonly ownerProof?: string
}

async function importOne(
  node: HalleyNode,
  { ifMatch, ...line }: Record<string, unknown>,
  given: ImportOptions
) {
  const { key, ordered, versions, ...rows } = readObject(line)
  if (typeof (ifMatch ?? '') !== 'string') throw invalid('"ifMatch" has to be a context, or null')
  const { keepRevisions, ...options } = {
    ...given,
    ...(ifMatch === null && { ifAbsent: true }),
    ...(typeof ifMatch === 'string' && { ifMatch })
  }
  const result = ordered
    ? await node.ordered.import(key, versions, { ...rows, ...options, keepRevisions })
    : await node.import(key, versions, options)
  const context = ifMatch === undefined ? undefined : result.context
  return { versions: result.versions, revision: result.revision, context }
}

function importAll(
  node: HalleyNode,
  objects: unknown,
  others: object,
  options: ImportOptions
): Promise<object[]> {
  const isList =
    Array.isArray(objects) && objects.length <= BATCH_OBJECTS && objects.every(isPlainObject)
  if (!isList || Object.keys(others).length > 0)
    throw invalid(
      `"objects" has to be a list of at most ${BATCH_OBJECTS} objects, and replaces the other properties`
    )
  const failed = (error: unknown): object => {
    if (!(error instanceof CodedError)) throw error
    return { error: { code: error.code, message: error.message } }
  }
  return Promise.all(objects.map((object) => importOne(node, object, options).catch(failed)))
}

function readObject(properties: Record<string, unknown>): ExportedObject {
  const { key, ordered = false, versions, rows, series, part, ...only } = properties
  if (typeof ordered !== 'boolean') throw invalid('"ordered" has to be true or false')
  if (!ordered && (rows ?? series ?? part) !== undefined)
    throw invalid('only an ordered object has rows; add "ordered": true')
  // The node checks the types of these.
  const parts = { series, part, rows: readRows(parsed(rows)) } as ExportedRows
  const name = { key: parseKey(key), ...(ordered && { ordered, ...parts }) }
  // A part of a series of rows has no state, unless it is the last.
  if (
    part !== undefined &&
    rows !== undefined &&
    versions === undefined &&
    Object.keys(only).length === 0
  )
    return { ...name, versions: [] }
  if (versions === undefined) return { ...name, versions: [readVersion(only)] }
  if (Array.isArray(versions) && versions.length > 0 && Object.keys(only).length === 0)
    return { ...name, versions: versions.map(readVersion) }
  throw invalid('"versions" has to be a list, and replaces the other properties')
}

function readRows(rows: unknown): unknown {
  return Array.isArray(rows) ? rows.map(readRow) : rows
}

function readRow(row: unknown): unknown {
  if (
    isPlainObject(row) &&
    Object.keys(row).length === ('connection' in row ? 3 : 2) &&
    'value' in row
  )
    return withEncodedValue(row, `the row ${JSON.stringify(String(row.key).slice(0, 100))}`)
  throw invalid('a row has a "key" and a "value", and nothing else')
}

function readVersion(version: unknown): ExportedVersion {
  const {
    cbor,
    value = cbor === undefined ? undefined : jsonIn(cbor),
    ...others
  } = (version ?? {}) as Record<string, unknown>
  if (cbor !== undefined && Object.hasOwn(version as object, 'value'))
    throw invalid('"cbor" replaces "value"')
  const unknown = Object.keys(others).find((name) => !Object.hasOwn(VERSION, name))
  if (value === undefined || unknown !== undefined) {
    const what =
      value === undefined ? 'no "value"' : `an unknown property ${JSON.stringify(unknown)}`
    throw invalid(`a version has ${what}`)
  }
  // The node checks the types of the other properties.
  return withEncodedValue({ ...others, value: parsed(value) }, 'the value')
}

/** Converts a value that was given as CBOR to JSON, so that it passes the same checks as others. */
function jsonIn(cbor: unknown): unknown {
  const bytes = typeof cbor === 'string' ? Buffer.from(cbor, 'base64') : undefined
  const json = bytes && encodedToJson(withinSize(bytes, 'the value', PLAIN_VALUE_BYTES), true)
  if (json === undefined) throw invalid('"cbor" has to be a value as Halley encodes it, in base64')
  return parseStrictJson(json.text, 'the value')
}

/** Only the bytes of the value stay in memory while it is imported. */
function withEncodedValue({ value, ...others }: Record<string, unknown>, what: string): WithValue {
  return withLazyValue(encodeJson(value, what, PLAIN_VALUE_BYTES), what, others)
}
