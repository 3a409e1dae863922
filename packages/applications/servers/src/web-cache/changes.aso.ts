// The pages that clients have lately changed, with a POST for example. All proxies watch this list,
// and drop them from their memory. Unlike a purge, a change that falls off the list costs the site
// nothing: a proxy that has missed it reads its pages from the network again.
import type { ActiveObject } from 'halley-dht/object'

export interface Changes {
  count: number
  /** Short hashes of addresses, the latest last. */
  recent: string[]
}

const RECENT = 500

export default {
  count: 0,
  recent: [],

  onUpdate({ pages }) {
    this.count += pages.length
    this.recent = this.recent.concat(pages).slice(-RECENT)
    return this
  },

  /** Each proxy then finds that it has missed something. */
  onMerge(siblings) {
    return { count: Math.max(...siblings.map(({ state }) => state.count)) + 1, recent: [] }
  },

  onDelete() {
    return false
  }
} satisfies ActiveObject<Changes, unknown, { pages: string[] }>
