// The nodes whose majority has to agree before a cluster's groups are created (creation.ts). In a
// ring these are its members. The overlay has no such list, and forgets a silent node after a
// minute, so both sides of a long partition would each count only themselves.
//
// A node therefore drops others from its electorate only while it reaches a majority of it. This is
// dynamic voting (Jajodia and Mutchler, 1990): machines can be replaced one by one, but a minority
// never becomes a majority by waiting.
import type { NodeId } from '@halley/model'

export interface Electorate {
  readonly nodes: readonly NodeId[]
  /**
   * The node's database is a copy, or has replaced another. It may have lost a pledge, or the news
   * that the groups exist.
   */
  readonly mayHaveForgotten: boolean
}

/** In a larger network, a node's electorate is a sample. */
export const ELECTORATE_NODES = 32

/**
 * The electorate after a change of peers, without this node itself.
 * @param before the other nodes of the electorate so far
 * @param peers the nodes that the overlay has not forgotten
 */
export function nextElectorate(
  before: readonly NodeId[],
  peers: readonly { readonly id: NodeId; readonly connected: boolean }[]
): NodeId[] {
  const known = new Set(peers.map(({ id }) => id))
  const connected = peers.flatMap(({ id, connected }) => (connected ? id : []))
  const hasMajority =
    2 * (1 + before.filter((node) => connected.includes(node)).length) > 1 + before.length
  const kept = hasMajority ? before.filter((node) => known.has(node)) : before
  return [...new Set([...kept, ...connected])].slice(0, ELECTORATE_NODES)
}
