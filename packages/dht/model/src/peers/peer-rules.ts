// How far a node trusts its peers with copies. The rules follow from how it was started
// (packages/node/node/src/start/options.ts):
//
//   the node                                   limitsCopies   isOpenNetwork
//   requires a secret                          no             no
//   has none, but stays on loopback            yes            no
//   has none, and strangers can reach it       yes            yes
//
// Strangers also reach a node on loopback through its peers. So such a node moves to the last row
// when it meets a peer that strangers can reach (network/src/cluster/own-greeting.ts). Read
// `isOpenNetwork` at each use, and keep no copy.
import type { NodeId } from '../requests/request.ts'

/**
 * An option of `createNode` for the lab, and not public: a node without a secret is in the last row
 * even on loopback.
 */
export const OPEN_ON_LOOPBACK = Symbol('open on loopback')

export interface PeerRules {
  /**
   * Copies from peers are accepted only for keys that this node should hold, and within its storage
   * limits.
   */
  readonly limitsCopies?: boolean
  /**
   * Strangers can run nodes, so only the homes of a copy may list, read and replace it. Other nodes
   * are assumed to do the same.
   */
  readonly isOpenNetwork?: boolean
  /** These nodes may list, read and replace all copies nevertheless. `*` stands for all nodes. */
  readonly exporters?: readonly NodeId[]
  /**
   * These nodes may read the entries of all indexes, and get no other right. `*` stands for all
   * nodes.
   */
  readonly queriers?: readonly NodeId[]
}

export function mayExport({ isOpenNetwork, exporters = [] }: PeerRules, peer: NodeId): boolean {
  return isOpenNetwork !== true || exporters.includes(peer) || exporters.includes('*')
}

export function mayQuery(rules: PeerRules, peer: NodeId): boolean {
  const { queriers = [] } = rules
  return mayExport(rules, peer) || queriers.includes(peer) || queriers.includes('*')
}
