// The routes for a cluster with ring placement (docs/operate/layout.md): one shows the members as
// this node knows them, and one removes a member permanently.
import { HalleyError, type HalleyNode, type RingView } from 'halley'
import type { Answer, Call, Route } from '../call.ts'
import { invalid, readProperties } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'
import { jsonRoute } from './json-route.ts'

const RING: RouteDescription = {
  does: 'Shows the ring as this node knows it ([The ring](../operate/layout.md#the-ring)).',
  right: 'monitor',
  statuses: { 200: 'the node is in a ring' },
  answer: {
    partitions: 'number of partitions of the ring',
    copies: 'copies of each object, on which `homes` below is based',
    digest: 'checksum of the membership: equal at nodes that agree about it',
    gossipRounds: 'rounds of gossip since the start',
    leaving:
      'present while this node leaves the ring, with the phase: `storing`, `telling`, `moving` or `gone`',
    copiesLeft: 'copies that it still has to move to other nodes',
    members:
      'a list. Each item has `id`, `status` (`joined` or `left`), `weight`, `zone`, `addresses`, `version` (that it runs), `self`, `up`, and of how many partitions it is the `first` node and one of the `homes`'
  },
  errors: ['RING_ABSENT']
}

const LEAVE: RouteDescription = {
  does: 'Takes this node out of the ring permanently, or removes another member that will never come back.',
  right: 'operate',
  body: { member: 'id of the other member. Default: this node' },
  statuses: {
    200: 'the other member is removed',
    202: 'this node has begun to leave: `GET /v1/ring` shows its progress, and the node stops when it is done'
  },
  answer: { member: 'id of the node that leaves', leaving: 'as in `GET /v1/ring`' },
  errors: ['RING_ABSENT', 'MEMBER_UNKNOWN', 'LAST_MEMBER'],
  example: `-X POST http://127.0.0.1:7070/v1/leave -H 'content-type: application/json' -d '{}'`
}

export function ringRoutes(node: HalleyNode): Route[] {
  return [
    jsonRoute('GET', '/v1/ring', RING, () => requireRing(node)),
    { method: 'POST', path: '/v1/leave', about: LEAVE, answer: (call) => leave(node, call) }
  ]
}

function requireRing(node: HalleyNode): RingView {
  const ring = node.ring()
  if (ring !== undefined) return ring
  throw new HalleyError(
    'RING_ABSENT',
    'this node has no ring: it was not started with --placement ring; to take it out of service, stop it'
  )
}

async function leave(node: HalleyNode, call: Call): Promise<Answer> {
  const wanted = 'this request needs a body: {} for this node, or {"member": ID} for another member'
  const { member = node.id } = readProperties(call, wanted)
  if (typeof member !== 'string') throw invalid('"member" has to be a string')
  requireRing(node)
  if (member !== node.id) {
    await node.leave(member)
    return { status: 200, body: { member } }
  }
  // If the node refuses to leave, it does so immediately. Otherwise the answer does not wait until
  // it has left.
  await Promise.race([node.leave(), new Promise((resolve) => setImmediate(resolve))])
  return { status: 202, body: { member, leaving: requireRing(node).leaving } }
}
