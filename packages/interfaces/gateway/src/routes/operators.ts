// The read-only routes for operators: status, peers, hints, lookup, metrics, and the last hour.
import type { HalleyNode } from 'halley'
import type { Route } from '../call.ts'
import type { ConnectionCounts } from '../connections/connections.ts'
import { COLUMNS, type LastHour } from '../monitoring/last-hour.ts'
import type { Metrics } from '../monitoring/metrics.ts'
import type { Warnings } from '../monitoring/warnings.ts'
import { readFlag, readKey } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'
import { jsonRoute, probeRoute } from './json-route.ts'

const STATUS: RouteDescription = {
  does: 'Shows the state of the node.',
  right: 'monitor',
  answer: {
    id: 'the id of the node',
    addresses: 'multiaddrs at which other nodes reach it',
    placement: '`xor` or `ring`',
    role: '`visitor`, `probation` or `leaving` if the node stores nothing; absent at a home',
    quorum: '`n`, `r` and `w` of objects that do not choose their own',
    limits: '`instructions`, `memoryBytes`, `stateBytes` and `codeBytes` of objects with code',
    deployedLimits: 'the same for deployed code; absent if strangers can join the cluster',
    programs:
      '`version` of Halley that runs here; the latest form of messages and records that this node reads (`forms`), and that the others read, too (`readByAll`); what the `others` run ([Wire formats](../../packages/dht/model/wire.md))',
    peers: 'number of connected nodes',
    coordinates:
      'network coordinates of the node ([Copies](../build/objects/copies.md#how-far-away-nodes-are)); absent until a round trip was measured',
    clockAheadMs:
      'milliseconds by which its clock is ahead of those of most nodes, negative if it is behind; absent if the difference is below a minute',
    warnings:
      'what an operator should know now, a sentence each, such as a disk that refuses writes',
    problems:
      'the [problems](../operate/operating.md#problems) that the node knows of without asking others',
    notices: 'present if objects are [stuck](../operate/operating.md#stuck-objects) at this node',
    copies: 'how many objects lack copies, as counted last: see [`GET /v1/health`](#get-v1health)',
    disk: '`databaseBytes`, the size of the database, and `freeBytes`, the space that is left; absent if the database is in memory',
    records: 'number of records stored at this node',
    uptimeMs: 'milliseconds since the start',
    load: 'number of operations in flight, by kind: see [`halley_load`](library.md#metrics)',
    budgets:
      'how much of their budgets the objects use ([Budgets](../operate/resources.md#budgets))',
    counters: 'counters since the start: see [Metrics](library.md#metrics)',
    http: 'the HTTP address: its open `connections`, how many are `allowed`, the clients that were `refused`, and whether it is `open` to everybody who reaches it, because it has no tokens and is not on loopback'
  }
}

const PEERS: RouteDescription = {
  does: 'Lists the other nodes that this one knows.',
  right: 'monitor',
  answer: {
    peers:
      'a list. Each item has `id`, `addresses`, `connected`, `visitor: true` if it stores nothing, `rttMs` (measured on the connection), `estimatedRttMs` (from the coordinates of both), and the `version` that it runs'
  }
}

const HINTS: RouteDescription = {
  does: 'Lists the nodes for which this one keeps hints: copies that it delivers when they are back.',
  right: 'monitor',
  answer: {
    copies: 'number of kept copies',
    homes: 'number of nodes that they are for',
    allowed: 'the limits: `copies` in all, `copiesOfOneHome` for one node',
    kept: 'for at most 100 nodes, those with the most copies first: `home`, `copies`, `oldestMs`, `up`, `sending`, `nextTryMs`'
  }
}

const LOOKUP: RouteDescription = {
  does: 'Lists the nodes that are responsible for a key.',
  right: 'monitor',
  query: { ordered: '`true`: the members of the key’s group of ordered objects, its leader first' },
  statuses: { 200: 'always, even if there is no object under the key' },
  answer: { key: 'the key of the request', nodes: 'their ids, in the order of preference' },
  example: 'http://127.0.0.1:7070/v1/lookup/colour'
}

const METRICS: RouteDescription = {
  does: 'Serves all metrics in the Prometheus format: see [Metrics](library.md#metrics).',
  right: 'monitor'
}

const LAST_HOUR: RouteDescription = {
  does: 'Shows the node’s load over the last hour, in steps of ten seconds.',
  right: 'monitor',
  answer: { ...COLUMNS, at: `lists with an item for each step, the oldest first: ${COLUMNS.at}` }
}

/** The gateway's own monitoring data. */
export interface Monitoring {
  readonly metrics: Metrics
  readonly hour: LastHour
  readonly warnings: Warnings
  /** The state of the address that serves objects. */
  readonly http: ConnectionCounts & { readonly open: boolean }
}

export function operatorRoutes(
  node: HalleyNode,
  { metrics, hour, warnings, http }: Monitoring
): Route[] {
  return [
    probeRoute('/v1/status', STATUS, () => ({ ...warnings.addTo(node.status()), http })),
    probeRoute('/v1/peers', PEERS, () => ({ peers: node.peers() })),
    jsonRoute('GET', '/v1/hints', HINTS, () => node.hints()),
    jsonRoute('GET', '/v1/lookup/:key', LOOKUP, async ({ call, query }) => {
      const key = readKey(call)
      const store = readFlag(query, 'ordered') ? node.ordered : node
      return { key, nodes: await store.lookup(key) }
    }),
    { method: 'GET', path: '/metrics', about: METRICS, answer: () => metrics.scrape() },
    jsonRoute('GET', '/v1/figures', LAST_HOUR, () => hour.columns())
  ]
}
