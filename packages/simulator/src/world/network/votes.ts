// Tells simulated nodes when they are outvoted on the quorum, as packages/network/src/cluster/gate.ts does, and by the same rule.
import { type NodeId, outvotedBy, type QuorumSettings, quorumSettingsOf } from '@halley/model'
import type { Host } from '../host.ts'
import type { Overlay } from './overlay.ts'

interface Voter {
  readonly quorum: QuorumSettings
  /** The nodes that it dialled at its start. */
  readonly trusted: ReadonlySet<NodeId>
  readonly connected: Set<NodeId>
  reason: string | undefined
}

export class Votes {
  readonly #hosts: ReadonlyMap<NodeId, Host>
  readonly #overlay: Overlay
  readonly #voters = new Map<NodeId, Voter>()
  /** Nothing is counted while all nodes have had the same quorum. */
  readonly #quorums = new Set<string>()

  constructor(hosts: ReadonlyMap<NodeId, Host>, overlay: Overlay) {
    this.#hosts = hosts
    this.#overlay = overlay
  }

  started({ id, options }: Host, contacts: readonly NodeId[]): void {
    const quorum = quorumSettingsOf(options)
    this.#quorums.add(quorum.join())
    this.#voters.set(id, { quorum, trusted: new Set(contacts), connected: new Set(), reason: undefined })
  }

  /** A connection of `node` has begun or ended, or its peer has declared a role. */
  changed(node: NodeId, peer: NodeId, isConnected: boolean): void {
    const voter = this.#voters.get(node) as Voter
    if (isConnected && peer !== node) voter.connected.add(peer)
    else voter.connected.delete(peer)
    if (this.#quorums.size === 1) return
    const host = this.#hosts.get(node) as Host
    const votes = [...voter.connected]
      .filter((other) => !this.#overlay.isVisitor(other))
      .map((other) => ({
        node: other,
        quorum: (this.#voters.get(other) as Voter).quorum,
        isTrusted: host.options.isPrivate === true || voter.trusted.has(other)
      }))
    const usual = outvotedBy({ node, quorum: voter.quorum }, votes, votes.length + 1)
    const reason = usual && `most nodes have the quorum ${usual}`
    if (reason === voter.reason) return
    voter.reason = reason
    host.take({ type: 'cluster.misfit', reason })
  }
}
