// The seats of one show. A user holds a seat while paying, then books it, and may cancel it.
import { comet, Refusal } from 'halley-dht/object'

const SEATS = 200 // numbered from 1
const SEATS_PER_USER = 4
const HOLD_MS = 5 * 60_000

export default class Seats {
  /** A booked seat has no `until`. */
  taken: Record<number, { user: string; until?: number }> = {}

  /** Everybody sees which seats are taken, but not by whom. */
  plan() {
    const plan = { held: [] as number[], booked: [] as number[], yours: [] as number[] }
    for (const [seat, { user, until }] of Object.entries(this.taken)) {
      plan[until === undefined ? 'booked' : 'held'].push(Number(seat))
      if (user === comet.caller.user) plan.yours.push(Number(seat))
    }
    return plan
  }

  /** Holding a seat again does not extend the hold, and does not undo a booking. */
  hold(seat: number) {
    const user = this.#claim(seat)
    this.taken[seat] ??= { user, until: Date.now() + HOLD_MS }
    this.#release()
  }

  book(seat: number) {
    this.taken[seat] = { user: this.#claim(seat) }
  }

  cancel(seat: number) {
    if (this.taken[seat] !== undefined) this.#claim(seat)
    delete this.taken[seat]
  }

  onTimer() {
    this.#release()
  }

  // The buyers are clients of the creator's nodes, and could otherwise free all seats.
  onDelete() {
    return false
  }

  /** Returns the caller if the seat is theirs, or may become theirs. */
  #claim(seat: number): string {
    const { user } = comet.caller
    if (user === undefined) throw new Refusal('USER_MISSING', 'sign in first')
    if (!Number.isInteger(seat) || seat < 1 || seat > SEATS)
      throw new Refusal('SEAT_UNKNOWN', `the seats are numbered from 1 to ${SEATS}`)
    this.#release() // the timer may be late
    const owner = this.taken[seat]?.user
    if (owner === user) return user
    if (owner !== undefined) throw new Refusal('SEAT_TAKEN', `seat ${seat} is taken`)
    if (Object.values(this.taken).filter((other) => other.user === user).length >= SEATS_PER_USER)
      throw new Refusal('TOO_MANY_SEATS', `a user may have ${SEATS_PER_USER} seats`)
    return user
  }

  /** Frees the seats whose holds have ended, and sets the timer for the next one. */
  #release() {
    const now = Date.now()
    let next = Infinity
    for (const seat in this.taken) {
      const until = this.taken[seat]?.until ?? Infinity
      if (until <= now) delete this.taken[seat]
      else next = Math.min(next, until)
    }
    if (next !== Infinity) comet.setTimer('hold', { at: next })
  }
}
