// Starts the trackers. Each address has two: HTTP on its TCP port, and the UDP protocol of BEP 15 on the UDP port with the same number.
import { randomBytes } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { steadyMs } from '@halley/clock'
import { canonicalIp, type Endpoint, familyOf, parseEndpoint, showEndpoint } from '../addresses.ts'
import type { BittorrentCounts } from '../counts.ts'
import { BittorrentError } from '../errors.ts'
import { privatePeers } from '../private-peers.ts'
import type { RateOptions } from '../rates.ts'
import { listenUdp, type UdpSocket } from '../udp.ts'
import { ConnectionIds } from './connection-ids.ts'
import { type CountedSwarms, TrackerCore } from './core.ts'
import { httpTracker } from './http-tracker.ts'
import { GRACE_MS } from './limits.ts'
import { Proxies } from './proxies.ts'
import { UdpTracker } from './udp-tracker.ts'

export interface TrackerOptions {
  readonly swarms: CountedSwarms
  /**
   * HOST:PORT, one or several. Port 0 takes a port that is free for both protocols. `[::]` also serves IPv4, if the system allows it and no
   * IPv4 address with the same port is listed.
   */
  readonly listen: string | readonly string[]
  /** Addresses, or ranges such as 10.0.0.0/8, of proxies whose `X-Forwarded-For` is trusted. Default: none. */
  readonly proxies?: readonly string[]
  /** Accepted announcements and scraped swarms per second. Default: see limits.ts. */
  readonly rates?: RateOptions
  /** Counters to increase. Default: none. */
  readonly counts?: BittorrentCounts
}

export interface Tracker {
  /** HOST:PORT of the first tracker, with the real port. */
  readonly address: string
  /** HOST:PORT of all trackers. */
  readonly addresses: readonly string[]
  /** Takes no more requests, and gives open ones 5 s to finish. Idempotent. */
  stop(): Promise<void>
}

/** @throws BittorrentError ADDRESS_INVALID, PORT_IN_USE, LISTEN_FAILED */
export async function startTracker(options: TrackerOptions): Promise<Tracker> {
  const { swarms, listen, proxies = [], rates, counts } = options
  const trustedProxies = new Proxies(proxies)
  const endpoints = await Promise.all([...new Set([listen].flat())].map(resolveEndpoint))
  if (endpoints.length === 0)
    throw new BittorrentError('ADDRESS_INVALID', 'a tracker needs an address', { address: '' })
  const core = new TrackerCore(swarms, privatePeers(endpoints, steadyMs), steadyMs, counts, rates)
  const tracker = new UdpTracker(core, new ConnectionIds(randomBytes(16)))
  const opened: Listening[] = []
  let stopped: Promise<void> | undefined
  const stop = () => {
    stopped ??= Promise.all(opened.map((one) => one.stop())).then(() => {})
    return stopped
  }
  try {
    for (const endpoint of endpoints) {
      const isTaken = endpoints.some(
        ({ ip, port }) => familyOf(ip) === 4 && port === endpoint.port && port !== 0
      )
      const isDualStack = endpoint.ip === '::' && !isTaken
      opened.push(await listenBoth(httpTracker(core, trustedProxies), tracker, endpoint, isDualStack))
    }
  } catch (error) {
    await stop()
    throw error
  }
  const addresses = opened.map(({ at }) => showEndpoint(at))
  return { address: addresses[0] as string, addresses, stop }
}

/** One address with both trackers. */
interface Listening {
  readonly at: Endpoint
  stop(): Promise<void>
}

/**
 * Opens the TCP and the UDP port. With port 0 the system chooses one that is free for TCP, but it may be in use for UDP. So several are
 * tried.
 * @param isDualStack whether an IPv6 address also serves IPv4
 */
async function listenBoth(
  server: Server,
  tracker: UdpTracker,
  { ip, port }: Endpoint,
  isDualStack: boolean
): Promise<Listening> {
  for (let tries = 1; ; tries++) {
    const at = { ip, port: await listenHttp(server, { ip, port }, isDualStack) }
    try {
      const socket = await listenTracker(tracker, at, isDualStack)
      return { at, stop: () => stopBoth(server, socket) }
    } catch (error) {
      await new Promise((resolve) => server.close(resolve))
      const isTaken = error instanceof BittorrentError && error.code === 'PORT_IN_USE'
      if (port !== 0 || !isTaken || tries === PORT_TRIES) throw error
    }
  }
}

async function stopBoth(server: Server, socket: UdpSocket): Promise<void> {
  const grace = setTimeout(() => server.closeAllConnections(), GRACE_MS)
  await Promise.all([new Promise((resolve) => server.close(resolve)), socket.close()])
  clearTimeout(grace)
}

const PORT_TRIES = 5

async function listenTracker(tracker: UdpTracker, at: Endpoint, isDualStack: boolean): Promise<UdpSocket> {
  const received = async (
    packet: Buffer,
    { address, port }: { readonly address: string; readonly port: number }
  ) => {
    // An IPv6 socket shows an IPv4 client as `::ffff:192.0.2.1`, and needs that form to answer. Everything else uses the IPv4 address.
    const answer = await tracker.receive(packet, { ip: canonicalIp(address), port }, steadyMs())
    if (answer !== undefined) socket.send(answer, { ip: address, port })
  }
  const socket = await listenUdp(at, received, tracker.counts.fault, isDualStack)
  return socket
}

function listenHttp(server: Server, { ip, port }: Endpoint, isDualStack: boolean): Promise<number> {
  return new Promise((resolve, reject) => {
    const failed = (error: NodeJS.ErrnoException) => {
      const address = showEndpoint({ ip, port })
      if (error.code === 'EADDRINUSE')
        reject(new BittorrentError('PORT_IN_USE', `another process listens on ${address}`, { address }))
      else
        reject(
          new BittorrentError(
            'LISTEN_FAILED',
            `cannot listen on ${address}: ${error.message}`,
            { address },
            error
          )
        )
    }
    server.once('error', failed)
    server.listen({ host: ip, port, ipv6Only: ip.includes(':') && !isDualStack }, () => {
      server.off('error', failed)
      resolve((server.address() as AddressInfo).port)
    })
  })
}

async function resolveEndpoint(text: string): Promise<Endpoint> {
  const { host, port } = parseEndpoint(text)
  try {
    return { ip: canonicalIp((await lookup(host)).address), port }
  } catch (error) {
    throw new BittorrentError('ADDRESS_INVALID', `cannot resolve ${host}`, { address: host }, error)
  }
}
