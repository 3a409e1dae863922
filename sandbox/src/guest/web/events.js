// `EventTarget`, `Event` and `AbortController`. There is no tree for an event to travel through. A listener's exception goes to the code that
// dispatched the event, so that it fails the call instead of being lost.
import { failure } from '../host.js'

/** @typedef {{ bubbles?: unknown, cancelable?: unknown, detail?: unknown }} EventOptions */
/** @typedef {((event: Event) => void) | { handleEvent(event: Event): void }} Listener */

/** @type {WeakSet<Event>} */
const stopped = new WeakSet()

class Event {
  defaultPrevented = false
  /** @type {EventTarget | null} */
  target = null
  /** @type {EventTarget | null} */
  currentTarget = null
  /** @param {unknown} type @param {EventOptions} [options] */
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
  /** @param {unknown} type @param {EventOptions} [options] */
  constructor(type, options) {
    super(type, options)
    this.detail = options?.detail ?? null
  }
}

class EventTarget {
  /** For each type, its listeners and whether they listen only once. @type {Map<string, Map<Listener, boolean>>} */
  #listeners = new Map()
  /** @param {string} type @param {Listener} listener @param {{ once?: boolean, signal?: AbortSignal }} [options] */
  addEventListener(type, listener, options) {
    if (!listener || options?.signal?.aborted) return
    const listeners = this.#listeners.get(type) ?? new Map()
    if (!listeners.has(listener)) this.#listeners.set(type, listeners.set(listener, Boolean(options?.once)))
    options?.signal?.addEventListener('abort', () => listeners.delete(listener))
  }
  /** @param {string} type @param {Listener} listener */
  removeEventListener(type, listener) {
    this.#listeners.get(type)?.delete(listener)
  }
  /** @param {Event} event */
  dispatchEvent(event) {
    event.target = this
    event.currentTarget = this
    const listeners = this.#listeners.get(event.type) ?? new Map()
    for (const [listener, isOnce] of [...listeners]) {
      if (stopped.has(event) || !listeners.has(listener)) continue
      if (isOnce) listeners.delete(listener)
      if (typeof listener === 'function') listener.call(this, event)
      else listener.handleEvent(event)
    }
    stopped.delete(event)
    event.currentTarget = null
    return !event.defaultPrevented
  }
}

/** @param {AbortSignal} signal @param {unknown} reason */
const abort = (signal, reason) => {
  if (signal.aborted) return signal
  signal.aborted = true
  signal.reason = reason === undefined ? failure('AbortError', 'This operation was aborted') : reason
  signal.dispatchEvent(new Event('abort'))
  return signal
}

export class AbortSignal extends EventTarget {
  aborted = false
  /** @type {unknown} */
  reason = undefined
  /** @type {((event: Event) => void) | null} */
  onabort = null
  /** @param {unknown} reason */
  static abort(reason) {
    return abort(new AbortSignal(), reason)
  }
  // The clock stands still during a call, so this signal never aborts. Workflows replace the method (../workflows/timers.js).
  /** @type {(ms: number) => AbortSignal} */
  static timeout() {
    return new AbortSignal()
  }
  /** @param {Iterable<AbortSignal>} signals */
  static any(signals) {
    const combined = new AbortSignal()
    for (const signal of signals) {
      if (signal.aborted) return abort(combined, signal.reason)
      signal.addEventListener('abort', () => abort(combined, signal.reason))
    }
    return combined
  }
  constructor() {
    super()
    this.addEventListener('abort', (event) => this.onabort?.(event))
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

export default { Event, CustomEvent, EventTarget, AbortSignal, AbortController }
