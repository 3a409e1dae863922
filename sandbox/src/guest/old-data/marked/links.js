// Under the rules of 0.4.0 (rules.js): records which promise waits for which, so that a `receive`
// or a `sleep` can tell when it has lost a race, even through several promises. A link is one
// promise in this graph, and its sources are those that it waits for.
//
//   main ──awaits──▶ race ──▶ .then(tag) ──▶ receive('add')
//                         └─▶ async wrapper ──▶ sleep('1d')
//
// When the race is decided, it releases its sources. A link that has lost its last waiter is lost,
// and no longer counts as a waiter of its own sources. Awaiting it again reverses that.
// A link can also be a call of an async function (frames.js). A waiter wants a link's value. A
// listener runs code with effects when the value comes, even if it has lost. losers.js reads both
// counts.

/** @typedef {[link: Link, waiters: number | undefined, listeners: number]} Change */

const LINK = Symbol('link')

export class Link {
  /**
   * How many links want its value. Undefined until there has been one.
   * @type {number | undefined}
   */
  waiters
  /** How many links, lost or not, lead to code that runs when the value comes. */
  listeners = 0
  /** @type {Link[]} */
  sources = []
  /** Whether code with effects runs when a source settles. */
  hasCode = false
  /**
   * Whether the link only hands a value on, and so waits for nothing until something waits for it.
   */
  isPassive = false
  /** Whether the code behind its value has caught the run's cancellation (TOLD in frames.js). */
  told = 0

  /** What it adds to the `waiters` of its sources. Undefined leaves them as they are. */
  get asWaiter() {
    if (this.waiters === undefined) return this.isPassive ? undefined : 1
    return this.waiters > 0 ? 1 : 0
  }

  /** What it adds to their `listeners`. */
  get asListener() {
    return this.hasCode || this.listeners > 0 ? 1 : 0
  }

  /**
   * Adds to its own counts.
   * @param {number | undefined} waiters
   * @param {number} listeners
   */
  count(waiters, listeners) {
    if (waiters !== undefined) this.waiters = (this.waiters ?? 0) + waiters
    this.listeners += listeners
  }

  /**
   * Begins to wait for the source.
   * @param {Link | undefined} source
   */
  hold(source) {
    if (source === undefined) return
    this.sources.push(source)
    recount(source, this.asWaiter, this.asListener)
  }

  /**
   * Stops waiting for it.
   * @param {Link | undefined} source
   */
  release(source) {
    const at = source === undefined ? -1 : this.sources.lastIndexOf(source)
    if (at < 0) return
    const { asWaiter } = this
    recount(this.sources.splice(at, 1)[0], asWaiter && -asWaiter, -this.asListener)
  }

  releaseAll() {
    while (this.sources.length > 0) this.release(this.sources.at(-1))
  }
}

/**
 * Adds to a link's counts, and passes the change on to its sources. It does not recurse, because a
 * chain of promises may be very long.
 * @type {(...change: Change) => void}
 */
const recount = (first, waiters, listeners) => {
  if (first.sources.length === 0) return first.count(waiters, listeners)
  /** @type {Change[]} */
  const changes = [[first, waiters, listeners]]
  for (const [link, ...counts] of changes) {
    const { asWaiter, asListener } = link
    link.count(...counts)
    const moreWaiters =
      link.asWaiter === asWaiter ? undefined : (link.asWaiter ?? 0) - (asWaiter ?? 0)
    const moreListeners = link.asListener - asListener
    if (moreWaiters !== undefined || moreListeners !== 0)
      for (const source of link.sources) changes.push([source, moreWaiters, moreListeners])
  }
}

/**
 * Attaches a link to a promise, as a property. A WeakMap would keep the link for ever, because a
 * link refers to its promise.
 * @type {<Type extends object>(promise: Type, link: Link) => Type}
 */
export const linked = (promise, link) => Object.defineProperty(promise, LINK, { value: link })

/**
 * @param {unknown} value
 * @returns {Link | undefined}
 */
export const linkOf = (value) => (value instanceof Promise ? Reflect.get(value, LINK) : undefined)
