// The simulator's model of nodes behind NAT.
//
// 1. A node behind NAT can dial others, and cannot be dialled.
// 2. Once it has dialled a node, messages pass both ways until one of the two goes down. Then it
//    has to dial again.
// 3. With `relays`, others reach it through a third node, and some seconds later perhaps directly.
//    Such a link ends when its relay is gone. Without `relays`, two nodes behind NAT never connect.
import type { Millis, Prng } from '@halley/basics'
import type { NodeId } from '@halley/model'

export interface RelayOptions {
  /** Probability that a relay connects two nodes when it is asked. */
  readonly connects: number
  /** Probability that a direct link between two nodes behind NAT replaces the relayed one. */
  readonly punches: number
}

/** What relayed links depend on. */
export interface NatInit extends RelayOptions {
  readonly prng: Prng
  readonly now: () => Millis
  readonly nodes: () => Iterable<NodeId>
  /** Whether both nodes are up, and the way between them is not cut. */
  readonly areJoined: (a: NodeId, b: NodeId) => boolean
}

interface RelayedLink {
  readonly ends: readonly [NodeId, NodeId]
  readonly relay: NodeId
  /** From then on the link is direct, and no longer needs the relay. */
  readonly directFrom: Millis
}

/** The maximum number of relays of a node, as in packages/dht/network/src/reach/reachability.ts. */
const RELAYS = 3
/** How long it takes until a direct link replaces a relayed one. */
const PUNCHING_MS: Millis = 3_000

export class Nat {
  readonly #surroundings: NatInit | undefined
  /** For each node behind NAT, the nodes that it has dialled. */
  readonly #connected = new Map<NodeId, Set<NodeId>>()
  /** The links that began at a relay, by the names of their ends. */
  readonly #relayed = new Map<string, RelayedLink>()

  /** @param surroundings absent if no node relays */
  constructor(surroundings?: NatInit) {
    this.#surroundings = surroundings
  }

  get hasRelays(): boolean {
    return this.#surroundings !== undefined
  }

  /** Puts the node behind NAT. */
  hide(node: NodeId): void {
    this.#connected.set(node, new Set())
  }

  isBehind(node: NodeId): boolean {
    return this.#connected.has(node)
  }

  /** Whether `from` can reach `to`, either over a link or by dialling. */
  isOpen(from: NodeId, to: NodeId): boolean {
    return !this.isBehind(to) || this.#hasDialled(to, from) || this.#relayed.has(nameOf(from, to))
  }

  /** Whether `from` can reach `to`. If so, it connects them. */
  passes(from: NodeId, to: NodeId): boolean {
    if (!this.isOpen(from, to)) return this.#dialThroughRelay(from, to)
    if (!this.isBehind(to)) this.#connected.get(from)?.add(to)
    return true
  }

  /** The relay between two nodes; undefined if their link is direct. */
  relayBetween(from: NodeId, to: NodeId): NodeId | undefined {
    if (this.#relayed.size === 0 || this.#hasDialled(from, to) || this.#hasDialled(to, from))
      return undefined
    const link = this.#relayed.get(nameOf(from, to))
    return link === undefined || this.#isDirect(link) ? undefined : link.relay
  }

  /** Ends all links of a node that has stopped or just started. */
  ended(node: NodeId): void {
    this.#connected.get(node)?.clear()
    for (const peers of this.#connected.values()) peers.delete(node)
    for (const [name, { ends }] of this.#relayed)
      if (ends.includes(node)) this.#relayed.delete(name)
  }

  /** Ends the links whose relay is gone or cut off, and returns their ends. */
  endWithoutRelay(): (readonly [NodeId, NodeId])[] {
    const ended: (readonly [NodeId, NodeId])[] = []
    for (const [name, link] of this.#relayed) {
      const { ends, relay } = link
      if (this.#isDirect(link) || ends.every((end) => this.#surroundings?.areJoined(end, relay)))
        continue
      this.#relayed.delete(name)
      ended.push(ends)
    }
    return ended
  }

  #hasDialled(node: NodeId, peer: NodeId): boolean {
    return this.#connected.get(node)?.has(peer) === true
  }

  #isDirect({ directFrom }: RelayedLink): boolean {
    return this.#surroundings !== undefined && this.#surroundings.now() >= directFrom
  }

  /** Either node may dial the other through one of the other's relays. */
  #dialThroughRelay(from: NodeId, to: NodeId): boolean {
    if (this.#surroundings === undefined) return false
    const { areJoined, prng, connects, punches, now } = this.#surroundings
    const relays = [
      ...this.#relaysOf(to).filter((relay) => relay !== from && areJoined(from, relay)),
      ...this.#relaysOf(from).filter((relay) => areJoined(to, relay))
    ]
    const relay = relays.find(() => prng.chance(connects))
    if (relay === undefined) return false
    // A node behind NAT dials a node that anybody can dial.
    const becomesDirect = !this.isBehind(from) || prng.chance(punches)
    const directFrom = becomesDirect ? now() + PUNCHING_MS : Number.POSITIVE_INFINITY
    this.#relayed.set(nameOf(from, to), { ends: [from, to], relay, directFrom })
    return true
  }

  /** A relay that is gone is replaced at once, if there is another one. */
  #relaysOf(node: NodeId): NodeId[] {
    if (this.#surroundings === undefined || !this.isBehind(node)) return []
    const { nodes, areJoined } = this.#surroundings
    return [...nodes()]
      .filter((relay) => !this.isBehind(relay) && areJoined(node, relay))
      .slice(0, RELAYS)
  }
}

function nameOf(a: NodeId, b: NodeId): string {
  return a < b ? `${a} ${b}` : `${b} ${a}`
}
