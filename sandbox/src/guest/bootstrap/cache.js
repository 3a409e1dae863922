// `comet.cached` and `comet.dropCached`, inside the interpreter. The cached values outlive the
// event only if the host keeps the heap (../../cache/).
import { create, Failure, ownKeys } from './built-ins.js'
import { impure, loading } from './event.js'
import { exempt } from './host.js'

/** @type {Record<string, unknown>} */
const cache = create(null)
export let hasUsedCache = false

/**
 * Checks a call of the cache, and records that the event has used it. `what` names the call in
 * errors.
 * @param {string} what
 * @param {unknown} name
 */
const useCache = (what, name) => {
  if (loading) impure(what)
  if (typeof name !== 'string') throw new Failure(what + ' needs a name, which is text')
  hasUsedCache = true
}

/**
 * Runs work that has an allowance of its own: loading a cache, or checking arguments.
 * @type {<Result>(work: () => Result, isLoad?: boolean) => Result}
 */
export const uncounted = (work, isLoad) => {
  exempt(isLoad === true ? 2 : 1)
  try {
    return work()
  } finally {
    exempt(0)
  }
}

/** @type {Pick<Comet, 'cached' | 'dropCached'>} */
export const cacheMethods = {
  cached(name, load) {
    useCache('comet.cached()', name)
    if (typeof load !== 'function')
      throw new Failure('comet.cached() needs a function that loads the value')
    if (!(name in cache)) cache[name] = uncounted(load, true)
    return /** @type {ReturnType<typeof load>} */ (cache[name])
  },
  dropCached(name) {
    useCache('comet.dropCached()', name)
    delete cache[name]
  }
}

/** Ends the event's use of the cache. Returns whether the cache holds anything. */
export const leaveCache = () => {
  hasUsedCache = false
  return ownKeys(cache).length > 0
}
