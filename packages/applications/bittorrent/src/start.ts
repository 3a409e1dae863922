// Starts the BitTorrent gateway of a node: a node of the Mainline DHT and trackers, which both keep
// their swarms in Halley's network. `halley start --bittorrent … --tracker …` starts the gateway
// after the Halley node, and stops it before that node.
//
//   ledger          replicates tables between the gateways. `table` has the trackers' swarms (the
//                   peers of each torrent), and `traffic` each user's bytes
//   stores          serve the swarms from the tables or from objects, as the tracker object demands
//   feed            a numbered list of the users' traffic, for a private tracker's web site. Its
//                   entries wait in the ledger until they are published
//   policy          the settings, the allowed and denied torrents, and the users' keys. An
//                   enforcement removes the peers that it now refuses
//   items           the values that clients store in the DHT (BEP 44), which the pkarr relay serves
//                   too

import { readFile } from 'node:fs/promises'
import { setTimeout } from 'node:timers/promises'
import { defined } from '@halley/basics'
import { every, guarded, type LoadMeter, steadyMs, wallMs } from '@halley/clock'
import type { HalleyNode } from 'halley'
import { TrackerAdmin } from './admin.ts'
import { checkTrackerCode } from './choice/tracker-object.ts'
import { BittorrentCounts, type Metric, metricsOf } from './counts.ts'
import { dhtSwarms } from './dht-swarms.ts'
import { Feed } from './feed/feed.ts'
import { joinGatewayList } from './gateway-list.ts'
import { Inspector } from './inspect/inspector.ts'
import { HalleyItems } from './items/halley-items.ts'
import { Ledger } from './ledger/ledger.ts'
import { GatewayLoad } from './load/gateway-load.ts'
import { type Mainline, startMainline } from './mainline/start.ts'
import { copyEarlierSwarms } from './old-data/earlier-swarms.ts'
import { type Relay, startRelay } from './pkarr/relay.ts'
import { Enforcement, endedKeysPass } from './policy/enforcement.ts'
import { Policy } from './policy/policy.ts'
import { RecentKeys } from './policy/recent-keys.ts'
import type { RateOptions } from './rates.ts'
import { Stores } from './stores.ts'
import { SwarmKeeper } from './swarm/keeper.ts'
import { SwarmTable } from './table/swarm-table.ts'
import { Traffic } from './table/traffic.ts'
import { ProxyWarnings } from './tracker/proxy-warnings.ts'
import { startTracker, type Tracker } from './tracker/start.ts'

export interface BittorrentOptions {
  /** HOST:PORT of the Mainline node, at most one IPv4 and one IPv6 address. Default: none. */
  readonly mainline?: readonly string[]
  /** HOST:PORT of Mainline nodes to join. Default: none. */
  readonly bootstrap?: readonly string[]
  /**
   * Whether the Mainline node offers near peers to clients that ask all gateways. Default: false.
   */
  readonly proximity?: boolean
  /** Whether the UDP and HTTP trackers offer near peers. Default: false. */
  readonly trackerProximity?: boolean
  /**
   * HOST:PORT of the trackers, one or several. Each serves HTTP and WebSockets on its TCP port, and
   * the UDP protocol on its UDP port. Default: none.
   */
  readonly tracker?: string | readonly string[]
  /**
   * Addresses, or ranges of them, of proxies in front of the trackers and the relay. Their
   * `X-Forwarded-For` is trusted. Default: none.
   */
  readonly trackerProxies?: readonly string[]
  /** HOST:PORT of a relay for pkarr clients. Default: none. */
  readonly pkarr?: string
  /** Code of the object that chooses the peers, unless one is deployed. Default: none. */
  readonly trackerObject?: string
  /**
   * Accepted announcements per second, for the DHT and the trackers separately. Default: their
   * limits.ts.
   */
  readonly rates?: RateOptions
  /**
   * Folder in which the ids of the Mainline node and the settings are kept for the next start.
   * Default: none.
   */
  readonly folder?: string
  /** The node's measure of load, to which the gateway's queues report. Default: none. */
  readonly meter?: LoadMeter | undefined
  /**
   * Called with an internal error, at most once in ten seconds. It has ended only the request in
   * which it occurred.
   */
  readonly onFault?: (error: unknown) => void
  /** Called with a warning for the operator. */
  readonly onNotice?: (warning: string) => void
}

export interface Bittorrent {
  /** HOST:PORT of the Mainline node, with the real ports. */
  readonly mainline: readonly string[]
  /** HOST:PORT of the first tracker. */
  readonly tracker?: string
  /** HOST:PORT of all trackers. */
  readonly trackers: readonly string[]
  /** HOST:PORT of the pkarr relay. */
  readonly pkarr?: string
  /** The policy, keys and swarms of the whole network. */
  readonly admin: TrackerAdmin
  /** Counters and gauges for metrics. */
  readonly metrics: readonly Metric[]
  /** Takes no more requests. Resolves when all pending announcements are durable. Idempotent. */
  stop(): Promise<void>
}

/**
 * @throws MainlineError ADDRESS_INVALID; BittorrentError PORT_IN_USE, LISTEN_FAILED; HalleyError
 *   CODE_INVALID
 */
export async function startBittorrent(
  node: HalleyNode,
  options: BittorrentOptions
): Promise<Bittorrent> {
  const { mainline: listen = [], bootstrap = [], trackerObject, rates = {}, folder } = options
  const onNotice = guarded(options.onNotice ?? (() => {}))
  const { trackerProxies: proxies = [], trackerProximity = false } = options
  const trackers = [options.tracker ?? []].flat()
  const given =
    trackerObject === undefined ? undefined : await checkTrackerCode(trackerObject, wallMs)
  const code = await readFile(new URL('./swarm/swarm.aso.js', import.meta.url), 'utf8')
  const counts = new BittorrentCounts(
    options.onFault && guarded(options.onFault),
    steadyMs,
    onNotice
  )
  const { now, stop: stopClock } = networkClock(node)
  const proxyWarnings = new ProxyWarnings(onNotice)
  const load = new GatewayLoad(options.meter, counts)
  const ledger = new Ledger(node, now, counts)
  const table = new SwarmTable(ledger)
  const dhtTable = new SwarmTable(ledger, 'dht')
  const feed = new Feed(ledger, node.ordered)
  const traffic = new Traffic(ledger, feed)
  let mainline: Mainline | undefined
  let gatewayList: { stop(): Promise<void> } | undefined
  let tracker: Tracker | undefined
  let relay: Relay | undefined
  const items = new HalleyItems(node, load)
  const enforcement = new Enforcement(async () => {
    tracker?.recheck()
    await stores.endRefused()
  })
  const policy: Policy = new Policy(node, {
    ...{ now, counts, folder, recentKeys: new RecentKeys(ledger) },
    onChange: () => enforcement.begin(),
    onKeysChange: () => keyEnforcement.begin()
  })
  const keyEnforcement: Enforcement = new Enforcement(endedKeysPass(policy, table))
  const stores: Stores = new Stores({
    node,
    policy,
    table,
    dhtTable,
    trackerProximity,
    code,
    given,
    load,
    counts,
    now,
    onNotice
  })
  let publishing: Promise<void> | undefined
  /**
   * Why the last attempt to publish the feed failed. An outage is reported once, and again if its
   * cause changes.
   */
  let feedFailure: string | undefined
  const feedFailed = ({ message, code = message }: Error & { code?: string }) => {
    counts.add('feedFailures')
    if (code !== feedFailure)
      onNotice(`new entries wait to be added to the trackers’ feed: ${message}`)
    feedFailure = code
  }
  const publish = () => {
    if (feed.hasUnpublished)
      publishing ??= feed
        .publish()
        .then(() => {
          feedFailure = undefined
        }, feedFailed)
        .finally(() => {
          publishing = undefined
        })
  }
  const timers = [
    stopClock,
    every(PUBLISH_MS, publish),
    every(EXPIRED_KEYS_MS, () => keyEnforcement.begin())
  ]
  const stopping = new AbortController()
  const stop = async () => {
    stopping.abort()
    await Promise.all([
      gatewayList?.stop(),
      mainline?.stop(),
      tracker?.stop(),
      relay?.stop(),
      policy.stop(),
      enforcement.stop(),
      keyEnforcement.stop()
    ])
    for (const stopTimer of timers) stopTimer()
    // The feed's entries are durable in the ledger, so a stop waits only briefly for them to be
    // published.
    await Promise.race([publishing, setTimeout(PUBLISHING_MS, undefined, { ref: false })])
    await Promise.all([ledger.stop(), stores.stop()])
  }
  try {
    if (policy.isFirstStart && trackerObject === undefined && trackers.length > 0) {
      const parts = {
        from: new SwarmKeeper(node, { code, counts }),
        to: table,
        rules: policy,
        signal: stopping.signal
      }
      await Promise.race([
        copyEarlierSwarms(node, parts).catch(counts.fault),
        setTimeout(COPYING_MS, undefined, { ref: false })
      ])
    }
    if (listen.length > 0) {
      mainline = await startMainline({
        swarms: dhtSwarms(policy, () => stores.dht, counts.history),
        items,
        listen,
        bootstrap,
        load,
        transport: load.udp(),
        rates,
        counts,
        proximity: options.proximity
          ? { now, secret: () => policy.secrets[0] as string }
          : undefined,
        folder
      })
      gatewayList = joinGatewayList(node, mainline, {
        now,
        counts,
        multiaddrs: () => node.addresses()
      })
    }
    if (trackers.length > 0)
      tracker = await startTracker({
        swarms: () => stores.trackers,
        shared: { table, ledger },
        rules: policy,
        secrets: () => policy.secrets,
        traffic,
        listen: trackers,
        proxies,
        proxyWarnings,
        load,
        rates,
        counts
      })
    if (options.pkarr !== undefined) {
      const copies = node.status().quorum.w
      relay = await startRelay({ items, listen: options.pkarr, proxies, copies, counts })
    }
  } catch (error) {
    await stop()
    throw error
  }
  let stopped: Promise<void> | undefined
  return {
    mainline: mainline?.addresses ?? [],
    admin: new TrackerAdmin({
      ...{ policy, ledger, table, traffic, feed, proxyWarnings, now },
      inspector: new Inspector(node, policy, () => stores.sources),
      history: counts.history,
      enforced: () => enforcement.done().then(() => keyEnforcement.done()),
      endObjects: (infoHash) => Promise.all(stores.keepers.map((keeper) => keeper.end(infoHash)))
    }),
    metrics: metricsOf(counts, () => ({
      get swarms() {
        return stores.keepers.reduce((sum, { remembered }) => sum + remembered.swarms, 0)
      },
      get peers() {
        return stores.keepers.reduce((sum, { peersOfCached }) => sum + peersOfCached, 0)
      },
      mainlineNodes: mainline?.nodes() ?? 0,
      otherGateways: mainline?.otherGateways() ?? 0,
      networkSwarms: table.index.totals.swarms,
      networkSeeds: table.index.totals.seeds,
      networkLeechers: table.index.totals.leechers,
      trackerSockets: tracker?.sockets ?? 0
    })),
    ...defined({ tracker: tracker?.address, pkarr: relay?.address }),
    trackers: tracker?.addresses ?? [],
    stop: () => {
      stopped ??= stop()
      return stopped
    }
  }
}

/**
 * The wall clock, corrected if it is far off from those of the other nodes. Otherwise the others
 * would expire this gateway's peers.
 */
function networkClock(node: HalleyNode): { now(): number; stop(): void } {
  let aheadMs = node.status().clockAheadMs ?? 0
  const stop = every(CLOCK_MS, () => {
    aheadMs = node.status().clockAheadMs ?? 0
  })
  return { now: () => Math.round(wallMs() - aheadMs), stop }
}

const CLOCK_MS = 5_000
/** The interval at which new entries are added to the feed if nobody reads it. */
const PUBLISH_MS = 10_000
/** How long a stop waits for entries that are being added to the feed. */
const PUBLISHING_MS = 3_000
/** The interval at which the peers of expired keys are removed. */
const EXPIRED_KEYS_MS = 30_000
/**
 * How long a first start waits for `copyEarlierSwarms`, which then continues while clients are
 * served.
 */
const COPYING_MS = 3_000
