// time-release.aso.js: a value that can only be read between two moments, such as a sealed bid or a
// message that expires.
export default {
  value: null,
  from: 0, // both in milliseconds since 1970
  until: 0,
  onPut() {
    if (!(this.until > Math.max(this.from, comet.getSystemTime()))) return null
    comet.setTimer('end', { at: this.until })
    return this
  },
  onGet() {
    const now = comet.getSystemTime()
    if (now < this.from) return { from: this.from }
    if (now < this.until) return { value: this.value }
    comet.deleteSelf() // the timer is late
    return null
  },
  onTimer() {
    comet.deleteSelf()
  },
  onDelete() {
    return false // or a bidder could replace an open bid with a better one
  }
}
