// one-time.aso.js: a value that can be read a limited number of times, once by default. It is an ordered object.
const MOST = 100 // reads

export default {
  value: null,
  limit: 1,
  reads: 0,
  onPut() {
    return this.limit >= 1 && this.limit <= MOST && this.reads === 0 ? this : null
  },
  onGet({ watching }) {
    if (watching || this.value === null) return null // a read by a watcher would not be counted
    const { value } = this
    if (++this.reads >= this.limit) this.value = null
    return value
  },
  onUpdate() {
    return null
  },
  // Otherwise whoever has read the value could put it back, and its recipient would not notice.
  onDelete() {
    return false
  }
}
