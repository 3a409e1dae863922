// The UDP tracker (BEP 15): it takes a packet, and sends at most one packet as the answer. Without
// a valid connection id, which proves the client's address (connection-ids.ts), no answer is longer
// than its request. So an attacker gains nothing by forging the address of a victim.
import { steadyMs, wallMs } from '@halley/clock'
import { canonicalIp, type Endpoint, familyOf } from '@halley/mainline'
import { refused } from '../errors.ts'
import { programOf } from '../inspect/clients.ts'
import type { Ledger } from '../ledger/ledger.ts'
import { OVERLOADED } from '../load/backlog.ts'
import { BatchLimit } from '../load/batch-limit.ts'
import { holdersOf, type Intake, UNWATCHED } from '../load/intake.ts'
import { HASH_BYTES, type Offer } from '../swarms.ts'
import { listenUdp, type Sender, type UdpSocket } from '../udp.ts'
import type { ConnectionIds } from './connection-ids.ts'
import type { AnnounceRequest, TrackerCore } from './core.ts'
import { MAX_SCRAPES, MAX_UDP_PEERS_6, ROUND_TRIP_MS } from './limits.ts'
import { parseUrl } from './url.ts'

/** The constant that a request to connect has in place of a connection id. */
const PROTOCOL = 0x41727101980n
// The actions, which say what kind of request or answer a packet is.
const CONNECT = 0
const ANNOUNCE = 1
const SCRAPE = 2
const FAILURE = 3
const EVENTS = [undefined, 'completed', 'started', 'stopped'] as const
const OPTIONS = { end: 0, padding: 1, url: 2 } as const

const HEAD_BYTES = 16
const ANNOUNCE_BYTES = 98
const PEER_ID_AT = 36
/**
 * This error is shorter than the shortest request that it answers, which is a scrape of one swarm
 * with 36 bytes.
 */
const BAD_ID = 'bad connection id'
const MALFORMED = refused('unknown action, or the request is too short')

export interface Client extends Endpoint {
  send(answer: Buffer): void
}

/**
 * An announcement that waits for the next round of the ledger, which makes a batch of them durable
 * (../ledger/ledger.ts).
 */
interface Waiting {
  readonly packet: Buffer
  answer: Buffer | undefined
  readonly from: Client
  /** Releases its place among the requests in flight. */
  readonly leave: () => void
}

export class UdpTracker {
  readonly #core: TrackerCore
  readonly #ids: ConnectionIds
  readonly #ledger: Ledger | undefined
  readonly #intake: Intake
  readonly #batchLimit = new BatchLimit()
  #waiting: Waiting[] | undefined

  /** @param ledger the ledger of the core's table. With it, announcements are served in batches */
  constructor(core: TrackerCore, ids: ConnectionIds, ledger?: Ledger, intake = UNWATCHED) {
    this.#intake = intake
    this.#core = core
    this.#ids = ids
    this.#ledger = ledger
  }

  /** @throws BittorrentError PORT_IN_USE, LISTEN_FAILED */
  async listen(at: Endpoint, isDualStack: boolean, open = listenUdp): Promise<UdpSocket> {
    const received = (packet: Buffer, { address, port }: Sender, via?: string) => {
      // An IPv6 socket shows an IPv4 client as `::ffff:192.0.2.1`, and needs that form to answer.
      // Everything else uses the IPv4 address.
      const send = (answer: Buffer) => socket.send(answer, { ip: address, port, via })
      this.receive(packet, { ip: canonicalIp(address), port, send }, wallMs())
    }
    const socket = await open(at, received, this.#core.counts.fault, isDualStack)
    return socket
  }

  /** @param now milliseconds since 1970 */
  receive(packet: Buffer, from: Client, now: number): void {
    const action = from.port === 0 ? undefined : actionOf(packet)
    if (action === undefined) this.#refuse(packet, from, now)
    else if (action === CONNECT) from.send(answerTo(packet, CONNECT, this.#ids.make(from, now)))
    else this.#serve(action, packet, from, this.#ids.age(packet, from, now))
  }

  /** Only a client that has proven its address is told what is wrong. */
  #refuse(packet: Buffer, from: Client, now: number): void {
    const isProven =
      from.port !== 0 &&
      packet.length >= HEAD_BYTES &&
      this.#ids.age(packet, from, now) !== undefined
    if (isProven) from.send(failed(packet, this.#core.reasonOf(MALFORMED)))
    else this.#core.counts.add('trackerDropped')
  }

  #serve(action: number, packet: Buffer, from: Client, age: number | undefined): void {
    if (age === undefined) {
      this.#core.counts.add('trackerStrangers')
      from.send(failed(packet, BAD_ID))
    } else if (action === ANNOUNCE && this.#ledger !== undefined && this.#core.servesInRounds)
      this.#wait(this.#ledger, packet, from)
    else
      this.#takeIn(packet, from, () =>
        action === ANNOUNCE ? this.#announce(packet, from, age) : this.#scrape(packet, from)
      )
  }

  /**
   * Serves a request outside a batch, unless the intake refuses it. Such a request costs many times
   * as much as a refusal.
   */
  #takeIn(packet: Buffer, from: Client, answer: () => Promise<Buffer>): void {
    const holders = holdersOf(from.ip, packet.subarray(HEAD_BYTES, HEAD_BYTES + HASH_BYTES))
    if (this.#intake.refuses(holders)) from.send(failed(packet, this.#core.reasonOf(OVERLOADED)))
    else this.#send(packet, from, Promise.resolve(this.#intake.run(holders, answer)))
  }

  #send(request: Buffer, to: Client, answer: Promise<Buffer>): void {
    answer
      .catch((error: unknown) => failed(request, this.#core.reasonOf(error)))
      .then((packet) => to.send(packet))
      .catch(this.#core.counts.fault)
  }

  async #announce(packet: Buffer, from: Client, age: number): Promise<Buffer> {
    const asked = requestOf(packet, from)
    const idAgeMs = age <= ROUND_TRIP_MS ? age : undefined
    // A client that starts has just fetched its connection id, so the id's age is one round trip.
    const rttMs = asked.event === 'started' ? idAgeMs : undefined
    return this.#announced(
      packet,
      await this.#core.announce(peerOf(packet, from), { ...asked, rttMs, idAgeMs })
    )
  }

  // Queues an announcement for the ledger's next round, which serves all of them in one pass. Only
  // the packet is kept. Under load, a promise and a parsed request for each would outlive garbage
  // collections, and cost more than the work itself.
  #wait(ledger: Ledger, packet: Buffer, from: Client): void {
    try {
      const leave = this.#core.admit(from.ip)
      this.#waiting ??= this.#nextRound(ledger)
      this.#waiting.push({ packet, answer: undefined, from, leave })
    } catch (error) {
      from.send(failed(packet, this.#core.reasonOf(error)))
    }
  }

  /**
   * Begins a batch, and returns its list for `#wait` to fill. `serve` computes the answers within
   * the round, and `finish` sends them when the round has ended.
   */
  #nextRound(ledger: Ledger): Waiting[] {
    const all: Waiting[] = []
    const openedAt = steadyMs()
    const serve = () => {
      this.#waiting = undefined
      const surplus = all.length - this.#batchLimit.sizeOf(openedAt)
      if (surplus > 0) this.#drop(all.splice(0, surplus))
      for (const one of all) {
        const { packet, from } = one
        try {
          const offer = this.#core.announceInRound(peerOf(packet, from), requestOf(packet, from))
          one.answer = this.#announced(packet, offer)
        } catch (error) {
          one.answer = failed(packet, this.#core.reasonOf(error))
        }
      }
    }
    const finish = (error?: unknown) => {
      for (const { packet, answer, from, leave } of all) {
        leave()
        const isAccepted = answer!.readUInt32BE() === ANNOUNCE
        if (isAccepted && error !== undefined) {
          const offer = this.#core.offerInOutage(
            peerOf(packet, from),
            requestOf(packet, from),
            error
          )
          this.#send(
            packet,
            from,
            offer.then((made) => this.#announced(packet, made))
          )
        } else {
          if (isAccepted) this.#core.counts.announced('udp', from.ip, programOf(packet, PEER_ID_AT))
          from.send(answer!)
        }
      }
      if (error === undefined) this.#batchLimit.ended(all.length, openedAt, steadyMs())
    }
    ledger.commitSoft(serve).then(finish, finish).catch(this.#core.counts.fault)
    return all
  }

  /**
   * Drops the announcements beyond the batch's limit without an answer, because a refusal would
   * cost half as much as an answer. The clients repeat their requests, as after any lost packet.
   */
  #drop(surplus: readonly Waiting[]): void {
    for (const { leave } of surplus) leave()
    this.#core.counts.add('trackerBusy', surplus.length)
    this.#core.counts.full('announcements by UDP', 'the oldest ones are dropped')
  }

  /**
   * The answer to an announcement: the action, the transaction id, the interval, the leechers and
   * the seeds, in 4 bytes each, and then the peers.
   */
  #announced(request: Buffer, offer: Offer): Buffer {
    const { peers, counts } = offer
    const packet = Buffer.allocUnsafe(20 + peers.length)
    packet.writeUInt32BE(ANNOUNCE)
    packet.writeInt32BE(transactionOf(request), 4)
    packet.writeUInt32BE(this.#core.intervalOf(offer), 8)
    packet.writeUInt32BE(capped(counts.leechers), 12)
    packet.writeUInt32BE(capped(counts.seeds), 16)
    packet.set(peers, 20)
    return packet
  }

  async #scrape(packet: Buffer, { ip }: Endpoint): Promise<Buffer> {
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
    return answerTo(packet, SCRAPE, body)
  }
}

/** Undefined if the packet is not a valid request. */
function actionOf(packet: Buffer): number | undefined {
  if (packet.length < HEAD_BYTES) return undefined
  const action = packet.readUInt32BE(8)
  if (action === CONNECT) return packet.readBigUInt64BE(0) === PROTOCOL ? action : undefined
  if (action === ANNOUNCE) return packet.length >= ANNOUNCE_BYTES ? action : undefined
  return action === SCRAPE && packet.length >= HEAD_BYTES + HASH_BYTES ? action : undefined
}

function transactionOf(request: Buffer): number {
  return request.readInt32BE(12)
}

/**
 * The address that the client gives for itself is ignored, because it has only proven the address
 * that it sends from.
 */
function peerOf(packet: Buffer, { ip }: Endpoint): Endpoint {
  return { ip, port: packet.readUInt16BE(96) }
}

/**
 * Parses an announcement. Its byte offsets are (BEP 15):
 *
 *   0 connection id · 8 action · 12 transaction · 16 info-hash · 36 peer id ·
 *   56 downloaded · 64 left · 72 uploaded · 80 event ·
 *   84 address · 88 key · 92 peers wanted · 96 port · 98 options (BEP 41)
 */
function requestOf(packet: Buffer, { ip }: Endpoint): AnnounceRequest {
  const event = EVENTS[packet.readUInt32BE(80)]
  const max = packet.readInt32BE(92)
  return {
    protocol: 'udp',
    infoHash: packet.subarray(16, 36),
    peerId: packet.subarray(36, 56),
    downloaded: numberAt(packet, 56),
    isSeed: numberAt(packet, 64) === 0,
    uploaded: numberAt(packet, 72),
    event,
    max: familyOf(ip) === 4 ? max : Math.min(max, MAX_UDP_PEERS_6),
    passkey: packet.length > ANNOUNCE_BYTES ? parseUrl(urlIn(packet)).passkey : undefined
  }
}

/**
 * The path and query of the tracker's URL, from the options after an announcement (BEP 41). An
 * option that is cut off is ignored.
 */
function urlIn(packet: Buffer): string {
  let url = ''
  for (let at = ANNOUNCE_BYTES; at < packet.length && packet[at] !== OPTIONS.end;) {
    const type = packet[at++]
    if (type === OPTIONS.padding) continue
    // Any other option has a byte with its length, and then that many bytes.
    const end = at + 1 + (packet[at] ?? 0)
    if (type === OPTIONS.url && end <= packet.length) url += packet.toString('latin1', at + 1, end)
    at = end
  }
  return url
}

function numberAt(packet: Buffer, at: number): number {
  return packet.readUInt32BE(at) * 2 ** 32 + packet.readUInt32BE(at + 4)
}

/** The object of a swarm can claim any count, and BEP 15 has signed 32 bits for it. */
function capped(count: number): number {
  return Math.min(count, 2 ** 31 - 1)
}

function answerTo(request: Buffer, action: number, body: Buffer): Buffer {
  const head = Buffer.alloc(8)
  head.writeUInt32BE(action)
  head.writeInt32BE(transactionOf(request), 4)
  return Buffer.concat([head, body])
}

function failed(request: Buffer, reason: string): Buffer {
  return answerTo(request, FAILURE, Buffer.from(reason))
}
