// The routes that call and watch the query functions of a class, which visitors may use like its
// methods (methods.ts), and those by which operators read any index directly.

import {
  dateOfText,
  type IndexDefinition,
  type IndexFilter,
  type IndexQuery
} from '@halley/class-model'
import { isPlainObject, type Value, withValueOnly } from '@halley/model'
import type { Classes } from 'halley'
import type { Answer, Call, Route } from '../call.ts'
import { BODY_LIMITS } from '../limits.ts'
import { callerOptions, invalid, parseValue, readFlag, readQuery } from '../parsing/read-request.ts'
import { ACTING_QUERY, JWT_HEADER, type RouteDescription } from './description.ts'
import { jsonWriterFor, resultsAsJson, TYPES_HEADER } from './json-forms.ts'
import { type Asked, jsonRoute } from './json-route.ts'
import { readArguments, shown, UNDEFINED_QUERY, WATCH_METHOD, watchAnswer } from './methods.ts'
import { WORK } from './objects.ts'
import { PATCH } from './watching.ts'

const FUNCTION = { class: 'name of the class', function: 'name of a query function' }

const PROVISIONAL =
  'present if the result [may miss instances](../build/indexes.md#changing-an-indexed-field)'

const CALL: RouteDescription = {
  does: 'Calls a [query function](../build/indexes.md) of a class. Its arguments and errors have the same form as those of a method.',
  right: 'read',
  bodyLimit: BODY_LIMITS.call,
  isForVisitors: true,
  path: FUNCTION,
  query: { ...UNDEFINED_QUERY, ...ACTING_QUERY },
  headers: {
    'Halley-Proof':
      'a [user’s](../build/client.md#users) signature of a get of the key `CLASS/`, with the payload `[function, ...arguments]`',
    ...JWT_HEADER,
    ...TYPES_HEADER
  },
  assumedType: 'application/json',
  statuses: { 200: 'the function has run' },
  answer: {
    value: 'the result; `null` if the function returned nothing',
    isProvisional: `${PROVISIONAL}. On a WebSocket, the call then fails unless \`value\` shows that too`,
    usage: WORK.usage
  },
  errors: ['METHOD_WRITES', 'PROOF_INVALID', 'PROOF_EXPIRED'],
  example: "http://127.0.0.1:7070/v1/queries/lot/endingSoon -d '[]'"
}

const WATCH: RouteDescription = {
  ...WATCH_METHOD,
  does: 'Watches a query function: sends its result, and then each different one, as server-sent events (`text/event-stream`).',
  path: FUNCTION,
  answer: {
    value: 'the result',
    patch: PATCH,
    isProvisional: PROVISIONAL,
    error: 'in an event `error`: what the function threw, or why an index does not answer right now'
  },
  errors: ['METHOD_WRITES', 'BUSY', 'JSON_INVALID'],
  example: '-N http://127.0.0.1:7070/v1/queries/lot/endingSoon'
}

const STATUS: RouteDescription = {
  does: 'Lists the indexes of a class, with the progress of their builds.',
  right: 'operate',
  path: { class: FUNCTION.class },
  statuses: { 200: 'there is such a class' },
  answer: {
    indexes:
      'a list. Each item has `name`, `definition`, `state` (`building`, `ready`, or `replaced` for an earlier definition that still serves), `groups` (how many are `ready` of `all`), the instances `scanned`, why it is `stalled` if it is, why queries are `blocked` if they are, `entries`, `bytes`, the number of `unindexed` instances, and the first of these as `failures`. On an open network, `silent` names the groups that refused this node, and the rest describes the others'
  },
  example: 'http://127.0.0.1:7070/v1/indexes/lot'
}

const REMARKS = {
  unindexed: 'present if the index cannot hold some instances: their number',
  isProvisional: PROVISIONAL
}

const COUNT: RouteDescription = {
  does: 'Counts the entries of an index.',
  right: 'operate',
  path: { class: FUNCTION.class, index: 'name of the index' },
  query: {
    where:
      'JSON with values for the first fields of the key, and bounds for the next one: `{"seller":"ann","price":{"gte":10}}`. `{"in":[…]}` is a list of values. A date may be ISO text. Default: all entries',
    filter:
      'JSON with [conditions](../build/indexes.md#filters) for fields of `key` and `with`: `{"status":{"not":"sold"}}`. A date may be ISO text. Default: none'
  },
  statuses: { 200: 'all groups have answered' },
  answer: { count: 'the number of entries', ...REMARKS },
  errors: ['JSON_INVALID'],
  example: 'http://127.0.0.1:7070/v1/indexes/lot/ending/count'
}

const PAGE: RouteDescription = {
  ...COUNT,
  does: 'Reads a page of an index, without running any code of the class.',
  query: {
    ...COUNT.query,
    reverse: '`true`: from the highest key to the lowest',
    limit: 'the maximum number of items, up to 1,000. Default: 100',
    after: 'the `next` of the previous page. Default: from the start'
  },
  headers: TYPES_HEADER,
  answer: {
    items: 'a list. Each item has the `id` of the instance, and its `fields`',
    next: 'present if there is another page',
    isPartial:
      'present if the page is not full because it has scanned as many entries as one query may',
    ...REMARKS
  },
  example: "'http://127.0.0.1:7070/v1/indexes/lot/ending?limit=20'"
}

/** @param stopping ends all watches */
export function queryRoutes(classes: Classes, stopping: AbortSignal): Route[] {
  const path = '/v1/queries/:class/:function'
  const indexes = '/v1/indexes/:class'
  return [
    jsonRoute('POST', path, CALL, (asked) => callQuery(classes, asked)),
    { method: 'GET', path, about: WATCH, answer: (call) => watchQuery(classes, call, stopping) },
    jsonRoute('GET', indexes, STATUS, async ({ name }) => ({
      indexes: await classes.indexes(name)
    })),
    jsonRoute('GET', `${indexes}/:index`, PAGE, async ({ name, call }) => {
      const page = await classes.query(
        name,
        call.params[1] ?? '',
        await readIndexQuery(classes, call)
      )
      return jsonWriterFor(call)(page as unknown as Value) as object
    }),
    jsonRoute('GET', `${indexes}/:index/count`, COUNT, async ({ name, call }) =>
      classes.countEntries(name, call.params[1] ?? '', await readIndexQuery(classes, call))
    )
  ]
}

async function callQuery(classes: Classes, { call, query }: Asked): Promise<object> {
  const [name = '', called = ''] = call.params
  const args = readArguments(call, query)
  try {
    const given = resultsAsJson(call, callerOptions(call, query))
    // Halley's clients call by WebSocket, and give their programs only the value, without the
    // `isProvisional` beside it. `withValueOnly` tells the node so.
    const options = call.socket === undefined ? given : withValueOnly(given)
    const { value, ...rest } = await classes.callQuery(name, called, args, options)
    return { value: jsonWriterFor(call)(value), ...rest }
  } catch (error) {
    throw shown(error, call)
  }
}

function watchQuery(classes: Classes, call: Call, stopping: AbortSignal): Answer {
  const [name = '', called = ''] = call.params
  return watchAnswer(call, stopping, (args, options) =>
    classes.watchQuery(name, called, args, options)
  )
}

async function readIndexQuery(classes: Classes, call: Call): Promise<IndexQuery> {
  const [name, index = ''] = call.params
  const query = readQuery(call)
  const { limit, after, filter } = query
  if (limit !== undefined && !/^\d{1,9}$/.test(limit))
    throw invalid('"limit" has to be a whole number')
  const where = parseValue(query.where ?? '{}', 'the parameter "where"')
  if (!isPlainObject(where)) throw invalid('"where" has to be an object, such as {"seller":"ann"}')
  const { versions = [] } = (await classes.list()).find((view) => view.name === name) ?? {}
  const { types = {} } =
    versions.findLast(({ indexes }) => indexes?.[index])?.indexes?.[index] ?? {}
  const entries = Object.entries(where).map(([field, value]) => [
    field,
    types[field] === 'date' ? withDates(value) : value
  ])
  return {
    where: Object.fromEntries(entries),
    ...(filter !== undefined && {
      filter: filterWithDates(parseValue(filter, 'the parameter "filter"'), types) as IndexFilter
    }),
    ...(readFlag(query, 'reverse') && { reverse: true }),
    ...(limit !== undefined && { limit: Number(limit) }),
    ...(after !== undefined && { after })
  }
}

/**
 * Turns ISO text into dates for the fields that are declared as dates. Only the fields of the
 * index's key have declared types. For other fields, the filter itself accepts ISO text as a date.
 */
function filterWithDates(filter: unknown, types: NonNullable<IndexDefinition['types']>): unknown {
  if (!isPlainObject(filter)) return filter
  const entries = Object.entries(filter).map(([field, wanted]) => {
    if (field === 'or' && Array.isArray(wanted))
      return [field, wanted.map((one) => filterWithDates(one, types))]
    return [field, types[field] === 'date' ? withDates(wanted) : wanted]
  })
  return Object.fromEntries(entries)
}

/** A value, a list or bounds, with dates in place of ISO text. */
function withDates(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withDates)
  if (isPlainObject(value))
    return Object.fromEntries(
      Object.entries(value).map(([name, bound]) => [name, withDates(bound)])
    )
  if (typeof value !== 'string') return value
  const date = dateOfText(value)
  if (date !== undefined) return date
  throw invalid(
    `${JSON.stringify(value.slice(0, 64))} is not a date such as 2026-01-31 or 2026-01-31T12:00:00Z`
  )
}
