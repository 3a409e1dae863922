// Under the rules of 0.4.0 (rules.js): tracks which part of a workflow's code is running, and
// whether that is cleanup. After a cancellation only cleanup may begin steps. The methods whose
// comments begin with "Marks" are called by code that the bundler inserts.
//
// A frame is one call of an async function, or of a callback. The bundler makes each async function
// report to its frame: its awaits, its `catch` and `finally` blocks, and its loops. A frame is
// cleanup
//
//   - while it is in such a block, or if it was called by cleanup;
//   - once it has been told of the cancellation, by catching an error or by awaiting something that
//     has caught one;
//   - but not while it repeats the loop in which it was told. That is the next item of a batch, or
//     a retry. A state machine that has turned to a new state does not count as repeating.
//
//   link      the record of a promise: what it waits for (`hold`, `release`), and how many wait for
//             it (links.js). A frame is the link of its call's promise
//   site      the number of a function or a callback in the author's code. Those of packages have 0
//   handler   a `catch` or `finally`, as a block or as a promise's callback
//   new work  code that is not cleanup
//   machine   a loop that chooses its steps by a variable, its state. It "turns" when a `catch`
//             block sets that, as in `state = 'refund'`
//   branch    the statements of a machine that depend on its state. They "compensate" if they count
//             as cleanup
import { cancelled, execution } from '../../workflows/execution.js'
import { resolved, then } from '../../workflows/steps.js'
import { Link, linked, linkOf } from './links.js'

/**
 * @typedef {{ wasRepeating: boolean, hadPassed: boolean }} Outer what a frame returns to after a
 *   loop or a branch
 */

/**
 * @typedef {object} Rounds
 * @property {boolean} wasCleanup
 * @property {number} rounds since the cancellation
 * @property {Map<unknown, boolean>} [states] of a state machine: whether each compensates
 * @property {unknown} [state] the latest of them
 * @property {boolean} [hasTurned] whether a `catch` block has set its state
 */

/** @typedef {Outer & Rounds} Loop */

/**
 * An outermost `catch` or `finally`, with all that it calls. It may sleep once it has begun a step.
 * A pause is its last `await` in front of a retry, so nothing is lost if that ends early.
 * @typedef {{ hasStep: boolean, isPause: boolean }} Scope
 */

/**
 * The values of `told`, which says what a frame knows of the cancellation:
 *
 *   no       nothing
 *   ignored  a handler has caught the error, but has left no trace of it, like `.catch(() => {})`
 *   caught   code has caught the error, and may act on it
 */
export const TOLD = { no: 0, ignored: 1, caught: 2 }

/**
 * The `told` that a frame gets when it awaits a promise whose error was `ignored`. The index is the
 * `use` that the bundler passes to `wait`:
 *
 *   0  the awaited value is used
 *   1  it is not used
 *   2  it is not used, and the `await` is inside a `try` with a `catch`
 */
const IGNORED_BY_USE = [TOLD.caught, TOLD.ignored, TOLD.no]

/** A loop that swallows the cancellation this often is left by force, because it may never end. */
const CANCELLED_ROUNDS = 1_000

/** A variable with more values than this is no state. */
const STATES = 100

/**
 * Whether each error has come from cleanup. The first frame that sees it decides.
 * @type {WeakMap<object, boolean>}
 */
export const origins = new WeakMap()

/**
 * Whether `thrown` is the error of a cancellation, also of another run's.
 * @type {(thrown: unknown, depth?: number) => boolean}
 */
const isCancellation = (thrown, depth = 3) => {
  const { code, cause, detail } = Object(thrown)
  if (thrown instanceof AggregateError && depth > 0)
    return thrown.errors.some((error) => isCancellation(error, depth - 1))
  return code === 'RUN_CANCELLED' || (depth > 0 && isCancellation(cause ?? detail, depth - 1))
}

/**
 * The frames of the author's code that wait, and that a cancellation may have to interrupt.
 * @type {Set<Frame>}
 */
export const suspended = new Set()

let lastFrame = 0

export class Frame extends Link {
  id = ++lastFrame
  /** How many `catch` and `finally` blocks it is in. */
  blocks = 0
  /**
   * How many such blocks its callers are in. A `.catch` or `.finally` callback counts as one, and
   * so does a caller that is cleanup for another reason.
   */
  outerBlocks = 0
  /** @type {Scope | undefined} */
  scope
  /**
   * The scope of the frame's caller.
   * @type {Scope | undefined}
   */
  outerScope
  /**
   * Whether the frame's further code is cleanup because it has left a `try` during which the
   * cancellation came (`passed`), or is in a state that compensates (`branch`).
   */
  hasPassed = false
  /**
   * Whether the frame repeats the loop in which it was told of the cancellation. It is then no
   * cleanup.
   */
  isRepeating = false
  /**
   * The latest error that it has seen.
   * @type {unknown}
   */
  error
  /** Whether the frame follows `comet.restart()`, and so has no effect. */
  isOver = false
  /**
   * The site of the first `.catch` or `.finally` callback that has led here.
   * @type {number | undefined}
   */
  origin
  /**
   * Whether the frame waits in a `try` statement, and so may have to clean up even if it has lost a
   * race.
   */
  isInTry = false
  /**
   * Ends its current wait with an error.
   * @type {((error: unknown) => void) | undefined}
   */
  interrupt

  /**
   * @param {Frame | undefined} parent
   * @param site numbers the author's functions from 1. Code of packages is never told
   */
  constructor(parent, site = 0) {
    super()
    this.site = site
    if (parent === undefined) return
    // A function that calls itself after it has been told is a loop.
    const isLoop = site > 0 && site === parent.site && parent.told > 0 && parent.blocks === 0
    this.isRepeating = parent.isRepeating || (isLoop && !parent.isAllCleanup)
    this.origin = parent.origin
    this.isOver = parent.isOver
    if (!parent.isCleanup) return
    this.outerBlocks = Math.max(1, parent.outerBlocks + parent.blocks)
    this.scope = this.outerScope = parent.scope
  }

  /** Whether the frame is a handler, or was called by cleanup. */
  get isAllCleanup() {
    return this.outerBlocks > 0
  }

  /** Whether the frame is in exactly one handler, which has interrupted new work. */
  get isInFirstHandler() {
    return this.outerBlocks + this.blocks === 1
  }

  /** @returns {boolean} */
  get isCleanup() {
    return (
      !this.isRepeating &&
      (this.isAllCleanup || this.hasPassed || this.blocks > 0 || (this.site > 0 && this.told > 0))
    )
  }

  /**
   * @override
   * @type {Link['count']}
   */
  count(waiters, listeners) {
    super.count(waiters, listeners)
    if (this.interrupt) this.suspend(this.interrupt)
  }

  /**
   * Records that the frame waits, and adds it to `suspended` if a cancellation may have to
   * interrupt it.
   * @param {Frame['interrupt']} interrupt undefined when the wait is over
   */
  suspend(interrupt) {
    this.interrupt = interrupt
    // A cancellation makes `Promise.all` leave its other branches, which still have to clean up.
    // The losers of cleanup's own races do not.
    const isLeftBehind = execution.cancellation !== undefined && !this.isAllCleanup
    if (interrupt && (this.waiters !== 0 || this.isInTry || isLeftBehind)) suspended.add(this)
    else suspended.delete(this)
  }

  /**
   * Raises what the frame knows of the cancellation (TOLD).
   * @param {number} told
   */
  tell(told) {
    this.told = Math.max(this.told, told)
  }

  /**
   * Makes this frame `current` for the next promise job that is queued. Jobs run in order, so it
   * queues a job ahead of that one, which sets `current`.
   */
  resumeNext() {
    then.call(resolved, () => {
      current = this
    })
  }

  /**
   * Marks the operand of an `await`, and returns what to await in its place.
   * @param {unknown} value
   * @param use an index of IGNORED_BY_USE
   */
  wait(value, use = 0, isInTry = false) {
    // The next job either continues after the `await`, or calls the `then` of a foreign promise,
    // which may begin steps.
    if (!(value instanceof Promise && value.constructor === Promise)) this.resumeNext()
    const adopt = /** @type {Partial<PromiseLike<unknown>>} */ (value)?.then
    if (typeof adopt !== 'function') return value
    const source = linkOf(value)
    const { promise, resolve, reject } = Promise.withResolvers()
    let isWaiting = true
    /** @type {(isRejected: boolean) => (result: unknown) => void} */
    const settle = (isRejected) => (result) => {
      if (!isWaiting) return
      isWaiting = false
      this.suspend(undefined)
      this.release(source)
      if (isRejected) this.threw(result, source)
      // The `catch` blocks of packages have no marks.
      if (isRejected && this.site === 0 && execution.cancellation) this.tell(TOLD.caught)
      if (!isRejected && source)
        this.tell(source.told === TOLD.ignored ? IGNORED_BY_USE[use] : source.told)
      this.resumeNext()
      if (isRejected) reject(result)
      else resolve(result)
    }
    const awaited = value instanceof Promise ? value : this.adopted(value, adopt)
    then.call(Promise.resolve(awaited), settle(false), settle(true))
    this.hold(source)
    this.isInTry = isInTry
    if (this.site > 0) this.suspend(settle(true))
    return promise
  }

  /**
   * A thenable, such as a library's result type, has no link. The frame that settles it knows
   * whether it has caught the cancellation.
   * @param {unknown} thenable
   * @param {PromiseLike<unknown>['then']} adopt
   */
  adopted(thenable, adopt) {
    /** @type {(resolve: (value: unknown) => void, reject: (error: unknown) => void) => unknown} */
    const listen = (resolve, reject) =>
      adopt.call(
        thenable,
        (result) => {
          this.tell(current.told)
          resolve(result)
        },
        reject
      )
    // biome-ignore lint/suspicious/noThenProperty: it stands for the thenable
    return { then: listen }
  }

  /**
   * Marks an error that leaves a block, or that a promise brings.
   * @param {unknown} error
   * @param {Link} [source]
   */
  threw(error, source) {
    this.error = error
    if (typeof error === 'object' && error !== null && !origins.has(error))
      origins.set(error, this.isCleanup || (source instanceof Frame && source.isCleanup))
    return error
  }

  /**
   * Marks what the frame returns. A promise is replaced by a thenable. QuickJS would otherwise call
   * the promise's patched `then`, which would count as a waiter for ever.
   * @param {unknown} value
   */
  follow(value) {
    const source = linkOf(value)
    if (source === undefined) return value
    this.hold(source)
    /** @type {(settle: (result: unknown) => void) => (result: unknown) => void} */
    const after = (settle) => (result) => {
      this.tell(source.told)
      this.release(source)
      settle(result)
    }
    /** @type {(resolve: (value: unknown) => void, reject: (error: unknown) => void) => unknown} */
    const adopt = (resolve, reject) =>
      then.call(value, after(resolve), (error) => after(reject)(this.threw(error, source)))
    // biome-ignore lint/suspicious/noThenProperty: it stands for a promise
    return { then: adopt }
  }

  /**
   * Marks the iterable of a `for await`.
   * @param {AsyncIterable<unknown> & Iterable<unknown>} items
   */
  each(items, isInTry = false) {
    const isAsync = items[Symbol.asyncIterator] != null
    const iterator = isAsync ? items[Symbol.asyncIterator]() : items[Symbol.iterator]()
    const step = () => {
      const result = /** @type {IteratorResult<unknown>} */ (iterator.next())
      return isAsync || result.done
        ? result
        : Promise.resolve(result.value).then((value) => ({ value }))
    }
    const next = () => this.wait(step(), 0, isInTry)
    const close = () => this.wait(iterator.return?.() ?? {}, 0, isInTry)
    return { [Symbol.asyncIterator]: () => ({ next, return: close }) }
  }

  /**
   * Marks the beginning of a block of cleanup. That may also be an `if` which tests whether the
   * `try` before it has failed. The count is 0 if that `try` has succeeded.
   */
  begin(count = 1) {
    this.blocks += count
    if (count > 0) this.scope ??= { hasStep: false, isPause: false }
    current = this
  }

  /** Marks the end of a block of cleanup. */
  end(count = 1) {
    this.blocks -= count
    if (this.blocks === 0) this.scope = this.outerScope
  }

  /**
   * Marks a statement that may be the backoff of a retry, and makes its scope a "pause". This
   * applies only in the first handler: when cleanup retries its own step, the backoff is part of
   * that cleanup.
   */
  pause() {
    if (this.isInFirstHandler) this.scope = { hasStep: false, isPause: true }
  }

  /**
   * Marks a `catch` block whose `try` awaits something.
   * @param {number} told
   */
  caught(told) {
    if (execution.cancellation) this.tell(told)
  }

  /**
   * Marks the beginning of a `try` whose `catch` continues with the code after it. The result goes
   * to `passed`.
   */
  attempt() {
    return execution.cancellation === undefined
  }

  /**
   * Marks the end of such a `try`. The code after it runs whether the `try` fails or not, as a
   * `finally` does. So that code is cleanup if the cancellation came during the `try`.
   * @param {boolean} hasBegunInTime
   */
  passed(hasBegunInTime) {
    if (hasBegunInTime && execution.cancellation) this.hasPassed = true
  }

  /**
   * Marks the beginning of a loop.
   * @returns {Loop}
   */
  loop() {
    return {
      wasCleanup: this.isCleanup,
      wasRepeating: this.isRepeating,
      hadPassed: this.hasPassed,
      rounds: 0
    }
  }

  /**
   * Marks the end of each round.
   * @param {Loop} loop
   */
  round(loop) {
    if (!execution.isCancellationThrown || loop.wasCleanup) return
    this.isRepeating ||= this.told > 0
    if (++loop.rounds > CANCELLED_ROUNDS) throw cancelled()
  }

  /**
   * Marks a `catch` block that sets the state of a machine.
   * @param {Loop} loop
   */
  turn(loop) {
    loop.hasTurned = true
    // A state that runs into the cancellation would do so in every round.
    if (isCancellation(this.error)) loop.states?.set(loop.state, false)
  }

  /**
   * Marks code that the state has chosen. It compensates if only an error has led to this state.
   * @param {Loop} loop
   * @param {unknown} value
   * @returns {Outer}
   */
  branch(loop, value) {
    const outer = this.loop()
    // Objects differ in each round, so all of them count as one state, and null as another.
    const state = typeof value === 'object' ? value !== null : value
    loop.states ??= new Map()
    const { states } = loop
    if (states.size > STATES) return outer
    loop.state = state
    const compensates = states.get(state) !== false && (loop.hasTurned || this.told > 0)
    if (!compensates || execution.isCancellationThrown) states.set(state, compensates)
    if (compensates) {
      this.isRepeating = loop.wasRepeating
      this.hasPassed = true
      return outer
    }
    loop.hasTurned = false
    // The function has returned to its work, and would go round for ever.
    if (execution.isCancellationThrown) for (const known of states.keys()) states.set(known, false)
    return outer
  }

  /**
   * Marks a part of a `catch` block that leaves the loop, and so runs only once.
   * @param {Loop} loop
   * @returns {Outer}
   */
  giveUp({ wasRepeating }) {
    const outer = this.loop()
    this.isRepeating = wasRepeating
    return outer
  }

  /**
   * Marks the end of a loop or of a branch.
   * @param {Outer} outer
   */
  exit({ wasRepeating, hadPassed }) {
    this.isRepeating = wasRepeating
    this.hasPassed = hadPassed
  }
}

/** The frame whose code is running. */
export let current = new Frame(undefined)

/**
 * Runs a task with this frame as `current`.
 * @type {<Result>(frame: Frame, task: () => Result) => Result}
 */
export const within = (frame, task) => {
  const outer = current
  current = frame
  try {
    return task()
  } finally {
    current = outer
  }
}

/**
 * Marks a call of an async function.
 * @type {(site: number, hasCode: boolean, args: unknown[], body: (...args: unknown[]) => object) =>
 *   object}
 */
export const callInFrame = (site, hasCode, args, body) => {
  const frame = new Frame(current, site)
  frame.hasCode = hasCode
  return linked(
    within(frame, () => body(frame, ...args)),
    frame
  )
}

/**
 * Marks the call by which a handler repeats its function. That is new work, unless cleanup has
 * called the function.
 * @param {() => unknown} call
 */
export const retry = (call) => {
  if (!current.isInFirstHandler) return call()
  if (execution.isCancellationThrown) return Promise.reject(cancelled())
  return within(Object.assign(new Frame(undefined), { isOver: current.isOver }), call)
}

/** The code that runs on from here begins no steps. */
export const endFrame = () => {
  current = Object.assign(new Frame(current), { isOver: true })
}
