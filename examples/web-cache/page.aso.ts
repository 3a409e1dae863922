// A cached web page: where its content is, and which proxy is currently fetching it. Other proxies wait for that fetch instead of hitting
// the origin too.
import type { ActiveObject, Comet } from 'halley-dht/object'

declare const comet: Comet

export interface Page {
  /** The id of the fetch that produced it. */
  id: string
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
  /** The lease on fetching the page: the fetch that holds it, and its expiry in ms. */
  claim: { by: string; until: number } | null
  /** Until this time the page counts as uncacheable, so each client fetches its own. */
  privateUntil: number
}

/**
 * Requests the lease on fetching the page, or reports the result. `seen` is the version that the proxy knows: it need not fetch if there is
 * a newer one. `page: null` means that the page is uncacheable.
 */
export type Change = { claim: string; seen: string | null; ms: number } | { by: string; page?: Page | null }

const PRIVATE_MS = 60_000
/** A page expires if it is not fetched for this long. */
const KEPT = '7d'

export default {
  page: null,
  claim: null,
  privateUntil: 0,

  /** Answers whether the lease was granted. */
  onUpdate(change) {
    const now = comet.getSystemTime()
    const isTaken = this.claim !== null && this.claim.until > now
    if ('claim' in change) {
      const isKnown = (this.page?.id ?? null) === change.seen
      const isGiven = isKnown && (!isTaken || this.claim?.by === change.claim)
      if (isGiven) this.claim = { by: change.claim, until: now + change.ms }
      comet.answer(isGiven)
    } else {
      if (change.page !== undefined) {
        this.page = change.page
        this.privateUntil = change.page === null ? now + PRIVATE_MS : 0
      }
      if (this.claim?.by === change.by) this.claim = null
      comet.setTimer('end', { after: KEPT })
    }
    return this
  },

  onMerge(siblings) {
    return siblings.reduce((a, b) => (b.writtenAt > a.writtenAt ? b : a)).state
  },

  onTimer() {
    comet.deleteSelf()
  }
} satisfies ActiveObject<State, unknown, Change>
