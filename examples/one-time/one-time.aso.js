// one-time.aso.js: a value that can be read a limited number of times, once by default. After that it is gone from all nodes.
const MOST = 100 // reads

export default {
  value: null,
  limit: 1,
  reads: {}, // a random name for each read → who read
  onPut() {
    return this.limit >= 1 && this.limit <= MOST ? this : null
  },
  onGet({ id, user, watching }) {
    if (watching || this.value === null) return null // a read by a watcher would not be counted
    const { value } = this
    this.reads[`${Math.random()}`] = user ?? id
    this.spend()
    return value
  },
  // Reads on both sides of a split are added up. So the object is not deleted when it is used up, but keeps its reads without the value.
  onMerge(siblings) {
    this.reads = Object.assign({}, ...siblings.map(({ state }) => state.reads))
    this.spend()
    return this
  },
  spend() {
    if (Object.keys(this.reads).length >= this.limit) this.value = null
  },
  onUpdate() {
    return null
  },
  // Otherwise whoever has read the value could put it back, and its recipient would not notice.
  onDelete() {
    return false
  }
}
