// The HTTP tracker (BEP 3, 7, 23, 24, 31, 48). It answers announcements and scrapes (url.ts) in
// bencode. Errors are answered with status 200 and a failure reason, as BEP 3 requires. It hands
// WebSockets to web-tracker.ts.
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import {
  COMPACT_BYTES,
  canonicalIp,
  compactList,
  type Encodable,
  type Endpoint,
  encode,
  type Family,
  familyOf,
  ipBytes,
  otherFamily,
  readCompactList
} from '@halley/mainline'
import { clientName } from '../dual-stack.ts'
import { isRefusal, refused } from '../errors.ts'
import { createHttpServer, releaseConnection } from '../http.ts'
import type { GatewayLoad } from '../load/gateway-load.ts'
import { type Intake, UNWATCHED } from '../load/intake.ts'
import { filesOf, isTransient, type TrackerCore } from './core.ts'
import type { FullScrape } from './full-scrape.ts'
import { type HttpAnnouncement, parseAnnounce, parseScrape } from './http-query.ts'
import { FULL_SCRAPE_COST, MIN_SECONDS } from './limits.ts'
import type { Proxies } from './proxies.ts'
import { parseUrl, type TrackerUrl } from './url.ts'
import type { Visitor, WebTracker } from './web-tracker.ts'

export interface HttpOptions {
  readonly proxies: Proxies
  /** How many connections may be open. */
  readonly connections?: number | undefined
  readonly fullScrape?: FullScrape | undefined
  readonly load?: GatewayLoad | undefined
  readonly web?: WebTracker | undefined
}

const NONE = Buffer.alloc(0)
const USAGE = encode({ 'failure reason': 'GET /announce and /scrape' })

/** Creates the server, which does not listen yet. */
export function httpTracker(core: TrackerCore, options: HttpOptions): Server {
  const { proxies, connections, fullScrape, web } = options
  const serve = async (response: ServerResponse, url: TrackerUrl): Promise<Buffer> => {
    const request = response.req
    const ip = proxies.clientOf(request)
    if (url.action === 'announce') return encode(await announce(core, proxies, ip, url))
    const hashes = parseScrape(url.query)
    if (hashes.length > 0) {
      const files = filesOf(hashes, await core.scrape(ip, hashes, url.passkey))
      return encode({ files, flags: { min_request_interval: MIN_SECONDS } })
    }
    await core.rules.loading(url.passkey)
    if (fullScrape === undefined || !core.rules.settings.fullScrape)
      throw refused('info_hash is missing: this tracker does not list all swarms')
    // This charges the rate limits, and frees the request's place at once, because all clients
    // share the one answer that is built.
    core.enter(ip, FULL_SCRAPE_COST)()
    core.check(url.passkey)
    const { plain, gzipped } = await fullScrape.answer()
    // The client accepts gzip if it names it, unless that has the weight `q=0`.
    if (!/\bgzip\b(?!\s*;\s*q=0(?:\.0*)?(?:,|$))/i.test(request.headers['accept-encoding'] ?? ''))
      return plain
    response.setHeader('content-encoding', 'gzip')
    return gzipped
  }
  const server = createHttpServer(
    { counts: core.counts, busy: 'trackerBusy', connections },
    (request, response) => {
      request.resume()
      const { method, socket } = request
      const url = parseUrl(request.url ?? '')
      if (method !== 'GET') return respond(response, 405, USAGE)
      if (url.action === undefined) return respond(response, 404, USAGE)
      if (socket.remoteAddress === undefined) return void response.destroy()
      Promise.resolve(intake.run([], () => serve(response, url)))
        .catch((error: unknown) => encode(failureOf(core, error)))
        .then((body) => respond(response, 200, body))
        .catch((error: unknown) => {
          core.counts.fault(error)
          response.destroy()
        })
    }
  )
  const intake: Intake = options.load?.watch(server) ?? UNWATCHED
  server.on('upgrade', (request, socket, head) => {
    // WebSockets stay open, so web-tracker.ts limits them separately, by the client's address even
    // behind a proxy.
    releaseConnection(socket)
    if (web === undefined || request.socket.remoteAddress === undefined)
      return void socket.destroy()
    try {
      web.upgrade(request, socket, head, visitorOf(proxies, request))
    } catch (error) {
      // This only counts the error. The client is told no reason.
      core.reasonOf(error)
      socket.destroy()
    }
  })
  return server
}

/**
 * Identifies the client of a WebSocket. If it is refused, the handshake still succeeds, and its
 * messages get the refusal. A web page cannot see why a handshake has failed.
 */
function visitorOf(proxies: Proxies, request: IncomingMessage): Visitor {
  const { passkey } = parseUrl(request.url ?? '')
  try {
    return { ip: proxies.clientOf(request), passkey }
  } catch (refusal) {
    if (!isRefusal(refusal)) throw refusal
    return { ip: canonicalIp(request.socket.remoteAddress as string), passkey, refusal }
  }
}

async function announce(
  core: TrackerCore,
  proxies: Proxies,
  ip: string,
  { query, passkey }: TrackerUrl
): Promise<Encodable> {
  const announcement = parseAnnounce(query)
  const family = familyOf(ip)
  const usable = (peers: Buffer): Buffer => usableOf(core, peers, otherFamily(family), announcement)
  const offer = await core.announce(
    { ip, port: announcement.port },
    { ...announcement, passkey, protocol: 'http', usableOf: usable }
  )
  const { counts, otherPeers = NONE } = offer
  // The other version's peers are filtered again, because those that a tracker object chooses have
  // not passed `usableOf`.
  const others = usable(otherPeers)
  const lists = family === 4 ? { 4: offer.peers, 6: others } : { 4: others, 6: offer.peers }
  const compact = {
    peers: lists[4],
    ...((family === 6 || lists[6].length > 0) && { peers6: lists[6] })
  }
  return {
    'warning message': proxies.suspect(ip, () => countAt(ip, offer.peers)),
    ...intervals(core, core.intervalOf(offer)),
    complete: counts.seeds,
    incomplete: counts.leechers,
    downloaded: counts.completed,
    // BEP 24.
    'external ip': ipBytes(ip),
    ...(peerList(core, lists, announcement) ?? compact)
  }
}

/** How many of these compact peers have this address. */
function countAt(ip: string, peers: Buffer): number {
  const address = ipBytes(ip).toString('latin1')
  const all = peers.toString('latin1')
  let count = 0
  for (let at = 0; at < all.length; at += COMPACT_BYTES[familyOf(ip)])
    if (all.startsWith(address, at)) count++
  return count
}

/**
 * Filters the peers of the client's other IP version. It drops the client itself. If the client
 * wants a list with peer ids, it also drops peers without a known id, which would force the compact
 * form (`peerList`).
 */
function usableOf(
  core: TrackerCore,
  peers: Buffer,
  family: Family,
  client: HttpAnnouncement
): Buffer {
  if (peers.length === 0) return peers
  const name = clientName(client.peerId, client.port)
  const needsIds = !client.compact && client.ids
  const isUsable = (peer: Endpoint) => {
    const peerId = core.swarms.peerIdOf(client.infoHash, peer)
    return peerId === undefined ? !needsIds : clientName(peerId, peer.port) !== name
  }
  return compactList(readCompactList(peers, family).filter(isUsable), family)
}

/**
 * The peers as a list, if the client prefers that to the compact form. The list needs the id of
 * each peer (BEP 3), which one from the DHT lacks. If one is missing, the result is undefined, and
 * the compact form is sent, as BEP 23 allows.
 */
function peerList(
  core: TrackerCore,
  lists: Record<Family, Buffer>,
  { infoHash, compact, ids }: HttpAnnouncement
): { peers: Encodable } | undefined {
  if (compact) return undefined
  const peers = [...readCompactList(lists[4], 4), ...readCompactList(lists[6], 6)].map((peer) => ({
    ...peer,
    'peer id': ids ? core.swarms.peerIdOf(infoHash, peer) : undefined
  }))
  return ids && peers.some((peer) => peer['peer id'] === undefined) ? undefined : { peers }
}

/**
 * The answer for an error. It has an `interval` too, because libtorrent ignores `retry in` (BEP 31,
 * in minutes). libtorrent waits for the `interval` even of a failure, and for 30 minutes if there
 * is none.
 */
function failureOf(core: TrackerCore, error: unknown): Encodable {
  return {
    'failure reason': core.reasonOf(error),
    ...intervals(core, core.retrySecondsOf(error)),
    ...(isTransient(error) && { 'retry in': '1' })
  }
}

/**
 * The intervals of an answer. `min interval` is varied at random too, because aria2 returns after
 * that time.
 */
function intervals(core: TrackerCore, interval: number) {
  return { interval, 'min interval': Math.min(interval, core.vary(MIN_SECONDS)) }
}

function respond(response: ServerResponse, status: number, body: Buffer): void {
  response.writeHead(status, { 'content-type': 'text/plain', 'content-length': body.length })
  response.end(body)
}
