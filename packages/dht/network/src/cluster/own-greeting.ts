// Composes what this node says about itself in a handshake. greeting.ts explains each field.
//
// One field is kept here: whether the node is exposed, which means that strangers can reach it, at
// its own addresses or through a peer. Invariant: a node that is exposed stays so until it stops.
import { randomBytes } from 'node:crypto'
import { defined } from '@halley/basics'
import type { ClusterId } from './cluster-id.ts'
import { type Greeting, NO_CLUSTER_ID } from './greeting.ts'
import type { AccessParts } from './parts.ts'
import type { PeerState } from './peer-states.ts'

export class OwnGreeting {
  readonly #parts: AccessParts
  readonly #clusterId: ClusterId
  #isExposed: boolean

  constructor(parts: AccessParts, clusterId: ClusterId) {
    this.#parts = parts
    this.#clusterId = clusterId
    this.#isExposed = parts.options.exposure?.isExposed === true
  }

  get isExposed(): boolean {
    return this.#isExposed
  }

  /** Whether peers have to know a secret. Undefined if this node has none. */
  get secret(): Greeting['secret'] {
    if (this.#parts.keys.length === 0) return undefined
    return this.#parts.options.secretOptional === true ? 'optional' : 'required'
  }

  /**
   * @param found the peer's greeting, if this node used to meet its own cluster at the peer's
   *   address
   */
  composeFor(peer: PeerState, found?: Greeting): Greeting {
    const { name, placement, quorum, graceMs, isEmpty } = this.#parts.options
    const { stored, isFounder, candidate } = this.#clusterId
    const { id, former, maker } = stored
    const { agreed, abstains = false } = this.#parts.vote ?? {}
    return {
      ...defined({ id }),
      former,
      isFree: this.#isWillingToAdoptIdOf(peer),
      ...(isFounder && isEmpty() && { isReclaimable: true }),
      ...(isEmpty() && { isEmpty: true }),
      ...(this.#isExposed && { isExposed: true }),
      ...(found && { reclaims: true }),
      ...defined({ name, graceMs }),
      placement,
      ...(quorum && { quorum, abstains }),
      ...defined({ agreed, founder: candidate, maker, secret: this.secret }),
      ...this.#parts.role.claimFor(peer.id),
      nonce: randomBytes(16).toString('hex')
    }
  }

  #isWillingToAdoptIdOf(peer: PeerState): boolean {
    const { known, isEmpty } = this.#parts.options
    const { id, isShared } = this.#clusterId.stored
    // A node whose data folder has no id follows a node that it knew before.
    if (isShared) return id === NO_CLUSTER_ID && known.has(peer.id)
    // A node that has always been alone joins another cluster only if it dialled that cluster, or
    // has no objects. Otherwise a wrong address configured on some other node would be enough to
    // merge this node's objects into that cluster.
    return id === undefined || peer.connection.direction === 'outbound' || isEmpty()
  }

  /**
   * Marks this node as exposed if the peer is exposed, or has an address that other machines can
   * use. This node then repeats its handshakes, to tell its other peers.
   */
  noteExposure(peer: PeerState, other: Greeting): void {
    const { exposure, placement } = this.#parts.options
    if (this.#isExposed || exposure === undefined || other.secret === 'required') return
    const addresses = [peer.connection.remoteAddr.toString(), ...peer.addresses]
    if (!other.isExposed && addresses.every(exposure.isConfined)) return
    this.#isExposed = true
    // With xor placement the network now counts as open, which changes the vote on the quorum.
    if (this.#parts.vote !== undefined) this.#parts.vote.isOpen = placement === 'xor'
    exposure.onExposed(peer.description)
    this.#parts.repeatHandshakes(
      ({ verdict, greeting }) => verdict !== 'refused' && greeting !== other
    )
  }
}
