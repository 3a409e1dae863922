// Remembers the ids of the latest queries from other nodes, so that a leader does not run a
// duplicated message twice.
import type { NodeId } from '@halley/model'

/** At least this many are remembered. */
const QUERIES = 4_096

export class RecentQueries {
  /**
   * Each query's origin by its id. Ids rarely collide, because they begin at a random number at
   * each node.
   */
  #newer = new Map<number, NodeId>()
  #older = new Map<number, NodeId>()

  /** Returns whether the query is new. */
  add(origin: NodeId, id: number): boolean {
    if (this.#newer.get(id) === origin || this.#older.get(id) === origin) return false
    if (this.#newer.size === QUERIES) {
      this.#older = this.#newer
      this.#newer = new Map()
    }
    this.#newer.set(id, origin)
    return true
  }
}
