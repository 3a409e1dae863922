// Tells simulated nodes the roles of their peers: whether a peer stores copies or only visits, as
// it does during probation. Each node decides on its own role with Halley's real code
// (membership/src/overlay/roles.ts).
//
// When two nodes connect, each sends a claim: its role, and whether the network is established. A
// node that holds nothing claims to be a newcomer. It becomes a visiting node if the answer says
// that the network is established, or has agreed on another quorum than its own. `votes` tracks
// which quorum the homes agree on, `presence` which nodes are connected, and `neighbours` tells a
// node which others are near it.

import { OwnRole } from '@halley/membership'
import type { NodeId } from '@halley/model'
import { membersOn } from '@halley/node/cores'
import type { Host } from '../host.ts'
import type { Neighbours } from './neighbours.ts'
import type { RoundTrip } from './overlay.ts'
import type { Presence, PresenceInit } from './presence.ts'

export interface RolesInit extends Pick<PresenceInit, 'hosts' | 'overlay' | 'votes' | 'agenda'> {
  readonly presence: Presence
  readonly neighbours: Neighbours
  readonly roundTrip: RoundTrip
}

export class Roles {
  readonly #init: RolesInit
  readonly #roles = new Map<NodeId, OwnRole>()

  constructor(init: RolesInit) {
    this.#init = init
  }

  /**
   * The node has just started. The first contact that answers tells it whether the network is
   * established.
   */
  started(host: Host, contacts: readonly NodeId[]): void {
    const { overlay, votes, roundTrip } = this.#init
    const { id, options, disk } = host
    const role: OwnRole = new OwnRole(
      {
        stores: !host.isVisitor,
        isNewcomer: () =>
          options.isOpenNetwork === true && disk.state.keys + membersOn(disk.order) === 0,
        isEstablished: () => host.node?.standing?.isEstablished === true
      },
      (peer) => overlay.knows(id, peer),
      () => overlay.setVisitor(id, role.isVisitor)
    )
    this.#roles.set(id, role)
    overlay.setVisitor(id, role.isVisitor)
    const first = contacts.find((contact) => roundTrip(id, contact) !== undefined)
    if (first !== undefined) {
      const own = role.claimFor(first)
      // `greeted` compares the `quorum` in the newcomer's claim with `agreed` in the answer.
      // `quorums` has these two fields, so it is added to the claim and to the answer.
      const quorums = own.role === 'newcomer' ? votes.joined(id, first) : {}
      role.greeted({ ...own, ...quorums }, { ...this.#roles.get(first)?.claimFor(id), ...quorums })
      // A visiting node enters no roster, so only its connection lets the first lookup ask it.
      if (overlay.isVisitor(first)) this.#init.presence.keep(id, first)
    }
    if (role.isVisitor) host.take({ type: 'placement.role', node: id, stores: false })
  }

  /**
   * Executes the effect `placement.declare`: tells the node and its peers whether it stores copies
   * from now on.
   */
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
    this.#roles.get(id)?.set(!stores)
    if (stores) overlay.join(id)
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
}
