// A cached web page: its caching policy, and where its content is.
import type { ActiveObject, Comet } from 'halley-dht/object'

declare const comet: Comet

export interface Page {
  /** The caching policy, as serialised by `http-cache-semantics`. */
  policy: string
  status: number
  /** The keys of the content, which is in pieces. */
  pieces: string[]
  /** The site's purge count, as the proxy knew it when it requested the page. */
  purges: number
}

export interface State {
  page: Page | null
  /** Until this time the page counts as uncacheable, so each client fetches its own. */
  privateUntil: number
}

/** The result of a fetch. `page: null` means that the page is uncacheable. */
export type Change = { page: Page | null }

const PRIVATE_MS = 60_000
/** A page expires if it is not fetched for this long. */
const KEPT = '7d'

export default {
  page: null,
  privateUntil: 0,

  onUpdate({ page }) {
    this.page = page
    this.privateUntil = page === null ? comet.getSystemTime() + PRIVATE_MS : 0
    comet.setTimer('end', { after: KEPT })
    return this
  },

  onMerge(siblings) {
    return siblings.reduce((a, b) => (b.writtenAt > a.writtenAt ? b : a)).state
  },

  onTimer() {
    comet.deleteSelf()
  }
} satisfies ActiveObject<State, unknown, Change>
