// The route that lists the keys stored at this node. It needs the right `operate`, because clients may keep an object secret by giving it
// a key that nobody can guess.
import type { HalleyNode } from 'halley'
import type { Route } from '../call.ts'
import { readQuery } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'

const KEYS: RouteDescription = {
  does: 'Lists the keys of the objects that this node has copies of, a page at a time. Other nodes are not asked.',
  right: 'operate',
  query: {
    prefix: 'only keys that begin with this text. Default: all',
    after: 'only keys after this one: the `next` of the previous page. Default: from the start',
    limit: 'maximum number of keys on the page, 1 to 1,000. Default: 100'
  },
  statuses: { 200: 'always' },
  answer: {
    keys: 'of each, in the order of their UTF-8 bytes: `key`, the number of concurrent `versions`, and of the latest one `stateBytes`, `codeHash` (absent if it has no code) and `writtenAt`',
    unread: 'keys whose copies at this node are damaged',
    next: 'present if there may be more keys, even if this page has none'
  },
  errors: ['KEY_INVALID'],
  example: "'http://127.0.0.1:7070/v1/keys?prefix=col'"
}

export function keysRoute(path: string, store: Pick<HalleyNode, 'keys'>): Route {
  return {
    method: 'GET',
    path,
    about: KEYS,
    answer: async (call) => {
      const { limit, ...query } = readQuery(call)
      const body = await store.keys({ ...query, ...(limit === undefined ? {} : { limit: Number(limit) }) })
      return { status: 200, body }
    }
  }
}
