// The nodes of a network have to use the same N, R and W. Each node counts the settings of its
// peers as votes, to find out whether it is outvoted. This file runs that vote for each simulated
// node, as packages/dht/network/src/cluster/exclusion.ts does for a real one.

import { type QuorumSettings, QuorumVote, quorumSettingsOf } from '@halley/membership'
import type { NodeId } from '@halley/model'
import type { Host } from '../host.ts'
import type { Overlay } from './overlay.ts'

interface Voter {
  readonly host: Host
  readonly quorum: QuorumSettings
  readonly vote: QuorumVote
  /** The nodes that it dialled at its start. */
  readonly trusted: ReadonlySet<NodeId>
  readonly connected: Set<NodeId>
  /** The quorum that has outvoted the node's own, as the node was last told. */
  outvotedBy?: QuorumSettings | undefined
}

export class Votes {
  readonly #overlay: Overlay
  readonly #voters = new Map<NodeId, Voter>()
  readonly #quorums = new Set<string>()

  constructor(overlay: Overlay) {
    this.#overlay = overlay
  }

  /** Whether nodes have had different quorums. Until then, nothing has to be counted. */
  get isContested(): boolean {
    return this.#quorums.size > 1
  }

  started(host: Host, contacts: readonly NodeId[]): void {
    const { id, options } = host
    const quorum = quorumSettingsOf(options)
    const vote = new QuorumVote(
      id,
      quorum,
      options.isOpenNetwork === true && options.placement === 'xor'
    )
    this.#quorums.add(quorum.join())
    this.#voters.set(id, { host, quorum, vote, trusted: new Set(contacts), connected: new Set() })
  }

  /**
   * A newcomer has met its first node. Returns its quorum, and the one that the network has agreed
   * on.
   */
  joined(node: NodeId, first: NodeId): { quorum?: QuorumSettings; agreed?: QuorumSettings } {
    if (!this.isContested) return {}
    const [voter, { agreed }] = [this.#voter(node), this.#count(first)]
    voter.vote.joined(agreed)
    this.#count(node)
    return { quorum: voter.quorum, ...(agreed && { agreed }) }
  }

  /** A connection of `node` has begun or ended, or its peer has declared a role. */
  changed(node: NodeId, peer: NodeId, isConnected: boolean): void {
    const { connected } = this.#voter(node)
    if (isConnected && peer !== node) connected.add(peer)
    else connected.delete(peer)
    if (this.isContested) this.#count(node)
  }

  /**
   * Counts the votes of the node's connected homes, and tells the node if the result has changed.
   */
  #count(node: NodeId): QuorumVote {
    const voter = this.#voter(node)
    const { host, vote, trusted, connected } = voter
    const homes = [...connected].filter((peer) => !this.#overlay.isVisitor(peer))
    const votes = homes.map((peer) => ({
      node: peer,
      quorum: this.#voter(peer).vote.abstains ? undefined : this.#voter(peer).quorum,
      isTrusted: host.options.isPrivate === true || trusted.has(peer)
    }))
    vote.count(votes, !this.#overlay.isVisitor(node))
    const { outvotedBy } = vote
    if (outvotedBy?.join() === voter.outvotedBy?.join()) return vote
    voter.outvotedBy = outvotedBy
    const reason = outvotedBy && `the usual quorum is ${outvotedBy}`
    host.take({ type: 'cluster.misfit', reason, outvotedBy })
    return vote
  }

  #voter(node: NodeId): Voter {
    return this.#voters.get(node) as Voter
  }
}
