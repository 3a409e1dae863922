// A node's metrics for Prometheus. The node's own values are read at each scrape. The gateway adds
// request latencies and errors.
//
// Each gateway has a registry of its own, so that several nodes can run in one process.

import type { CounterName, HalleyNode, Status } from 'halley'
import { COUNTERS, TIMING_BOUNDS } from 'halley/internal'
import { Counter, collectDefaultMetrics, Gauge, type Metric, Registry } from 'prom-client'
import manifest from '../../package.json' with { type: 'json' }
import type { Answer } from '../call.ts'
import { Lag, type LagSummary } from './lag.ts'
import type { LastHour } from './last-hour.ts'

/**
 * A metric from another part of the process. It is exposed as `halley_NAME`, or `halley_NAME_total`
 * for a counter.
 */
export interface ExternalMetric {
  readonly name: string
  readonly help: string
  /** A counter starts at 0 and only increases. */
  readonly kind: 'counter' | 'gauge'
  read(): number
}

/**
 * Metrics by name, whose values are read from a source at each scrape. A name that ends with
 * `_total` is a counter, and any other a gauge.
 */
export type MetricTable<Source> = Readonly<Record<string, Reading<Source>>>

interface Reading<Source> {
  readonly help: string
  /** For a gauge with several series. `read` then returns a number for each value of this label. */
  readonly label?: string
  readonly read: (source: Source) => number | Readonly<Record<string, number>>
}

/** The node's place in the network, its objects and their budgets. */
const STATE: MetricTable<Status> = {
  halley_peers: { help: 'connected nodes', read: ({ peers }) => peers },
  halley_reachable: {
    help: 'whether other nodes can dial this one: 1, or 0 if they cannot or if that is not known yet',
    read: ({ reach }) => (reach?.reachable === 'yes' ? 1 : 0)
  },
  halley_relay_clients: {
    help: 'nodes that cannot be dialled, and that others reach through this one',
    read: ({ reach }) => reach?.relaying.clients ?? 0
  },
  halley_relayed_connections: {
    help: 'connections that this node relays at present; `--relay` limits them',
    read: ({ reach }) => reach?.relaying.relayed ?? 0
  },
  halley_relayed_bytes_total: {
    help: 'bytes that this node relayed; `--relay-bytes` limits them in a second',
    read: ({ reach }) => reach?.relaying.relayedBytes ?? 0
  },
  halley_relay_refused_total: {
    help: 'nodes and connections that this node refused to relay, because of `--relay` or because it cannot be dialled itself',
    read: ({ reach }) => reach?.relaying.refused ?? 0
  },
  halley_records: {
    help: 'copies of always-writable objects at this node',
    read: ({ records }) => records
  },
  halley_objects_short: {
    help: 'always-writable objects that have fewer copies than they should, as counted last. All nodes count the same objects, so take the maximum',
    read: ({ copies }) => copies?.short.reduce((sum, count) => sum + count, 0) ?? 0
  },
  halley_coordinate_error_ratio: {
    help: 'usual error of this node’s network coordinates, as a share of the round-trip time, 0 to 1; 1 until a round trip was measured',
    read: ({ coordinates }) => coordinates?.error ?? 1
  },
  halley_clock_ahead_seconds: {
    help: 'seconds by which the clock of this machine is ahead of those of most nodes, negative if it is behind; 0 if the difference is less than a minute',
    read: ({ clockAheadMs }) => (clockAheadMs ?? 0) / 1_000
  },
  halley_stalled: {
    help: '1 while the disk of this node hangs, or its sandbox does not answer; otherwise 0',
    read: ({ id, problems = [] }) =>
      Number(
        problems.some(
          ({ kind, nodes }) => ['disk-hangs', 'sandbox-silent'].includes(kind) && nodes.includes(id)
        )
      )
  },
  halley_objects_over_budget: {
    help: 'objects whose handlers are refused at present, because the object used up its budget',
    read: ({ budgets }) => budgets.objectsOverBudget
  },
  halley_owners_over_budget: {
    help: 'owners whose objects’ handlers are refused at present, because the owner used up its budget',
    read: ({ budgets }) => budgets.ownersOverBudget
  },
  halley_handler_share_used_ratio: {
    help: 'how much of this node’s CPU share for handlers is used up at present, 0 to 1; above 1 it is overdrawn',
    read: ({ budgets }) => budgets.shareUsed
  },
  halley_stored_bytes: {
    help: 'bytes that objects of both kinds and their rows take up at this node, as charged to their owners',
    read: ({ budgets }) => budgets.storedBytes
  },
  halley_storage_used_ratio: {
    help: 'the used share of `--storage`, which each kind of object has to itself, by the kind that uses more; above 1 if the node had to take copies of writes that other nodes had acknowledged',
    read: ({ budgets }) => budgets.storageUsed
  },
  halley_owners_full: {
    help: 'owners whose objects may take up no more space at this node',
    read: ({ budgets }) => budgets.ownersFull
  }
}

/** Only for a node whose database is on a disk. */
const DISK: MetricTable<Status> = {
  halley_database_bytes: {
    help: 'size of the database on the disk',
    read: ({ disk }) => disk?.databaseBytes ?? 0
  },
  halley_disk_free_bytes: {
    help: 'free space on the disk of the data folder',
    read: ({ disk }) => disk?.freeBytes ?? 0
  }
}

/** The outbox, the load, and the groups of ordered objects. */
const WORK: MetricTable<Status> = {
  halley_outbox_waiting: {
    help: 'messages and webhooks that wait in the groups which this node leads',
    read: ({ outbox }) => outbox?.sends ?? 0
  },
  halley_outbox_oldest_seconds: {
    help: 'how long the oldest of them has waited',
    read: ({ outbox }) => (outbox?.oldestMs ?? 0) / 1_000
  },
  halley_outbox_failed: {
    help: 'sends that have failed for good and can be resent, in the groups which this node leads, by kind: `webhook`, `message`, or `answer` if onAnswer has failed',
    label: 'kind',
    read: ({ outbox }) => ({ ...outbox?.failed })
  },
  halley_uptime_seconds: {
    help: 'time since the node started',
    read: ({ uptimeMs }) => uptimeMs / 1_000
  },
  halley_load: {
    help: 'operations in flight, by kind: reads and writes that this node coordinates, requests on their way to a coordinator (routes), questions to other nodes, events of objects (turns); also the hints that it keeps, clients that wait for changes (watchers), and those that have joined rooms here (roomConnections)',
    label: 'kind',
    read: ({ load }) => ({ ...load })
  },
  halley_groups: {
    help: 'groups of ordered objects as this node sees them: serving, forming, electing, or lost (no majority answers). All nodes count the same groups, so take the maximum',
    label: 'state',
    read: ({ groups }) => groups?.states ?? { serving: 0, forming: 0, electing: 0, lost: 0 }
  },
  halley_groups_leaderless: {
    help: 'groups for which this node has data but hears from no leader',
    read: ({ groups }) => groups?.leaderless ?? 0
  },
  halley_groups_short: {
    help: 'groups that this node leads which have fewer than N current members',
    read: ({ groups }) => groups?.short ?? 0
  },
  halley_ordered_timers_late_seconds: {
    help: 'for how long the earliest timer or end of a lifetime has been due, in the groups that this node leads',
    read: ({ groups }) => (groups?.lateMs ?? 0) / 1_000
  },
  halley_ordered_stored_bytes: {
    help: 'the part of `halley_stored_bytes` that ordered objects and their rows take up',
    read: ({ groups }) => groups?.storedBytes ?? 0
  },
  halley_receipt_bytes: {
    help: 'what the answers that are kept for retries of ordered requests take up, in addition to `halley_stored_bytes`',
    read: ({ groups }) => groups?.receiptBytes ?? 0
  }
}

// The number of hints is in `halley_load`.
const HINTS: MetricTable<HalleyNode> = {
  halley_hint_homes: { help: 'nodes that hints are kept for', read: (node) => node.hints().homes },
  halley_hint_oldest_seconds: {
    help: 'age of the oldest hint, among the nodes with the most hints',
    read: (node) => Math.max(0, ...node.hints().kept.map(({ oldestMs }) => oldestMs)) / 1_000
  },
  halley_hint_room_used_ratio: {
    help: 'how full the room for hints is, 0 to 1: that of all nodes together, or that of the node with the most, whichever is fuller',
    read: (node) => {
      const { copies, allowed, kept } = node.hints()
      const max = kept[0]?.copies ?? 0
      return Math.max(copies / allowed.copies, max / allowed.copiesOfOneHome)
    }
  }
}

const RING: MetricTable<HalleyNode> = {
  halley_ring_members: {
    help: 'members of the ring as this node sees them: joined and up, joined and down, or left',
    label: 'status',
    read: (node) => {
      const members = node.ring()?.members ?? []
      const joined = members.filter(({ status }) => status === 'joined')
      const up = joined.filter((member) => member.up).length
      return { up, down: joined.length - up, left: members.length - joined.length }
    }
  },
  halley_ring_partitions: {
    help: 'partitions of which this node is the first node, and of which it is one of the first N',
    label: 'role',
    read: (node) => {
      const own = node.ring()?.members.find(({ self }) => self)
      return { first: own?.first ?? 0, home: own?.homes ?? 0 }
    }
  },
  halley_gossip_rounds_total: {
    help: 'rounds of gossip that this node began',
    read: (node) => node.ring()?.gossipRounds ?? 0
  }
}

/** These replace prom-client's gauges of the same names. */
const LAG: MetricTable<LagSummary> = {
  nodejs_eventloop_lag_min_seconds: {
    help: 'The minimum recorded event loop delay.',
    read: ({ min }) => min
  },
  nodejs_eventloop_lag_max_seconds: {
    help: 'The maximum recorded event loop delay.',
    read: ({ max }) => max
  },
  nodejs_eventloop_lag_mean_seconds: {
    help: 'The mean of the recorded event loop delays.',
    read: ({ mean }) => mean
  },
  nodejs_eventloop_lag_stddev_seconds: {
    help: 'The standard deviation of the recorded event loop delays.',
    read: ({ stddev }) => stddev
  },
  nodejs_eventloop_lag_p50_seconds: {
    help: 'The 50th percentile of the recorded event loop delays.',
    read: ({ p50 }) => p50
  },
  nodejs_eventloop_lag_p90_seconds: {
    help: 'The 90th percentile of the recorded event loop delays.',
    read: ({ p90 }) => p90
  },
  nodejs_eventloop_lag_p99_seconds: {
    help: 'The 99th percentile of the recorded event loop delays.',
    read: ({ p99 }) => p99
  }
}

export class Metrics {
  readonly lag = new Lag()
  #lagSummary = this.lag.take()
  readonly #registry = new Registry()
  readonly #node: HalleyNode
  readonly #hour: LastHour
  readonly #errors: Counter
  readonly #durations = new Durations()
  /** All values in one scrape come from the same status. */
  #status: Status

  /** @param hour also records each answer */
  constructor(node: HalleyNode, hour: LastHour) {
    const registry = this.#registry
    this.#node = node
    this.#hour = hour
    this.#status = node.status()
    // prom-client's own sampling of the lag cannot be turned off, only made rare.
    collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: 3_600_000 })
    for (const name of Object.keys(LAG)) registry.removeSingleMetric(name)
    this.add(LAG, () => this.#lagSummary)
    addBuildInfo(registry)
    for (const [name, help] of Object.entries(COUNTERS) as [CounterName, string][])
      this.#register(`halley_${snakeCase(name)}_total`, 'counter', {
        help,
        read: () => this.#status.counters[name] ?? 0
      })
    this.add({ ...STATE, ...(this.#status.disk && DISK), ...WORK }, () => this.#status)
    this.add({ ...HINTS, ...(node.ring() && RING) }, () => node)
    addHistogram(
      registry,
      'halley_part_duration_seconds',
      'time that a part of requests took: a commit to the disk, the answer of another node (peer) to a read, a write or a request for an always-writable object, the run of a handler',
      TIMING_BOUNDS,
      () =>
        node
          .timings()
          .map(({ part, operation, ...rest }) => ({ labels: { part, operation }, ...rest }))
    )
    this.#errors = new Counter({
      name: 'halley_http_errors_total',
      help: 'error answers to HTTP requests, by their codes',
      labelNames: ['code'],
      registers: [registry]
    })
    addHistogram(
      registry,
      'halley_http_request_duration_seconds',
      'time from a request to its answer',
      DURATION_BOUNDS,
      () => this.#durations.series
    )
  }

  async scrape(): Promise<Answer> {
    this.#status = this.#node.status()
    this.#lagSummary = this.lag.take()
    const headers = { 'content-type': this.#registry.contentType }
    return { status: 200, headers, content: await this.#registry.metrics() }
  }

  /**
   * Records an answered request. `route` is the pattern, not the path: a label with the key would
   * create a series for each key.
   */
  answered(route: string, method: string, status: number, seconds: number): void {
    this.#durations.add(route, method, status, seconds)
    this.#hour.answered(route, status, seconds)
  }

  failed(code: string): void {
    this.#errors.inc({ code })
  }

  add<Source>(table: MetricTable<Source>, source: () => Source): void {
    for (const [name, reading] of Object.entries(table)) {
      const kind = name.endsWith('_total') ? 'counter' : 'gauge'
      this.#register(name, kind, { ...reading, read: () => reading.read(source()) })
    }
  }

  addExternal(metrics: readonly ExternalMetric[]): void {
    for (const { name, kind, help, read } of metrics)
      this.#register(kind === 'gauge' ? `halley_${name}` : `halley_${name}_total`, kind, {
        help,
        read
      })
  }

  #register(
    name: string,
    kind: ExternalMetric['kind'],
    { help, label = '', read }: Reading<void>
  ): void {
    const options = { name, help, labelNames: label ? [label] : [], registers: [this.#registry] }
    function collectGauge(this: Gauge): void {
      const value = read()
      if (typeof value === 'number') this.set(value)
      else for (const [part, count] of Object.entries(value)) this.set({ [label]: part }, count)
    }
    function collectCounter(this: Counter): void {
      this.reset()
      this.inc(read() as number)
    }
    if (kind === 'gauge') new Gauge({ ...options, collect: collectGauge })
    else new Counter({ ...options, collect: collectCounter })
  }
}

// The node cannot determine its own commit, so the build passes it in the environment.
function addBuildInfo(registry: Registry): void {
  const { HALLEY_COMMIT: commit = '' } = process.env
  const labels = {
    version: manifest.version,
    node_version: process.versions.node,
    ...(commit && { commit })
  }
  new Gauge({
    name: 'halley_build_info',
    help: 'always 1; the labels are the version of Halley, that of Node.js, and the commit, if HALLEY_COMMIT is set in the environment',
    labelNames: ['version', 'node_version', 'commit'],
    registers: [registry]
  }).set(labels, 1)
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

/**
 * Request latencies. A `prom-client` histogram would sort and join the labels for each request,
 * which takes a microsecond.
 */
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
        const le = bounds[at] ?? '+Inf'
        return { metricName: `${name}_bucket`, labels: { le, ...labels }, value: count }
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

function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
}
