// `DisposableStack` and `AsyncDisposableStack`, which the sandbox's engine lacks. A workflow that mentions one gets this script in front of
// its code (../bundle/bundle.ts).

/** @typedef {{ thrown: unknown } | undefined} Failure */

const world = /** @type {Record<string, unknown>} */ (/** @type {unknown} */ (globalThis))
const symbols = /** @type {Record<string, symbol>} */ (/** @type {unknown} */ (Symbol))
const { dispose, asyncDispose } = symbols

/** @param {unknown} task */
const needFunction = (task) => {
  if (typeof task !== 'function') throw new TypeError('a disposer must be a function')
  return task
}

/** A later error hides the earlier one, and keeps it as `suppressed`. @type {(earlier: Failure, error: unknown) => Failure} */
const failedWith = (earlier, error) => {
  if (earlier === undefined) return { thrown: error }
  const fields = { name: 'SuppressedError', error, suppressed: earlier.thrown }
  return { thrown: Object.assign(new Error('An error was suppressed during disposal'), fields) }
}

/** @param {(() => unknown)[]} tasks */
const disposeAll = (tasks) => {
  /** @type {Failure} */
  let failure
  for (const task of tasks.reverse())
    try {
      task()
    } catch (error) {
      failure = failedWith(failure, error)
    }
  if (failure) throw failure.thrown
}

/** Uses `then`, because the rules of 0.4.0 cannot follow an `await` without marks. @type {(tasks: (() => unknown)[], failure?: Failure) => Promise<void>} */
const disposeInTurn = (tasks, failure) => {
  const task = tasks.pop()
  if (task === undefined) return failure ? Promise.reject(failure.thrown) : Promise.resolve()
  return new Promise((resolve) => resolve(task())).then(
    () => disposeInTurn(tasks, failure),
    (error) => disposeInTurn(tasks, failedWith(failure, error))
  )
}

/** @param {string} name @param {string} method @param {symbol} symbol @param {(tasks: (() => unknown)[]) => unknown} run */
const defineStack = (name, method, symbol, run) => {
  class Stack {
    /** Undefined once it is disposed. @type {(() => unknown)[] | undefined} */
    #tasks = []

    get disposed() {
      return this.#tasks === undefined
    }

    #open() {
      if (this.#tasks === undefined) throw new ReferenceError(`the ${name} is disposed already`)
      return this.#tasks
    }

    /** @param {Record<symbol, unknown> | null | undefined} value */
    use(value) {
      const tasks = this.#open()
      if (value === null || value === undefined) return value
      const task = needFunction(value[symbol] ?? value[dispose])
      tasks.push(() => task.call(value))
      return value
    }

    /** @param {unknown} value @param {unknown} onDispose */
    adopt(value, onDispose) {
      const task = needFunction(onDispose)
      this.#open().push(() => task(value))
      return value
    }

    /** @param {unknown} onDispose */
    defer(onDispose) {
      const task = needFunction(onDispose)
      this.#open().push(() => task())
    }

    move() {
      const moved = new Stack()
      moved.#tasks = this.#open()
      this.#tasks = undefined
      return moved
    }

    [method]() {
      const tasks = this.#tasks ?? []
      this.#tasks = undefined
      return run(tasks)
    }
  }
  Object.defineProperties(Stack.prototype, {
    [symbol]: { value: Reflect.get(Stack.prototype, method), writable: true, configurable: true },
    [Symbol.toStringTag]: { value: name, configurable: true }
  })
  world[name] ??= Object.defineProperty(Stack, 'name', { value: name })
}

defineStack('DisposableStack', 'dispose', dispose, disposeAll)
defineStack('AsyncDisposableStack', 'disposeAsync', asyncDispose, disposeInTurn)
