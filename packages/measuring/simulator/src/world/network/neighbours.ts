// Tells a simulated node which nodes are near it in the Kademlia overlay, from which it derives the
// key ranges that it stores. As in the real driver, this happens at intervals, and only if the
// nodes have changed.

import type { Millis } from '@halley/basics'
import { type NodeId, sha256 } from '@halley/model'
import type { Host } from '../host.ts'
import type { Overlay } from './overlay.ts'

/** How often the routing table is compared. */
const WATCHING_MS: Millis = 1_000

export class Neighbours {
  readonly #overlay: Overlay
  readonly #hosts: ReadonlyMap<NodeId, Host>
  readonly #neighbours = new Map<NodeId, { id: NodeId; position: Uint8Array; machine: string }>()

  constructor(overlay: Overlay, hosts: ReadonlyMap<NodeId, Host>) {
    this.#overlay = overlay
    this.#hosts = hosts
  }

  /** Tells the node of each change, until it crashes. @param reported the contacts last reported */
  watch(host: Host, reported?: readonly NodeId[]): void {
    if (!host.isUp) return
    // The overlay returns the same list as long as the table does not change.
    const contacts = this.#overlay.contacts(host.id) === reported ? reported : this.report(host)
    host.after(WATCHING_MS, () => this.watch(host, contacts))
  }

  /** Tells the node at once. Returns its contacts. */
  report(host: Host): readonly NodeId[] {
    const contacts = this.#overlay.contacts(host.id)
    const homes = this.#overlay.isVisitor(host.id) ? [...contacts] : [host.id, ...contacts]
    const neighbours = homes.sort().map((id) => ({
      ...this.#neighbours.getOrInsertComputed(id, () => ({
        id,
        position: Buffer.from(sha256(id), 'hex'),
        machine: this.#hosts.get(id)?.address ?? id
      })),
      metAs: this.#overlay.metAs(host.id, id),
      isOnlySighted: this.#overlay.hasOnlySighted(host.id, id)
    }))
    if (host.isUp)
      host.take({ type: 'placement.neighbours', neighbours, unmet: this.#overlay.unmet(host.id) })
    return contacts
  }
}
