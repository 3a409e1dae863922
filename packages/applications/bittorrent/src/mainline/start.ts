// Starts a node of BitTorrent's Mainline DHT: connects the other modules of this folder to sockets,
// the clock and timers.
//
// The node can listen on one IPv4 and one IPv6 address. Each has its own id and routing table
// (BEP 32, BEP 45), and both answer for the same swarms. There are no built-in bootstrap nodes: it
// starts from those that the operator names, from the other gateways of its network, and from nodes
// that query it.
//
// Each address has a `MainlineNode`, which sends and receives queries. They share `Answers`, which
// computes the answer to a query. For that, `Nearest` selects the nodes to name, from the routing
// tables and the `OtherGateways`, and `Tokens` checks that a client which announces itself receives
// at its address.

import { randomBytes } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import { steadyMs } from '@halley/clock'
import {
  type Contact,
  canonicalIp,
  type Endpoint,
  type Family,
  familyOf,
  invalidAddress,
  isLocal,
  parseEndpoint,
  parseNode,
  RoutingTable,
  showEndpoint
} from '@halley/mainline'
import { BittorrentCounts } from '../counts.ts'
import type { Items } from '../items/item.ts'
import type { Load } from '../load/backlog.ts'
import type { Intake } from '../load/intake.ts'
import { privatePeers } from '../private-peers.ts'
import type { RateOptions } from '../rates.ts'
import type { Swarms } from '../swarms.ts'
import { listenUdp, type Sender, type UdpSocket } from '../udp.ts'
import { Answers } from './answers.ts'
import { type IdStore, idAt, keepId } from './kept-ids.ts'
import { Nearest } from './nearest.ts'
import { MainlineNode } from './node.ts'
import { OtherGateways } from './other-gateways.ts'
import { Proximity, type ProximityOptions } from './proximity.ts'
import { Tokens } from './tokens.ts'

export interface MainlineOptions {
  /** The store of peers. */
  readonly swarms: Swarms
  /** The store of items (BEP 44). */
  readonly items: Items
  /** HOST:PORT of one IPv4 address, one IPv6 address, or both. Port 0 takes a free one. */
  readonly listen: readonly string[]
  /**
   * HOST:PORT of Mainline nodes to join. Default: none, so that this node waits for others to find
   * it.
   */
  readonly bootstrap?: readonly string[]
  /** Accepted announcements per second. Default: see limits.ts. */
  readonly rates?: RateOptions
  /** Folder in which the ids of the node are kept for the next start. Default: none. */
  readonly folder?: string | undefined
  /** Counters to increase. Default: none. */
  readonly counts?: BittorrentCounts
  /** Offers near peers to clients that ask all gateways (proximity.ts). Default: off. */
  readonly proximity?: ProximityOptions | undefined
  /** Default: the gateway is never behind. */
  readonly load?: Load
  /** Default: UDP and the monotonic clock. */
  readonly transport?: Transport
}

/** The sockets, and the clock that times their packets. A simulation has its own. */
export interface Transport {
  readonly listen: typeof listenUdp
  readonly intake?: Intake
  now(): number
}

const UDP: Transport = { listen: listenUdp, now: steadyMs }

export interface Mainline {
  /** HOST:PORT of each address, with the real port. */
  readonly addresses: readonly string[]
  /** The current id of the node at each address. */
  contacts(): Contact[]
  /**
   * Replaces the list of the other gateways of the network. Those that answer a ping are named to
   * clients.
   */
  setGateways(others: readonly Contact[]): void
  /** Number of the other gateways that answer, counted separately for IPv4 and IPv6. */
  otherGateways(): number
  /** Number of nodes in the routing tables. */
  nodes(): number
  /** Resolves when the node has joined through the bootstrap nodes, or has tried to. */
  readonly joined: Promise<void>
  stop(): Promise<void>
}

/** @throws MainlineError ADDRESS_INVALID; BittorrentError PORT_IN_USE, LISTEN_FAILED */
export async function startMainline(options: MainlineOptions): Promise<Mainline> {
  const {
    listen,
    bootstrap = [],
    folder,
    counts = new BittorrentCounts(),
    transport = UDP
  } = options
  const places = placesOf(listen)
  const entries = bootstrap.map(parseNode)
  const now = transport.now()
  const tables = new Map(
    places.map(({ ip }) => [familyOf(ip), new RoutingTable(idAt(ip, { folder, counts }), now)])
  )
  const tokens = new Tokens(now, () => randomBytes(16))
  const others = new OtherGateways()
  const proximity = options.proximity && new Proximity(options.proximity)
  const nearest = new Nearest(tables, others, proximity !== undefined, options.swarms)
  const acceptsLocal = privatePeers(places, transport.now)
  const answers = new Answers({ ...options, tokens, nearest, acceptsLocal, proximity })
  const followsUp = () => proximity !== undefined && others.leadsOutside
  const listeners = places.map((place) => {
    const table = tables.get(familyOf(place.ip))!
    return new Listener({
      place,
      table,
      others,
      answers,
      entries,
      counts,
      folder,
      transport,
      followsUp
    })
  })
  const stop = async () => void (await Promise.all(listeners.map((listener) => listener.stop())))
  try {
    for (const listener of listeners) await listener.listen()
  } catch (error) {
    await stop()
    throw error
  }
  return {
    addresses: listeners.map(({ local }) => showEndpoint(local)),
    contacts: () =>
      listeners.map(({ local }) => ({ ...local, id: tables.get(familyOf(local.ip))!.self })),
    setGateways: (listed) => {
      const added = others.replace(listed.filter(({ ip }) => !isLocal(ip) || acceptsLocal(ip)))
      for (const listener of listeners) listener.probe(added)
    },
    otherGateways: () => others.answering(4).length + others.answering(6).length,
    nodes: () => [...tables.values()].reduce((sum, { size }) => sum + size, 0),
    joined: Promise.all(listeners.map((listener) => listener.join())).then(() => {}),
    stop
  }
}

/** How often waiting answers and open queries are checked for their timeouts. */
const EXPIRE_MS = 50
/**
 * How often the routing table is checked for questionable nodes, and the other gateways are pinged.
 */
const MAINTAIN_MS = 30_000

interface Parts extends IdStore {
  /** The address to listen on. */
  readonly place: Endpoint
  readonly table: RoutingTable
  readonly others: OtherGateways
  readonly answers: Answers
  /** The bootstrap nodes. */
  readonly entries: readonly { readonly host: string; readonly port: number }[]
  readonly transport: Transport
  followsUp(): boolean
}

/** The Mainline node at one address, with its socket and its timers. */
class Listener {
  readonly #node: MainlineNode
  readonly #family: Family
  readonly #parts: Parts
  readonly #maintenanceTimer: NodeJS.Timeout
  #expiryTimer: NodeJS.Timeout | undefined
  #socket: UdpSocket | undefined
  #stopped = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#family = familyOf(parts.place.ip)
    this.#node = new MainlineNode({
      intake: parts.transport.intake,
      ...parts,
      family: this.#family,
      send: (packet, to) => {
        if (!this.#stopped) this.#socket?.send(packet, to)
      },
      renamed: (id) => keepId(this.#family, id, parts),
      draw: randomBytes,
      now: parts.transport.now
    })
    this.#maintenanceTimer = this.#every(MAINTAIN_MS, () => this.#maintain())
  }

  async listen(): Promise<void> {
    const { place, transport, counts } = this.#parts
    this.#socket = await transport.listen(place, this.#receive.bind(this), counts.fault)
  }

  get local(): Endpoint {
    return this.#socket!.local
  }

  async join(): Promise<void> {
    const entries = await this.#resolved()
    if (entries.length === 0 || this.#stopped) return
    // All gateways may have been given the same list.
    this.#parts.others.addBootstrap(
      entries.filter((entry) => showEndpoint(entry) !== showEndpoint(this.local))
    )
    await new Promise<void>((resolve) => {
      this.#node.join(entries, resolve)
      this.#startExpiryTimer()
    })
  }

  /** Pings those of these gateways that have this node's address family. */
  probe(contacts: readonly Contact[]): void {
    for (const contact of contacts)
      if (familyOf(contact.ip) === this.#family)
        this.#node.probe(contact, (isThere) => this.#parts.others.report(contact, isThere))
    this.#startExpiryTimer()
  }

  async stop(): Promise<void> {
    if (this.#stopped) return
    this.#stopped = true
    clearInterval(this.#maintenanceTimer)
    clearInterval(this.#expiryTimer)
    // Ends all open queries, as if there was no answer.
    this.#node.expire(Number.POSITIVE_INFINITY)
    await this.#socket?.close()
  }

  #receive(packet: Buffer, { address, port }: Sender, via?: string): void {
    const ip = this.#family === 4 ? address : canonicalIp(address)
    this.#node.receive(packet, { ip, port, via, family: this.#family })
    this.#startExpiryTimer()
  }

  #startExpiryTimer(): void {
    if (this.#expiryTimer !== undefined || this.#stopped || !this.#node.isWaiting) return
    this.#expiryTimer = this.#every(EXPIRE_MS, () => {
      this.#node.expire(this.#parts.transport.now())
      if (this.#node.isWaiting) return
      clearInterval(this.#expiryTimer)
      this.#expiryTimer = undefined
    })
  }

  /**
   * An interval timer that reports errors as faults. The timers process untrusted data from other
   * nodes, and no caller would catch an error.
   */
  #every(ms: number, work: () => void): NodeJS.Timeout {
    return setInterval(() => {
      try {
        work()
      } catch (error) {
        this.#parts.counts.fault(error)
      }
    }, ms).unref()
  }

  #maintain(): void {
    const { table, others, counts } = this.#parts
    // Gateways that know only each other have not joined yet.
    if (table.size <= others.answering(this.#family).length) this.join().catch(counts.fault)
    this.#node.maintain()
    this.probe(others.listed)
  }

  /**
   * The addresses of the bootstrap nodes. Names that cannot be resolved are omitted, and tried
   * again until the node has joined.
   */
  async #resolved(): Promise<Endpoint[]> {
    const resolving = this.#parts.entries.map(async ({ host, port }) => {
      const found = await lookup(host, { family: this.#family }).catch(() => undefined)
      return found === undefined ? [] : { ip: canonicalIp(found.address), port }
    })
    return (await Promise.all(resolving)).flat().filter(({ ip }) => familyOf(ip) === this.#family)
  }
}

function placesOf(listen: readonly string[]): Endpoint[] {
  const places = listen.map((text) => {
    const { host, port } = parseEndpoint(text)
    return { ip: host === 'localhost' ? '127.0.0.1' : host, port }
  })
  const families = new Set(places.map(({ ip }) => familyOf(ip)))
  // Each place has to be an IP address, not a name, and no two may have the same family.
  const wrong = places.find(({ ip }) => !/^[0-9.]+$|:/.test(ip) || places.length !== families.size)
  if (wrong === undefined) return places
  const address = showEndpoint(wrong)
  throw invalidAddress(
    address,
    `cannot listen on ${address}: one IPv4 address and one IPv6 address at most are allowed`
  )
}
