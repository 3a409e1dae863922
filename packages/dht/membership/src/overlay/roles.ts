// Decides which nodes are only visiting: they take part in the network, but are the home of no key.
// All nodes have to agree on the homes, so no node judges another. Each declares its own role in
// its greeting (the handshake of a connection), and greets again when that changes.
//
// A newcomer is a node that holds no data of the network, only what it has stored while it was
// alone. It declares the role `newcomer`, and the first peer's greeting decides what it becomes. It
// becomes a visiting node if the network is established (has had N homes for a while, standing.ts),
// or has agreed on another quorum. Otherwise it becomes a home. Both ends derive that from the same
// two greetings, so a visiting node is never taken for a home, even briefly.
import type { NodeId } from '@halley/model'
import { type QuorumSettings, quorumsDiffer } from '../peers/quorum-vote.ts'

export interface RoleOptions {
  /** False: this node is a visiting node from the start. */
  readonly stores: boolean
  /** Whether this node would wait as a visiting node if the network is established. */
  readonly isNewcomer: () => boolean
  /** Whether newcomers have to wait. */
  readonly isEstablished: () => boolean
  /** Whether this node is new, and came after its neighbours held copies. Default: no. */
  readonly isLate?: () => boolean
}

/** The parts of a greeting that concern roles. */
export interface RoleClaim {
  /** Absent: the node is a home. */
  readonly role?: 'visitor' | 'newcomer'
  /** Whether the peer has to wait before it becomes a home, if it is a newcomer. */
  readonly isEstablished?: true
  /** Whether the node is new, and came after its neighbours held copies. */
  readonly isLate?: true
  readonly quorum?: QuorumSettings
  /**
   * In an open network: the quorum that the homes have agreed on, if any
   * (dht/membership/src/peers/quorum-vote.ts).
   */
  readonly agreed?: QuorumSettings
}

export const ALWAYS_HOME: RoleOptions = {
  stores: true,
  isNewcomer: () => false,
  isEstablished: () => false
}

/**
 * Whether the node that sent `claim` counts as a visiting node, after the other one has sent
 * `answer`.
 */
export function isVisitorBy(claim: RoleClaim, answer: RoleClaim): boolean {
  const mustWait = answer.isEstablished === true || quorumsDiffer(claim.quorum, answer.agreed)
  return claim.role === 'visitor' || (claim.role === 'newcomer' && mustWait)
}

/** The role of this node. */
export class OwnRole {
  readonly #options: RoleOptions
  readonly #isKnownHome: (peer: NodeId) => boolean
  readonly #onChange: () => void
  #isVisitor: boolean
  #isDecided: boolean
  /**
   * Whether a peer has said that the network is established. A visiting node passes that on,
   * because others may join through it before it can judge for itself.
   */
  #wasToldEstablished = false

  /** @param isKnownHome whether this node counts the peer among the homes already */
  constructor(options: RoleOptions, isKnownHome: (peer: NodeId) => boolean, onChange: () => void) {
    this.#options = options
    this.#isKnownHome = isKnownHome
    this.#onChange = onChange
    this.#isVisitor = !options.stores
    this.#isDecided = !options.stores
  }

  get isVisitor(): boolean {
    return this.#isVisitor
  }

  /** False if the node was started as a visiting node, and so never becomes a home. */
  get mayStore(): boolean {
    return this.#options.stores
  }

  /** Whether the first node of the cluster has answered, or the role was clear from the start. */
  get isDecided(): boolean {
    return this.#isDecided
  }

  /**
   * What this node says in its greeting to the peer. A known home is not told to wait, because it
   * has merely restarted.
   */
  claimFor(peer: NodeId): RoleClaim {
    const { isNewcomer, isEstablished, isLate } = this.#options
    const role = this.#isVisitor
      ? 'visitor'
      : !this.#isDecided && isNewcomer()
        ? 'newcomer'
        : undefined
    return {
      ...(role && { role }),
      ...(isLate?.() && { isLate: true }),
      ...(!this.#isKnownHome(peer) &&
        (isEstablished() || (this.#isVisitor && this.#wasToldEstablished)) && {
          isEstablished: true
        })
    }
  }

  /** A node of the cluster has answered. */
  greeted(own: RoleClaim, answer: RoleClaim): void {
    this.#wasToldEstablished ||= answer.isEstablished === true
    if (!this.#isDecided) this.set(isVisitorBy(own, answer))
  }

  /** Decides the role, or changes it. */
  set(isVisitor: boolean): void {
    this.#isDecided = true
    if (isVisitor === this.#isVisitor) return
    this.#isVisitor = isVisitor
    this.#onChange()
  }
}
