// A measuring object that records how long each new neighbour stays. It looks at Comet's default
// interval of ten minutes. Only nodes that arrive within ENROL_MS count, because they can be
// followed for the full FOLLOW_MS. Otherwise the end of the run would favour short lifetimes.
const EVERY_MS = 600_000
const ENROL_MS = 36 * 3_600_000
const FOLLOW_MS = 12 * 3_600_000

export default {
  began: 0,
  known: {}, // id → when it was first seen, or null if it is not followed
  rows: [],
  onPut() {
    comet.setTimer('look', { every: EVERY_MS })
  },
  async onTimer() {
    const now = comet.getSystemTime()
    const present = (await comet.lookup()).map(({ id }) => id)
    this.began ||= now
    for (const [node, at] of Object.entries(this.known)) {
      if (at === null || (present.includes(node) && now - at < FOLLOW_MS)) continue
      this.rows.push({ node, at, lifetimeMs: Math.min(now - at, FOLLOW_MS) })
      this.known[node] = null
    }
    const isEnrolling = now > this.began && now - this.began < ENROL_MS
    for (const node of present)
      if (!(node in this.known)) this.known[node] = isEnrolling ? now : null
  },
  onGet() {
    return this.rows
  },
  // Two homes may have recorded the same departure, at different times.
  onMerge(siblings) {
    this.known = Object.assign({}, ...siblings.map(({ state }) => state.known), this.known)
    const recorded = new Set(this.rows.map(({ node }) => node))
    for (const row of siblings.flatMap(({ state }) => state.rows)) {
      if (!recorded.has(row.node)) this.rows.push(row)
      recorded.add(row.node)
      this.known[row.node] = null
    }
    return this
  }
}
