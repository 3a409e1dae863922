// crdt-counter.aso.js: a counter that works on both sides of a split network, and has the right sum
// afterwards.
const MOST = 1e9 // in one put, so that a single put cannot fill the counter

export default {
  count: crdt.counter(),
  onUpdate(incoming) {
    const add = incoming?.add
    if (!Number.isInteger(add) || Math.abs(add) > MOST) return null
    this.count += add
  },
  onGet() {
    return this.count
  }
}
