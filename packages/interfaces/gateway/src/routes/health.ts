// The routes for load balancers, monitors and connecting clients: whether the process is alive,
// whether it should get requests, and whether objects have all their copies.
import type { HalleyNode, HealthView } from 'halley'
import type { Answer, Call, Route } from '../call.ts'
import type { Warnings } from '../monitoring/warnings.ts'
import type { RouteDescription } from './description.ts'
import { jsonRoute, probeRoute } from './json-route.ts'
import { mayOperate } from './may-operate.ts'

const ALIVE: RouteDescription = {
  does: 'Answers as long as the process runs and has file descriptors for the connection. If there is no answer, restart it, unless its log asks for more descriptors.',
  right: 'none',
  answer: { status: '`ok`', id: 'the id of the node' }
}

const READY: RouteDescription = {
  does: 'Says whether a load balancer should send requests to this node: enough nodes are up for the quorums of always-writable objects, its disk accepts writes, and it is not about to stop or to leave.',
  right: 'none',
  query: { ordered: '`true`: at least half of the groups of ordered objects must serve as well' },
  statuses: { 200: 'yes', 503: 'no' },
  answer: { ready: '`true` or `false`', reasons: 'why not, a sentence each' }
}

const HELLO: RouteDescription = {
  does: 'Tells a client what it has to know before it signs or retries a request.',
  right: 'read',
  isForVisitors: true,
  answer: {
    audience:
      'the claim `aud` for the proofs of [users](../build/client.md#users); absent while the cluster has no id',
    // An older `halley` command sends a JWT only if the answer has this property.
    readsJwt: 'always `true`'
  }
}

const COPIES: RouteDescription = {
  does: 'Counts the copies of all always-writable objects and the members of all groups, together with the other nodes, and says whether another node may be stopped. With more than 64 nodes, only the objects of which this node has a copy are counted.',
  right: 'monitor',
  answer: {
    summary: 'whether objects lack copies, in one sentence',
    copies:
      'number of `objects`; how many are `short` of one copy, of two, and so on; the share of the keys that is `unknown`, because nodes did not answer; `repairedInMs`, if copies are being repaired; `refusing`: `node` and `cause` of other nodes that refuse writes, if there are any',
    failing: 'why requests fail now, a sentence each; absent if they are served',
    remedy: 'what to do about missing nodes or copies; absent if none are missing',
    beforeStop: 'why no other node may be stopped now, a sentence each; empty if one may',
    warnings: 'as in `GET /v1/status`',
    problems:
      'each [problem](../operate/operating.md#problems) once, with its `kind`, `level`, `nodes`, `message`, `remedy` and `effects`',
    notices:
      'present if objects are [stuck](../operate/operating.md#stuck-objects). Each item has `kind`, `nodes`, `message` and `remedy`, and with the scope `operate` some of their `keys`'
  }
}

export function healthRoutes(node: HalleyNode, warnings: Warnings): Route[] {
  const ready = ({ query }: Call): Answer => {
    // Other parameters are ignored, because some probes add their own.
    const readiness = node.readiness({
      ordered: new URLSearchParams(query).get('ordered') === 'true'
    })
    return { status: readiness.ready ? 200 : 503, body: readiness }
  }
  return [
    probeRoute('/healthz', ALIVE, () => ({ status: 'ok', id: node.id })),
    { method: 'GET', path: '/readyz', about: READY, answer: ready },
    jsonRoute('GET', '/v1/hello', HELLO, () => ({
      audience: node.status().audience,
      readsJwt: true
    })),
    jsonRoute('GET', '/v1/health', COPIES, async ({ call }) => {
      const health = warnings.addTo(await node.health())
      return mayOperate(call) ? health : withoutKeys(health)
    })
  ]
}

/** Only operators may list keys. */
function withoutKeys(health: HealthView): HealthView {
  const notices = health.notices?.map(({ keys: _, ...notice }) => notice)
  return { ...health, ...(notices && { notices }) }
}
