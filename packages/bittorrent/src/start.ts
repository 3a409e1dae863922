// Starts the BitTorrent gateway of a node: a node of the Mainline DHT and trackers, which both keep their swarms in Halley's network.
// `halley start --bittorrent … --tracker …` starts it after the node, and stops it before.
import { readFile } from 'node:fs/promises'
import type { HalleyNode } from 'halley'
import { BittorrentCounts, type Metric, metricsOf } from './counts.ts'
import { HalleyItems } from './items/halley-items.ts'
import { type Mainline, startMainline } from './mainline/start.ts'
import type { RateOptions } from './rates.ts'
import { SwarmKeeper } from './swarm/keeper.ts'
import { startTracker, type Tracker } from './tracker/start.ts'

export interface BittorrentOptions {
  /** HOST:PORT of the Mainline node, at most one IPv4 and one IPv6 address. Default: none. */
  readonly mainline?: readonly string[]
  /** HOST:PORT of Mainline nodes to join. Default: none. */
  readonly bootstrap?: readonly string[]
  /** HOST:PORT of the trackers, one or several. Each serves HTTP on its TCP port, and the UDP protocol on its UDP port. Default: none. */
  readonly tracker?: string | readonly string[]
  /** Addresses, or ranges of them, of proxies in front of the trackers. Their `X-Forwarded-For` is trusted. Default: none. */
  readonly trackerProxies?: readonly string[]
  /** Code of the object that keeps a swarm, for swarms that are announced for the first time. Default: swarm.aso.js. */
  readonly trackerObject?: string
  /** Accepted announcements per second, for the DHT and the trackers separately. Default: their limits.ts. */
  readonly rates?: RateOptions
  /** Folder in which the ids of the Mainline node are kept for the next start. Default: none, so each start has new ids. */
  readonly folder?: string
  /** Called with an internal error, at most once in ten seconds. It has ended only the request in which it occurred. */
  readonly onFault?: (error: unknown) => void
}

export interface Bittorrent {
  /** HOST:PORT of the Mainline node, with the real ports. */
  readonly mainline: readonly string[]
  /** HOST:PORT of the first tracker. */
  readonly tracker?: string
  /** HOST:PORT of all trackers. */
  readonly trackers: readonly string[]
  /** Counters and gauges for metrics. */
  readonly metrics: readonly Metric[]
  /** Takes no more requests. Resolves when all pending announcements are durable. Idempotent. */
  stop(): Promise<void>
}

/** @throws BittorrentError ADDRESS_INVALID, PORT_IN_USE, LISTEN_FAILED */
export async function startBittorrent(node: HalleyNode, options: BittorrentOptions): Promise<Bittorrent> {
  const { mainline: listen = [], bootstrap = [], trackerObject, rates = {}, folder } = options
  const { tracker: at = [], trackerProxies: proxies = [] } = options
  const kept = folder === undefined ? {} : { folder }
  const code = trackerObject ?? (await readFile(new URL('./swarm/swarm.aso.js', import.meta.url), 'utf8'))
  const counts = new BittorrentCounts(options.onFault)
  const swarms = new SwarmKeeper(node, { code, counts })
  let mainline: Mainline | undefined
  let tracker: Tracker | undefined
  const stop = async () => {
    await Promise.all([mainline?.stop(), tracker?.stop()])
    await swarms.settle()
  }
  try {
    if (listen.length > 0)
      mainline = await startMainline({
        swarms,
        items: new HalleyItems(node),
        listen,
        bootstrap,
        rates,
        counts,
        ...kept
      })
    if ([at].flat().length > 0) tracker = await startTracker({ swarms, listen: at, proxies, rates, counts })
  } catch (error) {
    await stop()
    throw error
  }
  let stopped: Promise<void> | undefined
  return {
    mainline: mainline?.addresses ?? [],
    metrics: metricsOf(counts, {
      swarms: () => swarms.remembered.swarms,
      peers: () => swarms.remembered.peers,
      nodes: () => mainline?.nodes() ?? 0
    }),
    ...(tracker === undefined ? {} : { tracker: tracker.address }),
    trackers: tracker?.addresses ?? [],
    stop: () => {
      stopped ??= stop()
      return stopped
    }
  }
}
