// A node's metrics for Prometheus. The node's own values are read at each scrape. The gateway adds request latencies and errors.
//
// Each gateway has a registry of its own, so that several nodes can run in one process.
import { COUNTERS, type CounterName, type HalleyNode, TIMING_BOUNDS } from 'halley'
import { Counter, collectDefaultMetrics, Gauge, type Metric, Registry } from 'prom-client'
import manifest from '../../package.json' with { type: 'json' }
import type { LastHour } from './last-hour.ts'

/** A metric from another part of the process. It is exposed as `halley_NAME`, or `halley_NAME_total` for a counter. */
export interface ExternalMetric {
  readonly name: string
  readonly help: string
  /** A counter starts at 0 and only increases. */
  readonly kind: 'counter' | 'gauge'
  read(): number
}

export interface Metrics {
  readonly contentType: string
  text(): Promise<string>
  /** Records an answered request. `route` is the pattern, not the path: a label with the key would create a series for each key. */
  answered(route: string, method: string, status: number, seconds: number): void
  /** Records an error answer. */
  failed(code: string): void
  /** Registers more metrics. */
  show(external: readonly ExternalMetric[]): void
}

/** @param hour also records each answer */
export function createMetrics(node: HalleyNode, hour: LastHour): Metrics {
  const registry = new Registry()
  const external = new MetricFactory(registry)
  // All values in one scrape come from the same status.
  let status = node.status()
  // By default, event loop lag is sampled 100 times a second, which costs an idle node 0.25 % of a core.
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: 200 })
  addBuildInfo(registry)
  for (const [name, help] of Object.entries(COUNTERS) as [CounterName, string][])
    external.counter(`halley_${snakeCase(name)}_total`, help, () => status.counters[name] ?? 0)
  addStatus(external, () => status)
  addGroups(external, () => status)
  addHints(external, node)
  if (node.ring() !== undefined) addRing(external, node)
  addTimings(registry, node)
  const errors = new Counter({
    name: 'halley_http_errors_total',
    help: 'error answers to HTTP requests, by their codes',
    labelNames: ['code'],
    registers: [registry]
  })
  const durations = new Durations()
  addHistogram(
    registry,
    'halley_http_request_duration_seconds',
    'time from a request to its answer',
    DURATION_BOUNDS,
    () => durations.series
  )
  return {
    contentType: registry.contentType,
    text: () => {
      status = node.status()
      return registry.metrics()
    },
    failed: (code) => errors.inc({ code }),
    show: (more) => {
      for (const { name, help, kind, read } of more) {
        if (kind === 'gauge') external.gauge(`halley_${name}`, help, read)
        else external.counter(`halley_${name}_total`, help, read)
      }
    },
    answered: (route, method, code, seconds) => {
      durations.add(route, method, code, seconds)
      hour.answered(route, code, seconds)
    }
  }
}

/** Adds metrics whose values are read at each scrape. */
class MetricFactory {
  readonly #registers: Registry[]

  constructor(registry: Registry) {
    this.#registers = [registry]
  }

  gauge(name: string, help: string, read: () => number): void {
    new Gauge({
      name,
      help,
      registers: this.#registers,
      collect() {
        this.set(read())
      }
    })
  }

  /** A gauge with one series for each value of a label. */
  gauges(name: string, help: string, label: string, read: () => Readonly<Record<string, number>>): void {
    new Gauge({
      name,
      help,
      labelNames: [label],
      registers: this.#registers,
      collect() {
        for (const [value, count] of Object.entries(read())) this.set({ [label]: value }, count)
      }
    })
  }

  counter(name: string, help: string, read: () => number): void {
    new Counter({
      name,
      help,
      registers: this.#registers,
      collect() {
        this.reset()
        this.inc(read())
      }
    })
  }
}

// The node cannot determine its own commit, so the build passes it in the environment.
function addBuildInfo(registry: Registry): void {
  const { HALLEY_COMMIT: commit = '' } = process.env
  const labels = { version: manifest.version, node_version: process.versions.node, ...(commit && { commit }) }
  new Gauge({
    name: 'halley_build_info',
    help: 'always 1; the labels are the version of Halley, that of Node.js, and the commit, if HALLEY_COMMIT is set in the environment',
    labelNames: ['version', 'node_version', 'commit'],
    registers: [registry]
  }).set(labels, 1)
}

function addStatus(external: MetricFactory, read: () => ReturnType<HalleyNode['status']>): void {
  external.gauge('halley_peers', 'connected nodes', () => read().peers)
  external.gauge(
    'halley_reachable',
    'whether other nodes can dial this one: 1, or 0 if they cannot or if that is not known yet',
    () => (read().reach?.reachable === 'yes' ? 1 : 0)
  )
  external.gauge(
    'halley_relay_clients',
    'nodes that cannot be dialled, and that others reach through this one',
    () => read().reach?.relaying.clients ?? 0
  )
  external.gauge(
    'halley_relayed_connections',
    'connections that this node relays at present; `--relay` limits them',
    () => read().reach?.relaying.relayed ?? 0
  )
  external.counter(
    'halley_relayed_bytes_total',
    'bytes that this node relayed; `--relay-bytes` limits them in a second',
    () => read().reach?.relaying.relayedBytes ?? 0
  )
  external.counter(
    'halley_relay_refused_total',
    'nodes and connections that this node refused to relay, because of `--relay` or because it cannot be dialled itself',
    () => read().reach?.relaying.refused ?? 0
  )
  external.gauge('halley_records', 'copies of always-writable objects at this node', () => read().records)
  external.gauge(
    'halley_objects_short',
    'always-writable objects that have fewer copies than they should, as counted last. All nodes count the same objects, so take the maximum',
    () => read().copies?.short.reduce((sum, count) => sum + count, 0) ?? 0
  )
  external.gauge(
    'halley_coordinate_error_ratio',
    'usual error of this node’s network coordinates, as a share of the round-trip time, 0 to 1; 1 until a round trip was measured',
    () => read().coordinates?.error ?? 1
  )
  external.gauge(
    'halley_clock_ahead_seconds',
    'seconds by which the clock of this machine is ahead of those of most nodes, negative if it is behind; 0 if the difference is less than a minute',
    () => (read().clockAheadMs ?? 0) / 1_000
  )
  external.gauge(
    'halley_objects_over_budget',
    'objects whose handlers are refused at present, because the object used up its budget',
    () => read().budgets.objectsOverBudget
  )
  external.gauge(
    'halley_owners_over_budget',
    'owners whose objects’ handlers are refused at present, because the owner used up its budget',
    () => read().budgets.ownersOverBudget
  )
  external.gauge(
    'halley_handler_share_used_ratio',
    'how much of this node’s CPU share for handlers is used up at present, 0 to 1; above 1 it is overdrawn',
    () => read().budgets.shareUsed
  )
  external.gauge(
    'halley_stored_bytes',
    'bytes that objects of both kinds and their rows take up at this node, as charged to their owners',
    () => read().budgets.storedBytes
  )
  external.gauge(
    'halley_storage_used_ratio',
    'the used share of `--storage`, which each kind of object has to itself, by the kind that uses more; above 1 if the node had to take copies of writes that other nodes had acknowledged',
    () => read().budgets.storageUsed
  )
  external.gauge(
    'halley_owners_full',
    'owners whose objects may take up no more space at this node',
    () => read().budgets.ownersFull
  )
  if (read().disk !== undefined) {
    external.gauge(
      'halley_database_bytes',
      'size of the database on the disk',
      () => read().disk?.databaseBytes ?? 0
    )
    external.gauge(
      'halley_disk_free_bytes',
      'free space on the disk of the data folder',
      () => read().disk?.freeBytes ?? 0
    )
  }
  external.gauge(
    'halley_outbox_waiting',
    'messages and webhooks that wait in the groups which this node leads',
    () => read().outbox?.sends ?? 0
  )
  external.gauge(
    'halley_outbox_oldest_seconds',
    'how long the oldest of them has waited',
    () => (read().outbox?.oldestMs ?? 0) / 1_000
  )
  external.gauges(
    'halley_outbox_failed',
    'sends that have failed for good and can be resent, in the groups which this node leads, by kind: `webhook`, `message`, or `answer` if onAnswer has failed',
    'kind',
    () => ({ ...read().outbox?.failed })
  )
  external.gauge('halley_uptime_seconds', 'time since the node started', () => read().uptimeMs / 1_000)
  external.gauges(
    'halley_load',
    'operations in flight, by kind: reads and writes that this node coordinates, requests on their way to a coordinator (routes), questions to other nodes, events of objects (turns); also the hints that it keeps, clients that wait for changes (watchers), and those that have joined rooms here (roomConnections)',
    'kind',
    () => ({ ...read().load })
  )
}

function addGroups(external: MetricFactory, read: () => ReturnType<HalleyNode['status']>): void {
  external.gauges(
    'halley_groups',
    'groups of ordered objects as this node sees them: serving, forming, electing, or lost (no majority answers). All nodes count the same groups, so take the maximum',
    'state',
    () => read().groups?.states ?? { serving: 0, forming: 0, electing: 0, lost: 0 }
  )
  external.gauge(
    'halley_groups_leaderless',
    'groups for which this node has data but hears from no leader',
    () => read().groups?.leaderless ?? 0
  )
  external.gauge(
    'halley_groups_short',
    'groups that this node leads which have fewer than N current members',
    () => read().groups?.short ?? 0
  )
  external.gauge(
    'halley_ordered_timers_late_seconds',
    'for how long the earliest timer or end of a lifetime has been due, in the groups that this node leads',
    () => (read().groups?.lateMs ?? 0) / 1_000
  )
  external.gauge(
    'halley_ordered_stored_bytes',
    'the part of `halley_stored_bytes` that ordered objects and their rows take up',
    () => read().groups?.storedBytes ?? 0
  )
  external.gauge(
    'halley_receipt_bytes',
    'what the answers that are kept for retries of ordered requests take up, in addition to `halley_stored_bytes`',
    () => read().groups?.receiptBytes ?? 0
  )
}

function addTimings(registry: Registry, node: HalleyNode): void {
  addHistogram(
    registry,
    'halley_part_duration_seconds',
    'time that a part of requests took: a commit to the disk, the answer of another node (peer) to a read, a write or a request for an always-writable object, the run of a handler',
    TIMING_BOUNDS,
    () => node.timings().map(({ part, operation, ...rest }) => ({ labels: { part, operation }, ...rest }))
  )
}

/** Durations with the same labels. */
interface Series {
  readonly labels: Readonly<Record<string, string | number>>
  /** The count in each bucket, not cumulative. The last bucket holds durations above all bounds. */
  readonly buckets: readonly number[]
  readonly seconds: number
}

/** From one network hop on loopback to the request timeout of a node. */
const DURATION_BOUNDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]

/** Request latencies. A `prom-client` histogram would sort and join the labels for each request, which takes a microsecond. */
class Durations {
  readonly series: { readonly labels: Labels; readonly buckets: number[]; seconds: number }[] = []

  add(route: string, method: string, status: number, seconds: number): void {
    let series = this.series.find(
      ({ labels }) => labels.status === status && labels.method === method && labels.route === route
    )
    if (series === undefined) {
      const buckets = Array.from({ length: DURATION_BOUNDS.length + 1 }, () => 0)
      series = { labels: { route, method, status }, buckets, seconds: 0 }
      this.series.push(series)
    }
    const bucket = DURATION_BOUNDS.findIndex((bound) => seconds <= bound)
    series.buckets[bucket < 0 ? DURATION_BOUNDS.length : bucket]!++
    series.seconds += seconds
  }
}

type Labels = Readonly<{ route: string; method: string; status: number }>

/** Registers a histogram whose buckets are filled elsewhere. */
function addHistogram(
  registry: Registry,
  name: string,
  help: string,
  bounds: readonly number[],
  read: () => readonly Series[]
): void {
  const values = () =>
    read().flatMap(({ labels, buckets, seconds }) => {
      let count = 0
      const cumulative = buckets.map((inBucket, at) => {
        count += inBucket
        return {
          metricName: `${name}_bucket`,
          labels: { le: bounds[at] ?? '+Inf', ...labels },
          value: count
        }
      })
      return [
        ...cumulative,
        { metricName: `${name}_sum`, labels, value: seconds },
        { metricName: `${name}_count`, labels, value: count }
      ]
    })
  const get = async () => ({ name, help, type: 'histogram', aggregator: 'sum', values: values() })
  // prom-client has no type for a custom metric. Its registry only needs `name` and `get`.
  registry.registerMetric({ name, get } as unknown as Metric)
}

// The number of hints is in `halley_load`.
function addHints(external: MetricFactory, node: HalleyNode): void {
  external.gauge('halley_hint_homes', 'nodes that hints are kept for', () => node.hints().homes)
  external.gauge(
    'halley_hint_oldest_seconds',
    'age of the oldest hint, among the nodes with the most hints',
    () => Math.max(0, ...node.hints().kept.map(({ oldestMs }) => oldestMs)) / 1_000
  )
  external.gauge(
    'halley_hint_room_used_ratio',
    'how full the room for hints is, 0 to 1: that of all nodes together, or that of the node with the most, whichever is fuller',
    () => {
      const { copies, allowed, kept } = node.hints()
      const max = kept[0]?.copies ?? 0
      return Math.max(copies / allowed.copies, max / allowed.copiesOfOneHome)
    }
  )
}

function addRing(external: MetricFactory, node: HalleyNode): void {
  external.gauges(
    'halley_ring_members',
    'members of the ring as this node sees them: joined and up, joined and down, or left',
    'status',
    () => {
      const members = node.ring()?.members ?? []
      const joined = members.filter(({ status }) => status === 'joined')
      const up = joined.filter((member) => member.up).length
      return { up, down: joined.length - up, left: members.length - joined.length }
    }
  )
  external.gauges(
    'halley_ring_partitions',
    'partitions of which this node is the first node, and of which it is one of the first N',
    'role',
    () => {
      const own = node.ring()?.members.find(({ self }) => self)
      return { first: own?.first ?? 0, home: own?.homes ?? 0 }
    }
  )
  external.counter(
    'halley_gossip_rounds_total',
    'rounds of gossip that this node began',
    () => node.ring()?.gossipRounds ?? 0
  )
}

function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
}
