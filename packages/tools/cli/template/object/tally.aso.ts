// A counter that many clients can add to, even while the network is split.
import { type ActiveObject, comet, crdt, type Local } from 'halley-dht/object'

declare const local: Local<{ gets: number }>

interface Tally {
  count: number
  total(): number
}

/**
 * The update that clients send: {"add": 2}. They can send anything, so it is checked before it is
 * used.
 */
type Incoming = { add?: unknown } | null

export default {
  // The state, which all replicas hold. What both sides of a split add to a counter adds up.
  count: crdt.counter(),

  // A function for the handlers below.
  total() {
    return this.count
  },

  onUpdate(incoming) {
    if (!isAmount(incoming?.add)) return null // refused
    this.count += incoming.add
    comet.answer(this.total()) // to the client
    return this
  },

  onGet() {
    local.gets = (local.gets ?? 0) + 1 // the state of this replica alone
    return { total: this.total(), gets: local.gets }
  }
} satisfies ActiveObject<Tally, unknown, Incoming>

/** A huge amount would fill the counter. */
function isAmount(add: unknown): add is number {
  return typeof add === 'number' && Number.isInteger(add) && Math.abs(add) <= 1e9
}
