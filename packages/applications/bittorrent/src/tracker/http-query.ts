// Parses the query string of an announce or scrape request to the HTTP tracker (BEP 3, 48).
// URLSearchParams cannot do it, because info-hashes are percent-encoded bytes and not text. Clients
// write queries in different ways, so a query is refused only if its meaning is unclear.
import { refused } from '../errors.ts'
import { EVENTS, HASH_BYTES } from '../swarms.ts'
import type { AnnounceRequest } from './core.ts'
import { MAX_SCRAPES } from './limits.ts'

export interface HttpAnnouncement extends AnnounceRequest {
  readonly peerId: Uint8Array
  readonly port: number
  /** Whether the client wants peers in compact form (BEP 23). */
  readonly compact: boolean
  /** Whether the client wants the ids of peers, if they are not compact. */
  readonly ids: boolean
}

/** @param query the part after the question mark @throws BittorrentError TRACKER_REFUSED */
export function parseAnnounce(query: string): HttpAnnouncement {
  const parameters = parametersOf(query)
  // The tracker's URL may have parameters of its own, to which the client appends. So the last
  // value of a name is the client's.
  const last = (name: string) => parameters.get(name)?.at(-1)
  if (new Set(parameters.get('info_hash')).size > 1)
    throw refused('one info_hash at a time can be announced')
  const infoHash = parseHash(last('info_hash'), 'info_hash')
  const peerId = parseHash(last('peer_id'), 'peer_id')
  const port = parseInteger(last('port'), 'port')
  const left = parseInteger(last('left'), 'left')
  const max = parseInteger(last('numwant'), 'numwant')
  const event = EVENTS.find((one) => one === last('event'))
  if (port === undefined || port < 0n || port > 65_535n) throw refused('port is not 0 to 65535')
  return {
    infoHash,
    peerId,
    port: Number(port),
    compact: last('compact') !== '0',
    ids: last('no_peer_id') !== '1',
    event,
    isSeed: left === undefined ? undefined : left === 0n,
    uploaded: Number(last('uploaded') || undefined),
    downloaded: Number(last('downloaded') || undefined),
    // libtorrent sends the parameter `corrupt`. A script that only borrows libtorrent's peer id
    // does not.
    isLibtorrent: parameters.has('corrupt'),
    max: max === undefined ? undefined : Number(max)
  }
}

/** @returns info-hashes; none for a full scrape @throws BittorrentError TRACKER_REFUSED */
export function parseScrape(query: string): Uint8Array[] {
  const hashes = parametersOf(query).get('info_hash') ?? []
  // Transmission recognizes the first words, and then asks for fewer swarms.
  if (hashes.length > MAX_SCRAPES)
    throw refused(`GET string too long: at most ${MAX_SCRAPES} swarms at once`)
  return hashes.map((text) => parseHash(text, 'info_hash'))
}

/** The values of each name, with one character per byte. */
function parametersOf(query: string): Map<string, string[]> {
  const parameters = new Map<string, string[]>()
  for (const part of query.split('&')) {
    const split = part.indexOf('=')
    if (split < 0) continue
    const name = decoded(part.slice(0, split))
    parameters.getOrInsertComputed(name, () => []).push(decoded(part.slice(split + 1)))
  }
  return parameters
}

/**
 * Decodes percent-encoding, and `+` as a space. Any other `%` stands for itself, as in a URL's own
 * parameters.
 */
function decoded(text: string): string {
  return text.replace(/\+|%([0-9a-fA-F]{2})/g, (_, hex) =>
    hex === undefined ? ' ' : String.fromCharCode(Number.parseInt(hex, 16))
  )
}

/** @param text one character for each byte @throws BittorrentError TRACKER_REFUSED */
export function parseHash(text: unknown, name: string): Buffer {
  if (typeof text !== 'string' || text.length !== HASH_BYTES || /[^\0-\xff]/.test(text))
    throw refused(`${name} is not 20 bytes`)
  return Buffer.from(text, 'latin1')
}

/**
 * An integer of any size. A client that does not know how much is left sends 2^63 - 1, 2^64 - 1 or
 * -1.
 */
function parseInteger(text: string | undefined, name: string): bigint | undefined {
  if (text === undefined || text === '') return undefined
  if (!/^-?\d+$/.test(text)) throw refused(`${name} is not a number`)
  return BigInt(text)
}
