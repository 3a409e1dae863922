// The `comet` that a workflow's function gets, and the changes to other globals that keep the
// function deterministic. `real` is the `comet` of the run's own instance (values.js). `rules` is
// the run's revision of the rules. `policy` is the code for races and cancellation under those
// rules (policy.js).
import { log, rules } from '../host.js'
import { remoteInstance, remoteQueries, remoteRun } from './calls.js'
import { cleanup } from './cleanups.js'
import { currentSignal } from './declared-rules.js'
import { needRunning, start } from './execution.js'
import { policy } from './policy.js'
import { setProgress } from './reports.js'
import { NativePromise } from './steps.js'
import { coded, measure, packed, real } from './values.js'
import { receive, sleep } from './waits.js'

/** The arguments become one row of the journal. */
const RESTART_BYTES = 64 * 1024

/** @param {string} what */
const unavailable = (what) => () => {
  throw coded(
    'IMPURE',
    `${what} is not available in a workflow; call a method of an instance that uses it`
  )
}

/** @type {Record<string, () => unknown>} */
const noRows = Object.fromEntries(
  Object.keys(real.rows).map((name) => [name, unavailable('comet.rows')])
)
noRows.within = () => noRows

const members = {
  ...Object.fromEntries(Object.keys(real).map((name) => [name, unavailable(`comet.${name}()`)])),
  ...{
    rows: noRows,
    sleep,
    receive,
    object: remoteInstance,
    queries: remoteQueries,
    workflow: remoteRun
  },
  ...{
    hash: real.hash,
    verify: real.verify,
    getSystemTime: real.getSystemTime,
    getASOKey: real.getASOKey
  },
  // Revisions 1 and 2 ignore declared cleanup, so there the task is just run.
  cleanup:
    rules < 3 ? (/** @type {() => unknown} */ task) => NativePromise.resolve(task()) : cleanup,
  get signal() {
    return rules < 3 ? undefined : currentSignal()
  },
  get caller() {
    return start?.caller
  },
  get runId() {
    const key = real.getASOKey()
    return key?.slice(key.indexOf('/') + 1)
  },
  /** @param {unknown[]} parts */
  log: (...parts) => log(parts.map(String).join(' ')),
  /** @param {unknown} value */
  progress(value) {
    needRunning('comet.progress()')
    setProgress(value)
  },
  /** @param {unknown[]} args */
  restart(...args) {
    needRunning('comet.restart()')
    const { copy, bytes } = measure(packed(args), 'each argument of comet.restart()', true)
    if (rules > 1 && bytes > RESTART_BYTES)
      throw coded(
        'VALUE_TOO_LARGE',
        `the arguments of comet.restart() may take ${RESTART_BYTES} bytes`
      )
    policy.admitRestart?.()
    policy.end({ restart: copy })
    return new NativePromise(() => {})
  }
}

// This alias was added later. It is not enumerable, so that a stored run which lists the members of
// `comet` gets the same list in a replay.
Object.defineProperty(members, 'systemTime', { value: real.getSystemTime })

export const workflowComet = Object.freeze(members)

// Removes what depends on the garbage collector or on the node's own randomness, because it would
// differ in a replay.
Reflect.deleteProperty(globalThis, 'WeakRef')
Reflect.deleteProperty(globalThis, 'FinalizationRegistry')
const subtle = globalThis.crypto?.subtle
if (subtle) {
  const { sign } = subtle
  subtle.sign = async (algorithm, ...rest) => {
    const name = `${algorithm?.name ?? algorithm}`
    if (/^(?:ECDSA|RSA-PSS)$/i.test(name)) unavailable(`signing with ${name}`)()
    return sign.call(subtle, algorithm, ...rest)
  }
}
