// lease.aso.js: a lock with a time limit, as an ordered object. Each new holder gets a larger
// number, the fencing token. The protected resource refuses tokens that are smaller than the
// largest one it has seen.
const LONGEST_MS = 60_000

export default {
  holder: null,
  user: null, // who signed the holder's request
  until: 0,
  token: 0,
  onGet({ user = null, payload }) {
    const { who = user, forMs = 0, release } = payload ?? {}
    const isAsking = forMs > 0
    if (isAsking && (typeof who !== 'string' || who.length > 64))
      throw new Error('say who asks: a name of at most 64 characters')
    const now = comet.getSystemTime()
    const isHolder = () => this.holder === who && this.user === user
    if (isHolder() && release === this.token) this.until = 0
    const isHeld = now < this.until
    if (isAsking && (!isHeld || isHolder())) {
      if (!isHeld) this.token++
      Object.assign(this, { holder: who, user, until: now + Math.min(forMs, LONGEST_MS) })
    }
    const { holder, until, token } = this
    if (now >= until) return { holder: null }
    return isHolder() ? { holder, until, token } : { holder, until }
  },
  // A new lease under this key would begin with small tokens again.
  onDelete() {
    return false
  }
}
