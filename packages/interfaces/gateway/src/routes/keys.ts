// The routes that list keys, and the rows of an ordered object. They need the right `operate`,
// because clients may keep an object secret by giving it a key that nobody can guess, and because
// they bypass the handlers, which decide what clients see.
import type { HalleyNode, ObjectStore } from 'halley'
import type { Route } from '../call.ts'
import { readFlag, readKey } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'
import { jsonOfValueIn, TYPES_HEADER, takesTypes } from './json-forms.ts'
import { jsonRoute } from './json-route.ts'
import { ORDERED_PATH } from './objects.ts'

const PAGE = {
  prefix: 'only keys that begin with this text. Default: all',
  after: 'only keys after this one: the `next` of the previous page. Default: from the start',
  limit: 'maximum number of keys on the page, 1 to 1,000. Default: 100'
}
const NEXT = 'present if there may be more keys, even if this page has none'

const KEYS: RouteDescription = {
  does: 'Lists the keys of the objects that this node has copies of, a page at a time. Other nodes are not asked.',
  right: 'operate',
  query: { ...PAGE, ordered: '`true`: the same as `GET /v1/ordered`' },
  answer: {
    keys: 'a list, sorted by the UTF-8 bytes of the keys. Each item has `key`, the number of concurrent `versions`, and of the latest one `stateBytes`, `codeHash` (absent if it has no code) and `writtenAt`',
    unread: 'keys whose copies at this node are damaged',
    next: NEXT
  },
  errors: ['KEY_INVALID'],
  example: "'http://127.0.0.1:7070/v1/keys?prefix=col'"
}

const ORDERED_KEYS: RouteDescription = {
  does: 'Lists the keys of the ordered objects of the whole cluster, a page at a time.',
  right: 'operate',
  query: {
    ...PAGE,
    partial:
      '`true`: on an open network, leave out the groups that refuse this node instead of failing'
  },
  answer: {
    keys: 'as for `GET /v1/keys`, each with its `revision`',
    unread: 'keys whose objects are damaged',
    silent: 'with `partial`: the groups that were left out, if any',
    next: NEXT
  },
  errors: ['KEY_INVALID', 'NO_MAJORITY'],
  example: "'http://127.0.0.1:7070/v1/ordered?prefix=seat'"
}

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
    rows: 'a list. Each item has `key` and `value`',
    count: 'the number of all rows of the object',
    bytes: 'the size of all its rows',
    revision: 'the revision of the object',
    next: 'present if there are more rows'
  },
  errors: ['KEY_INVALID', 'NOT_FOUND', 'NO_MAJORITY'],
  example: "'http://127.0.0.1:7070/v1/ordered/board%2Fplans/rows?prefix=card/'"
}

export function keysRoutes(node: HalleyNode): Route[] {
  return [
    jsonRoute('GET', '/v1/keys', KEYS, ({ query }) =>
      list(readFlag(query, 'ordered') ? node.ordered : node, query)
    ),
    jsonRoute('GET', '/v1/ordered', ORDERED_KEYS, ({ query }) => list(node.ordered, query)),
    jsonRoute('GET', `${ORDERED_PATH}/rows`, ROWS, async ({ call, query }) => {
      const withTypes = takesTypes(call)
      const limit = query.limit === undefined ? undefined : Number(query.limit)
      const key = readKey(call)
      const range = { ...query, reverse: readFlag(query, 'reverse'), limit }
      const { rows, ...page } = await node.ordered.rows(key, range)
      return {
        rows: rows.map((row) => ({ key: row.key, value: jsonOfValueIn(row, withTypes) })),
        ...page
      }
    })
  ]
}

function list(store: ObjectStore, query: Record<string, string>): Promise<object> {
  const { limit, ordered: _, partial: __, ...range } = query
  return store.keys({
    ...range,
    ...(limit !== undefined && { limit: Number(limit) }),
    ...(readFlag(query, 'partial') && { partial: true })
  })
}
