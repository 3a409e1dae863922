// The list of live proxies. Each renews its entry while it is up.
import type { Coordinate } from 'halley-dht'
import type { ActiveObject, Comet } from 'halley-dht/object'

declare const comet: Comet

export interface Proxies {
  proxies: Record<string, { address: string; place?: Coordinate; until: number }>
}

const RENEWED_MS = 60_000

export default {
  proxies: {},

  /** Answers with all live proxies. */
  onUpdate({ id, address, place }) {
    const now = comet.getSystemTime()
    this.proxies[id] = { address, ...(place && { place }), until: now + RENEWED_MS }
    for (const one in this.proxies) if (this.proxies[one]!.until < now) delete this.proxies[one]
    comet.answer(this.proxies)
    return this
  },

  onMerge(siblings) {
    const inOrder = siblings.toSorted((a, b) => a.writtenAt - b.writtenAt)
    return { proxies: Object.assign({}, ...inOrder.map(({ state }) => state.proxies)) }
  },

  onDelete() {
    return false
  }
} satisfies ActiveObject<Proxies, unknown, { id: string; address: string; place?: Coordinate }>
