// Decides whether a node is outvoted on the quorum settings, which each peer announces in the
// handshake (dht/network/src/cluster/handshakes.ts). An outvoted node stops coordinating requests,
// because the others might not see what it writes. So a vote can take a node out of service, and
// these rules limit it:
//
//   1. Only homes vote.
//   2. A quorum counts only if there are enough nodes to meet it. Otherwise nobody would serve.
//   3. In an open network, or if it can serve alone (R = W = 1), a node yields only to a majority
//      that includes a trusted node.
//   4. A newcomer to an open network is told the quorum that the homes have agreed on, and follows
//      it for as long as one of them has it. If its own differs, it abstains, and stays a visiting
//      node (dht/membership/src/overlay/standing.ts).
import type { NodeId, Quorum } from '@halley/model'

/**
 * N, R and W for objects without their own, and whether the quorum is strict: fallbacks do not
 * count.
 */
export type QuorumSettings = readonly [n: number, r: number, w: number, strict?: 'strict']

export function quorumSettingsOf(options: { quorum: Quorum; strict: boolean }): QuorumSettings {
  const { n, r, w } = options.quorum
  return options.strict ? [n, r, w, 'strict'] : [n, r, w]
}

/** Whether both are known, and differ. */
export function quorumsDiffer(
  a: QuorumSettings | undefined,
  b: QuorumSettings | undefined
): boolean {
  return a !== undefined && b !== undefined && a.join() !== b.join()
}

/** The vote of one connected home: the quorum settings that it announces. */
export interface Vote {
  readonly node: NodeId
  /** Undefined if it abstains. */
  readonly quorum: QuorumSettings | undefined
  /**
   * Whether the operator has named the node, or it knows the secret, or it was a home before the
   * last stop.
   */
  readonly isTrusted: boolean
}

export class QuorumVote {
  /** In an open network: what newcomers are told. One home alone makes no agreement. */
  agreed: QuorumSettings | undefined
  /** The quorum that this node has to yield to, if any. */
  outvotedBy: QuorumSettings | undefined
  /** Whether this node's own quorum does not count in the votes of others (rule 4). */
  abstains = false
  /**
   * Whether the network is open. A private cluster can become open while the node runs
   * (model/src/peers/peer-rules.ts).
   */
  isOpen: boolean
  readonly #own: Vote & { readonly quorum: QuorumSettings }
  /**
   * The quorum that this node follows as a newcomer (rule 4). A home forgets it once no other home
   * has it.
   */
  #told: QuorumSettings | undefined

  constructor(self: NodeId, quorum: QuorumSettings, isOpen: boolean) {
    this.#own = { node: self, quorum, isTrusted: false }
    this.isOpen = isOpen
  }

  /**
   * Called at a newcomer with the agreed quorum that the first node it met has reported (rule 4).
   */
  joined(agreed: QuorumSettings | undefined): void {
    this.#told = agreed
  }

  /**
   * Counts the votes, and sets `outvotedBy`, `agreed` and `abstains`.
   * @param others one vote for each connected home
   * @param isHome whether this node is a home. A visiting node keeps the quorum that it was told,
   *   because it may not have met the homes with that quorum yet.
   */
  count(others: readonly Vote[], isHome: boolean): void {
    const [own, told] = [this.#own.quorum, this.#told]
    /** Whether some home still has the quorum that this node was told, or no home is connected. */
    const isHeld =
      others.length === 0 || others.some(({ quorum }) => quorum?.join() === told?.join())
    const isFollowing = told !== undefined && isHeld
    if (!isHeld && isHome) this.#told = undefined
    const { winner, isAgreed } = isFollowing
      ? { winner: told, isAgreed: true }
      : this.#tally(others, isHome)
    this.outvotedBy = quorumsDiffer(own, winner) ? winner : undefined
    this.agreed = this.isOpen && isAgreed ? winner : undefined
    this.abstains = isFollowing && this.outvotedBy !== undefined
  }

  /**
   * Finds the winning quorum by rules 2 and 3. A tie goes to the home with the smallest id, so that
   * all nodes come to the same result.
   */
  #tally(
    others: readonly Vote[],
    isHome: boolean
  ): { readonly winner: QuorumSettings; readonly isAgreed: boolean } {
    const own = this.#own
    // The own vote of a node that is no home sorts last, so that it wins no tie.
    const isLast = (vote: Vote): number => Number(vote === own && !isHome)
    const votes = [own, ...others]
      .filter(({ quorum }) => quorum !== undefined && needed(quorum) <= others.length + 1)
      .sort((a, b) => isLast(a) - isLast(b) || (a.node < b.node ? -1 : 1))
    const groups = [...Map.groupBy(votes, ({ quorum }) => quorum?.join()).values()]
    const needsTrust = this.isOpen || needed(own.quorum) === 1
    const [majority = []] = groups.sort((a, b) => b.length - a.length)
    const ownGroup = groups.find((group) => group.includes(own)) ?? [own]
    const winners = needsTrust && !majority.some(isTrusted) ? ownGroup : majority
    // If any trusted node has voted, an agreement must include one. Otherwise two strangers could
    // agree against the node through which they joined.
    const isAgreed = winners.length >= 2 && (winners.some(isTrusted) || !votes.some(isTrusted))
    return { winner: winners[0]?.quorum ?? own.quorum, isAgreed }
  }
}

function isTrusted(vote: Vote): boolean {
  return vote.isTrusted
}

/** How many nodes it takes to meet the quorum. */
function needed([, r, w]: QuorumSettings): number {
  return Math.max(r, w)
}
