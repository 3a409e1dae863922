// The route that lists the rows of an ordered object. It bypasses the handlers, which decide what clients see, so it needs the right
// `operate`.

import type { OrderedObjects } from 'halley'
import type { Route } from '../call.ts'
import { readFlag, readKey } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'
import { jsonWriterFor, TYPES_HEADER } from './json-forms.ts'
import { jsonRoute } from './json-route.ts'
import { ORDERED_PATH } from './key-spaces.ts'

const ROWS: RouteDescription = {
  does: 'Lists the [rows](../build/rows.md) of an ordered object, a page at a time. No handler runs.',
  right: 'operate',
  query: {
    prefix: 'only keys that begin with this text',
    start: 'the lowest key',
    end: 'only keys below this one',
    after: 'the `next` of the previous page',
    reverse: '`true`: from the highest key to the lowest',
    limit: 'maximum number of rows on the page, 1 to 1,000. Default: 100'
  },
  headers: TYPES_HEADER,
  statuses: { 200: 'there is an object', 404: 'there is none' },
  answer: {
    rows: 'of each: `key` and `value`',
    count: 'of all rows of the object',
    bytes: 'of all its rows',
    revision: 'of the object',
    next: 'present if there are more rows'
  },
  errors: ['KEY_INVALID', 'NOT_FOUND', 'NO_MAJORITY'],
  example: "'http://127.0.0.1:7070/v1/ordered/board%2Fplans/rows?prefix=card/'"
}

export function rowsRoute(ordered: OrderedObjects): Route {
  return jsonRoute('GET', `${ORDERED_PATH}/rows`, ROWS, async ({ call, query }) => {
    const toJson = jsonWriterFor(call)
    const limit = query.limit === undefined ? undefined : Number(query.limit)
    const { rows, ...page } = await ordered.rows(readKey(call), {
      ...query,
      reverse: readFlag(query, 'reverse'),
      limit
    })
    return { rows: rows.map(({ key, value }) => ({ key, value: toJson(value) })), ...page }
  })
}
