// Under the rules of 0.4.0 (rules.js): patches `Promise`, so that each promise records what it
// waits for (links.js), and each callback runs in a frame that tells whether it is cleanup
// (frames.js).
//
//   link     the record of a promise. It `hold`s the links that it waits for, until it `release`s
//            them. A sleep or a `receive` that none holds has lost a race
//   frame    the link of one call of an async function or of a callback. `current` is the one that
//            is running
//   told     what a frame knows of the run's cancellation. Once it has caught that error, its
//            further code is cleanup, and may still begin steps
//   mark     a call that the bundler inserts into the workflow's code. `site` numbers the marked
//            functions
//   handler  a callback for errors, or that of `.finally`. A frame's `outerBlocks` counts the
//            handlers that it runs inside, and makes it cleanup if above 0. Its `origin` is the
//            site of the first handler that has led to it
//   scope    an outermost handler, with all that it calls. It may sleep once it has begun a step
//            (`hasStep`). `isPause`: it only waits before a retry
//   hasCode  code with effects runs when the link's source settles. `isPassive`: the link only
//            hands a value on, and waits only while it is awaited
//   suspend  sets a frame's `interrupt`, by which a cancellation can fail its wait. It is unset
//            when the wait is over, so `once` tests it for "settled"
import { rules } from '../../host.js'
import { execution } from '../../workflows/execution.js'
import { then } from '../../workflows/steps.js'
import { isCleanupFailure } from './cleanup.js'
import { callInFrame, current, Frame, retry, TOLD, within } from './frames.js'
import { linked, linkOf } from './links.js'

/**
 * @typedef {((...args: unknown[]) => unknown) & { isInert?: boolean }} Callback an inert one has no
 *   effects
 */

/**
 * A promise that waits for several others: that of `Promise.race` or a relative, or one that the
 * author has constructed.
 */
class Group extends Frame {
  isDecided = false

  /** @param {'race' | 'any' | 'all' | 'allSettled' | 'constructed'} kind */
  constructor(kind) {
    super(current)
    this.kind = kind
  }

  /**
   * Called when a promise of the group has settled. If that decides the group, it stops waiting for
   * the others.
   * @param {Frame} member
   * @param {boolean} isRejected
   * @param {unknown} result
   */
  hear({ told }, isRejected, result) {
    const { kind } = this
    // A decided group ignores later errors. The failure of another branch's cleanup would be lost
    // that way, so it is recorded here.
    if (this.isDecided && isRejected && execution.isCancellationThrown && isCleanupFailure(result))
      execution.hiddenFailure ??= { thrown: result }
    if (this.isDecided) return
    this.tell(told)
    this.isDecided = kind === 'race' || kind === (isRejected ? 'all' : 'any')
    if (this.isDecided) this.releaseAll()
  }
}

/** @param {Callback | undefined} callback */
const hasEffects = (callback) => typeof callback === 'function' && !callback.isInert

/** Whether `finally` is calling `then`. Its callbacks do not get the value. */
let isInFinally = false

/**
 * Replaces `then`. The derived promise gets a frame, which waits for this promise, runs the
 * callback, and learns whether it has caught the cancellation.
 * @this {Promise<unknown>}
 * @param {Callback} [onValue]
 * @param {Callback} [onError]
 */
function tracedThen(onValue, onError) {
  const source = linkOf(this)
  const frame = new Frame(current)
  const group = current instanceof Group ? current : undefined
  /**
   * @type {(callback: Callback | undefined, isRejected: boolean) => (result: unknown) => unknown}
   */
  const reaction = (callback, isRejected) => (result) => {
    const isHandled = typeof callback === 'function'
    if (isRejected) frame.threw(result, source)
    if (!isRejected) frame.tell(source?.told ?? TOLD.no)
    else if (isHandled && execution.cancellation)
      frame.tell(callback.isInert ? TOLD.ignored : TOLD.caught)
    frame.release(source)
    group?.hear(frame, isRejected, result)
    if (isHandled) return frame.follow(within(frame, () => callback(result)))
    if (isRejected) throw result
    return result
  }
  const derived = then.call(this, reaction(onValue, false), reaction(onError, true))
  const isOfCombinator = group !== undefined && group.kind !== 'constructed'
  const usesValue = hasEffects(onValue)
  frame.hasCode = !isOfCombinator && (usesValue || hasEffects(onError))
  frame.isPassive = isInFinally || !usesValue
  // A group waits only for the promises whose value it uses. If the executor of `new Promise` only
  // adds a `.catch` to a promise, that is work in the background, and no part of a race.
  if (!frame.isPassive) group?.hold(frame)
  frame.hold(source)
  return linked(derived, frame)
}

const tracePromises = () => {
  const nativeFinally = Promise.prototype.finally
  Object.assign(Promise.prototype, {
    // biome-ignore lint/suspicious/noThenProperty: it is that of promises
    then: tracedThen,
    /**
     * @this {Promise<unknown>}
     * @param {() => void} callback
     */
    finally(callback) {
      isInFinally = true
      try {
        return nativeFinally.call(this, callback)
      } finally {
        isInFinally = false
      }
    }
  })
  for (const kind of /** @type {const} */ (['race', 'any', 'all', 'allSettled'])) {
    /** @type {(items: unknown[]) => Promise<unknown>} */
    const native = Promise[kind]
    /**
     * @this {PromiseConstructor}
     * @param {Iterable<unknown>} items
     */
    function value(items) {
      const group = new Group(kind)
      let all
      try {
        // A generator must not run as a part of the group.
        all = [...items]
      } catch (error) {
        return this.reject(error)
      }
      return linked(
        within(group, () => native.call(this, all)),
        group
      )
    }
    Object.defineProperty(Promise, kind, { value })
  }
}

/**
 * Marks the author's `new Promise`, which is often a race or a wait.
 * @param {(resolve: Callback, reject: Callback) => void} executor
 */
const construct = (executor) => {
  if (typeof executor !== 'function') return new Promise(executor)
  const group = new Group('constructed')
  const { promise, resolve, reject } = Promise.withResolvers()
  /** @type {(settle: Callback) => Callback} */
  const once = (settle) => (result) => {
    if (group.interrupt === undefined) return
    group.suspend(undefined)
    group.releaseAll()
    settle(result)
  }
  const [fulfil, fail] = [once((result) => resolve(group.follow(result))), once(reject)]
  group.suspend(fail)
  try {
    within(group, () => executor(fulfil, fail))
  } catch (error) {
    fail(error)
  }
  return linked(promise, group)
}

/**
 * Marks the author's argument of `.then`, `.catch` or `.finally`.
 * @param {unknown} callback
 * @param {number} site
 */
const markCallback = (callback, site, isHandler = false, isInert = false, isPause = false) => {
  if (typeof callback !== 'function') return callback
  /**
   * @this {unknown}
   * @param {unknown[]} args
   */
  function marked(...args) {
    const frame = new Frame(current, site)
    // A handler that has led to itself, as `.finally(next)` does in a queue, is a loop.
    if (isHandler && frame.origin === site)
      Object.assign(frame, { outerBlocks: 0, scope: undefined })
    else frame.tell(current.told)
    if (isHandler && frame.origin !== site) {
      if (++frame.outerBlocks === 1) frame.origin = site
      frame.scope ??= { hasStep: false, isPause }
    }
    let result
    try {
      result = within(frame, () => Reflect.apply(/** @type {Callback} */ (callback), this, args))
    } catch (error) {
      throw frame.threw(error)
    }
    // A cancelled run does not end while a suspended frame cleans up. So the handler awaits its
    // promise, as if inside a `try` (the `true`).
    if (!isHandler || !(result instanceof Promise)) return result
    return linked(/** @type {Promise<unknown>} */ (frame.wait(result, 0, true)), frame)
  }
  return Object.assign(marked, { isInert })
}

if (rules === 2) tracePromises()

/**
 * The functions that the marks in a bundle call. Under other revisions this is undefined, and the
 * marks do nothing.
 */
export const marks =
  rules === 2
    ? {
        call: callInFrame,
        /**
         * For an async generator.
         * @param {number} site
         */
        frame: (site) => Object.assign(new Frame(current, site), { hasCode: true }),
        promise: construct,
        callback: markCallback,
        retry
      }
    : undefined
