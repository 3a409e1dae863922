// The counters and gauges of the BitTorrent gateway, each with its description. The site's page of
// metrics and `/metrics` show them.

import { Counts } from '@halley/basics'
import { steadyMs } from '@halley/clock'
import { Announcements } from './inspect/announcements.ts'

const BITTORRENT_COUNTS = {
  // The Mainline node (mainline/node.ts).
  packetsIn: 'packets that the Mainline node received',
  packetsOut: 'packets that the Mainline node sent',
  packetsDropped:
    'packets to the Mainline node that were dropped, because they were not DHT messages or had no transaction id',
  answersUnasked: 'answers that matched no query of the Mainline node',
  answersCut: 'answers that were shortened, because the client had not proven its address',
  pings: 'pings answered',
  findNodes: '`find_node` answered',
  getPeers: '`get_peers` answered',
  samples: '`sample_infohashes` answered',
  announcements: 'announcements by the DHT that were accepted',
  itemGets: 'gets of items answered',
  itemPuts: 'puts of items that were made durable',
  refusedOften:
    'announcements and puts by the DHT refused, because their address had reached its rate limit. An address floods the node',
  refusedBusy:
    'queries by the DHT refused, because there were too many of them in total, or the Halley network failed. Clients retry; look at the node’s own counters',
  refusedWrong:
    'queries by the DHT refused as invalid: arguments, tokens, ports, addresses, methods, sizes, signatures',
  refusedStale: 'puts of items refused, because a newer one was stored',
  idFailures:
    'times an id of the Mainline node could not be written to the disk. The node will have a new id after a restart',
  gatewayListFailures:
    'times the list of the network’s DHT gateways could not be read or written. It is tried again; until then new gateways are not named to clients',
  // Trackers (tracker/core.ts, tracker/udp-tracker.ts).
  trackerAnnouncements: 'announcements to the trackers that were made durable',
  trackerScrapes: 'swarms that the trackers were asked to count',
  trackerDropped: 'packets to the UDP tracker that were not valid requests',
  trackerStrangers: 'requests to the UDP tracker without a valid connection id',
  trackerRefused:
    'requests to the trackers refused, because they were invalid, came through an unlisted proxy, or their address had reached its rate limit. If it grows fast, an address floods the trackers',
  trackerBusy:
    'requests to the trackers refused, because there were too many of them or of connections. Clients retry; look at the node’s own counters',
  trackerFailures:
    'announcements and counts that failed in the Halley network. Clients retry; look at the node’s own counters',
  trackerKeysRefused:
    'requests to a private tracker refused, because their key was missing, unknown, expired or revoked',
  trackerTorrentsRefused:
    'requests to the trackers refused, because their torrent is denied or not allowed',
  trackerSignals: 'WebRTC offers and answers that the WebSocket tracker passed on',
  // The ledger and the policy (ledger/ledger.ts, policy/policy.ts).
  logWrites: 'writes to this gateway’s log, each with a batch of announcements to the trackers',
  logFailures:
    'failed reads and writes of the trackers’ logs. They are repeated; look at the node’s own counters',
  feedFailures:
    'times new entries could not be added to the trackers’ feed. They are kept, and added later; look at `halley groups`',
  policyFailures:
    'times the trackers’ policy could not be read, written or saved. The last known policy stays in force',
  // The pkarr relay (pkarr/relay.ts).
  pkarrGets: 'gets of signed packets that the pkarr relay answered',
  pkarrPuts: 'puts of signed packets that were made durable',
  pkarrRefused: 'requests to the pkarr relay refused as invalid, forged or outdated',
  pkarrBusy:
    'requests to the pkarr relay refused, because there were too many of them or of connections, or the Halley network failed',
  // Swarms (swarm/keeper.ts).
  swarmPuts: 'puts to the objects of swarms, each with a batch of announcements',
  swarmLooks: 'gets of the objects of swarms, to learn their peers',
  packetsOverflowed:
    'packets to the Mainline node and the UDP tracker that Linux dropped, because the gateway did not read them in time. Raise `net.core.rmem_max`, or add gateways',
  faults:
    'internal errors while a packet or a connection was served, which was dropped. The log has the error: please report it'
} as const

type BittorrentCount = keyof typeof BITTORRENT_COUNTS

/** A client that can cause a fault must not be able to fill the log. */
const REPORT_MS = 10_000

/** Passes on at most one report in `everyMs`. */
export function throttled<T>(
  report: (what: T) => void,
  now = steadyMs,
  everyMs = REPORT_MS
): (what: T) => void {
  let reportedAt = Number.NEGATIVE_INFINITY
  return (what) => {
    if (now() - reportedAt < everyMs) return
    reportedAt = now()
    report(what)
  }
}

export class BittorrentCounts extends Counts<BittorrentCount> {
  readonly history: Announcements
  readonly #onFault: (error: unknown) => void
  /**
   * Each kind of warning is throttled by itself, so that a flood of one does not hide the others.
   */
  readonly #warn: (kind: string, warning: string) => void

  constructor(
    onFault: (error: unknown) => void = () => {},
    now = steadyMs,
    onNotice: (warning: string) => void = () => {}
  ) {
    super(BITTORRENT_COUNTS)
    this.history = new Announcements(now)
    this.#onFault = throttled(onFault, now)
    const kinds = new Map<string, (warning: string) => void>()
    this.#warn = (kind, warning) =>
      kinds.getOrInsertComputed(kind, () => throttled(onNotice, now))(warning)
  }

  /** Counts an announcement that a tracker has accepted. */
  announced(...announcement: Parameters<Announcements['add']>): void {
    this.add('trackerAnnouncements')
    this.history.add(...announcement)
  }

  /**
   * Warns that requests are refused by a rate limit.
   * @param what such as "announcements by the DHT"
   * @param flag raises the limit of an address
   */
  limited(what: string, whose: 'address' | 'all', ip: string, flag?: string): void {
    const [senders, raise] =
      whose === 'address' ? [ip, flag] : ['all addresses together', flag && `${flag}-all`]
    const advice = raise === undefined ? '' : `; ${raise} raises it`
    this.#warn(
      `${whose} ${what}`,
      `${what} from ${senders} exceed the rate limit, and are refused${advice}`
    )
  }

  /** Warns that a queue is full. */
  full(queue: string, consequence = 'further ones are refused'): void {
    this.#warn(queue, `the queue of ${queue} is full: ${consequence}`)
  }

  /**
   * Counts packets that the kernel has dropped, and warns of them.
   * @param total at this address, since the start
   */
  overflowed(address: string, count: number, total: number): void {
    this.add('packetsOverflowed', count)
    this.#warn(
      address,
      `the system has dropped ${total} packets to ${address} so far, because they came faster than the gateway read them; add gateways, or raise net.core.rmem_max if it is below 4194304`
    )
  }

  /** Warns that a client was turned away with SWARM_BUSY. */
  busy({ message }: Error): void {
    this.#warn('busy', `clients are turned away, because the gateway is busy: ${message}`)
  }

  /** Counts an internal error, and reports one every ten seconds at most. */
  readonly fault = (error: unknown): void => {
    this.add('faults')
    this.#onFault(error)
  }
}

/** A counter or a gauge for metrics. */
export interface Metric {
  readonly name: string
  readonly help: string
  /** A counter starts at 0 and only grows. */
  readonly kind: 'counter' | 'gauge'
  read(): number
}

const GAUGES = {
  swarms: 'swarms in this gateway’s cache of objects, counted separately for IPv4 and IPv6',
  peers: 'peers in these swarms, as far as this gateway has read or stored them',
  mainlineNodes: 'nodes in the routing table of the Mainline node',
  otherGateways:
    'other gateways of the network that the Mainline node names to clients, counted separately for IPv4 and IPv6',
  networkSwarms:
    'swarms with peers at the trackers of the whole network. Every gateway reports all of them',
  networkSeeds: 'seeds in these swarms',
  networkLeechers: 'leechers in these swarms',
  trackerSockets: 'open connections to this gateway’s WebSocket tracker'
} as const

/**
 * @param read returns the values of the gauges; one that is missing is 0. It is called for each
 *   gauge
 */
export function metricsOf(
  counts: BittorrentCounts,
  read: () => Partial<Record<keyof typeof GAUGES, number>>
): Metric[] {
  return [
    ...metricsIn(BITTORRENT_COUNTS, 'counter', () => counts.all()),
    ...metricsIn(GAUGES, 'gauge', read)
  ]
}

function metricsIn(
  helps: Record<string, string>,
  kind: Metric['kind'],
  values: () => Partial<Record<string, number>>
): Metric[] {
  return Object.entries(helps).map(([name, help]) => {
    return { name: metricName(name), help, kind, read: () => values()[name] ?? 0 }
  })
}

function metricName(name: string): string {
  return `bittorrent_${name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)}`
}
