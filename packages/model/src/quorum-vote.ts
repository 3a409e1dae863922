// Decides whether a node is outvoted on the quorum settings (N copies, R for a read, W for a write, and whether only a key's own replicas
// count), which each peer announces in the handshake (gate.ts). An outvoted node stops coordinating requests, because the others might not
// see what it writes. So a vote can take a node out of service, and three rules limit it:
//
//   1. Only nodes that have answered the probe (peers/probe.ts) vote.
//   2. A quorum counts only if there are enough nodes to meet it. Otherwise nobody would serve.
//   3. A node that can serve alone (R = W = 1) yields only to a majority that includes a trusted node.
import type { Quorum } from './quorum.ts'
import type { NodeId } from './request.ts'

/** N, R and W for objects without their own, and whether the quorum is strict: fallbacks do not count. */
export type QuorumSettings = readonly [n: number, r: number, w: number, strict?: 'strict']

export function quorumSettingsOf({
  quorum: { n, r, w },
  strict
}: {
  quorum: Quorum
  strict: boolean
}): QuorumSettings {
  return strict ? [n, r, w, 'strict'] : [n, r, w]
}

export interface Vote {
  readonly node: NodeId
  readonly quorum: QuorumSettings
  /** Whether the operator has named the node, or it knows the secret, or it was a peer before the last stop. */
  readonly isTrusted: boolean
}

/**
 * The quorum that the node has to yield to, if any. A tie goes to the node with the smallest id, so that all nodes come to the same result.
 * @param others one vote for each peer
 * @param nodes how many nodes take part, this one and those without a quorum in their greeting included
 */
export function outvotedBy(
  own: Omit<Vote, 'isTrusted'>,
  others: readonly Vote[],
  nodes: number
): QuorumSettings | undefined {
  const votes = [{ ...own, isTrusted: true }, ...others]
    .filter(({ quorum }) => needed(quorum) <= nodes)
    .sort((a, b) => (a.node < b.node ? -1 : 1))
  const groups = [...Map.groupBy(votes, ({ quorum }) => quorum.join()).values()]
  const [majority = []] = groups.sort((a, b) => b.length - a.length)
  if (majority.some(({ node }) => node === own.node)) return undefined
  if (needed(own.quorum) === 1 && !majority.some(({ isTrusted }) => isTrusted)) return undefined
  return majority[0]?.quorum
}

function needed([, r, w]: QuorumSettings): number {
  return Math.max(r, w)
}
