// Relays for the UDP links (links.ts) whose ends cannot reach each other. Each machine that can be
// dialled listens to one rendezvous name, and answers whoever asks there with an offer of its
// addresses. Both ends of a link register with it, and it forwards their frames, which it cannot
// read.
import { setTimeout as delay } from 'node:timers/promises'
import type { HalleyError, HalleyNode } from 'halley-dht'
import type { Inbox } from './inbox.ts'
import { Link, type Links } from './links.ts'
import type { Offer } from './trigger.aso.ts'
import { QUIET_MS, reportUnlessTransient, type Triggers } from './triggers.ts'

/** No client can use this name, because of its first character. */
const NAME = '*relays'
/** How often a machine asks for relays while it needs one, and checks whether it can be one. */
const ROUND_MS = 2_000
/** Offers that are kept to be tried. */
const OFFERS = 20

export class Relays {
  readonly #triggers: Triggers
  readonly #inbox: Inbox
  /** The relays' answers to the last request. The nearest relay answers first. */
  readonly #offers: Offer[] = []
  #askAt = 0

  constructor(triggers: Triggers, inbox: Inbox) {
    this.#triggers = triggers
    this.#inbox = inbox
    inbox.waiting.set(
      NAME,
      ({ offer }) => offer && this.#offers.length < OFFERS && this.#offers.push(offer)
    )
  }

  /** A relay to try. Undefined until one has answered. */
  async next(): Promise<Offer | undefined> {
    if (this.#offers.length > 0 || performance.now() < this.#askAt) return this.#offers.shift()
    this.#askAt = performance.now() + ROUND_MS
    this.#triggers.signal(NAME, { id: NAME, from: await this.#inbox.name() })
    return undefined
  }

  /**
   * Acts as a relay for links whenever the Halley node is a relay (`--relay`). This has a byte
   * limit of its own, of the same size as the node's (`--relay-bytes`).
   */
  async serve(
    node: Pick<HalleyNode, 'status'>,
    links: Links,
    stopping: AbortSignal
  ): Promise<void> {
    const link = new Link(links, () => {})
    // The bytes that are left in this second, when the next second begins, and until when no drop
    // is logged.
    let [bytes, renewAt, quietUntil] = [0, 0, 0]
    links.forward = (frame, from) => {
      const to = link.routeOf(frame, from)
      if (to === undefined) return
      if (performance.now() >= renewAt)
        [bytes, renewAt] = [
          node.status().reach?.relaying.bytesPerSecond ?? 0,
          performance.now() + 1_000
        ]
      bytes -= frame.length
      if (bytes >= 0) return links.send(frame, to)
      if (performance.now() < quietUntil) return
      quietUntil = performance.now() + QUIET_MS
      console.error('relayed datagrams are dropped: they take more than --relay-bytes a second')
    }
    const answer = async (signal: AbortSignal) => {
      for await (const { from } of await this.#triggers.listen(NAME, '', signal)) {
        // A machine in a cloud may not have its public address on any interface.
        const outer = /^\/ip[46]\/([^/]+)/.exec(node.status().reach?.at ?? '')?.slice(1) ?? []
        const offer = link.offer()
        const addresses = [...new Set([...outer, ...offer.addresses])]
        if (from !== undefined)
          this.#triggers.signal(from, { id: NAME, offer: { ...offer, addresses } })
      }
    }
    let listening: AbortController | undefined
    for (; !stopping.aborted; await delay(ROUND_MS, undefined, { ref: false })) {
      link.expire()
      const { reach } = node.status()
      if (reach?.reachable !== 'yes' || reach.relaying.connections === 0) listening?.abort()
      else if (listening === undefined) {
        listening = new AbortController()
        answer(AbortSignal.any([listening.signal, stopping]))
          // The name refuses listeners beyond its limit. That error is ignored, because so many
          // relays are enough.
          .catch(
            (error: HalleyError) => error.code === 'HANDLER_THREW' || reportUnlessTransient(error)
          )
          .finally(() => (listening = undefined))
      }
    }
  }
}
