// Models how nodes declare that they are homes or visitors (packages/dht/membership/src/overlay/roles.ts). Each node decides for itself when its
// probation ends; the world only carries the news to the nodes that it is connected to.
import type { NodeId } from '@halley/model'
import { membersOn } from '@halley/request-path'
import type { Agenda } from '../agenda.ts'
import type { Host } from '../host.ts'
import type { Neighbours } from './neighbours.ts'
import type { Overlay, RoundTrip } from './overlay.ts'
import type { Presence } from './presence.ts'
import type { Votes } from './votes.ts'

/** As in packages/dht/network/src/overlay/overlay.ts. */
const JOIN_AGAIN_MS = 1_000

export interface RolesInit {
  readonly hosts: ReadonlyMap<NodeId, Host>
  readonly overlay: Overlay
  readonly presence: Presence
  readonly neighbours: Neighbours
  readonly votes: Votes
  readonly agenda: Agenda
  readonly roundTrip: RoundTrip
}

export class Roles {
  readonly #init: RolesInit

  constructor(init: RolesInit) {
    this.#init = init
  }

  /** The node has just started. The first contact that answers tells it whether the network is established. */
  started(host: Host, contacts: readonly NodeId[]): void {
    const { hosts, overlay, votes, roundTrip } = this.#init
    const first = contacts.find((contact) => roundTrip(host.id, contact) !== undefined)
    const isNewcomer = host.disk.state.keys + membersOn(host.disk.order) === 0
    const mustWait =
      first !== undefined &&
      hosts.get(first)?.isEstablished === true &&
      !overlay.contacts(first).includes(host.id)
    const differs = isNewcomer && first !== undefined && !host.isVisitor && votes.joined(host.id, first)
    const isVisitor = host.isVisitor || differs || (isNewcomer && mustWait)
    overlay.setVisitor(host.id, isVisitor)
    this.#askVisitors(host.id, contacts)
    if (isVisitor) host.take({ type: 'placement.role', node: host.id, stores: false })
  }

  /** Executes `placement.declare`. */
  declare(host: Host, stores: boolean): void {
    const { hosts, overlay, presence, neighbours, votes, agenda, roundTrip } = this.#init
    const { id, life } = host
    const tell = (told: Host): void => {
      if (told.isUp && host.life === life) {
        told.take({ type: 'placement.role', node: id, stores })
        votes.changed(told.id, id, host.isUp)
      }
      neighbours.report(told)
    }
    overlay.setVisitor(id, !stores)
    if (stores) this.lookAround(host)
    if (stores) agenda.after(JOIN_AGAIN_MS, () => host.isUp && this.lookAround(host))
    agenda.after(0, () => tell(host))
    for (const peer of presence.peersOf(id)) {
      const took = roundTrip(id, peer)
      if (took === undefined) continue
      agenda.after(took, () => {
        if (stores) overlay.meet(peer, id)
        else {
          overlay.forget(peer, id)
          presence.keep(id, peer)
        }
        tell(hosts.get(peer) as Host)
      })
    }
  }

  /** The node looks itself up, and connects to the nodes that it finds. */
  lookAround({ id }: Host): void {
    const { overlay, presence, agenda, roundTrip } = this.#init
    const before = new Set(presence.peersOf(id))
    if (overlay.contacts(id).length === 0) this.#askVisitors(id, [...before])
    overlay.join(id, agenda.now, roundTrip)
    for (const peer of presence.peersOf(id)) if (!before.has(peer)) presence.connect(id, peer)
  }

  /** Visitors are in no table, so a node asks them directly. */
  #askVisitors(node: NodeId, peers: readonly NodeId[]): void {
    const { overlay, roundTrip } = this.#init
    for (const peer of peers.filter((one) => overlay.isVisitor(one) && roundTrip(node, one) !== undefined))
      for (const home of overlay.contacts(peer)) overlay.meet(node, home)
  }
}
