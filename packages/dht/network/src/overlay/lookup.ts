// Decides when a Kademlia lookup is over: when the k nearest nodes that it has heard of have answered, as in the Kademlia paper (section
// 2.3). kad-dht would continue until each of its paths has nobody left to ask, which takes twice the time and finds nobody nearer
// (`halley lab run lookups`).
import type { NodeId } from '../port.ts'
import { BUCKET_SIZE } from '../protocol.ts'
import { nearestTo, nodePosition } from './nearest.ts'

/** What a lookup knows of the nodes that it has met so far. */
export class LookupProgress {
  readonly #target: Uint8Array
  readonly #self: NodeId
  readonly #known = new Set<NodeId>()
  readonly #answered = new Set<NodeId>()
  readonly #failed = new Set<NodeId>()

  /** @param target the position that is looked up */
  constructor(target: Uint8Array, self: NodeId) {
    this.#target = target
    this.#self = self
  }

  /** Another node has named this one, or the lookup asks it. */
  discovered(node: NodeId): void {
    if (node !== this.#self) this.#known.add(node)
  }

  answered(node: NodeId): void {
    this.discovered(node)
    this.#answered.add(node)
  }

  failed(node: NodeId): void {
    this.#failed.add(node)
  }

  /** Whether the node was asked and did not answer. */
  hasFailed(node: NodeId): boolean {
    return this.#failed.has(node)
  }

  /** The k nearest nodes that the lookup has heard of, nearest first, whether they have answered or not. */
  nearest(): NodeId[] {
    return nearestTo(this.#target, this.#known, nodePosition, BUCKET_SIZE)
  }

  /** Whether the k nearest nodes have answered. Nodes that failed are not counted. */
  isOver(): boolean {
    if (this.#answered.size < Math.min(BUCKET_SIZE, this.#known.size - this.#failed.size)) return false
    const alive = [...this.#known].filter((node) => !this.#failed.has(node))
    return nearestTo(this.#target, alive, nodePosition, BUCKET_SIZE).every((node) => this.#answered.has(node))
  }
}
