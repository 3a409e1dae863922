// lease.aso.js: a lock with a time limit. Each new holder gets a larger number, the fencing token. The protected
// resource refuses tokens that are smaller than the largest one it has seen.
const STEP = 2 ** 20
const LONGEST_MS = 60_000

export default {
  holder: null,
  user: null, // who signed the holder's request
  until: 0,
  token: 0,
  onGet({ id, user = null, payload, watching }) {
    const { who = user ?? id, forMs = 0, release } = payload ?? {}
    if (typeof who !== 'string' || who.length > 64) throw new Error('a name is text of at most 64 characters')
    const now = comet.getSystemTime()
    const isHolder = () => this.holder === who && this.user === user
    // A watcher only looks: what it was granted would not be stored.
    if (!watching && isHolder() && release === this.token) this.until = 0
    const isHeld = now < this.until
    if (!watching && forMs > 0 && (!isHeld || isHolder())) {
      // The lower digits are random, so that two coordinators do not give out the same token.
      if (!isHeld) this.token = Math.floor((Math.floor(this.token / STEP) + 1 + Math.random()) * STEP)
      Object.assign(this, { holder: who, user, until: now + Math.min(forMs, LONGEST_MS) })
    }
    const { holder, until, token } = this
    if (now >= until) return { holder: null }
    return isHolder() ? { holder, until, token } : { holder, until }
  },
  // The largest token wins. Nobody else gets the lease before the time of all versions is over.
  onMerge(siblings) {
    const states = siblings.map(({ state }) => state)
    const [first] = states.sort((a, b) => b.token - a.token || b.until - a.until)
    return { ...first, until: Math.max(...states.map(({ until }) => until)) }
  },
  onUpdate() {
    return null
  },
  // A new lease under this key would begin with small tokens again.
  onDelete() {
    return false
  }
}
