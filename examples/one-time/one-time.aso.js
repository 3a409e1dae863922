// one-time.aso.js: a value that can be read a limited number of times, once by default. It is an
// ordered object.
const MOST = 100 // reads

export default {
  value: null,
  limit: 1,
  reads: 0,
  onPut() {
    return this.limit >= 1 && this.limit <= MOST && this.reads === 0 ? this : null
  },
  onGet() {
    if (this.value === null) return null
    const { value } = this
    if (++this.reads >= this.limit) this.value = null
    return value
  },
  // Otherwise a reader at the creator's node could put the value back, and its recipient would not
  // notice.
  onDelete() {
    return false
  }
}
