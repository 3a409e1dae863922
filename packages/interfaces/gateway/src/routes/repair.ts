// The maintenance routes. /v1/repair immediately repairs the copies of one key, or of all keys at
// this node, which anti-entropy would otherwise do later. /v1/compact shrinks the database.
import { parseKey } from '@halley/model'
import type { HalleyNode } from 'halley'
import type { Answer, Call, Route } from '../call.ts'
import { invalid, readProperties } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'
import { jsonRoute } from './json-route.ts'

const REPAIR: RouteDescription = {
  does: 'Repairs copies now. Without a request, nodes do the same in the background.',
  right: 'operate',
  body: {
    key: 'read all homes of this key, and send each the versions that it lacks',
    all: '`true`, instead of `key`: compare all copies at this node with those of the other homes'
  },
  statuses: {
    200: 'the copies of the key were compared',
    202: 'the comparison of everything has begun'
  },
  answer: {
    key: 'the key of the request',
    homes: 'number of nodes that are responsible for it',
    repaired: 'number of homes that lacked versions and have them now',
    failed: 'number of homes that did not answer, or did not store what they lacked',
    exchanges:
      'with status 202, instead of the others: number of exchanges with other homes that are due'
  },
  errors: ['KEY_INVALID'],
  example: `-X POST http://127.0.0.1:7070/v1/repair -H 'content-type: application/json' -d '{"key": "colour"}'`
}

const COMPACT: RouteDescription = {
  does: 'Frees the disk space of deleted objects while the node keeps serving. The disk needs space for a copy of the remaining objects. The response is sent when the compaction has finished.',
  right: 'operate',
  statuses: { 200: 'the database is compact' },
  answer: {
    databaseBytes: 'size of the database',
    freedBytes: 'the number of bytes by which it has shrunk'
  },
  errors: ['COMPACTION_REFUSED'],
  example: '-X POST http://127.0.0.1:7070/v1/compact'
}

export function repairRoutes(node: HalleyNode): Route[] {
  return [
    jsonRoute('POST', '/v1/compact', COMPACT, () => node.compact()),
    { method: 'POST', path: '/v1/repair', about: REPAIR, answer: (call) => repair(node, call) }
  ]
}

async function repair(node: HalleyNode, call: Call): Promise<Answer> {
  const { key, all } = readProperties(call, 'a repair needs a body: {"key": KEY}, or {"all": true}')
  if (all === true && key === undefined) return { status: 202, body: await node.repair() }
  if (all !== undefined || key === undefined)
    throw invalid('send either {"key": KEY} or {"all": true}')
  return { status: 200, body: { key, ...(await node.repair(parseKey(key))) } }
}
