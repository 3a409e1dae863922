// Holds the current event inside the interpreter: the object's key, `local`, and whether the code
// may use the clock and randomness.
import { define, Failure, nativeRandom, setPrototypeOf, world } from './built-ins.js'
import { isWatchedCall, observed, replaceCaller } from './caller.js'
import { coordinates, withholdLocal } from './host.js'

/** @typedef {'load' | 'merge' | 'validate' | false} Purity */

/** Whether the module's top level runs. */
export let loading = true
/**
 * Why the code must be deterministic, or false if it need not be.
 * @type {Purity}
 */
export let pure = 'load'
/** @type {string | undefined} */
export let key
/**
 * The network coordinates of the caller and of the node, once they have been fetched.
 * @type {unknown[] | undefined}
 */
let places

/** @type {(() => void) | undefined} */
let refusalListener

/**
 * From now on, `impure` calls the listener before it throws (timers.js).
 * @param {() => void} listener
 */
export const onRefusal = (listener) => {
  refusalListener = listener
}

/**
 * Throws the error for using `what`, such as the clock, in code that must be deterministic.
 * @type {(what: string) => never}
 */
export const impure = (what) => {
  refusalListener?.()
  throw new Failure(
    what +
      ' is not available ' +
      (loading
        ? 'while the module loads; use it in a handler'
        : 'in onMerge and onValidate: every replica must compute the same result'),
    'IMPURE'
  )
}

define(
  Math,
  'random',
  function random() {
    if (pure) impure('Math.random()')
    return nativeRandom()
  },
  false,
  true
)

/**
 * Decoding network coordinates takes longer than a short handler, and few handlers read them. So
 * they are fetched from the host on first use.
 * @param {0 | 1} index 0 for the caller, 1 for the node
 */
export const coordinatesOf = (index) => {
  if (places === undefined) places = coordinates()
  return places[index]
}

/** Coordinates are inherited, so that a copy of a caller is without them. */
export const callerPrototype = {
  get coordinates() {
    return coordinatesOf(0)
  },
  set coordinates(value) {
    define(this, 'coordinates', value, true, true)
  }
}

/**
 * Stands in for a withheld `local` (`Invocation.withholdLocal`). Any use of the proxy looks up a
 * trap on its handler, and that lookup ends the run.
 */
export const noLocal = new Proxy({}, new Proxy({}, { __proto__: null, get: withholdLocal }))

/**
 * For the host: installs an event. `first` and `second` are the handler's arguments, and `callerAt`
 * is the index in `event` of the one that may be the caller.
 * @param {[local: unknown, first: unknown, second: unknown, pure: Purity, callerAt: number,
 *   isLocalWithheld: boolean, key: string]} event
 */
export const prepare = (event) => {
  loading = false
  pure = event[3]
  world.local = event[5] ? noLocal : event[0]
  key = event[6]
  const caller = /** @type {Caller | undefined} */ (event[event[4]])
  replaceCaller(caller)
  if (caller === undefined) return
  setPrototypeOf(caller, callerPrototype)
  if (isWatchedCall(caller)) event[event[4]] = observed(caller)
}

export const forgetEvent = () => {
  replaceCaller(undefined)
  places = undefined
}
