// Starts the trackers. Each address has three: HTTP and WebSockets on its TCP port, and the UDP
// protocol of BEP 15 on the UDP port with the same number.
//
// They only parse requests and format answers, and `TrackerCore` decides for all. The table has all
// swarms in memory, and the ledger replicates it between the gateways. If the core stores its
// swarms in that table, the UDP tracker serves announcements in the ledger's batches.

import { randomBytes } from 'node:crypto'
import type { Server } from 'node:http'
import { steadyMs } from '@halley/clock'
import { type Endpoint, familyOf, invalidAddress, showEndpoint } from '@halley/mainline'
import { BittorrentError } from '../errors.ts'
import { closeHttp, listenHttp, resolveEndpoint } from '../http.ts'
import type { Ledger } from '../ledger/ledger.ts'
import type { GatewayLoad } from '../load/gateway-load.ts'
import { privatePeers } from '../private-peers.ts'
import type { SwarmTable } from '../table/swarm-table.ts'
import type { listenUdp } from '../udp.ts'
import { ConnectionIds } from './connection-ids.ts'
import { type CoreOptions, TrackerCore } from './core.ts'
import { FullScrape } from './full-scrape.ts'
import { httpTracker } from './http-tracker.ts'
import { Proxies } from './proxies.ts'
import type { ProxyWarnings } from './proxy-warnings.ts'
import { UdpTracker } from './udp-tracker.ts'
import { WebTracker } from './web-tracker.ts'

export interface TrackerOptions extends Omit<CoreOptions, 'acceptsLocal' | 'now'> {
  /** For browsers and full scrapes. Default: there are neither. */
  readonly shared?: { readonly table: SwarmTable; readonly ledger: Ledger }
  /** Watches the sockets. Default: nothing does. */
  readonly load?: GatewayLoad
  /** The secrets of connection ids. Default: a random one. */
  readonly secrets?: () => readonly string[]
  /**
   * HOST:PORT, one or several. Port 0 takes a port that is free for both protocols. `[::]` also
   * serves IPv4, if the system allows it and no IPv4 address with the same port is listed.
   */
  readonly listen: string | readonly string[]
  /**
   * Addresses, or ranges such as 10.0.0.0/8, of proxies whose `X-Forwarded-For` is trusted.
   * Default: none.
   */
  readonly proxies?: readonly string[]
  /** Learns of proxies that hide the clients. Default: nothing does. */
  readonly proxyWarnings?: ProxyWarnings
}

export interface Tracker {
  /** HOST:PORT of the first tracker, with the real port. */
  readonly address: string
  /** HOST:PORT of all trackers. */
  readonly addresses: readonly string[]
  /** Open WebSockets. */
  readonly sockets: number
  /** Applies a change of the admitted torrents to what is cached or connected. */
  recheck(): void
  /** Takes no more requests, and gives open ones 5 s to finish. Idempotent. */
  stop(): Promise<void>
}

/** @throws MainlineError ADDRESS_INVALID; BittorrentError PORT_IN_USE, LISTEN_FAILED */
export async function startTracker(options: TrackerOptions): Promise<Tracker> {
  const { listen, proxies = [], shared } = options
  const trustedProxies = new Proxies(proxies, options.proxyWarnings)
  const endpoints = await Promise.all([...new Set([listen].flat())].map(resolveEndpoint))
  if (endpoints.length === 0) throw invalidAddress('', 'a tracker needs an address')
  const core = new TrackerCore({
    ...options,
    acceptsLocal: privatePeers(endpoints, steadyMs),
    now: steadyMs
  })
  const random = [randomBytes(16).toString('base64url')]
  const ids = new ConnectionIds(options.secrets ?? (() => random))
  const sockets = options.load?.udp()
  const udp = new UdpTracker(core, ids, shared?.ledger, sockets?.intake)
  const web = shared && new WebTracker(core, shared.table, shared.ledger)
  const fullScrape = shared && new FullScrape(shared.table, core.rules)
  const opened: Listening[] = []
  let stopped: Promise<void> | undefined
  const stop = () => {
    web?.stop()
    stopped ??= Promise.all(opened.map((one) => one.stop())).then(() => {})
    return stopped
  }
  try {
    for (const endpoint of endpoints) {
      const hasIpv4Listener = endpoints.some(
        ({ ip, port }) => familyOf(ip) === 4 && port === endpoint.port && port !== 0
      )
      const isDualStack = endpoint.ip === '::' && !hasIpv4Listener
      const server = httpTracker(core, {
        proxies: trustedProxies,
        web,
        fullScrape,
        load: options.load
      })
      opened.push(await listenBoth(server, udp, endpoint, isDualStack, sockets?.listen))
    }
  } catch (error) {
    await stop()
    throw error
  }
  const addresses = opened.map(({ at }) => showEndpoint(at))
  return {
    address: addresses[0] as string,
    addresses,
    get sockets() {
      return web?.connections ?? 0
    },
    recheck: () => {
      web?.recheck()
      fullScrape?.forget()
    },
    stop
  }
}

/** One address with both trackers. */
interface Listening {
  readonly at: Endpoint
  stop(): Promise<unknown>
}

/**
 * Opens the TCP and the UDP port. With port 0 the system chooses one that is free for TCP, but it
 * may be in use for UDP. So several are tried.
 * @param isDualStack whether an IPv6 address also serves IPv4
 */
async function listenBoth(
  server: Server,
  tracker: UdpTracker,
  { ip, port }: Endpoint,
  isDualStack: boolean,
  open: typeof listenUdp | undefined
): Promise<Listening> {
  for (let tries = 1; ; tries++) {
    const at = { ip, port: await listenHttp(server, { ip, port }, isDualStack) }
    try {
      const socket = await tracker.listen(at, isDualStack, open)
      return { at, stop: () => Promise.all([closeHttp(server), socket.close()]) }
    } catch (error) {
      await new Promise((resolve) => server.close(resolve))
      const isTaken = error instanceof BittorrentError && error.code === 'PORT_IN_USE'
      if (port !== 0 || !isTaken || tries === PORT_TRIES) throw error
    }
  }
}

const PORT_TRIES = 5
