// A read-only node of the Mainline DHT (BEP 43), in one version of IP. It looks up info-hashes and
// announces them, for announcement.ts and ../bittorrent.ts. It answers no queries, and so stays out
// of the routing tables of other nodes.
import { randomBytes } from 'node:crypto'
import { compareDistance } from '@halley/membership'
import {
  COMPACT_BYTES,
  type Endpoint,
  type Family,
  familyOf,
  holderOf,
  isLocal,
  mayName,
  readCompact,
  showEndpoint
} from '../addresses.ts'
import { encode } from '../bencode.ts'
import { isBytes, type Refusal, type Response, readMessage } from '../krpc.ts'
import { BUCKET_NODES, QUERY_MS } from '../limits.ts'
import { ID_BYTES, isIdOf, makeNodeId } from '../node-id.ts'
import { OwnAddress } from '../own-address.ts'
import { Queries } from '../queries.ts'
import { peersIn, search } from '../search.ts'
import { type Contact, RoutingTable } from '../table.ts'
import type { Bootstrap } from './bootstrap.ts'
import type { Clock } from './clock.ts'
import type { Pace } from './pace.ts'

/** What all clients of a program share. */
export interface Shared {
  readonly bootstrap: Bootstrap
  readonly pace: Pace
  readonly clock: Clock
}

export interface ClientOptions extends Shared {
  readonly family: Family
  send(packet: Uint8Array, to: Endpoint): void
  /** Stops the client. */
  readonly signal: AbortSignal
}

/** A node that has answered `get_peers`, and can store an announcement. */
export interface Keeper extends Contact {
  readonly token: Uint8Array
  /** The address at which it sees this client, if it says so. */
  readonly sees: Endpoint | undefined
}

export type OnPeers = (peers: readonly Endpoint[], keeper: Endpoint) => void

/**
 * When a query counts as slow: after three average round trips, but no sooner than `leastMs`. The
 * lookup then continues with other nodes, because many nodes of Mainline are dead.
 */
const SLOW = { roundTrips: 3, leastMs: 200 }
const LOOKUP_QUERIES = 128
/** Lookups in a row that no node answers, before Mainline counts as unreachable. */
const TRIES = 3
/**
 * The longest token that is accepted. The client sends a token back, so a longer one would let a
 * node make it send large packets.
 */
const TOKEN_BYTES = 64
/**
 * An answer of at most this size may have been shortened by a Halley gateway. It is about the
 * length of a `get_peers` query, less the frame of an answer.
 */
const SHORTENED_BYTES = 90
/**
 * Pads a repeated query. Halley's gateways answer a read-only node with no more bytes than its
 * query had, until the node has announced itself.
 */
const PADDING = Buffer.alloc(700)

export class Client {
  readonly #options: ClientOptions
  readonly #queries: Queries
  readonly #table: RoutingTable
  readonly #address = new OwnAddress()
  #id: Buffer = randomBytes(ID_BYTES)
  #knowsAddress = false
  /** The round-trip time of answered queries, as a moving average. */
  #roundTripMs = 200

  constructor(options: ClientOptions) {
    this.#options = options
    this.#queries = new Queries(options.send, randomBytes, { isReadOnly: true })
    this.#table = new RoutingTable(this.#id, options.clock.now())
    options.signal.addEventListener('abort', () => this.#queries.expire(Number.POSITIVE_INFINITY))
  }

  receive(packet: Uint8Array, from: Endpoint): void {
    const message = readMessage(packet)
    if (message?.kind === 'response' || message?.kind === 'refusal')
      this.#queries.receive(message, from)
  }

  /**
   * Resolves to the eight nearest keepers, or to none if nobody answers.
   * @param known the result of an earlier lookup, which shortens this one
   */
  async lookUp(
    infoHash: Uint8Array,
    onPeers: OnPeers,
    known: readonly Contact[] = []
  ): Promise<Keeper[]> {
    const keepers: Keeper[] = []
    for (let tries = 0; tries < TRIES && keepers.length === 0; tries++)
      await this.#search(infoHash, tries === 0 ? known : [], (response, node) => {
        const keeper = this.#read(response, node, onPeers)
        if (keeper !== undefined) keepers.push(keeper)
      })
    // Nodes whose ids are not derived from their addresses come last (BEP 42), and each public
    // address counts only once.
    const isInsecure = ({ id, ip }: Keeper): number => Number(!isIdOf(id, ip))
    keepers.sort((a, b) => isInsecure(a) - isInsecure(b) || compareDistance(infoHash, a.id, b.id))
    const places = Map.groupBy(keepers, (one) =>
      isLocal(one.ip) ? showEndpoint(one) : holderOf(one.ip)
    )
    return [...places.values()].slice(0, BUCKET_NODES).map(([first]) => first as Keeper)
  }

  /** Asks a single node. */
  async poll(node: Endpoint, infoHash: Uint8Array, onPeers: OnPeers): Promise<Keeper | undefined> {
    const response = await this.#getPeers(node, infoHash)
    return response && this.#read(response, node, onPeers)
  }

  /**
   * Announces an info-hash to a keeper, and resolves to whether it has accepted.
   * @param port by default the source port of this client's packets, as a NAT has translated it
   */
  async announce(keeper: Keeper, infoHash: Uint8Array, port?: number): Promise<boolean> {
    // With `implied_port`, the keeper takes the packet's source port and ignores `port` (BEP 5).
    // The query has a valid one all the same.
    const where = port === undefined ? { implied_port: 1, port: keeper.sees?.port || 1 } : { port }
    const args = { info_hash: infoHash, token: keeper.token, ...where }
    return (await this.#ask(keeper, 'announce_peer', args)) !== undefined
  }

  async #search(
    target: Uint8Array,
    known: readonly Contact[],
    onResponse: (response: Response, node: Endpoint) => void
  ): Promise<void> {
    const { family, bootstrap } = this.#options
    // The bootstrap nodes serve everybody, so they are not asked if the last lookup has left enough
    // nodes.
    const entries = known.length < BUCKET_NODES ? await bootstrap.endpoints() : []
    await new Promise<void>((done) =>
      search({
        target,
        family,
        contacts: [...known, ...this.#table.nearest(target)],
        entries: entries.filter(({ ip }) => familyOf(ip) === family),
        maxQueries: LOOKUP_QUERIES,
        mayName,
        ask: async (node, id, answered, onSlow) => {
          const response = await this.#getPeers(node, target, onSlow)
          if (response !== undefined) onResponse(response, node)
          else if (id !== undefined) this.#table.silent(id)
          answered(response)
        },
        done
      })
    )
  }

  /** Sends `get_peers`, and repeats it with padding if the answer may have been shortened. */
  async #getPeers(
    node: Endpoint,
    infoHash: Uint8Array,
    onSlow?: () => void
  ): Promise<Response | undefined> {
    const response = await this.#ask(node, 'get_peers', { info_hash: infoHash }, onSlow)
    if (response === undefined || encode(response.values).length > SHORTENED_BYTES) return response
    return (
      (await this.#ask(node, 'get_peers', { info_hash: infoHash, padding: PADDING })) ?? response
    )
  }

  #read(response: Response, { ip, port }: Endpoint, onPeers: OnPeers): Keeper | undefined {
    const peers = peersIn(response, this.#options.family).filter((peer) => mayName(ip, peer))
    if (peers.length > 0) onPeers(peers, { ip, port })
    const token = response.values.get('token')
    if (!isBytes(token) || token.length > TOKEN_BYTES) return undefined
    // The id and the token are copied, so that they do not keep the whole packet in memory.
    return {
      ip,
      port,
      id: Buffer.from(response.id),
      token: Buffer.from(token),
      sees: this.#seenIn(response)
    }
  }

  async #ask(
    to: Endpoint,
    method: string,
    args: object,
    onSlow = () => {}
  ): Promise<Response | undefined> {
    const { clock, pace, signal } = this.#options
    await pace.turn(showEndpoint(to), signal)
    if (signal.aborted) return undefined
    const [id, askedAt] = [this.#id, clock.now()]
    const timers = [
      clock.after(Math.max(SLOW.leastMs, SLOW.roundTrips * this.#roundTripMs), onSlow),
      clock.after(QUERY_MS, () => this.#queries.expire(askedAt + QUERY_MS + 1))
    ]
    const message = await new Promise<Response | Refusal | undefined>((resolve) =>
      this.#queries.ask(to, method, { id, ...args }, askedAt, (response, refusal) =>
        resolve(response ?? refusal)
      )
    )
    for (const cancel of timers) cancel()
    if (message !== undefined) this.#learnAddress(message, to)
    if (message?.kind !== 'response') return undefined
    this.#roundTripMs += (clock.now() - askedAt - this.#roundTripMs) / 4
    this.#table.heard(message.id, to, clock.now())
    return message
  }

  /**
   * Learns this client's public address from an answer, and takes an id that is derived from it
   * (BEP 42). The first report is believed at once, because a node that enforces BEP 42 refuses a
   * query with another id. A later change needs several nodes to agree.
   */
  #learnAddress(message: Response | Refusal, from: Endpoint): void {
    const own = this.#seenIn(message)?.ip
    if (own === undefined) return
    const agreed = this.#address.receive(from.ip, own) ?? (this.#knowsAddress ? undefined : own)
    this.#knowsAddress = true
    if (agreed !== undefined && !isIdOf(this.#id, agreed))
      this.#id = makeNodeId(agreed, randomBytes(ID_BYTES))
  }

  #seenIn({ ip }: Response | Refusal): Endpoint | undefined {
    const { family } = this.#options
    return ip?.length === COMPACT_BYTES[family] ? readCompact(ip, 0, family) : undefined
  }
}
