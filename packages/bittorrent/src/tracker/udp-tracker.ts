// The UDP tracker (BEP 15): it takes a packet, and returns at most one packet as the answer. Without a valid connection id, which proves
// the client's address (connection-ids.ts), no answer is longer than its request. So an attacker gains nothing by forging the address of a
// victim.
import { type Endpoint, familyOf, writeCompact } from '../addresses.ts'
import type { BittorrentCounts } from '../counts.ts'
import { CONNECTION_ID_BYTES, type ConnectionIds } from './connection-ids.ts'
import type { AnnounceRequest, AnnounceResponse, TrackerCore } from './core.ts'
import { INTERVAL_SECONDS, MAX_SCRAPES, ROUND_TRIP_MS } from './limits.ts'

const PROTOCOL = 0x41727101980n
const CONNECT = 0
const ANNOUNCE = 1
const SCRAPE = 2
const FAILURE = 3
const EVENTS = [undefined, 'completed', 'started', 'stopped'] as const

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

  /** @returns the answer, or a promise of it; undefined if the packet is not a valid request */
  receive(packet: Buffer, from: Endpoint, now: number): Buffer | Promise<Buffer> | undefined {
    const answer = this.#answer(packet, from, now)
    if (answer === undefined) this.counts.add('trackerDropped')
    return answer
  }

  #answer(packet: Buffer, from: Endpoint, now: number): Buffer | Promise<Buffer> | undefined {
    if (packet.length < HEAD_BYTES || from.port === 0) return undefined
    const action = packet.readUInt32BE(8)
    const transaction = packet.subarray(12, HEAD_BYTES)
    if (action === CONNECT) {
      if (packet.readBigUInt64BE(0) !== PROTOCOL) return undefined
      return Buffer.concat([headOf(CONNECT, transaction), this.#ids.make(from, now)])
    }
    if (action !== ANNOUNCE && action !== SCRAPE) return undefined
    if (packet.length < (action === ANNOUNCE ? ANNOUNCE_BYTES : HEAD_BYTES + HASH_BYTES)) return undefined
    const age = this.#ids.age(packet.subarray(0, CONNECTION_ID_BYTES), from, now)
    if (age === undefined) {
      this.counts.add('trackerStrangers')
      return failed(transaction, BAD_ID)
    }
    const answer =
      action === ANNOUNCE
        ? this.#announce(packet, from, age, transaction)
        : this.#scrape(packet, from, transaction)
    return answer.catch((error: unknown) => failed(transaction, this.#core.reasonOf(error)))
  }

  // Two parts of the packet are ignored: the options after the port (BEP 41), and the address that the client gives for itself, because it
  // has only proven the address that it sends from.
  async #announce(packet: Buffer, { ip }: Endpoint, age: number, transaction: Uint8Array): Promise<Buffer> {
    const event = EVENTS[packet.readUInt32BE(80)]
    const asked: AnnounceRequest = {
      infoHash: Uint8Array.prototype.slice.call(packet, 16, 36),
      peerId: Uint8Array.prototype.slice.call(packet, 36, 56),
      left: packet.readBigUInt64BE(64),
      max: packet.readInt32BE(92),
      ...(packet.readUInt32BE(88) === 0 ? {} : { key: packet.toString('hex', 88, 92) }),
      ...(event === undefined ? {} : { event }),
      ...(event === 'started' && age <= ROUND_TRIP_MS ? { rttMs: age } : {})
    }
    const result = await this.#core.announce({ ip, port: packet.readUInt16BE(96) }, asked)
    return announced(result, familyOf(ip) === 4 ? 6 : 18, transaction)
  }

  async #scrape(packet: Buffer, { ip }: Endpoint, transaction: Uint8Array): Promise<Buffer> {
    const count = Math.min(MAX_SCRAPES, Math.floor((packet.length - HEAD_BYTES) / HASH_BYTES))
    const hashes = Array.from({ length: count }, (_, at) => {
      const begin = HEAD_BYTES + at * HASH_BYTES
      return Uint8Array.prototype.slice.call(packet, begin, begin + HASH_BYTES)
    })
    const all = await this.#core.scrape(ip, hashes)
    const body = Buffer.alloc(12 * count)
    for (const [at, { seeds, completed, leechers }] of all.entries()) {
      body.writeUInt32BE(capped(seeds), 12 * at)
      body.writeUInt32BE(capped(completed), 12 * at + 4)
      body.writeUInt32BE(capped(leechers), 12 * at + 8)
    }
    return Buffer.concat([headOf(SCRAPE, transaction), body])
  }
}

function announced({ peers, counts }: AnnounceResponse, width: number, transaction: Uint8Array): Buffer {
  const packet = Buffer.alloc(20 + peers.length * width)
  packet.writeUInt32BE(ANNOUNCE)
  packet.set(transaction, 4)
  packet.writeUInt32BE(INTERVAL_SECONDS, 8)
  packet.writeUInt32BE(capped(counts.leechers), 12)
  packet.writeUInt32BE(capped(counts.seeds), 16)
  let at = 20
  for (const peer of peers) at = writeCompact(peer, packet, at)
  return packet
}

/** The object of a swarm can claim any count, and BEP 15 has signed 32 bits for it. */
function capped(count: number): number {
  return Math.min(count, 2 ** 31 - 1)
}

function headOf(action: number, transaction: Uint8Array): Buffer {
  const head = Buffer.alloc(8)
  head.writeUInt32BE(action)
  head.set(transaction, 4)
  return head
}

function failed(transaction: Uint8Array, reason: string): Buffer {
  return Buffer.concat([headOf(FAILURE, transaction), Buffer.from(reason)])
}
