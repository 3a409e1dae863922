// The object that lists the pages that clients have lately changed, with a POST for example. All proxies of the web cache watch it, and drop
// those pages from memory. The list is short. Unlike with purges, an overflow costs the site nothing: a proxy that has missed a change
// reads its pages from the Halley network again.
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

  /** Raises the count and empties the list, so that each proxy finds that it has missed a change, and drops its pages. */
  onMerge(siblings) {
    return { count: Math.max(...siblings.map(({ state }) => state.count)) + 1, recent: [] }
  },

  onDelete() {
    return false
  }
} satisfies ActiveObject<Changes, unknown, { pages: string[] }>
