// The simulated links between nodes, one for each direction. A link has latency, and may lose,
// duplicate or reorder messages. Faults cut links and slow them down. When a connection breaks, the
// messages in flight are lost.

import type { Millis, Prng } from '@halley/basics'
import type { Message, NodeId } from '@halley/model'
import type { Agenda } from '../agenda.ts'
import { draw, type Latency } from '../latency.ts'
import type { Trace } from '../trace.ts'
import { Nat, type RelayOptions } from './nat.ts'

export interface LinksOptions {
  readonly latency: Latency
  /** Milliseconds from one node to another. By default, `latency` and `farthest` determine them. */
  readonly between?: (from: NodeId, to: NodeId) => Millis
  /**
   * Models bandwidth: how long sending a message takes, during which the sender's later messages
   * wait. By default, sending takes no time.
   */
  readonly occupies?: (from: NodeId, message: Message) => Millis
  /** Each link multiplies the latency by a factor of its own, between 1 and this one. */
  readonly farthest: number
  /** Probability that a message is lost. */
  readonly loss: number
  /** Probability that a message arrives twice. */
  readonly duplication: number
  /** Whether the messages of a link arrive in the order in which they were sent, as over TCP. */
  readonly ordered: boolean
  /** How well relays work. Absent if no node relays. */
  readonly relays?: RelayOptions
}

export interface LinksInit {
  readonly hosts: ReadonlyMap<NodeId, { readonly isUp: boolean }>
  readonly agenda: Agenda
  readonly trace: Trace
  readonly prng: Prng
  readonly deliver: (from: NodeId, to: NodeId, message: Message) => void
}

/** What the two directions between two nodes have in common. */
interface Pair {
  readonly factor: number
  /**
   * How often the connection broke. A message that was sent before the last break does not arrive.
   */
  breaks: number
}

/** One direction between two nodes. */
interface Link {
  readonly pair: Pair
  cut: boolean
  /** When the last message arrives, if the link keeps the order. */
  last: Millis
}

export class Links {
  options: LinksOptions
  readonly nat: Nat
  readonly #init: LinksInit
  /** By sender and receiver. */
  readonly #links = new Map<NodeId, Map<NodeId, Link>>()
  /** When the line of each node is free again. */
  readonly #freeAt = new Map<NodeId, Millis>()
  /** By what factor a fault slows down the links of a node. */
  readonly #slow = new Map<NodeId, number>()
  /** What a node's own link adds to each message. */
  readonly #delays = new Map<NodeId, Millis>()
  /** The share of a node's messages that a fault loses. */
  readonly #lossy = new Map<NodeId, number>()

  constructor(options: LinksOptions, init: LinksInit) {
    const { hosts, agenda, prng } = init
    this.#init = init
    this.options = options
    const areUp = (...nodes: NodeId[]): boolean =>
      nodes.every((node) => hosts.get(node)?.isUp === true)
    this.nat = new Nat(
      options.relays && {
        ...options.relays,
        prng: prng.fork('relays'),
        now: () => agenda.now,
        nodes: () => hosts.keys(),
        areJoined: (a, b) => areUp(a, b) && this.isIntact(a, b)
      }
    )
  }

  /** When the links that keep the order have delivered all that was sent so far. */
  get drainedAt(): Millis {
    return Math.max(
      0,
      ...[...this.#links.values()].flatMap((to) => [...to.values()].map(({ last }) => last))
    )
  }

  send(from: NodeId, to: NodeId, message: Message): void {
    this.#init.trace.add(from, { type: 'sent', to, message })
    const { duplication } = this.options
    const loss = this.#lossy.size === 0 ? this.options.loss : this.#lossOf(from, to)
    if (this.isCut(from, to)) return this.#drop(from, to, message, 'cut')
    if (loss > 0 && this.#init.prng.chance(loss)) return this.#drop(from, to, message, 'lost')
    this.#carry(from, to, message)
    if (duplication > 0 && this.#init.prng.chance(duplication)) this.#carry(from, to, message)
  }

  /** Draws how long a message takes, over a relay if there is one between the nodes. */
  takes(from: NodeId, to: NodeId): Millis {
    const relay = this.nat.relayBetween(from, to)
    return relay === undefined
      ? this.#takesDirectly(from, to)
      : this.#takesDirectly(from, relay) + this.#takesDirectly(relay, to)
  }

  #takesDirectly(from: NodeId, to: NodeId): Millis {
    const { latency, between } = this.options
    const delay = Math.max(this.#delays.get(from) ?? 0, this.#delays.get(to) ?? 0)
    const usual =
      delay +
      (between?.(from, to) ?? draw(latency, this.#init.prng) * this.#link(from, to).pair.factor)
    if (this.#slow.size === 0) return usual
    const slowness = Math.max(this.#slow.get(from) ?? 1, this.#slow.get(to) ?? 1)
    return Math.min(usual * slowness, usual + SLOWEST_MS)
  }

  /** Adds to the latency of all links from and to the node, for good. */
  delay(node: NodeId, ms: Millis): void {
    this.#delays.set(node, ms)
  }

  /** Multiplies the latency of all links from and to the node. A factor of 1 ends this. */
  slow(node: NodeId, factor: number): void {
    if (factor === 1) this.#slow.delete(node)
    else this.#slow.set(node, factor)
  }

  /** Loses this share of the messages from and to the node. A share of 0 ends this. */
  lose(node: NodeId, share: number): void {
    if (share === 0) this.#lossy.delete(node)
    else this.#lossy.set(node, share)
  }

  isCut(from: NodeId, to: NodeId): boolean {
    return this.#link(from, to).cut
  }

  /** Whether neither direction is cut. */
  isIntact(a: NodeId, b: NodeId): boolean {
    return !this.isCut(a, b) && !this.isCut(b, a)
  }

  /** From now on, no message passes in this direction. */
  cut(from: NodeId, to: NodeId): void {
    const link = this.#link(from, to)
    if (link.cut) return
    link.cut = true
    this.#init.trace.add(from, { type: 'cut', to })
  }

  heal(from: NodeId, to: NodeId): void {
    const link = this.#link(from, to)
    if (!link.cut) return
    link.cut = false
    this.#init.trace.add(from, { type: 'healed', to })
  }

  /** Breaks the connection. Messages in flight between the two nodes are lost. */
  breakConnection(a: NodeId, b: NodeId): void {
    this.#link(a, b).pair.breaks++
  }

  #lossOf(from: NodeId, to: NodeId): number {
    return Math.max(this.options.loss, this.#lossy.get(from) ?? 0, this.#lossy.get(to) ?? 0)
  }

  #carry(from: NodeId, to: NodeId, message: Message): void {
    const link = this.#link(from, to)
    const { pair } = link
    const { breaks } = pair
    this.#init.agenda.after(this.#delay(from, to, message, link), () => {
      if (breaks !== pair.breaks) this.#drop(from, to, message, 'connection broke')
      else if (link.cut) this.#drop(from, to, message, 'cut')
      else this.#init.deliver(from, to, message)
    })
  }

  #delay(from: NodeId, to: NodeId, message: Message, link: Link): Millis {
    const takes = this.takes(from, to) + this.#leavesIn(from, message)
    if (!this.options.ordered) return takes
    link.last = Math.max(this.#init.agenda.now + takes, link.last)
    return link.last - this.#init.agenda.now
  }

  /** How long it takes until the message has left. */
  #leavesIn(from: NodeId, message: Message): Millis {
    const { occupies } = this.options
    if (occupies === undefined) return 0
    const { now } = this.#init.agenda
    const freeAt = Math.max(now, this.#freeAt.get(from) ?? 0) + occupies(from, message)
    this.#freeAt.set(from, freeAt)
    return freeAt - now
  }

  #drop(from: NodeId, to: NodeId, message: Message, why: string): void {
    this.#init.trace.add(to, { type: 'dropped', from, message, why })
  }

  #link(from: NodeId, to: NodeId): Link {
    const links = this.#links.getOrInsertComputed(from, () => new Map())
    return links.getOrInsertComputed(to, () => ({
      pair: this.#pair(from, to),
      cut: false,
      last: 0
    }))
  }

  #pair(from: NodeId, to: NodeId): Pair {
    const back = this.#links.get(to)?.get(from)
    if (back !== undefined) return back.pair
    return { factor: 1 + this.#init.prng.next() * (this.options.farthest - 1), breaks: 0 }
  }
}

/** Both directions between each of `some` and each of `others`. */
export function bothWays(
  some: readonly NodeId[],
  others: readonly NodeId[]
): [from: NodeId, to: NodeId][] {
  const pairs: [NodeId, NodeId][] = []
  for (const a of some) for (const b of others) pairs.push([a, b], [b, a])
  return pairs
}

/** The most that a slow link adds to a message's latency. */
const SLOWEST_MS = 5_000
