// The built-ins of explicit resource management, which the sandbox's engine lacks: the two stacks,
// `SuppressedError`, and the disposal of iterators. A bundle that may need them gets this script in
// front of its code (../bundle/bundle.ts).

/** @typedef {{ thrown: unknown } | undefined} Failure */

// biome-ignore lint/suspicious/noShadowRestrictedNames: the bundle may declare these names later
const { Error, Object, Promise, Reflect, ReferenceError, Symbol, TypeError } = globalThis
const { dispose, asyncDispose } = /** @type {Record<string, symbol>} */ (
  /** @type {unknown} */ (Symbol)
)

/**
 * Defines properties as built-ins have them: not enumerable.
 * @param {object} owner
 * @param {Record<PropertyKey, unknown>} properties
 */
const hide = (owner, properties) => {
  for (const key of Reflect.ownKeys(properties))
    Object.defineProperty(owner, key, {
      value: properties[key],
      writable: true,
      configurable: true
    })
}

/**
 * Not a class, because it can be called without `new`.
 * @param {unknown} error
 * @param {unknown} suppressed
 * @param {unknown} message
 * @returns {Error}
 */
function SuppressedError(error, suppressed, message) {
  const made = Reflect.construct(Error, [message], new.target ?? SuppressedError)
  hide(made, { error, suppressed })
  return made
}
Object.setPrototypeOf(SuppressedError, Error)
Object.setPrototypeOf(SuppressedError.prototype, Error.prototype)
Object.defineProperty(SuppressedError, 'prototype', { writable: false })
hide(SuppressedError.prototype, { name: 'SuppressedError', message: '' })

/** @param {unknown} task */
const needFunction = (task) => {
  if (typeof task !== 'function') throw new TypeError('a disposer must be a function')
  return task
}

/**
 * A later error hides the earlier one, and keeps it as `suppressed`.
 * @type {(earlier: Failure, error: unknown) => Failure}
 */
const failedWith = (earlier, error) => ({
  thrown: earlier
    ? SuppressedError(error, earlier.thrown, 'An error was suppressed during disposal')
    : error
})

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

/** @type {(tasks: (() => unknown)[], failure?: Failure) => Promise<void> | void} */
const disposeInTurn = (tasks, failure) => {
  const task = tasks.pop()
  if (task)
    return promiseOf(task).then(
      () => disposeInTurn(tasks, failure),
      (error) => disposeInTurn(tasks, failedWith(failure, error))
    )
  if (failure) throw failure.thrown
}

/** @param {() => unknown} task */
const promiseOf = (task) => {
  try {
    return Promise.resolve(task())
  } catch (error) {
    return Promise.reject(error)
  }
}

/** @param {string} name @param {string} method @param {symbol} symbol */
const defineStack = (name, method, symbol) => {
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

    #close() {
      const tasks = this.#tasks ?? []
      this.#tasks = undefined
      return tasks
    }

    /** @param {Record<symbol, unknown> | null | undefined} value */
    use(value) {
      const tasks = this.#open()
      if (value === null || value === undefined) {
        // An async stack still awaits once.
        if (tasks.length === 0) tasks.push(() => {})
        return value
      }
      if (Object(value) !== value) throw new TypeError('a resource must be an object')
      // An async stack also takes a resource that has only `Symbol.dispose`.
      const own = value[symbol]
      const task = needFunction(symbol === dispose ? own : (own ?? value[dispose]))
      // The result of a synchronous disposer is not awaited.
      tasks.push(own ? () => task.call(value) : () => void task.call(value))
      return value
    }

    /** @param {unknown} value @param {unknown} onDispose */
    adopt(value, onDispose) {
      this.#open().push(needFunction(onDispose).bind(undefined, value))
      return value
    }

    /** @param {unknown} onDispose */
    defer(onDispose) {
      this.#open().push(needFunction(onDispose).bind(undefined))
    }

    move() {
      const moved = new Stack()
      moved.#tasks = this.#open()
      this.#close()
      return moved
    }

    [method]() {
      return symbol === dispose
        ? disposeAll(this.#close())
        : promiseOf(() => disposeInTurn(this.#close()))
    }
  }
  hide(Stack.prototype, { [symbol]: Reflect.get(Stack.prototype, method) })
  Object.defineProperty(Stack.prototype, Symbol.toStringTag, { value: name, configurable: true })
  hide(globalThis, { [name]: Object.defineProperty(Stack, 'name', { value: name }) })
}

defineStack('DisposableStack', 'dispose', dispose)
defineStack('AsyncDisposableStack', 'disposeAsync', asyncDispose)
hide(globalThis, { SuppressedError })

/** The prototype that all iterators of a generator's kind share. @param {Function} generator */
const iteratorsLike = ({ prototype }) => Object.getPrototypeOf(Object.getPrototypeOf(prototype))

hide(
  iteratorsLike(function* () {}),
  {
    /** @this {Iterator<unknown>} */
    [dispose]() {
      this.return?.()
    }
  }
)
hide(
  iteratorsLike(async function* () {}),
  {
    /** @this {AsyncIterator<unknown>} */
    [asyncDispose]() {
      return promiseOf(() => this.return?.()).then(() => {})
    }
  }
)
