// Parses the messages that WebTorrent clients send over their WebSocket. They are JSON, in which an
// info-hash or a peer id is a string of 20 characters, one for each byte.
import { isPlainObject } from '@halley/model'
import { refused } from '../errors.ts'
import { EVENTS } from '../swarms.ts'
import type { AnnounceRequest } from './core.ts'
import { parseHash } from './http-query.ts'
import { MAX_OFFERS, MAX_SCRAPES, SIGNAL_BYTES } from './limits.ts'

export type Json = Readonly<Record<string, unknown>>

/** One side's description of a WebRTC connection. */
export interface Signal {
  readonly offerId: string
  readonly sdp: string
}

export type WebRequest =
  | { readonly type: 'scrape'; readonly hashes: readonly Buffer[] }
  | ({ readonly type: 'announce'; readonly offers: readonly Signal[] } & AnnounceRequest & Sender)
  | ({ readonly type: 'answer'; readonly to: Buffer; readonly answer: Signal } & Sender)

interface Sender {
  readonly infoHash: Buffer
  readonly peerId: Buffer
}

/** @throws BittorrentError TRACKER_REFUSED */
export function parseJson(text: string): Json {
  try {
    const json: unknown = JSON.parse(text)
    if (isPlainObject(json)) return json as Json
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
  }
  throw refused('the message is not a JSON object')
}

/** @throws BittorrentError TRACKER_REFUSED */
export function parseRequest(json: Json): WebRequest {
  if (json.action === 'scrape') {
    const hashes = [json.info_hash ?? []].flat()
    if (hashes.length === 0 || hashes.length > MAX_SCRAPES)
      throw refused(`a scrape names 1 to ${MAX_SCRAPES} swarms`)
    return { type: 'scrape', hashes: hashes.map((hash) => parseHash(hash, 'info_hash')) }
  }
  if (json.action !== 'announce') throw refused('action is neither announce nor scrape')
  const sender = {
    infoHash: parseHash(json.info_hash, 'info_hash'),
    peerId: parseHash(json.peer_id, 'peer_id')
  }
  if (json.answer !== undefined && json.answer !== null) {
    const to = parseHash(json.to_peer_id, 'to_peer_id')
    return { type: 'answer', ...sender, to, answer: parseSignal(json, 'answer') }
  }
  const offers = json.offers ?? []
  if (!Array.isArray(offers)) throw refused('offers is not a list')
  // A client that has only a magnet link has Infinity left, which JSON writes as null.
  const { left, uploaded, downloaded } = json
  return {
    type: 'announce',
    ...sender,
    event: EVENTS.find((event) => event === json.event),
    isSeed: left === undefined ? undefined : left === 0,
    uploaded: typeof uploaded === 'number' ? uploaded : undefined,
    downloaded: typeof downloaded === 'number' ? downloaded : undefined,
    offers: offers.slice(0, MAX_OFFERS).map((offer) => parseSignal(offer, 'offer'))
  }
}

function parseSignal(json: unknown, name: 'offer' | 'answer'): Signal {
  const { offer_id: offerId, [name]: description } = { ...(json as Json) }
  const sdp = isPlainObject(description) ? (description as Json).sdp : undefined
  if (typeof offerId !== 'string' || typeof sdp !== 'string')
    throw refused(`an ${name} needs offer_id and sdp`)
  if (Buffer.byteLength(JSON.stringify([offerId, sdp])) > SIGNAL_BYTES)
    throw refused(`an ${name} has at most ${SIGNAL_BYTES} bytes`)
  return { offerId, sdp }
}
