// A web site's purge list, which all proxies watch. Purges are numbered, so that no clock decides
// which copy is too old.
import type { ActiveObject } from 'halley-dht/object'

export interface Purges {
  count: number
  /** Copies that were fetched before this purge are gone, whatever their path. */
  all: number
  /** The latest purge of each path. A trailing `*` makes it a prefix. */
  paths: Record<string, number>
}

const PATHS = 200

export default {
  count: 0,
  all: 0,
  paths: {},

  onUpdate({ path }) {
    this.count++
    // Too many paths to remember, so purge the whole site.
    if (path === '/*' || Object.keys(this.paths).length >= PATHS) {
      this.all = this.count
      this.paths = {}
    } else this.paths[path] = this.count
    return this
  },

  onMerge(siblings) {
    const count = Math.max(...siblings.map(({ state }) => state.count)) + 1
    return { count, all: count, paths: {} }
  },

  onDelete() {
    return false
  }
} satisfies ActiveObject<Purges, unknown, { path: string }>
