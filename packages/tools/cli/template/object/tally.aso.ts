// A counter that many clients can add to, even while the network is split. It keeps one count for each node that took additions. A merge
// takes the larger count of each node.
import type { ActiveObject, Comet, Local } from 'halley-dht/object'

declare const comet: Comet
declare const local: Local<{ gets: number }>

interface Tally {
  counts: Record<string, number>
  total(): number
}

/** What clients put over a tally: {"add": 2}. They can send anything, so it is checked before it is used. */
type Incoming = { add?: unknown } | null

export default {
  // The state, which all replicas hold.
  counts: {},

  // A function for the handlers below.
  total() {
    return Object.values(this.counts).reduce((sum, count) => sum + count, 0)
  },

  onUpdate(incoming) {
    if (!isAmount(incoming?.add)) return null // refused
    const node = comet.getNodeID()
    this.counts[node] = (this.counts[node] ?? 0) + incoming.add
    comet.answer(this.total()) // to the client
    return this
  },

  onGet() {
    local.gets = (local.gets ?? 0) + 1 // the state of this replica alone
    return { total: this.total(), gets: local.gets }
  },

  onMerge(siblings) {
    for (const { state } of siblings) {
      for (const [node, count] of Object.entries(state.counts))
        this.counts[node] = Math.max(this.counts[node] ?? 0, count)
    }
    return this
  }
} satisfies ActiveObject<Tally, unknown, Incoming>

/** A merge would undo a negative amount, and a huge one would make later additions vanish in rounding. */
function isAmount(add: unknown): add is number {
  return typeof add === 'number' && add >= 0 && add <= 1e9
}
