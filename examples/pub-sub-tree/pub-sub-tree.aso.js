// pub-sub-tree.aso.js: one topic in a tree of topics. What is published at the root is passed down
// to all of them, and subscribers can wait at any. The code has to be signed, because the object
// puts to other keys.
const KEPT = 10 // publications
const LONGEST = 1_000 // characters of one, as JSON
const MOST = 400 // subscribers that wait at a time

export default {
  parent: null, // keys
  children: [],
  published: {}, // name → news; names sort by time
  waiting: [], // capabilities
  owed: [], // children that do not have the latest news yet
  onGet({ capability, payload }) {
    if (payload === 'count') return this.waiting.length
    const news = Object.entries(this.published).filter(([name]) => !payload?.seen?.includes(name))
    if (news.length > 0 || capability === undefined) return Object.fromEntries(news)
    this.waiting = [...this.waiting.filter(comet.isWaiting), capability].slice(-MOST)
  },
  async onUpdate(incoming, { object }) {
    if (this.parent === null ? !isNews(incoming?.news) : object !== this.parent) return null
    const before = Object.keys(this.published).join()
    const news =
      this.parent === null
        ? { [`${comet.getSystemTime()} ${Math.random()}`]: incoming.news }
        : incoming
    this.published = this.latest({ ...this.published, ...news })
    if (Object.keys(this.published).join() === before) return this
    comet.replyAll(this.waiting, this.published)
    this.waiting = []
    this.owed = [...this.children]
    await this.spread()
    return this
  },
  onTimer() {
    return this.spread()
  },
  async spread() {
    const sent = await Promise.allSettled(
      this.owed.map((child) => comet.put(child, this.published))
    )
    this.owed = this.owed.filter((_, at) => sent[at].status === 'rejected')
    if (this.owed.length > 0) comet.setTimer('again', { after: '30s' })
  },
  onMerge(siblings) {
    const states = siblings.map(({ state }) => state)
    this.published = this.latest(Object.assign({}, ...states.map(({ published }) => published)))
    this.waiting = [...new Set(states.flatMap(({ waiting }) => waiting))].slice(-MOST)
    this.owed = [...this.children] // each side has passed down only its own news
    // That time is past, so the timer runs at once.
    comet.setTimer('again', { at: Math.max(...siblings.map(({ writtenAt }) => writtenAt)) })
    return this
  },
  latest(published) {
    const names = Object.keys(published).sort().slice(-KEPT)
    return Object.fromEntries(names.map((name) => [name, published[name]]))
  }
}

const isNews = (news) => news !== undefined && JSON.stringify(news).length <= LONGEST
