// Selects the nodes that a DHT answer returns: those in our routing table that are nearest to the queried id. They are IPv4 or IPv6 nodes
// as the client requests, or else those of the client's own address family (BEP 32).
import { COMPACT_BYTES, type Family, writeCompact } from '../addresses.ts'
import type { Bencoded } from '../bencode.ts'
import type { Query } from './krpc.ts'
import { ID_BYTES } from './node-id.ts'
import { NODE_BYTES, type Reply } from './reply.ts'
import type { Contact, RoutingTable } from './table.ts'

export class Nearest {
  readonly #tables: ReadonlyMap<Family, RoutingTable>
  /** Cache of the compact nodes for each target. Without it, finding and writing them takes 20 µs in a full table. */
  readonly #cache = new Map<string, Buffer>()
  /** The version of the tables that the cache belongs to. */
  #version = -1

  constructor(tables: ReadonlyMap<Family, RoutingTable>) {
    this.#tables = tables
  }

  /** Our id, which differs between IPv4 and IPv6. */
  self(family: Family): Uint8Array {
    return this.#tables.get(family)!.self
  }

  /** An answer with our id and the nodes. */
  reply(target: Uint8Array, { args }: Query, family: Family): Reply {
    const id = this.self(family)
    const wanted = args.get('want')
    const [n4, n6] = [wants(wanted, 'n4'), wants(wanted, 'n6')]
    // Unknown names in `want` are ignored. If it has no others, the family of the client decides.
    const four = n4 || (!n6 && family === 4)
    const six = n6 || (!n4 && family === 6)
    const nodes = four ? this.#near(target, 4) : undefined
    const nodes6 = six ? this.#near(target, 6) : undefined
    return {
      id,
      ...(nodes === undefined ? {} : { nodes }),
      ...(nodes6 === undefined ? {} : { nodes6 })
    }
  }

  #near(target: Uint8Array, family: Family): Buffer | undefined {
    const table = this.#tables.get(family)
    if (table === undefined) return undefined
    if (this.#cache.size >= MAX_TARGETS || this.#versions() !== this.#version) {
      this.#cache.clear()
      this.#version = this.#versions()
    }
    const name = family + Buffer.from(target.buffer, target.byteOffset, ID_BYTES).toString('latin1')
    let written = this.#cache.get(name)
    if (written === undefined) {
      written = compactNodes(table.nearest(target), family)
      this.#cache.set(name, written)
    }
    return written
  }

  #versions(): number {
    let sum = 0
    for (const { version } of this.#tables.values()) sum += version
    return sum
  }
}

const MAX_TARGETS = 10_000

function compactNodes(contacts: readonly Contact[], family: Family): Buffer {
  const bytes = Buffer.alloc(contacts.length * NODE_BYTES[family])
  contacts.forEach((contact, index) => {
    bytes.set(contact.id, index * NODE_BYTES[family])
    writeCompact(contact, bytes, (index + 1) * NODE_BYTES[family] - COMPACT_BYTES[family])
  })
  return bytes
}

function wants(wanted: Bencoded | undefined, name: string): boolean {
  if (!Array.isArray(wanted)) return false
  return wanted.some((one) => one instanceof Uint8Array && Buffer.from(one).toString('latin1') === name)
}
