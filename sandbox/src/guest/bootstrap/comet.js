// Defines the globals `local` and `comet`, by which a handler reaches its node. The larger groups
// of methods have files of their own. `pure` is set where the code must be deterministic, and
// `impure` throws the error for that (event.js).
import { act, logLine, spend } from './actions.js'
import {
  apply,
  bytesPrototype,
  define,
  defineProperty,
  Failure,
  freeze,
  getOwnPropertyDescriptor,
  getPrototypeOf,
  indexOf,
  NativeString,
  slice,
  world
} from './built-ins.js'
import { cacheMethods, uncounted } from './cache.js'
import { currentCaller, replaceCaller } from './caller.js'
import { callMethods, reads } from './calls.js'
import { coordinatesOf, impure, key, pure } from './event.js'
import { hash, remaining, time, verify } from './host.js'
import { nodeID, nodeIP, switchPrivates } from './object.js'
import { checkOptions } from './options.js'
import { replyMethods } from './replies.js'
import { row, rowsWithin } from './rows.js'
import { httpMethods, messageMethods } from './sends.js'
import { timerMethods } from './timers.js'

/** The getter of a typed array's kind, which no other object can imitate. */
const tagOf = /** @type {() => string | undefined} */ (
  getOwnPropertyDescriptor(getPrototypeOf(bytesPrototype), Symbol.toStringTag)?.get
)

/**
 * Calls a host function whose operands must be strings or byte arrays.
 * @type {<Result>(native: (operands: unknown[]) => [Result] | undefined, what: string, operands:
 *   unknown[]) => Result}
 */
const callWithBytes = (native, what, operands) => {
  for (let index = 0; index < operands.length; index++) {
    const operand = operands[index]
    if (typeof operand !== 'string' && apply(tagOf, operand, []) !== 'Uint8Array')
      throw new Failure(what + ' takes texts and byte arrays')
  }
  const found = native(operands)
  if (found === undefined)
    throw new Failure(
      what +
        ' cannot read this: a text with half a surrogate pair, or bytes whose buffer is gone or can be resized'
    )
  return found[0]
}

const onlyInWorkflow = () => {
  throw new Failure(
    'comet.sleep, receive, progress and restart exist only in a workflow (docs/build/workflows.md); a method is a transaction, and cannot wait'
  )
}

const noReads = () => {
  throw new Failure(
    'comet.object exists only in a workflow, and in a class that takes it from "comet" by that name; if this class does, deploy it again (docs/build/reads.md)'
  )
}

// The symbols are for the code that is bundled with a class (packages/ordered/aso/src/guest).
// `uncounted` checks arguments on an allowance of its own, `room` reaches a room's connections as
// rows, and `replaceCaller` hides parts of the caller from a query function. Only some bundles have
// `reads`.
/** @type {Comet & { __proto__: null }} */
const api = {
  __proto__: null,
  getSystemTime() {
    return pure ? impure('comet.getSystemTime()') : time()
  },
  getNodeID() {
    return pure ? impure('comet.getNodeID()') : nodeID
  },
  getNodeIP() {
    return pure ? impure('comet.getNodeIP()') : nodeIP
  },
  coordinates() {
    return pure ? impure('comet.coordinates()') : coordinatesOf(1)
  },
  get caller() {
    return currentCaller()
  },
  rows: rowsWithin(''),
  getASOKey() {
    return key
  },
  ...cacheMethods,
  remaining,
  [Symbol.for('halley.uncounted')]: uncounted,
  [Symbol.for('halley.room')]: (method, key, value) => row(['room.' + method, '', key, value]),
  [Symbol.for('halley.checkOptions')]: checkOptions,
  [Symbol.for('halley.replaceCaller')]: replaceCaller,
  [Symbol.for('halley.privates')]: switchPrivates,
  log(...parts) {
    let line = ''
    for (let index = 0; index < parts.length; index++)
      line += (index === 0 ? '' : ' ') + NativeString(parts[index])
    spend()
    logLine(line)
  },
  deleteSelf() {
    act({ __proto__: null, type: 'deleteSelf' })
  },
  ...timerMethods,
  ...messageMethods,
  sleep: onlyInWorkflow,
  receive: onlyInWorkflow,
  object: (name, id) => (reads === undefined ? noReads() : reads.object(name, id)),
  progress: onlyInWorkflow,
  restart: onlyInWorkflow,
  ...httpMethods,
  hash(data) {
    return callWithBytes(hash, 'comet.hash()', [data])
  },
  verify(publicKey, data, signature) {
    return callWithBytes(verify, 'comet.verify()', [publicKey, data, signature])
  },
  ...callMethods,
  ...replyMethods,
  get queries() {
    return reads?.queries
  }
}

// `id` is not enumerable, because a workflow's `comet` replaces each enumerable member by a
// function that throws (../workflows/comet.js).
defineProperty(api, 'id', {
  __proto__: null,
  get: () => key && apply(slice, key, [apply(indexOf, key, ['/']) + 1])
})

// Comet's paper uses both names. This one is not enumerable, so that code which lists the members
// gets what it always has.
defineProperty(api, 'systemTime', { __proto__: null, value: api.getSystemTime })

define(world, 'comet', freeze(api), true, false)
defineProperty(world, 'local', {
  __proto__: null,
  value: {},
  writable: true,
  enumerable: true,
  configurable: false
})
