// A node of BitTorrent's Mainline DHT on one IP address. It answers queries, sends its own, and
// keeps its routing table up to date. The clock, random bytes and the socket are passed in, so that
// tests can run it without them.
//
// `answers` computes the answer to a query, and `Queries` matches responses to this node's own.
// `Proofs` prevents amplification: an answer that is longer than its query waits until a ping (a
// challenge) has proved the sender's address, or else is shortened. An indivisible one is sent
// whole, at a low rate. `RoundTrips` pings clients, so that they can be offered near peers. A
// `readOnly` sender answers no queries (BEP 43), and so is not pinged.

import { LruMap, TokenBucket } from '@halley/basics'
import type { Contact, RoutingTable } from '@halley/mainline'
import {
  bytesOf,
  COMPACT_BYTES,
  compactOf,
  type Endpoint,
  encodeError,
  type Family,
  holderOf,
  ID_BYTES,
  isIdOf,
  isUnicast,
  KRPC_ERRORS,
  makeNodeId,
  type OnResponse,
  OwnAddress,
  peersIn,
  Queries,
  type Query,
  type Response,
  readCompact,
  readMessage,
  search,
  showEndpoint
} from '@halley/mainline'
import type { BittorrentCounts } from '../counts.ts'
import { programOfNode } from '../inspect/clients.ts'
import { OVERLOADED } from '../load/backlog.ts'
import { holdersOf, type Intake, UNWATCHED } from '../load/intake.ts'
import { type Answers, BUSY } from './answers.ts'
import { FollowUps } from './follow-ups.ts'
import { MAX_ADDRESSES, MUTE_MS, REFUSALS, SHORT_BYTES } from './limits.ts'
import { Proofs } from './proofs.ts'
import { type Answer, encodeInFull, encodeWithin, type Requester } from './reply.ts'
import { RoundTrips } from './round-trips.ts'

export interface NodeOptions {
  readonly family: Family
  readonly table: RoutingTable
  readonly answers: Answers
  readonly counts: BittorrentCounts
  /**
   * Admits lookups (`get_peers`) under load. Announcements bypass it, because the lookups before
   * them have already cost their work. Default: all are admitted.
   */
  readonly intake?: Intake | undefined
  send(packet: Uint8Array, to: Endpoint): void
  /** Called when the node has changed its own id. */
  renamed(id: Uint8Array): void
  /** Whether to look for the announcements that clients make at other nodes. Default: no. */
  followsUp?(): boolean
  /** Returns `bytes` random bytes. */
  draw(bytes: number): Uint8Array
  now(): number
}

/** What a reply needs of its query. A malformed query has no method. */
type Answered = Pick<Query, 'transaction' | 'readOnly'> & { readonly method?: string }

export class MainlineNode {
  readonly #options: NodeOptions
  readonly #queries: Queries
  readonly #proofs: Proofs
  readonly #roundTrips: RoundTrips
  readonly #followUps: FollowUps
  readonly #intake: Intake
  readonly #refusals = new TokenBucket(REFUSALS)
  readonly #address = new OwnAddress()
  /** Addresses that were pinged, each with the time from which it may be pinged again. */
  readonly #pinged = new LruMap<string, number>(MAX_ADDRESSES)

  constructor(options: NodeOptions) {
    this.#options = options
    this.#intake = options.intake ?? UNWATCHED
    const { counts, draw, now } = options
    const send = (packet: Uint8Array, to: Endpoint) => {
      counts.add('packetsOut')
      options.send(packet, to)
    }
    this.#queries = new Queries(send, draw)
    this.#proofs = new Proofs({ send, challenge: (to) => this.#ping(to) })
    this.#roundTrips = new RoundTrips({
      ping: (to, done) => this.#ping(to, (response) => done(response !== undefined)),
      mayChallenge: (ip, at) => this.#proofs.mayChallenge(ip, at),
      now
    })
    this.#followUps = new FollowUps({
      lookUp: (infoHash, onPeer) => this.#lookUpPeers(infoHash, onPeer),
      onFound: (infoHash, asker) => void options.answers.adopt(infoHash, asker).catch(counts.fault)
    })
  }

  /** Whether `expire` has to be called, because a query or an answer waits. */
  get isWaiting(): boolean {
    return this.#queries.open > 0 || this.#proofs.waiting > 0 || this.#followUps.isWaiting
  }

  receive(packet: Uint8Array, from: Requester): void {
    const { counts } = this.#options
    const now = this.#options.now()
    counts.add('packetsIn')
    if (this.#ignores(packet, from, now)) return void counts.add('refusedBusy')
    const message = readMessage(packet)
    if (message === undefined || from.port === 0) {
      counts.add('packetsDropped')
      return
    }
    if (message.kind === 'query') this.#receiveQuery(message, from, packet.length)
    else if (message.kind === 'malformed') {
      // The sender counts as read-only, so that it is not pinged for the sake of an error.
      const refusal = { error: 'protocol', text: message.reason } as const
      this.#reply(
        refusal,
        { transaction: message.transaction, readOnly: true },
        from,
        packet.length
      )
    } else if (this.#queries.receive(message, from)) this.#proofs.prove(from.ip, now)
    else counts.add('answersUnasked')
  }

  /**
   * Ends queries that were not answered in time, and answers whose clients did not prove their
   * addresses in time.
   */
  expire(now: number): void {
    this.#queries.expire(now)
    this.#roundTrips.expire(now)
    this.#proofs.expire(now)
    // An infinite time means that the node stops.
    if (Number.isFinite(now)) this.#followUps.run(now)
  }

  /**
   * Finds the nodes nearest to our own id.
   * @param entries nodes to ask first, besides those in the routing table
   */
  join(entries: readonly Endpoint[], done: () => void): void {
    this.#search(this.#options.table.self, entries, done)
  }

  /**
   * Periodic maintenance: pings nodes that have been silent for long, and refreshes unchanged
   * buckets.
   */
  maintain(): void {
    const { table, draw, now } = this.#options
    for (const contact of table.questionable(now(), MAX_CONCURRENT_PINGS))
      this.#ping(contact, undefined, contact.id)
    for (const target of table.refreshed(now(), () => draw(20))) this.#search(target, [], () => {})
  }

  /**
   * Pings an address, and reports whether the node with this id has replied. Nothing happens if too
   * many pings were sent.
   */
  probe(contact: Contact, done: (isThere: boolean) => void): void {
    if (this.#proofs.mayChallenge(contact.ip, this.#options.now()))
      this.#ping(contact, (response) =>
        done(response !== undefined && contact.id.equals(response.id))
      )
  }

  /**
   * Whether to drop a lookup without parsing it. An overloaded gateway does that with most of a
   * flood, because even a refusal costs a third as much as a lookup and its announcement.
   */
  #ignores(packet: Uint8Array, { ip }: Requester, now: number): boolean {
    if (!this.#intake.isBehind || !this.#intake.isFull([holderOf(ip)])) return false
    return Buffer.prototype.includes.call(packet, LOOKUP) && !this.#refusals.take(now)
  }

  #receiveQuery(query: Query, from: Requester, bytes: number): void {
    // A client that was just pinged is treated as read-only, so that it is not pinged a second time
    // to prove its address.
    const resume = () => this.#answer({ ...query, readOnly: true }, from, bytes)
    const isMeasured = !query.readOnly && this.#options.answers.needsRoundTrip(query)
    if (!(isMeasured && this.#roundTrips.measure(from, resume))) this.#answer(query, from, bytes)
  }

  #answer(query: Query, from: Requester, bytes: number): void {
    const { table, answers, counts } = this.#options
    const now = this.#options.now()
    const infoHash =
      query.method === 'get_peers' ? bytesOf(query.args, 'info_hash', ID_BYTES) : undefined
    // Only a lookup passes the intake, where it is charged to its address and to its swarm.
    const holders = infoHash && holdersOf(from.ip, infoHash)
    if (holders && this.#intake.refuses(holders)) {
      counts.busy(OVERLOADED)
      return this.#reply(BUSY, query, from, bytes)
    }
    table.asked(query.id, from, now)
    const roundTrip = answers.needsRoundTrip(query) ? this.#roundTrips.of(from) : undefined
    const compute = () => answers.to(query, from, now, roundTrip)
    const result = holders ? this.#intake.run(holders, compute) : compute()
    const reply = (answer: Answer) => this.#reply(answer, query, from, bytes)
    if (result instanceof Promise) result.then(reply).catch(counts.fault)
    else reply(result)
    if (!query.readOnly) this.#pingNewcomer(query.id, from, now)
    if (roundTrip === undefined || infoHash === undefined || !this.#options.followsUp?.()) return
    // A client that asks for no seeds (BEP 33) is a seed itself.
    const seed = query.args.get('noseed') === 1
    const asker = { client: { ...from, roundTrip }, seed, program: programOfNode(query.version) }
    this.#followUps.asked(infoHash, asker, now)
  }

  /**
   * @param bytes the length of the query, which limits the answer to an unproven address
   *   (proofs.ts)
   */
  #reply(
    result: Answer,
    { transaction, readOnly, method }: Answered,
    from: Requester,
    bytes: number
  ): void {
    const { counts } = this.#options
    const now = this.#options.now()
    if ('error' in result) {
      counts.add(KRPC_ERRORS[result.error].counter)
      const full = encodeError(transaction, result.error, result.text)
      this.#proofs.deliver({ to: from, bytes, full, readOnly, shorten: () => undefined }, now)
      return
    }
    // The query had a valid token, which proves its address.
    if (method === 'announce_peer' || method === 'put') this.#proofs.prove(from.ip, now)
    if (method !== undefined && Object.hasOwn(ANSWERED, method))
      counts.add(ANSWERED[method as keyof typeof ANSWERED])
    const ip = compactOf(from)
    const full = encodeInFull(transaction, result, ip, from.family)
    const isIndivisible = (result.item ?? result.sample ?? result.filters) !== undefined
    const shorten = () => {
      counts.add('answersCut')
      return encodeWithin(transaction, result, ip, from.family, Math.max(bytes, SHORT_BYTES))
    }
    this.#proofs.deliver({ to: from, bytes, full, readOnly, isIndivisible, shorten }, now)
  }

  // A node enters the routing table only when it answers a query of ours. So a node that sent a
  // query is pinged, if the table has room for it.
  #pingNewcomer(id: Uint8Array, from: Endpoint, now: number): void {
    if (!this.#options.table.wants(id, from)) return
    const name = showEndpoint(from)
    if (now < (this.#pinged.get(name) ?? 0) || !this.#proofs.mayChallenge(from.ip, now)) return
    this.#ping(from)
  }

  #ping(to: Endpoint, answered: OnResponse = () => {}, id?: Buffer): void {
    this.#pinged.set(showEndpoint(to), this.#options.now() + MUTE_MS)
    this.#ask('ping', {}, to, id, answered)
  }

  #search(target: Uint8Array, entries: readonly Endpoint[], done: () => void): void {
    const { family, table } = this.#options
    // This search asks only for nodes of its own family. A node of the other family, if there is
    // one, searches for itself (BEP 32).
    search({
      target,
      family,
      contacts: table.nearest(target),
      entries,
      ask: (to, id, answered) => this.#ask('find_node', { target }, to, id, answered),
      done
    })
  }

  #lookUpPeers(infoHash: Uint8Array, onPeer: (peer: Endpoint) => void): void {
    const { family, table } = this.#options
    const ask = (to: Endpoint, id: Buffer | undefined, answered: OnResponse) =>
      this.#ask('get_peers', { info_hash: infoHash }, to, id, (response) => {
        if (response !== undefined) for (const peer of peersIn(response, family)) onPeer(peer)
        answered(response)
      })
    search({
      target: infoHash,
      family,
      contacts: table.nearest(infoHash),
      entries: [],
      ask,
      done: () => {}
    })
  }

  /**
   * Sends a query, and tells the routing table the result.
   * @param id the id that the routing table has for this address; undefined if it has none
   */
  #ask(
    method: string,
    args: object,
    to: Endpoint,
    id: Buffer | undefined,
    answered: OnResponse
  ): void {
    const { table, now } = this.#options
    this.#queries.ask(to, method, { id: table.self, ...args }, now(), (response) => {
      // If the answer has another id, another node has taken over the address.
      if (id !== undefined && !(response && id.equals(response.id))) table.silent(id)
      if (response !== undefined) {
        table.heard(response.id, to, now())
        this.#learnOwnAddress(response, to)
      }
      answered(response)
    })
  }

  /**
   * A response says at which address its sender sees this node. Once enough nodes agree on an
   * address, this node takes an id that is derived from it (BEP 42).
   */
  #learnOwnAddress({ ip }: Response, from: Endpoint): void {
    const { family, table, renamed, draw, now } = this.#options
    if (ip?.length !== COMPACT_BYTES[family]) return
    const own = readCompact(ip, 0, family).ip
    if (!isUnicast(own)) return
    const agreed = this.#address.receive(from.ip, own)
    if (agreed === undefined || isIdOf(table.self, agreed)) return
    table.rename(makeNodeId(agreed, draw(20)), now())
    renamed(table.self)
  }
}

/** The bencode by which a `get_peers` query is recognized without parsing it. */
const LOOKUP = Buffer.from('1:q9:get_peers')
const MAX_CONCURRENT_PINGS = 8

/** The counter for each answered method. */
const ANSWERED = {
  ping: 'pings',
  find_node: 'findNodes',
  get_peers: 'getPeers',
  announce_peer: 'announcements',
  get: 'itemGets',
  put: 'itemPuts',
  sample_infohashes: 'samples'
} as const
