// The event that runs: its key, its caller and its `local`, and whether it may read the clock and chance.
import { define, Failure, nativeRandom, setPrototypeOf, world } from './built-ins.js'
import { coordinates, withholdLocal } from './host.js'

/** Whether the module's top level runs. */
export let loading = true
/** Whether the code must be deterministic: while it loads, and in merges and validations. */
export let pure = true
/** @type {string | undefined} */
export let key
/** @type {Caller | undefined} */
export let caller
/** @type {unknown[] | undefined} */
let places

/** @type {(what: string) => never} */
export const impure = (what) => {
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
 * Building coordinates takes longer than a short handler, and few handlers read them. So the host is asked for them at the first look.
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

/** Stands for a `local` that the run must do without. Whatever is done with a proxy looks up a trap, and that ends the run. */
export const noLocal = new Proxy({}, new Proxy({}, { __proto__: null, get: withholdLocal }))

/** @param {[local: unknown, first: unknown, second: unknown, isPure: boolean, callerAt: number, isLocalWithheld: boolean, key: string]} event */
export const prepare = (event) => {
  loading = false
  pure = event[3]
  world.local = event[5] ? noLocal : event[0]
  key = event[6]
  caller = /** @type {Caller | undefined} */ (event[event[4]])
  if (caller !== undefined) setPrototypeOf(caller, callerPrototype)
}

/** @param {Caller} other */
export const replaceCaller = (other) => {
  caller = other
}

export const forgetEvent = () => {
  caller = places = undefined
}
