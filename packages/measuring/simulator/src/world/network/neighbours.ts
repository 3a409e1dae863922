// Tells a simulated node which nodes are near it in the Kademlia overlay, from which it derives the key ranges that it stores. As in the
// real driver, this happens at intervals, and only if the nodes have changed.
import { type Millis, type NodeId, sha256 } from '@halley/model'
import type { Agenda } from '../agenda.ts'
import type { Host } from '../host.ts'
import type { Overlay } from './overlay.ts'

/** How often the routing table is compared. */
const WATCHING_MS: Millis = 1_000

interface Neighbour {
  readonly id: NodeId
  readonly position: Uint8Array
  readonly machine: string
}

export class Neighbours {
  readonly #overlay: Overlay
  readonly #agenda: Agenda
  readonly #hosts: ReadonlyMap<NodeId, Host>
  readonly #neighbours = new Map<NodeId, Neighbour>()

  constructor(overlay: Overlay, agenda: Agenda, hosts: ReadonlyMap<NodeId, Host>) {
    this.#hosts = hosts
    this.#overlay = overlay
    this.#agenda = agenda
  }

  /** Begins to tell the node, until it crashes. */
  watch(host: Host): void {
    this.#watch(host, host.life)
  }

  /** Tells the node at once. Returns its contacts. */
  report(host: Host): readonly NodeId[] {
    const contacts = this.#overlay.contacts(host.id)
    const homes = this.#overlay.isVisitor(host.id) ? [...contacts] : [host.id, ...contacts]
    const neighbours = homes
      .sort()
      .map((id) => ({ ...this.#neighbour(id), metAs: this.#overlay.metAs(host.id, id) }))
    if (host.isUp)
      host.take({ type: 'placement.neighbours', neighbours, unmet: this.#overlay.unmet(host.id) })
    return contacts
  }

  #watch(host: Host, life: number, reported?: readonly NodeId[]): void {
    if (life !== host.life || !host.isUp) return
    // The overlay returns the same list as long as the table does not change.
    const contacts = this.#overlay.contacts(host.id) === reported ? reported : this.report(host)
    this.#agenda.after(WATCHING_MS, () => this.#watch(host, life, contacts))
  }

  #neighbour(id: NodeId): Neighbour {
    const known = this.#neighbours.get(id) ?? {
      id,
      position: Buffer.from(sha256(id), 'hex'),
      machine: this.#hosts.get(id)?.address ?? id
    }
    this.#neighbours.set(id, known)
    return known
  }
}
