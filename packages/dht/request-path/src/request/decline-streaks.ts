// Predicts whether an origin should try to serve a request itself (plan.ts), for a key without
// known traits (key-traits.ts). In a store of many active objects, most requests are the first for
// their key at their origin, and each would read a quorum only to be declined.
//
// After STREAK declines in a row, only one request in SAMPLE_EVERY tries, until one succeeds. A
// wrong prediction does not change a request's result.
import { type ClientResponse, HEDGE_DECLINED, type NodeId } from '@halley/model'
import { declinedTrait, type Trait } from './key-traits.ts'
import type { Progress } from './plan.ts'

const STREAK = 16
const SAMPLE_EVERY = 16

interface Streak {
  declines: number
  /** The requests that were predicted to be declined. */
  predictions: number
}

export class DeclineStreaks {
  readonly #self: NodeId
  readonly #n: number
  /** A home may run handlers that another origin has to decline, so the two are counted apart. */
  readonly #streaks = { home: new Map<Trait, Streak>(), other: new Map<Trait, Streak>() }

  /** @param n the number of a key's homes */
  constructor(self: NodeId, n: number) {
    this.#self = self
    this.#n = n
  }

  /** To be called once for each request that the origin may serve itself. */
  predict(progress: Progress): 'try' | 'skip' {
    const streak = this.#streakOf(progress)
    if (streak.declines < STREAK) return 'try'
    streak.predictions++
    return streak.predictions % SAMPLE_EVERY === 0 ? 'try' : 'skip'
  }

  /** The origin has tried to serve a request. */
  record(progress: Progress, response: ClientResponse): void {
    const streak = this.#streakOf(progress)
    const isDeclined = !response.ok && response.failure.code === HEDGE_DECLINED
    streak.declines = isDeclined ? streak.declines + 1 : 0
  }

  #streakOf({ request, list }: Progress): Streak {
    const role = list.slice(0, this.#n).includes(this.#self) ? 'home' : 'other'
    return this.#streaks[role].getOrInsertComputed(declinedTrait(request), () => ({
      declines: 0,
      predictions: 0
    }))
  }
}
