// The listener's side of UDP in the application `rendezvous`. It delivers the packets that arrive
// for a name to an unmodified local program, from one socket for each caller, and forwards the
// program's answers. ports.ts is the caller's side, and links.ts the direct path between them.
//
// Without that path, packets travel through the object that stands for the name, a trigger
// (triggers.ts). `cast` sends it a datagram, and `signal` sends it a packet without data. A packet
// with a content `type` is the body of an HTTP request. An `offer` has the addresses and the key of
// one end of a link. A session is one caller's exchange with the program.

import { randomUUID } from 'node:crypto'
import { createSocket, type Socket } from 'node:dgram'
import { isIPv6 } from 'node:net'
import { LRUCache } from 'lru-cache'
import { type Address, ALIVE_MS, Link, type Links } from './links.ts'
import { ID_BYTES, LARGEST, Sessions } from './sessions.ts'
import type { Packet } from './trigger.aso.ts'
import type { Triggers } from './triggers.ts'

/** The most callers' ports to which one listener keeps links. */
const CALLERS = 1_000
/**
 * A datagram that begins so many sessions within a second is assumed to be in a forwarding loop.
 */
const REPETITIONS = 50

export class Datagrams {
  readonly #triggers: Triggers
  readonly #links: Links
  readonly #sessions = new Sessions()
  readonly #counts = new LRUCache<string, number>({ max: 1_000, ttl: 1_000, noUpdateTTL: true })

  constructor(triggers: Triggers, links: Links) {
    this.#triggers = triggers
    this.#links = links
  }

  /** Returns a function that delivers packets to a program, until the signal is aborted. */
  to(program: Address, signal: AbortSignal): (packet: Packet) => void {
    const listener = randomUUID()
    const dispose = (link: Link) => link.close()
    // The link to each caller's port, by the id of its offer. Each offer renews it, so it is closed
    // some time after the port has closed.
    const links = new LRUCache<string, Link>({
      max: CALLERS,
      ttl: 10 * ALIVE_MS,
      ttlAutopurge: true,
      updateAgeOnGet: true,
      dispose
    })
    signal.addEventListener('abort', () => {
      links.clear()
      this.#sessions.endAll(listener)
    })

    /**
     * Passes a datagram to the program. `from` is the name for answers, `id` the session, and
     * `caller` the id of the caller's link.
     */
    const give = (data: Uint8Array, from?: string, id = '', caller = '') => {
      const key = `${listener} ${from} ${id}`
      if (!this.#sessions.has(key) && this.#isRepeated(data, program)) return
      this.#sessions.give(key, data, () => {
        const ended = new AbortController()
        const socket = socketFor(program.address, ended.signal).on('message', (answer) => {
          this.#sessions.answered(key)
          if (from === undefined || answer.length > LARGEST) return
          const link = links.peek(caller)
          if (link?.reached) link.send(Buffer.from(id, 'hex'), answer)
          else this.#triggers.cast(from, { data: answer, id })
        })
        return {
          give: (given) => socket.send(given, program.port, program.address),
          end: () => ended.abort()
        }
      })
    }

    return ({ data, type, from, id, offer }) => {
      if (signal.aborted) return
      // The sender of a request waits for a receipt, not for the program's answer.
      if (type !== undefined) return give(data)
      // A packet with an id, or without an offer, is a datagram. Any other only offers a direct
      // link, which the rest of this function sets up.
      if (offer === undefined || id !== undefined) return give(data, from, id, offer?.id)
      const receive = (body: Buffer) =>
        give(body.subarray(ID_BYTES), from, body.toString('hex', 0, ID_BYTES), offer.id)
      const link = links.get(offer.id) ?? new Link(this.#links, receive, offer.key)
      links.set(offer.id, link)
      // This end has one other end, the caller. It uses the caller's relay until there is a direct
      // path. While there is no path at all, it also sends its own addresses, for the caller to
      // greet.
      link.register(link.needsRelay(1) ? offer.relay : undefined)
      link.greet(offer)
      if (link.reached === 0 && from !== undefined)
        this.#triggers.signal(from, { id: offer.id, offer: link.offer() })
    }
  }

  #isRepeated(data: Uint8Array, { address, port }: Address): boolean {
    const key = `${address} ${port} ${Buffer.from(data).toString('latin1')}`
    const count = (this.#counts.get(key) ?? 0) + 1
    this.#counts.set(key, count)
    return count > REPETITIONS
  }
}

/**
 * A socket from which to send to a program. Its buffer takes the answers that arrive while the
 * process is busy.
 */
function socketFor(address: string, signal: AbortSignal): Socket {
  const socket = createSocket({
    type: isIPv6(address) ? 'udp6' : 'udp4',
    recvBufferSize: 4_000_000,
    signal
  })
  // Without this, an error of one datagram would end the program.
  return socket.on('error', () => {})
}
