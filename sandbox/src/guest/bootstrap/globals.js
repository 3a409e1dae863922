// Installs the web globals that a script defines, such as `URL` (../../web/globals.ts), and passes
// that script the services that it may import (../host.d.ts). It also removes the globals that
// objects must not see.
import { aroundCopies, log, quietly, report } from './actions.js'
import { define, Failure, NativeError, nativeRandom, ownKeys, world } from './built-ins.js'
import { readServices } from './calls.js'
import { impure, loading, pure } from './event.js'
import { collate, web } from './host.js'
import { needLocales } from './locales.js'

/** @typedef {typeof import('../host.js')} Services */

for (const name of [
  'SharedArrayBuffer',
  'Atomics',
  'WebAssembly',
  'performance',
  'navigator',
  'console',
  'print',
  'setTimeout'
])
  Reflect.deleteProperty(world, name)

/**
 * The event's draws of random bytes so far. The host derives each draw from this number and the
 * event's seed.
 */
let draws = 0

const host = /** @type {Services['host']} */ (
  (/** @type {unknown[]} */ ...operands) => {
    const found = web(operands)
    if (found === undefined) throw new Failure('this argument cannot be read')
    return found[0]
  }
)

/** @type {Services['random']} */
const drawBytes = (what, length) => {
  if (pure) impure(what)
  // Advances Math.random, because the host concludes from its state that the event's result cannot
  // be cached.
  nativeRandom()
  return host('random', length, ++draws)
}

/** @type {Services['failure']} */
const namedError = (name, message) => define(new NativeError(message), 'name', name, false, true)

/**
 * `pure` says that the code must be deterministic (event.js). Scripts ask only about merges and
 * validations, and not about loading.
 */
const isPure = () => pure && !loading

/** @type {Parameters<Services['onLoaded']>[0] | undefined} */
let loadListener

/** @param {{ default?: Record<PropertyKey, unknown> }} namespace */
export const loaded = (namespace) => loadListener?.(namespace.default)

/** What scripts can import. A script can add services for later scripts, with `share`. */
const services = /** @type {Services} */ ({
  host,
  log,
  quietly,
  random: drawBytes,
  failure: namedError,
  collate,
  needLocales,
  isPure,
  isLoading: () => loading,
  report,
  aroundCopies,
  onLoaded: (listener) => {
    loadListener = listener
  },
  ...readServices,
  share: (added) => void Object.assign(services, added)
})

/**
 * Runs one script, before the object's code, and makes each property of its result a global.
 * @param {(services: Services) => Record<PropertyKey, unknown>} install the script
 * @param {number} rules the revision that the object's code declares
 *   (sandbox/src/rules.ts).
 * Scripts import it, so that stored code keeps its behaviour
 */
export const provide = (install, rules) => {
  const globals = install({ ...services, rules })
  const names = ownKeys(globals)
  for (let index = 0; index < names.length; index++)
    define(world, names[index], globals[names[index]], false, true)
}

export const forgetDraws = () => {
  draws = 0
}
