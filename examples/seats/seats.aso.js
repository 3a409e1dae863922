// seats.aso.js: the seats of one show, as an ordered object. A signed user holds a seat while paying, then books it, and may cancel it.
const MOST_SEATS = 200
const SEATS_PER_USER = 4
const HOLD_MS = 5 * 60_000

export default {
  count: 100, // the seats are numbered from 1
  taken: {}, // seat → { user, until }; a booked seat has no `until`
  onPut() {
    comet.clearTimer('tick') // the show has a timer only while a seat is held
    return Number.isInteger(this.count) && this.count >= 1 && this.count <= MOST_SEATS ? this : null
  },
  // Everybody sees which seats are taken, but not by whom.
  onGet({ user }) {
    const view = { count: this.count, held: [], booked: [], yours: [] }
    for (const seat in this.taken) {
      const entry = this.taken[seat]
      view[entry.until === undefined ? 'booked' : 'held'].push(Number(seat))
      if (entry.user === user) view.yours.push(Number(seat))
    }
    return view
  },
  onUpdate(incoming, { user }) {
    const action = ['hold', 'book', 'cancel'].find((name) => incoming?.[name] !== undefined)
    const seat = incoming?.[action]
    if (user === undefined || !Number.isInteger(seat) || seat < 1 || seat > this.count) return null
    this.release() // a tick may be late
    comet.answer(this.decide(action, seat, user))
    this.release()
    return this
  },
  onTimer() {
    this.release()
  },
  onDelete() {
    return false
  },
  decide(action, seat, user) {
    const entry = this.taken[seat]
    if (entry !== undefined && entry.user !== user) return 'taken'
    if (action === 'cancel') {
      delete this.taken[seat]
      return 'free'
    }
    const own = Object.values(this.taken).filter((other) => other.user === user)
    if (entry === undefined && own.length >= SEATS_PER_USER) return 'too many'
    // Holding a seat again does not extend the hold, and does not undo a booking.
    this.taken[seat] =
      action === 'book' ? { user } : (entry ?? { user, until: comet.getSystemTime() + HOLD_MS })
    return this.taken[seat].until === undefined ? 'booked' : 'held'
  },
  // Frees the seats whose holds have ended, and sets the timer for the next one.
  release() {
    const now = comet.getSystemTime()
    let next = Infinity
    for (const seat in this.taken) {
      const { until = Infinity } = this.taken[seat]
      if (until <= now) delete this.taken[seat]
      else next = Math.min(next, until)
    }
    if (next === Infinity) comet.clearTimer('hold')
    else comet.setTimer('hold', { at: next })
  }
}
