// name.aso.js: a name that points to an address. Its holder renews its lease, changes the address,
// or transfers it to another user.
const LEASE_MS = 30 * 24 * 3_600_000

export default {
  holder: '', // the registrar gives the first one
  address: null,
  until: 0,
  transfers: 0,
  changedAt: 0, // when the holder or the address last changed
  onPut() {
    this.renew()
  },
  onUpdate(incoming, { user }) {
    if (user !== this.holder) return null
    if (incoming?.renew === true) this.renew()
    else if (isText(incoming?.address)) this.point(incoming.address)
    else if (isText(incoming?.to)) this.transfer(incoming.to)
    else return null
  },
  onDelete({ user }) {
    return user === this.holder
  },
  onTimer() {
    // If two renewals have crossed, the timer has the earlier of their times.
    if (Date.now() < this.until) comet.setTimer('lease', { at: this.until })
    else comet.deleteSelf()
  },
  // Without a merge, a sale that crosses the seller's renewal would leave two versions, and each
  // would refuse the other's holder.
  onMerge(siblings) {
    const states = siblings.filter(({ rival }) => !rival).map(({ state }) => state)
    const [latest] = states.sort((a, b) => b.transfers - a.transfers || b.changedAt - a.changedAt)
    return { ...latest, until: Math.max(...states.map(({ until }) => until)) }
  },
  // An update has no ttl, so the lease is a timer.
  renew() {
    this.until = Date.now() + LEASE_MS
    comet.setTimer('lease', { at: this.until })
  },
  point(address) {
    this.address = address
    this.changedAt = Date.now()
  },
  transfer(to) {
    this.holder = to
    this.transfers++
    this.changedAt = Date.now()
    this.address = null // the seller's
  }
}

function isText(value) {
  return typeof value === 'string' && value.length > 0 && value.length <= 255
}
