// Decides whether this node is excluded from its cluster. An excluded node must not coordinate
// writes, because others would not see them. That is so if the cluster has refused the node, or if
// most of its peers have another quorum (dht/membership/src/peers/quorum-vote.ts).
//
//   joining ──► refused ──► joined        `joined` is final: once the node has met its cluster,
//      └──────────────────────▲           a refusal is the other node's problem
//
// Invariants: only homes that are admitted and enrolled have a vote. access-control.ts explains
// both steps. `onExcluded` is called only when the reason changes.
import type { QuorumSettings, Vote } from '@halley/membership'
import type { ClusterClash, NodeId } from '../port.ts'
import { showQuorum } from './greeting.ts'
import type { AccessParts } from './parts.ts'
import type { PeerState } from './peer-states.ts'

type JoinState =
  | { readonly is: 'joining' }
  | { readonly is: 'refused'; readonly reason: string }
  | { readonly is: 'joined' }

export class Exclusion {
  readonly #parts: AccessParts
  #state: JoinState = { is: 'joining' }
  #reason: string | undefined

  constructor(parts: AccessParts) {
    this.#parts = parts
  }

  /**
   * Why this node is excluded, if its operator has to act. A visiting node that is outvoted follows
   * the homes' quorum, which is no fault.
   */
  get fault(): string | undefined {
    return this.#parts.role.mayStore || this.#state.is === 'refused' ? this.#reason : undefined
  }

  /** Records that a peer has been enrolled as a node of this cluster. */
  noteJoined(): void {
    this.#state = { is: 'joined' }
  }

  /**
   * Records that a handshake has ended in a refusal. That excludes this node only if it has not
   * joined yet, has dialled the peer, and trusts it (trusted-peers.ts). Having dialled is not
   * enough, because an attacker can get itself dialled through the overlay.
   */
  noteRefusal(peer: PeerState, { reason }: ClusterClash): void {
    if (this.#state.is === 'joined') return
    if (peer.connection.direction !== 'outbound' || !this.#parts.trusted.has(peer.id)) return
    this.#state = { is: 'refused', reason }
    this.check()
  }

  /**
   * Counts the votes again, and reports a change. To be called whenever a peer comes, goes or
   * changes.
   */
  check(): void {
    const outvotedBy = this.#countVotes()
    const reason = this.#explain(outvotedBy)
    if (reason === this.#reason || this.#parts.isStopped()) return
    this.#reason = reason
    this.#parts.events.onExcluded(reason, outvotedBy)
  }

  #explain(outvotedBy: QuorumSettings | undefined): string | undefined {
    if (this.#state.is === 'refused') return this.#state.reason
    if (outvotedBy === undefined) return undefined
    return `its quorum is ${showQuorum(this.#parts.options.quorum)}, and that of most nodes ${showQuorum(outvotedBy)}`
  }

  /** Returns the quorum that this node has to yield to, if any. */
  #countVotes(): QuorumSettings | undefined {
    const { vote, role, repeatHandshakes, isStopped } = this.#parts
    if (vote === undefined) return undefined
    const wasAbstaining = vote.abstains
    vote.count(this.#votes(), !role.isVisitor)
    // The peers learn from a new greeting that this node's quorum counts now.
    const hasBegunToVote = wasAbstaining && !vote.abstains
    if (hasBegunToVote && !isStopped()) repeatHandshakes(({ verdict }) => verdict === 'admitted')
    return vote.outvotedBy
  }

  /** One vote for each peer, however many connections it has. */
  #votes(): Vote[] {
    const { peers, trusted } = this.#parts
    const votes = new Map<NodeId, Vote>()
    for (const peer of peers.connected()) {
      if (peer.verdict !== 'admitted' || !peer.isEnrolled || peer.isVisitor) continue
      const { id, greeting, knowsSecret } = peer
      const quorum = greeting?.abstains ? undefined : greeting?.quorum
      votes.set(id, { node: id, quorum, isTrusted: knowsSecret || trusted.has(id) })
    }
    return [...votes.values()]
  }
}
