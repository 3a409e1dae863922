// pub-sub.aso.js: a topic. A waiting get is answered when something is published. A subscriber
// sends the names of the news that it has seen, and gets the others.
const KEPT = 10 // publications
const LONGEST = 1_000 // characters of one, as JSON
const MOST = 400 // subscribers that wait at a time

export default {
  published: {}, // name → news; names sort by time
  waiting: [], // capabilities
  onGet({ capability, payload }) {
    if (payload === 'count') return this.waiting.length
    const seen = payload?.seen ?? []
    const news = Object.entries(this.published).filter(([name]) => !seen.includes(name))
    if (news.length > 0 || capability === undefined) return Object.fromEntries(news)
    this.waiting = this.waiting.filter(comet.isWaiting)
    if (this.waiting.length >= MOST) return {}
    this.waiting.push(capability)
  },
  onUpdate(incoming) {
    if (incoming?.news === undefined || JSON.stringify(incoming.news).length > LONGEST) return null
    this.published[`${comet.getSystemTime()} ${Math.random()}`] = incoming.news
    this.published = this.latest(this.published)
    comet.replyAll(this.waiting, this.published)
    this.waiting = []
    return this
  },
  onMerge(siblings) {
    this.published = this.latest(Object.assign({}, ...siblings.map(({ state }) => state.published)))
    this.waiting = [...new Set(siblings.flatMap(({ state }) => state.waiting))].slice(-MOST)
    return this
  },
  latest(published) {
    const names = Object.keys(published).sort().slice(-KEPT)
    return Object.fromEntries(names.map((name) => [name, published[name]]))
  }
}
