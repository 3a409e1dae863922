// Kademlia lookups by UDP, which cost far less than a connection. This file tracks which nodes can
// be asked in that way. It connects asker.ts and answerer.ts with the rest of the node.
//
//   1. A node answers at the UDP ports that have the same numbers as its TCP ports (ports.ts). In a
//      small network, ports on loopback are neither opened nor tested.
//   2. A node passes on the /udp address of a home only after a test question to it was answered,
//      so that no lookup waits for a closed port. The node that accepts a connection always tests
//      its peer. The node that dials trusts the /udp address that a third node has named, until a
//      question there goes unanswered.
//   3. A home that answers a lookup enters the roster like a peer whose idle connection was closed.
//      The first message to it opens a connection.
import { randomInt } from 'node:crypto'
import { BlockList, isIPv6 } from 'node:net'
import { LruMap, memoize } from '@halley/basics'
import { every, steadyMs } from '@halley/clock'
import { BUCKET_SIZE, type Roster, targetOf } from '@halley/membership'
import type { Connection } from '@libp2p/interface'
import { CODE_P2P } from '@multiformats/multiaddr'
import { peerAddressText, withinLimit } from '../addresses.ts'
import type { ClusterOptions } from '../cluster/greeting.ts'
import { datagramKeyOf } from '../cluster/secret.ts'
import { parsedPeerId } from '../libp2p/dial.ts'
import type { Host } from '../libp2p/host.ts'
import { decodeResponse, encodeMessage, TYPES } from '../overlay/kad-messages.ts'
import type { NamedNodes } from '../overlay/named-nodes.ts'
import type { RoutingTable } from '../overlay/routing-table.ts'
import type { Presence } from '../peers/presence.ts'
import type { NodeId } from '../port.ts'
import { type Endpoint, isEndpoint } from '../reach/messages.ts'
import { farEndOf } from '../reach/names.ts'
import { endpointOf, ipOf, isLoopbackIp, isPublic } from '../reach/own-networks.ts'
import { isDirect } from '../reach/reachability.ts'
import { isRelayed } from '../reach/relayed-transport.ts'
import { Answerer, type ClusterTerms } from './answerer.ts'
import { Asker, type Exchange } from './asker.ts'
import { KEY_BYTES, staticKeyOf } from './noise.ts'
import { decodeAnswers, prologueOf, type Report, unlessThrown } from './packets.ts'

/** How long a test waits. */
const TEST_MS = 5_000
/** The size of `#unanswered`. */
const UNANSWERED = 256
/**
 * At this interval one of the peers that have failed their test is tested again, because its port
 * may have been opened.
 */
const RETEST_MS = 30_000
/**
 * A peer on loopback opens its port only when it has met enough homes. So its test is repeated
 * sooner, with a backoff from this pause.
 */
const FIRST_RETEST_MS = 500
/**
 * This node's UDP port seems closed if no question has arrived for `ms`, although `peers` homes
 * have connected in that time, and should have tested it.
 */
const CLOSED_AFTER = { peers: 16, ms: 600_000 }
/**
 * This node's addresses are cached for this long. libp2p parses them, and may list the machine's
 * interfaces, each time that it is asked.
 */
const OWN_ADDRESSES_MS = 5_000
const NO_SECRET = new Uint8Array(KEY_BYTES)
const datagramKeys = new WeakMap<Uint8Array, Uint8Array>()

/** An address of plain TCP: its kind of host, the host, and the port. */
const TCP = /^\/(ip|dns)[46]?\/([^/]+)\/tcp\/(\d+)(?:\/p2p\/\w+)?$/

/**
 * Multicast addresses are never asked. A liar could otherwise aim a question at all machines of the
 * asker's network. The system itself refuses broadcasts.
 */
const MULTICAST = new BlockList()
MULTICAST.addSubnet('224.0.0.0', 4, 'ipv4')
MULTICAST.addSubnet('ff00::', 8, 'ipv6')

/**
 * A node's public key for Noise, cached. Converting a key takes as long as a key exchange, and
 * lookups ask the same nodes again and again. Undefined for a node without an Ed25519 key.
 */
const staticKeyOfNode = memoize(1_024, (id: NodeId) => {
  const peer = parsedPeerId(id)
  return peer.type === 'Ed25519' ? unlessThrown(() => staticKeyOf(peer.publicKey.raw)) : undefined
})

export interface DatagramsInit {
  readonly host: Host
  /** The 64 bytes of the node's Ed25519 key. */
  readonly privateKey: Uint8Array
  readonly cluster: ClusterOptions
  /** The cluster's id, and the keys of its secrets. */
  readonly credentials: () => {
    readonly id: string | undefined
    readonly keys: readonly Uint8Array[]
  }
  /** What the node says of itself. Undefined unless it is a home. */
  readonly asHome: () => Pick<Report, 'agent' | 'metAs'> | undefined
  readonly roster: Roster
  readonly table: RoutingTable
  readonly named: NamedNodes
  readonly presence: Presence
  /** A network with at most this many homes is small (rule 1). */
  readonly smallNetwork: number
  /** The network is small no longer. Called once. */
  readonly onGrown: () => void
}

export class Datagrams {
  readonly #init: DatagramsInit
  readonly #asker = new Asker()
  readonly #answerer: Answerer
  /** The address at which the peer of each connection is tested. */
  readonly #testedAt = new WeakMap<Connection, string>()
  /** The homes that have not answered their last question. */
  readonly #unanswered = new LruMap<NodeId, true>(UNANSWERED)
  readonly #tests = new Map<Connection, AbortController>()
  readonly #stopRetests = every(RETEST_MS, () => this.#retest())
  #lastQuestion = { atMs: Number.NEGATIVE_INFINITY, peersSince: 0 }
  #own: { readonly atMs: number; readonly addresses: Report['addresses'] } | undefined
  #isSmall = true
  #isStopped = false

  constructor(init: DatagramsInit) {
    this.#init = init
    this.#answerer = new Answerer(init.privateKey, (position) => this.#report(position))
  }

  /** The packet to send back to the IP address `from`, if any. */
  answer(packet: Uint8Array, from: string): Uint8Array | undefined {
    const answer = this.#answerer.answer(packet, from, this.#terms, steadyMs())
    if (answer !== undefined) this.#lastQuestion = { atMs: steadyMs(), peersSince: 0 }
    return answer
  }

  /**
   * The UDP port that seems closed (CLOSED_AFTER), and that the operator should open. Undefined if
   * there is none, and in a small network, where all nodes are connected anyway.
   */
  get closedPort(): number | undefined {
    const { roster, host } = this.#init
    const { atMs, peersSince } = this.#lastQuestion
    if (
      peersSince < CLOSED_AFTER.peers ||
      steadyMs() - atMs < CLOSED_AFTER.ms ||
      roster.size <= BUCKET_SIZE
    )
      return undefined
    return listenersIn(host.getMultiaddrs().map(String))[0]?.port
  }

  /**
   * A home is connected, or has new addresses. It is tested only at the IP address of its
   * connection, so it cannot aim the test at others.
   */
  onHome(connection: Connection, addresses: readonly string[]): void {
    const { roster, named, presence } = this.#init
    if (this.#isSmall && roster.size >= this.#init.smallNetwork) this.#grow()
    const id = connection.remotePeer.toString()
    const ip = ipOf(farEndOf(connection))
    const listener = listenersIn(addresses).find(({ host, isName }) => isName || host === ip)
    if (ip === undefined || listener === undefined || !isDirect(connection))
      return presence.answersAt(id, undefined)
    const address = `/ip${isIPv6(ip) ? 6 : 4}/${ip}/udp/${listener.port}`
    // After a change of addresses, the new one is only recorded. `#retest` will try it.
    if (this.#testedAt.has(connection)) return void this.#testedAt.set(connection, address)
    this.#testedAt.set(connection, address)
    if (roster.hasSelf && !this.#isLeftToProgram(address)) this.#lastQuestion.peersSince++
    const isVouchedFor =
      named.udpAddressOf(connection.remotePeer) === address && !this.#unanswered.peek(id)
    if (connection.direction === 'outbound' && isVouchedFor) presence.answersAt(id, address)
    else void this.#test(connection)
  }

  /**
   * Resolves to the nodes that a home knows near a position, or to undefined if it has to be asked
   * on a stream. Never rejects.
   */
  async ask(
    id: NodeId,
    key: Uint8Array,
    request: Pick<Exchange, 'signal' | 'onOverdue'>
  ): Promise<NodeId[] | undefined> {
    const { host, presence, named, roster, cluster } = this.#init
    // A lost node is not asked by datagram (`maySight`). A connected one is asked only at the
    // address that the roster has for it, and any other also where third nodes have named it.
    const known = roster.get(id)
    if (!known?.connected && !presence.maySight(id)) return undefined
    const address =
      known?.udpAddress ?? (known?.connected ? undefined : named.udpAddressOf(parsedPeerId(id)))
    if (address === undefined) return undefined
    // The node counts as unanswered until its answer is there. If none comes, its port is tested
    // again.
    this.#unanswered.set(id, true)
    const answers = await this.#exchange(id, address, {
      ...request,
      position: targetOf(key).position
    })
    if (answers !== undefined) this.#unanswered.delete(id)
    else for (const connection of host.getConnections(parsedPeerId(id))) void this.#test(connection)
    const report = answers && unlessThrown(() => decodeAnswers(answers))
    if (report === undefined || cluster.whyOutdated?.(report.agent) !== undefined) return undefined
    const nearest = unlessThrown(() =>
      decodeResponse(report.nearest).flatMap((peer) => named.add(peer) ?? [])
    )
    const addresses = report.addresses.flatMap((bytes) => peerAddressText(bytes) ?? [])
    if (nearest === undefined || !presence.sighted(id, address, { ...report, addresses }))
      return undefined
    return nearest.filter((other) => other !== roster.self && other !== id).slice(0, BUCKET_SIZE)
  }

  stop(): void {
    this.#isStopped = true
    this.#stopRetests()
    for (const test of this.#tests.values()) test.abort()
  }

  get #terms(): ClusterTerms {
    const { name, secretOptional } = this.#init.cluster
    const { id, keys } = this.#init.credentials()
    const derived = keys.map((key) =>
      datagramKeys.getOrInsertComputed(key, () => datagramKeyOf(key))
    )
    const psks = keys.length === 0 || secretOptional ? [...derived, NO_SECRET] : derived
    return { prologue: prologueOf(id, name), psks }
  }

  async #exchange(id: NodeId, address: string, request: Omit<Exchange, 'to' | 'terms'>) {
    const [staticKey, to] = [staticKeyOfNode(id), endpointOf(address)]
    if (
      !staticKey ||
      !isEndpoint(to) ||
      MULTICAST.check(to.host, isIPv6(to.host) ? 'ipv6' : 'ipv4')
    )
      return undefined
    const { prologue, psks } = this.#terms
    const { self } = this.#init.roster
    return this.#asker.ask({ ...request, self, to, terms: { prologue, psk: psks[0]!, staticKey } })
  }

  #grow(): void {
    this.#isSmall = false
    this.#init.onGrown()
    for (const connection of this.#unconfirmed()) void this.#test(connection)
  }

  /**
   * Whether the address must not be tested: in a small network, a UDP port on loopback is left to
   * the program that embeds the peer (rule 1).
   */
  #isLeftToProgram(address: string): boolean {
    return this.#isSmall && isLoopbackIp(ipOf(address))
  }

  /**
   * Tests whether the peer answers datagrams (rule 2), and records the result.
   * @param pauseMs the pause before a failed test on loopback is repeated
   */
  async #test(connection: Connection, pauseMs = FIRST_RETEST_MS): Promise<void> {
    const [id, address] = [connection.remotePeer.toString(), this.#testedAt.get(connection)]
    if (
      address === undefined ||
      this.#isLeftToProgram(address) ||
      this.#tests.has(connection) ||
      this.#isStopped
    )
      return
    const test = new AbortController()
    const late = setTimeout(() => test.abort(), TEST_MS)
    this.#tests.set(connection, test)
    const answers = await this.#exchange(id, address, { signal: test.signal })
    clearTimeout(late)
    this.#tests.delete(connection)
    this.#init.presence.answersAt(id, answers && address)
    if (answers === undefined && isLoopbackIp(ipOf(address)) && pauseMs < RETEST_MS)
      setTimeout(
        () => connection.status === 'open' && this.#test(connection, 4 * pauseMs),
        pauseMs
      ).unref()
  }

  #retest(): void {
    const failed = this.#unconfirmed()
    if (failed.length > 0) void this.#test(failed[randomInt(failed.length)]!)
  }

  /** The connections to homes that have yet to answer at their address. */
  #unconfirmed(): Connection[] {
    const { host, roster } = this.#init
    return host.getConnections().filter((one) => {
      const known = this.#testedAt.has(one) && roster.get(one.remotePeer.toString())
      return known && known.udpAddress !== this.#testedAt.get(one)
    })
  }

  #report(position: Uint8Array): Report | undefined {
    const { table, asHome } = this.#init
    const home = asHome()
    if (home === undefined) return undefined
    // One more node than k is named, because the asker is anonymous and may be among them.
    const peers = table.nearest(position, BUCKET_SIZE + 1).map((id) => table.encoded(id)!)
    return {
      ...home,
      addresses: this.#ownAddresses(),
      nearest: encodeMessage(TYPES.findNode, undefined, peers)
    }
  }

  #ownAddresses(): Report['addresses'] {
    if (this.#own === undefined || steadyMs() - this.#own.atMs >= OWN_ADDRESSES_MS) {
      const all = withinLimit(this.#init.host.getMultiaddrs())
      this.#own = {
        atMs: steadyMs(),
        addresses: all.map((one) => one.decapsulateCode(CODE_P2P).bytes)
      }
    }
    return this.#own.addresses
  }
}

export function isPlainTcp(address: string): boolean {
  return TCP.test(address)
}

/**
 * Where a node with these addresses may take datagrams. If it has relay addresses, only its public
 * addresses count. It advertises those only after a peer has dialled them.
 */
function listenersIn(addresses: readonly string[]): (Endpoint & { readonly isName: boolean })[] {
  const open = addresses.some(isRelayed) ? addresses.filter(isPublic) : addresses
  return open.flatMap((address) => {
    const [, kind, host, port] = TCP.exec(address) ?? []
    return host === undefined ? [] : { host, port: Number(port), isName: kind === 'dns' }
  })
}
