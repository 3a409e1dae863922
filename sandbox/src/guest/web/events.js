// `EventTarget`, `Event` and `AbortController`. There is no tree for an event to travel through.
// Once all listeners have run, the first exception among them goes to the code that dispatched the
// event, so that it fails the call instead of being lost. A workflow is no transaction, so its
// engine reports exceptions instead, as the standard says. Older stored bundles lack
// `followsDom` (dom.js). In those, the first exception ends the dispatch, and later listeners do
// not run.
import { failure, followsDom, share } from '../host.js'

/** @typedef {{ bubbles?: unknown, cancelable?: unknown, detail?: unknown }} EventOptions */
/** @typedef {((event: Event) => void) | { handleEvent(event: Event): void }} Listener */

/** @typedef {(listener?: object) => void} Notice */

/** @type {WeakSet<Event>} */
const stopped = new WeakSet()

/**
 * For each aborted signal: the function to call when code learns of the abort, through a listener
 * or by reading `aborted` or `reason`. The workflow engine uses it to tell whether code has noticed
 * a cancellation.
 * @type {WeakMap<object, Notice>}
 */
const notices = new WeakMap()

class Event {
  defaultPrevented = false
  /** @type {EventTarget | null} */
  target = null
  /** @type {EventTarget | null} */
  currentTarget = null
  /**
   * @param {unknown} type
   * @param {EventOptions} [options]
   */
  constructor(type, options) {
    this.type = `${type}`
    this.bubbles = Boolean(options?.bubbles)
    this.cancelable = Boolean(options?.cancelable)
  }
  preventDefault() {
    this.defaultPrevented = this.cancelable
  }
  stopPropagation() {}
  stopImmediatePropagation() {
    stopped.add(this)
  }
}

class CustomEvent extends Event {
  /**
   * @param {unknown} type
   * @param {EventOptions} [options]
   */
  constructor(type, options) {
    super(type, options)
    this.detail = options?.detail ?? null
  }
}

/** @type {(target: EventTarget, event: Event, errors: unknown[]) => void} */
let callListeners

/** @param {unknown[]} errors of listeners */
const report = (errors) => {
  for (const error of errors) {
    if (!events.report) throw error
    events.report(error)
  }
}

class EventTarget {
  /**
   * For each type, its listeners and their options.
   * @type {Map<string, Map<Listener, { once?: boolean, signal?: AbortSignal }>>}
   */
  #listeners = new Map()
  /**
   * @param {string} type
   * @param {Listener} listener
   * @param {{ once?: boolean, signal?: AbortSignal }} [options]
   */
  addEventListener(type, listener, options) {
    const { once, signal } = options ?? {}
    if (!listener || signal?.aborted) return
    const listeners = this.#listeners.get(type) ?? new Map()
    // With `followsDom`, a listener whose signal has aborted is removed only here, or at the next
    // dispatch. Older bundles remove it through a listener on that signal.
    if (listeners.get(listener)?.signal?.aborted) listeners.delete(listener)
    if (!listeners.has(listener))
      this.#listeners.set(type, listeners.set(listener, { once, signal: followsDom && signal }))
    if (!followsDom) signal?.addEventListener('abort', () => listeners.delete(listener))
  }
  /**
   * @param {string} type
   * @param {Listener} listener
   */
  removeEventListener(type, listener) {
    this.#listeners.get(type)?.delete(listener)
  }
  /** @param {Event} event */
  dispatchEvent(event) {
    /** @type {unknown[]} */
    const errors = []
    callListeners(this, event, errors)
    report(errors)
    return !event.defaultPrevented
  }
  static {
    callListeners = (target, event, errors) => {
      event.target = event.currentTarget = target
      const listeners = target.#listeners.get(event.type) ?? new Map()
      for (const [listener, { once, signal }] of [...listeners]) {
        if (signal?.aborted) listeners.delete(listener)
        if (stopped.has(event) || !listeners.has(listener)) continue
        if (once) listeners.delete(listener)
        notices.get(target)?.(listener)
        try {
          if (typeof listener === 'function') listener.call(target, event)
          else listener.handleEvent(event)
        } catch (error) {
          if (!followsDom) throw error
          errors.push(error)
        }
      }
      stopped.delete(event)
      event.currentTarget = null
    }
  }
}

/**
 * For each signal from `AbortSignal.any`, the original signals that it follows.
 * @type {WeakMap<AbortSignal, Set<AbortSignal>>}
 */
const sources = new WeakMap()
/**
 * The reverse, in the order of their creation.
 * @type {WeakMap<AbortSignal, Set<AbortSignal>>}
 */
const dependents = new WeakMap()

/**
 * Sets the signal's `aborted` and `reason`. With `notice`, they become getters that call it.
 * @param {AbortSignal} signal
 * @param {unknown} reason
 * @param {Notice} [notice]
 */
const markAborted = (signal, reason, notice) => {
  for (const source of sources.get(signal) ?? []) dependents.get(source)?.delete(signal)
  const state = { aborted: true, reason }
  if (!notice) return void Object.assign(signal, state)
  notices.set(signal, notice)
  for (const [name, value] of Object.entries(state)) {
    const get = () => {
      notice()
      return value
    }
    Object.defineProperty(signal, name, { get })
  }
}

/**
 * Aborts a signal with the reason `given`. All dependent signals are aborted before the first
 * listener runs.
 * @param {AbortSignal} signal
 * @param {unknown} given
 * @param {Notice} [notice]
 */
const abort = (signal, given, notice) => {
  if (signal.aborted) return signal
  const reason = given === undefined ? failure('AbortError', 'This operation was aborted') : given
  const all = [signal, ...(dependents.get(signal) ?? [])]
  for (const one of all) markAborted(one, reason, notice)
  /** @type {unknown[]} */
  const errors = []
  for (const one of all)
    callListeners(
      one,
      Object.defineProperty(new Event('abort'), 'isTrusted', { value: followsDom }),
      errors
    )
  report(errors)
  return signal
}

export class AbortSignal extends EventTarget {
  aborted = false
  /** @type {unknown} */
  reason = undefined
  /** @type {((event: Event) => void) | null} */
  #onabort = null
  /** @param {Event} event */
  #callHandler = (event) => this.onabort?.(event)
  /** @param {unknown} reason */
  static abort(reason) {
    return abort(new AbortSignal(), reason)
  }
  // The clock stands still during a call, so this signal never aborts. Workflows add the timer
  // (../workflows/timers.js).
  /** @param {number} ms */
  static timeout(ms) {
    if (followsDom && !(+ms > -1 && +ms <= Number.MAX_SAFE_INTEGER))
      throw new TypeError(
        `AbortSignal.timeout() needs a number of milliseconds from 0, and has got ${ms}`
      )
    return new AbortSignal()
  }
  /** @param {Iterable<AbortSignal>} signals */
  static any(signals) {
    const combined = new AbortSignal()
    const given = [...signals]
    const aborted = given.find((signal) => signal.aborted)
    if (aborted) return abort(combined, aborted.reason)
    const originals = new Set(given.flatMap((signal) => [...(sources.get(signal) ?? [signal])]))
    if (followsDom) sources.set(combined, originals)
    // A package may bring signals of its own.
    for (const signal of originals)
      if (followsDom && signal instanceof AbortSignal)
        dependents.set(signal, (dependents.get(signal) ?? new Set()).add(combined))
      else
        signal.addEventListener('abort', () => abort(combined, signal.reason, notices.get(signal)))
    return combined
  }
  constructor() {
    super()
    // In older bundles `onabort` is a plain property, which is called before all other listeners.
    if (followsDom) return
    Object.defineProperty(this, 'onabort', {
      value: null,
      writable: true,
      enumerable: true,
      configurable: true
    })
    this.addEventListener('abort', this.#callHandler)
  }
  get onabort() {
    return this.#onabort
  }
  /** The handler takes its place among the listeners when it is first set. */
  set onabort(handler) {
    this.#onabort = typeof handler === 'function' ? handler : null
    if (this.#onabort) this.addEventListener('abort', this.#callHandler)
    else this.removeEventListener('abort', this.#callHandler)
  }
  throwIfAborted() {
    if (this.aborted) throw this.reason
  }
}

export class AbortController {
  signal = new AbortSignal()
  /** @param {unknown} reason */
  abort(reason) {
    abort(this.signal, reason)
  }
}

/** @type {typeof import('../host.js').events} */
const events = { abort }
share({ events })

const classes = { Event, CustomEvent, EventTarget, AbortSignal, AbortController }
for (const [value, { prototype }] of followsDom ? Object.entries(classes) : [])
  Object.defineProperty(prototype, Symbol.toStringTag, {
    value,
    writable: true,
    configurable: true
  })

export default classes
