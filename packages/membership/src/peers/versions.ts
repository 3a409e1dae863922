// The version that each peer announced when it was last connected (see model/src/peer-version.ts). Some forms (protocol levels) of messages
// and records are read only by later versions. Before this node sends or stores one, it checks here that all nodes that will see it can
// read it.
import { FIRST_RELEASE, LruMap, type NodeId, type PeerVersion } from '@halley/model'

/** Nodes remembered: twice as many as a ring may have members, so that other nodes rarely evict a member. */
const NODES = 8_192

export class PeerVersions {
  readonly #met = new LruMap<NodeId, PeerVersion>(NODES)

  met(node: NodeId, version: PeerVersion): void {
    this.#met.set(node, version)
  }

  /** Undefined if the node was not connected since the start. */
  of(node: NodeId): PeerVersion | undefined {
    return this.#met.get(node)
  }

  /** The latest form that all of these nodes read. A node that has not connected yet may run the first release. */
  formsOf(nodes: readonly NodeId[]): number {
    return Math.min(...nodes.map((node) => (this.of(node) ?? FIRST_RELEASE).forms))
  }

  /**
   * Whether the node is known not to read the form. This is for forms that are harmless to a node that cannot read them. With `formsOf`, a
   * node that was not met since the start, perhaps because it is down, would keep the others from using them.
   */
  lacks(node: NodeId, form: number): boolean {
    return (this.of(node)?.forms ?? form) < form
  }
}
