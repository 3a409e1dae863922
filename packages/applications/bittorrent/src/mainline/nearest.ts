// Selects the nodes that a DHT answer returns: the other gateways of the network, and the nodes in
// our routing table that are nearest to the queried id. They are IPv4 or IPv6 nodes as the client
// requests, or else those of the client's own address family (BEP 32).
//
// If peers are chosen by proximity (proximity.ts), an answer names only gateways. Clients are DHT
// nodes too. If answers named them, they would soon announce themselves to each other instead of to
// the gateways, and offer each other random peers. An answer also names only gateways while a
// tracker object decides for each client, because other clients would give away the peers that the
// object hides.
//
// The exception is a gateway that has joined the rest of Mainline, and so must lead its clients
// there. It names other nodes too, except to a joining client under proximity. That client's first
// lookup of a swarm then begins at the gateways.

import type { Bencoded, Query } from '@halley/mainline'
import {
  BUCKET_NODES,
  COMPACT_BYTES,
  type Contact,
  type Family,
  ID_BYTES,
  isLocal,
  type KnownNode,
  NODE_BYTES,
  type RoutingTable,
  sortByDistance,
  writeCompact
} from '@halley/mainline'
import { sharedPrefixBits } from '@halley/membership'
import type { Swarms } from '../swarms.ts'
import { NAMED_GATEWAYS } from './limits.ts'
import type { OtherGateways } from './other-gateways.ts'
import type { Reply, Requester } from './reply.ts'

/** What the selection depends on, besides the query's target. */
interface Client {
  /**
   * Whether the client has a private address. Other clients cannot reach a node that has only such
   * an address.
   */
  readonly isLocal: boolean
  readonly isTransmission: boolean
  readonly getsOnlyGateways: boolean
}

export class Nearest {
  readonly #tables: ReadonlyMap<Family, RoutingTable>
  readonly #gateways: OtherGateways
  readonly #hasProximity: boolean
  readonly #swarms: Pick<Swarms, 'isPerClient'>
  /**
   * Cache of the compact nodes for each target. Without it, finding and writing them takes 20 µs in
   * a full table.
   */
  readonly #cache = new Map<string, Buffer>()
  /** The version of the tables and gateways that the cache belongs to. */
  #version = -1

  constructor(
    tables: ReadonlyMap<Family, RoutingTable>,
    gateways: OtherGateways,
    hasProximity: boolean,
    swarms: Pick<Swarms, 'isPerClient'> = {}
  ) {
    this.#swarms = swarms
    this.#tables = tables
    this.#gateways = gateways
    this.#hasProximity = hasProximity
  }

  /** Our id, which differs between IPv4 and IPv6. */
  self(family: Family): Uint8Array {
    return this.#tables.get(family)!.self
  }

  /** An answer with our id and the nodes. */
  reply(target: Uint8Array, query: Query, { ip, family }: Requester): Reply {
    const id = this.self(family)
    const wanted = query.args.get('want')
    const [n4, n6] = [wants(wanted, 'n4'), wants(wanted, 'n6')]
    // Unknown names in `want` are ignored. If it has no others, the family of the client decides.
    const four = n4 || (!n6 && family === 4)
    const six = n6 || (!n4 && family === 6)
    const getsOnlyGateways = this.#gateways.leadsOutside
      ? this.#hasProximity && isJoining(query, target)
      : this.#hasProximity || this.#swarms.isPerClient === true
    const client = {
      getsOnlyGateways,
      isLocal: isLocal(ip),
      isTransmission: isFromTransmission(query)
    }
    const nodes = four ? this.#near(target, 4, client) : undefined
    const nodes6 = six ? this.#near(target, 6, client) : undefined
    return { id, ...(nodes && { nodes }), ...(nodes6 && { nodes6 }) }
  }

  #near(target: Uint8Array, family: Family, client: Client): Buffer | undefined {
    const table = this.#tables.get(family)
    if (table === undefined) return undefined
    if (this.#cache.size >= MAX_TARGETS || this.#versions() !== this.#version) {
      this.#cache.clear()
      this.#version = this.#versions()
    }
    const kind = `${family}${Number(client.isLocal)}${Number(client.isTransmission)}${Number(client.getsOnlyGateways)}`
    const name = kind + Buffer.from(target.buffer, target.byteOffset, ID_BYTES).toString('latin1')
    const write = (): Buffer => compactNodes(this.#select(table, target, family, client), family)
    return this.#cache.getOrInsertComputed(name, write)
  }

  /**
   * The nodes for an answer, at most BUCKET_NODES. Nodes that the client cannot reach only fill
   * free places.
   */
  #select(table: RoutingTable, target: Uint8Array, family: Family, client: Client): Contact[] {
    const all = this.#gateways.answering(family)
    const isReachable = ({ ip }: Contact) => client.isLocal || !isLocal(ip)
    const gateways = sortByDistance(all.filter(isReachable), target)
    const isGateway = (node: Contact) => all.some(({ id }) => id.equals(node.id))
    const nodesNear = (id: Uint8Array) => {
      const reachable = table.nearest(
        id,
        BUCKET_NODES,
        (node) => isReachable(node) && !isGateway(node)
      )
      if (reachable.length === BUCKET_NODES) return reachable
      return [
        ...reachable,
        ...table.nearest(id, BUCKET_NODES, (node) => !isReachable(node) && !isGateway(node))
      ]
    }
    if (client.getsOnlyGateways) {
      // Transmission announces nothing while it knows few nodes, so it gets other nodes too. These
      // are always the nodes near our own id, so that few clients hear of each other.
      const others = client.isTransmission ? nodesNear(table.self) : []
      return [...gateways, ...others].slice(0, BUCKET_NODES)
    }
    const others = nodesNear(target)
    // Gateways get NAMED_GATEWAYS places, and also those that the other nodes leave free.
    const named = gateways.slice(0, Math.max(NAMED_GATEWAYS, BUCKET_NODES - others.length))
    const added = others.slice(0, BUCKET_NODES - named.length)
    // A shortened answer (proofs.ts) keeps only the first nodes. So nodes that are unreachable, or
    // whose ids are not derived from their addresses (BEP 42), come last.
    const comesFirst = (node: KnownNode) => node.isSecure && isReachable(node)
    const first = sortByDistance([...named, ...added.filter(comesFirst)], target)
    return [...first, ...added.filter((node) => !comesFirst(node))]
  }

  /**
   * Changes whenever a routing table or the list of gateways does, because each version only grows.
   */
  #versions(): number {
    let sum = this.#gateways.version
    for (const { version } of this.#tables.values()) sum += version
    return sum
  }
}

const MAX_TARGETS = 10_000
const TRANSMISSION_FIND_NODE = Buffer.from('fn\0\0')

function compactNodes(contacts: readonly Contact[], family: Family): Buffer {
  const bytes = Buffer.alloc(contacts.length * NODE_BYTES[family])
  contacts.forEach((contact, index) => {
    bytes.set(contact.id, index * NODE_BYTES[family])
    writeCompact(contact, bytes, (index + 1) * NODE_BYTES[family] - COMPACT_BYTES[family])
  })
  return bytes
}

/** A node joins by looking up its own id, of which some clients change the last bytes. */
function isJoining({ id }: Query, target: Uint8Array): boolean {
  return sharedPrefixBits(id, target) >= 64
}

/**
 * Recognizes Transmission's `find_node`. It does not name its program, but always uses the same
 * transaction id.
 */
function isFromTransmission({ method, transaction }: Query): boolean {
  return method === 'find_node' && TRANSMISSION_FIND_NODE.equals(transaction)
}

function wants(wanted: Bencoded | undefined, name: string): boolean {
  if (!Array.isArray(wanted)) return false
  return wanted.some(
    (one) => one instanceof Uint8Array && Buffer.from(one).toString('latin1') === name
  )
}
