// The HTTP tracker (BEP 3, 7, 23, 24, 31, 48). It answers GET /announce and GET /scrape in bencode. Errors are answered with status 200 and
// a failure reason, as BEP 3 requires.
import { createServer, type Server, type ServerResponse } from 'node:http'
import { Shares } from '@halley/network'
import { canonicalIp, compactOf, familyOf, holderOf, ipBytes } from '../addresses.ts'
import { type Encodable, encode } from '../bencode.ts'
import { BittorrentError } from '../errors.ts'
import type { AnnounceResponse, TrackerCore } from './core.ts'
import { type HttpAnnouncement, parseAnnounce, parseScrape } from './http-query.ts'
import {
  CHECK_MS,
  HEADER_BYTES,
  HEADERS_MS,
  IDLE_MS,
  INTERVAL_SECONDS,
  MAX_CONNECTIONS,
  MIN_SECONDS,
  REQUEST_MS,
  STALLED_MS
} from './limits.ts'
import type { Proxies } from './proxies.ts'

/** Creates the server, which does not listen yet. @param connections how many may be open */
export function httpTracker(core: TrackerCore, proxies: Proxies, connections = MAX_CONNECTIONS): Server {
  const server = createServer(
    {
      maxHeaderSize: HEADER_BYTES,
      headersTimeout: HEADERS_MS,
      requestTimeout: REQUEST_MS,
      connectionsCheckingInterval: CHECK_MS,
      keepAliveTimeout: IDLE_MS
    },
    (request, response) => {
      request.resume()
      const { method, url = '', socket, headers } = request
      const mark = url.indexOf('?')
      const path = mark < 0 ? url : url.slice(0, mark)
      const query = mark < 0 ? '' : url.slice(mark + 1)
      if (method !== 'GET' || (path !== '/announce' && path !== '/scrape')) {
        respond(
          response,
          method === 'GET' ? 404 : 405,
          encode({ 'failure reason': 'GET /announce and /scrape' })
        )
        return
      }
      if (socket.remoteAddress === undefined) return void response.destroy()
      const requester = canonicalIp(socket.remoteAddress)
      const answer = async () => {
        const ip = proxies.clientOf(requester, [headers['x-forwarded-for'] ?? []].flat().join(','))
        return path === '/announce' ? announce(core, ip, query) : scrape(core, ip, query)
      }
      answer()
        .catch((error: unknown) => failureOf(core, error))
        .then((fields) => respond(response, 200, encode(fields)))
        .catch((error: unknown) => {
          core.counts.fault(error)
          response.destroy()
        })
    }
  )
  server.timeout = STALLED_MS
  const open = new Shares(connections)
  server.on('connection', (socket) => {
    const { remoteAddress: ip } = socket
    const release = ip === undefined ? undefined : open.tryTake([holderOf(canonicalIp(ip))])
    if (release !== undefined) return void socket.once('close', release)
    if (ip !== undefined) core.counts.add('trackerBusy')
    socket.destroy()
  })
  // A connection could not be accepted, as when the process has no file descriptors left. Without a listener that would end the process.
  server.once('listening', () => server.on('error', core.counts.fault))
  return server
}

type ResponseBody = Readonly<Record<string, Encodable>>

async function announce(core: TrackerCore, ip: string, query: string): Promise<ResponseBody> {
  const announcement = parseAnnounce(query)
  const result = await core.announce({ ip, port: announcement.port }, announcement)
  const { seeds, leechers, completed } = result.counts
  return {
    interval: INTERVAL_SECONDS,
    'min interval': MIN_SECONDS,
    complete: seeds,
    incomplete: leechers,
    downloaded: completed,
    // BEP 24.
    'external ip': ipBytes(ip),
    ...(peerList(core, result, announcement) ?? compactPeers(result, ip))
  }
}

/**
 * The peers as a list, if the client prefers that to the compact form. The list needs the id of each peer (BEP 3), but this tracker knows
 * only the ids of peers that announced themselves here. If one is missing, the result is undefined, and the compact form is sent, as BEP 23
 * allows.
 */
function peerList(
  core: TrackerCore,
  { peers }: AnnounceResponse,
  { infoHash, compact, ids }: HttpAnnouncement
): ResponseBody | undefined {
  if (compact) return undefined
  if (!ids) return { peers: peers.map(({ ip, port }) => ({ ip, port })) }
  const list = peers.flatMap((peer) => {
    const id = core.peerIdOf(infoHash, peer)
    return id === undefined ? [] : { 'peer id': id, ip: peer.ip, port: peer.port }
  })
  return list.length === peers.length ? { peers: list } : undefined
}

/** The peers in compact form. They are all of the family that the client used for its request. */
function compactPeers({ peers }: AnnounceResponse, ip: string): ResponseBody {
  const all = Buffer.concat(peers.map((peer) => compactOf(peer)))
  return familyOf(ip) === 4 ? { peers: all } : { peers: Buffer.alloc(0), peers6: all }
}

async function scrape(core: TrackerCore, ip: string, query: string): Promise<ResponseBody> {
  const hashes = parseScrape(query)
  const all = await core.scrape(ip, hashes)
  const files = all.map(({ seeds, leechers, completed }, at) => [
    Buffer.from(hashes[at]!).toString('latin1'),
    { complete: seeds, downloaded: completed, incomplete: leechers }
  ])
  return { files: Object.fromEntries(files), flags: { min_request_interval: MIN_SECONDS } }
}

function failureOf(core: TrackerCore, error: unknown): ResponseBody {
  const isTransient = error instanceof BittorrentError && /^SWARM_(BUSY|UNREACHABLE)$/.test(error.code)
  // `retry in` is in minutes (BEP 31).
  return { 'failure reason': core.reasonOf(error), ...(isTransient ? { 'retry in': '1' } : {}) }
}

function respond(response: ServerResponse, status: number, body: Buffer): void {
  response.writeHead(status, { 'content-type': 'text/plain', 'content-length': body.length })
  response.end(body)
}
