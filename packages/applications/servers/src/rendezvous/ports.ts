// The caller's side of UDP in the application `rendezvous`. It opens a port, forwards what
// unmodified programs send there to the listeners of a name, and returns the answers. Datagrams
// take a direct link if there is one (links.ts), and otherwise pass through the name's object.
//
// `triggers` sends packets to a name's object. The answers come to the `inbox`, which is this
// machine's own name, and repeat the id of an offer or of a session. An offer has the addresses and
// the key for a link. A session is the exchange with one program that sends to the port.
import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import type { UdpReceiver } from '@halley/network/udp'
import { HttpError } from '../common/http.ts'
import { serveUdp } from '../common/udp.ts'
import type { Inbox } from './inbox.ts'
import { type Address, Link, type Links } from './links.ts'
import type { Relays } from './relays.ts'
import { ID_BYTES, LARGEST, Sessions } from './sessions.ts'
import { reportUnlessTransient, type Triggers } from './triggers.ts'

const PORTS = 100
/** How often a port renews its offer, and so learns who listens. */
const ROUND_MS = 500
/** Rounds in which a direct path may come about before a relay is tried. */
const DIRECT_ROUNDS = 2

export class Ports {
  readonly #triggers: Triggers
  readonly #inbox: Inbox
  readonly #links: Links
  readonly #relays: Relays
  readonly #stopping: AbortSignal
  readonly #sessions = new Sessions()
  readonly #open = new Map<AbortController, { name: string; opener: string; port?: number }>()

  constructor(
    triggers: Triggers,
    inbox: Inbox,
    links: Links,
    relays: Relays,
    stopping: AbortSignal
  ) {
    this.#triggers = triggers
    this.#inbox = inbox
    this.#links = links
    this.#relays = relays
    this.#stopping = stopping
  }

  /**
   * Opens a UDP port that forwards to a name.
   * @param opener identifies the client that may close it again
   * @returns the port
   */
  async open(name: string, opener: string, at: Address, closing: AbortController): Promise<number> {
    const from = await this.#inbox.name()
    if (this.#open.size >= PORTS)
      throw new HttpError(503, `this machine opens at most ${PORTS} ports`)
    const signal = AbortSignal.any([closing.signal, this.#stopping])
    this.#open.set(closing, { name, opener })
    signal.addEventListener('abort', () => this.#open.delete(closing))
    let received: UdpReceiver | undefined
    const socket = await serveUdp(at, (data, sender) => received?.(data, sender), signal).catch(
      (error) => {
        closing.abort()
        throw new HttpError(409, error.message)
      }
    )
    if (signal.aborted) throw new HttpError(409, 'the port was closed while it opened')
    this.#open.set(closing, { name, opener, port: socket.local.port })

    const { waiting } = this.#inbox
    const link = new Link(this.#links, (body) =>
      waiting.get(body.toString('hex', 0, ID_BYTES))?.({ data: body.subarray(ID_BYTES) })
    )
    const offer = link.offer()
    const since = Date.now()
    let listeners = 0
    received = (data, sender) => {
      if (data.length > LARGEST || sender.port === 0) return
      const key = `${offer.id} ${sender.address} ${sender.port}`
      this.#sessions.give(key, data, () => {
        const bytes = randomBytes(ID_BYTES)
        const id = bytes.toString('hex')
        waiting.set(id, (answer) => {
          this.#sessions.answered(key)
          socket.send(answer.data, { ip: sender.address, port: sender.port })
        })
        const give = (data: Uint8Array) => {
          // The link is used only if it reaches all listeners.
          if (listeners > 0 && link.reached === listeners) link.send(bytes, data)
          else this.#triggers.cast(name, { data, from, id, offer })
        }
        return { give, end: () => waiting.delete(id) }
      })
    }
    // Listeners that cannot reach this machine offer their own addresses.
    waiting.set(offer.id, (answer) => answer.offer && link.greet(answer.offer))
    signal.addEventListener('abort', () => {
      link.close()
      waiting.delete(offer.id)
      this.#sessions.endAll(offer.id)
    })
    // The number of consecutive rounds in which some listener had no direct path.
    let lacking = 0
    // Each round sends the offer to the name. The response says how many listen, or that the name
    // was removed since the port opened.
    const round = async () => {
      lacking = link.needsRelay(listeners) ? lacking + 1 : 0
      // Once a relay has answered, the link keeps it. Until then, each round tries the next one.
      link.register(
        lacking > DIRECT_ROUNDS ? (link.offer().relay ?? (await this.#relays.next())) : undefined
      )
      const packet = { data: new Uint8Array(), from, offer: link.offer() }
      const sent = await this.#triggers.send(name, packet, since)
      if (sent === 'removed') closing.abort()
      else if (sent !== 'full') listeners = sent
    }
    void (async () => {
      for (; !signal.aborted; await delay(ROUND_MS, undefined, { ref: false }))
        await round().catch(reportUnlessTransient)
    })()
    return socket.local.port
  }

  /**
   * Closes the ports of a name: all, or one that somebody has opened.
   * @returns whether there was any
   */
  close(name: string, only?: { readonly opener: string; readonly port: number }): boolean {
    const chosen = [...this.#open].filter(
      ([, open]) =>
        open.name === name &&
        (only === undefined || (open.opener === only.opener && open.port === only.port))
    )
    for (const [closing] of chosen) closing.abort()
    return chosen.length > 0
  }
}
