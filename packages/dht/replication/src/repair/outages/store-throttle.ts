// Limits how often the views of former homes (../outages.ts) are written to disk. Slow neighbours
// come and go every second, and keep all views changing. So after storing more than a few views,
// the node pauses before the next store.
//
// Invariant: a request during the pause is postponed to its end, never dropped.
import type { Millis } from '@halley/basics'
import type { StoredView } from './view.ts'

const FEW_VIEWS = 4
const PAUSE_MS_PER_VIEW = 100

interface StoreThrottleInit {
  readonly now: () => Millis
  /** All that is to be stored. Undefined if there is nothing yet. */
  readonly snapshot: () => { readonly views: readonly StoredView[] } | undefined
  /** Makes the node store the snapshot. */
  readonly changed: () => void
}

export class StoreThrottle {
  readonly #init: StoreThrottleInit
  #storedText = ''
  #pausedUntil: Millis = 0
  #isPostponed = false

  constructor(init: StoreThrottleInit) {
    this.#init = init
  }

  /** Stores the snapshot if it has changed. */
  request(): void {
    const now = this.#init.now()
    this.#isPostponed = now < this.#pausedUntil
    if (this.#isPostponed) return
    const snapshot = this.#init.snapshot()
    if (snapshot === undefined) return

    const extraViews = Math.max(0, snapshot.views.length - FEW_VIEWS)
    this.#pausedUntil = now + PAUSE_MS_PER_VIEW * extraViews
    const text = JSON.stringify(snapshot)
    if (text === this.#storedText) return
    this.#storedText = text
    this.#init.changed()
  }

  /** When a postponed request is due. Infinity if there is none. */
  get dueAt(): Millis {
    return this.#isPostponed ? this.#pausedUntil : Number.POSITIVE_INFINITY
  }

  tick(): void {
    if (this.#isPostponed) this.request()
  }
}
