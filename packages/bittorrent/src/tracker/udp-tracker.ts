// The UDP tracker (BEP 15): it takes a packet, and returns at most one packet as the answer. Without a valid connection id, which proves
// the client's address (connection-ids.ts), no answer is longer than its request. So an attacker gains nothing by forging the address of a
// victim.
import { type Endpoint, familyOf } from '../addresses.ts'
import type { BittorrentCounts } from '../counts.ts'
import type { Offer } from '../swarms.ts'
import type { ConnectionIds } from './connection-ids.ts'
import type { TrackerCore } from './core.ts'
import { MAX_SCRAPES, MAX_UDP_PEERS_6, ROUND_TRIP_MS } from './limits.ts'
import { parseUrl } from './url.ts'

const PROTOCOL = 0x41727101980n
const CONNECT = 0
const ANNOUNCE = 1
const SCRAPE = 2
const FAILURE = 3
const EVENTS = [undefined, 'completed', 'started', 'stopped'] as const
const OPTIONS = { end: 0, padding: 1, url: 2 } as const

const HEAD_BYTES = 16
const ANNOUNCE_BYTES = 98
const HASH_BYTES = 20
/** This error is shorter than the shortest request that it answers, which is a scrape of one swarm with 36 bytes. */
const BAD_ID = 'bad connection id'

export class UdpTracker {
  readonly #core: TrackerCore
  readonly #ids: ConnectionIds

  constructor(core: TrackerCore, ids: ConnectionIds) {
    this.#core = core
    this.#ids = ids
  }

  get counts(): BittorrentCounts {
    return this.#core.counts
  }

  /** @param now milliseconds since 1970 @returns the answer, or a promise of it; undefined if the packet is not a valid request */
  receive(packet: Buffer, from: Endpoint, now: number): Buffer | Promise<Buffer> | undefined {
    const answer = this.#answer(packet, from, now)
    if (answer === undefined) this.counts.add('trackerDropped')
    return answer
  }

  #answer(packet: Buffer, from: Endpoint, now: number): Buffer | Promise<Buffer> | undefined {
    if (packet.length < HEAD_BYTES || from.port === 0) return undefined
    const action = packet.readUInt32BE(8)
    const transaction = packet.readInt32BE(12)
    if (action === CONNECT) {
      if (packet.readBigUInt64BE(0) !== PROTOCOL) return undefined
      return Buffer.concat([headOf(CONNECT, transaction), this.#ids.make(from, now)])
    }
    if (action !== ANNOUNCE && action !== SCRAPE) return undefined
    if (packet.length < (action === ANNOUNCE ? ANNOUNCE_BYTES : HEAD_BYTES + HASH_BYTES)) return undefined
    const age = this.#ids.age(packet, from, now)
    if (age === undefined) {
      this.counts.add('trackerStrangers')
      return failed(transaction, BAD_ID)
    }
    const served =
      action === ANNOUNCE ? this.#announce(packet, from, age) : this.#scrape(packet, from, transaction)
    return served.then(
      (result) =>
        Buffer.isBuffer(result) ? result : announced(result, this.#core.rules.settings.interval, transaction),
      (error: unknown) => failed(transaction, this.#core.reasonOf(error))
    )
  }

  // The address that the client gives for itself is ignored, because it has only proven the address that it sends from.
  #announce(packet: Buffer, { ip }: Endpoint, age: number): Promise<Offer> {
    const event = EVENTS[packet.readUInt32BE(80)]
    const max = packet.readInt32BE(92)
    return this.#core.announce(
      { ip, port: packet.readUInt16BE(96) },
      {
        infoHash: packet.subarray(16, 36),
        peerId: packet.subarray(36, 56),
        downloaded: numberAt(packet, 56),
        isSeed: numberAt(packet, 64) === 0,
        uploaded: numberAt(packet, 72),
        event,
        key:
          event === 'completed' && packet.readUInt32BE(88) !== 0 ? packet.toString('hex', 88, 92) : undefined,
        max: familyOf(ip) === 4 ? max : Math.min(max, MAX_UDP_PEERS_6),
        passkey: packet.length > ANNOUNCE_BYTES ? parseUrl(urlIn(packet)).passkey : undefined,
        rttMs: event === 'started' && age <= ROUND_TRIP_MS ? age : undefined
      }
    )
  }

  async #scrape(packet: Buffer, { ip }: Endpoint, transaction: number): Promise<Buffer> {
    const count = Math.min(MAX_SCRAPES, Math.floor((packet.length - HEAD_BYTES) / HASH_BYTES))
    const hashes = Array.from({ length: count }, (_, at) => {
      const begin = HEAD_BYTES + at * HASH_BYTES
      return packet.subarray(begin, begin + HASH_BYTES)
    })
    const all = await this.#core.scrape(ip, hashes, this.#core.keyOf(ip))
    const body = Buffer.alloc(12 * count)
    for (const [at, { seeds, completed, leechers }] of all.entries()) {
      body.writeUInt32BE(capped(seeds), 12 * at)
      body.writeUInt32BE(capped(completed), 12 * at + 4)
      body.writeUInt32BE(capped(leechers), 12 * at + 8)
    }
    return Buffer.concat([headOf(SCRAPE, transaction), body])
  }
}

/** The path and query of the tracker's URL, from the options after an announcement (BEP 41). An option that is cut off is ignored. */
function urlIn(packet: Buffer): string {
  let url = ''
  for (let at = ANNOUNCE_BYTES; at < packet.length && packet[at] !== OPTIONS.end; ) {
    const type = packet[at++]
    if (type === OPTIONS.padding) continue
    const end = at + 1 + (packet[at] ?? 0)
    if (type === OPTIONS.url && end <= packet.length) url += packet.toString('latin1', at + 1, end)
    at = end
  }
  return url
}

function numberAt(packet: Buffer, at: number): number {
  return packet.readUInt32BE(at) * 2 ** 32 + packet.readUInt32BE(at + 4)
}

function announced({ peers, counts }: Offer, interval: number, transaction: number): Buffer {
  const packet = Buffer.allocUnsafe(20 + peers.length)
  packet.writeUInt32BE(ANNOUNCE)
  packet.writeInt32BE(transaction, 4)
  packet.writeUInt32BE(interval, 8)
  packet.writeUInt32BE(capped(counts.leechers), 12)
  packet.writeUInt32BE(capped(counts.seeds), 16)
  packet.set(peers, 20)
  return packet
}

/** The object of a swarm can claim any count, and BEP 15 has signed 32 bits for it. */
function capped(count: number): number {
  return Math.min(count, 2 ** 31 - 1)
}

function headOf(action: number, transaction: number): Buffer {
  const head = Buffer.alloc(8)
  head.writeUInt32BE(action)
  head.writeInt32BE(transaction, 4)
  return head
}

function failed(transaction: number, reason: string): Buffer {
  return Buffer.concat([headOf(FAILURE, transaction), Buffer.from(reason)])
}
