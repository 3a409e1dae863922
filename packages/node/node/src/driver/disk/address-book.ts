// The persistent address book: the addresses of other nodes, and the ports of this one. With it, a
// restarted node finds its network without bootstrap addresses, and other nodes find it at its
// former address.

import type { PeerView } from '@halley/network'
import type { Storage } from '@halley/storage'
import { type NoteWriter, noteWriter, readJsonNote } from './notes.ts'

/** The maximum number of nodes in the book. One that is still up is enough to join. */
const NODES = 32
/** The maximum number of addresses per node. A machine may be in several networks. */
const ADDRESSES = 8

export class AddressBook {
  /** Multiaddrs of each node, each ending in /p2p/ID. Nodes that were connected last come first. */
  nodes: ReadonlyMap<string, readonly string[]>
  /** The ports that this node listened on before this start. Undefined at its first. */
  readonly ports: number[] | undefined
  readonly #writeAddresses: NoteWriter
  readonly #writePorts: NoteWriter

  /** @param onFailure called if the disk refuses the book */
  constructor(storage: Storage, onFailure: () => void) {
    this.nodes = byNode(
      readList(storage, 'addresses').filter((address) => typeof address === 'string')
    )
    const ports = readList(storage, 'ports').filter((port) => typeof port === 'number')
    this.ports = ports.length === 0 ? undefined : ports
    this.#writeAddresses = noteWriter(storage, 'addresses', onFailure, this.#text)
    this.#writePorts = noteWriter(storage, 'ports', onFailure, JSON.stringify(this.ports))
  }

  /** Adds addresses. Those without a node id are ignored. */
  async add(addresses: readonly string[]): Promise<void> {
    const nodes = new Map(this.nodes)
    for (const [id, given] of byNode(addresses)) {
      const all = new Set([...given, ...(nodes.get(id) ?? [])])
      nodes.set(id, [...all].slice(0, ADDRESSES))
    }
    this.nodes = nodes
    await this.write([])
  }

  /** Puts the connected nodes first, and drops the last ones if there are too many. */
  async write(peers: readonly PeerView[]): Promise<void> {
    const connected = new Map<string, readonly string[]>()
    for (const { id, addresses } of peers.filter((peer) => peer.connected)) {
      const kept = addresses.slice(0, ADDRESSES).map((address) => withId(address, id))
      if (kept.length > 0) connected.set(id, kept)
    }
    const others = [...this.nodes].filter(([id]) => !connected.has(id))
    this.nodes = new Map([...connected, ...others].slice(0, NODES))
    await this.#writeAddresses(this.#text)
  }

  async writePorts(ports: readonly number[]): Promise<void> {
    await this.#writePorts(JSON.stringify(ports))
  }

  get #text(): string {
    return JSON.stringify([...this.nodes.values()].flat())
  }
}

/** A damaged entry counts as missing. The node then needs bootstrap addresses. */
function readList(storage: Storage, name: string): unknown[] {
  const found = readJsonNote(storage, name)
  return Array.isArray(found) ? found : []
}

/** Groups addresses by the id that they end in. Those without one are left out. */
export function byNode(addresses: readonly string[]): Map<string, readonly string[]> {
  const clean = addresses.map((address) => address.trim())
  const nodes = Map.groupBy(clean, (address) => /\/p2p\/([^/]+)$/.exec(address)?.[1] ?? '')
  nodes.delete('')
  return nodes
}

function withId(address: string, id: string): string {
  return /\/p2p\/[^/]+$/.test(address) ? address : `${address}/p2p/${id}`
}
