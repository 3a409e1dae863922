// A relay for pkarr, which publishes signed DNS records under public keys (github.com/pubky/pkarr).
// It serves `GET` and `PUT` of a key's packet. Packets are stored as the items that the Mainline
// node serves too, so both kinds of client see the same. It needs no token, because a packet's
// signature says who may write it.

import type { IncomingMessage, ServerResponse } from 'node:http'
import { steadyMs, wallMs } from '@halley/clock'
import { holderOf, showEndpoint } from '@halley/mainline'
import { Shares } from '@halley/membership'
import { HalleyError } from 'halley'
import type { BittorrentCounts } from '../counts.ts'
import { BittorrentError } from '../errors.ts'
import { closeHttp, createHttpServer, listenHttp, resolveEndpoint } from '../http.ts'
import { type Items, targetOf } from '../items/item.ts'
import { OVERLOADED } from '../load/backlog.ts'
import { GETS, ITEMS_IN_FLIGHT, PUTS } from '../mainline/limits.ts'
import { RateLimit } from '../rates.ts'
import { Proxies } from '../tracker/proxies.ts'
import { itemOf, PAYLOAD_BYTES, packetOf, parsePublicKey, seqOf } from './packet.ts'

export interface RelayOptions {
  readonly items: Items
  /** HOST:PORT. */
  readonly listen: string
  /** Addresses, or ranges of them, whose `X-Forwarded-For` is trusted. */
  readonly proxies: readonly string[]
  /** The copies that an acknowledged put has. */
  readonly copies: number
  readonly counts: BittorrentCounts
}

export interface Relay {
  /** HOST:PORT, with the real port. */
  readonly address: string
  /** Takes no more requests, and gives open ones 5 s to finish. */
  stop(): Promise<void>
}

interface Reply {
  readonly status: number
  readonly headers?: Readonly<Record<string, string>>
  /** A packet, or why there is none. */
  readonly body?: Buffer | string
}

const CORS = {
  'access-control-allow-origin': '*',
  'access-control-allow-methods': 'GET, PUT, OPTIONS',
  'access-control-allow-headers': '*',
  'access-control-expose-headers':
    'Pkarr-Dht-Stored-Nodes, Pkarr-Invalid-Signed-Packet-Seq, Memento-Datetime'
}

/** The longest time that a cache may keep a packet, in seconds: as long as an item lives. */
const MAX_AGE = 7_200

/** The end of the year 9999, in milliseconds. An HTTP date cannot be later. */
const LAST_DATE = 253_402_300_799_000

const TOO_OFTEN: Reply = { status: 429, headers: { 'retry-after': '1' }, body: 'too many requests' }

/** @throws MainlineError ADDRESS_INVALID; BittorrentError PORT_IN_USE, LISTEN_FAILED */
export async function startRelay(options: RelayOptions): Promise<Relay> {
  const { counts } = options
  const proxies = new Proxies(options.proxies)
  const gets = new RateLimit(GETS)
  const puts = new RateLimit(PUTS)
  const inFlight = new Shares(ITEMS_IN_FLIGHT)
  const answer = async (request: IncomingMessage): Promise<Reply> => {
    const { method, url = '' } = request
    if (method === 'OPTIONS') return { status: 204 }
    if (method !== 'GET' && method !== 'HEAD' && method !== 'PUT')
      return { status: 405, headers: { allow: 'GET, HEAD, PUT, OPTIONS' } }
    const k = parsePublicKey(url.slice(1).split('?')[0] as string)
    if (k === undefined) return { status: 400, body: 'the path is a public key in z-base-32' }
    const ip = proxies.senderOf(request)
    const reachedLimit = (method === 'PUT' ? puts : gets).take(ip, steadyMs())
    if (reachedLimit !== undefined) {
      counts.limited('requests to the pkarr relay', reachedLimit, ip)
      return TOO_OFTEN
    }
    const release = inFlight.tryTake([holderOf(ip)])
    if (release === undefined) {
      counts.full('requests to the pkarr relay')
      return TOO_OFTEN
    }
    return (method === 'PUT' ? put : get)(options, k, request).finally(release)
  }
  const respond = (response: ServerResponse, { status, headers, body }: Reply): void => {
    if (status >= 400 && status !== 404)
      counts.add(status === 429 || status >= 500 ? 'pkarrBusy' : 'pkarrRefused')
    const type = typeof body === 'string' ? { 'content-type': 'text/plain' } : {}
    // The rest of a body that was refused is not read.
    const closing =
      response.req.complete || response.req.method !== 'PUT' ? {} : { connection: 'close' }
    response.writeHead(status, { ...CORS, ...type, ...closing, ...headers }).end(body)
  }
  const server = createHttpServer({ counts, busy: 'pkarrBusy' }, (request, response) =>
    answer(request).then(
      (reply) => respond(response, reply),
      (error: unknown) => {
        if (!request.socket.destroyed) respond(response, failureOf(error, counts))
      }
    )
  )
  const endpoint = await resolveEndpoint(options.listen)
  const port = await listenHttp(server, endpoint, true)
  return { address: showEndpoint({ ...endpoint, port }), stop: () => closeHttp(server) }
}

async function get(
  { items, counts }: RelayOptions,
  k: Buffer,
  { headers }: IncomingMessage
): Promise<Reply> {
  // The target of a mutable item depends only on `k`, so any `v` will do.
  const item = await items.get(targetOf({ k, v: k }))
  const packet = item && packetOf(item)
  counts.add('pkarrGets')
  if (item === undefined) return { status: 404, body: 'there is no packet' }
  if (packet === undefined) {
    const invalid = { 'pkarr-invalid-signed-packet-seq': String(item.seq) }
    return { status: 404, headers: invalid, body: 'the item of this key is not a signed packet' }
  }
  const caching = {
    'cache-control': `public, max-age=${Math.min(packet.ttl, MAX_AGE)}`,
    'last-modified': httpDate(Number(packet.timestamp / 1_000n)),
    'memento-datetime': httpDate(item.heardAt ?? wallMs())
  }
  // The timestamp is not rounded to a second, as in pkarr's own relay. The client may have an
  // earlier packet of the same second.
  if (packet.timestamp <= 1_000 * Date.parse(headers['if-modified-since'] ?? ''))
    return { status: 304, headers: caching }
  return {
    status: 200,
    headers: { ...caching, 'content-type': 'application/pkarr.org/relays#payload' },
    body: packet.payload
  }
}

async function put(options: RelayOptions, k: Buffer, request: IncomingMessage): Promise<Reply> {
  const { items, copies, counts } = options
  const payload = await bodyOf(request)
  if (payload === undefined)
    return { status: 413, body: `a signed packet has at most ${PAYLOAD_BYTES} bytes` }
  // The specification has dropped If-Match, but some clients still send it, and rely on it.
  const match = request.headers['if-match']?.replace(/^"(.*)"$/, '$1')
  if (match !== undefined && !/^\d{1,20}$/.test(match))
    return { status: 400, body: 'If-Match is a timestamp in microseconds' }
  const item = itemOf(k, payload)
  if (typeof item === 'string') return { status: 400, body: item }
  const cas = match === undefined ? undefined : seqOf(BigInt(match))
  const result = await items.put(targetOf(item), item, cas)
  if (result === 'sequenceOld')
    return { status: 409, body: 'the timestamp has to be later than that of the stored packet' }
  if (result === 'casMismatch')
    return { status: 412, body: 'the stored packet has another timestamp than If-Match' }
  if (result === 'refused')
    return { status: 500, body: 'another object has taken the key of this item' }
  counts.add('pkarrPuts')
  return { status: 204, headers: { 'pkarr-dht-stored-nodes': String(copies) } }
}

function failureOf(error: unknown, counts: BittorrentCounts): Reply {
  if (error === OVERLOADED) return TOO_OFTEN
  if (error instanceof BittorrentError) return { status: 400, body: error.message }
  if (error instanceof HalleyError) return { status: 500, body: error.message }
  counts.fault(error)
  return { status: 500, body: 'internal error' }
}

function httpDate(ms: number): string {
  return new Date(Math.min(ms, LAST_DATE)).toUTCString()
}

/** Reads the request's body. Resolves to undefined as soon as the body is too large. */
async function bodyOf(request: IncomingMessage): Promise<Buffer | undefined> {
  let body = Buffer.alloc(0)
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    if (body.length + chunk.length > PAYLOAD_BYTES) return undefined
    body = Buffer.concat([body, chunk])
  }
  return body
}
