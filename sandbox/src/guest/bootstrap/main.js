// The bootstrap: the first script in every heap. It defines `comet` and `local`, which handlers
// use, and returns the functions that the host calls (BOOTSTRAP, in ../../machine/bootstrap.ts).
// Two rules hold for all files of this folder:
//
// 1. They must keep working whatever the object's code does to JSON, Object.prototype,
//    Array.prototype or Symbol.iterator. So their functions look up no method on a value,
//    destructure and iterate no array, and use only descriptors without a prototype. The top level
//    is exempt: it runs before that code.
// 2. Handlers pay for the instructions that run here, so an equivalent rewrite can still change
//    their counts.
import './comet.js'
import { actions, forgetActions } from './actions.js'
import { objectPrototype, world } from './built-ins.js'
import { hasUsedCache, leaveCache } from './cache.js'
import { ignoresCaller } from './caller.js'
import { answer, forgetCalls, requested } from './calls.js'
import { describe, stackAtTrap } from './errors.js'
import { callerPrototype, forgetEvent, noLocal, prepare } from './event.js'
import { forgetDraws, loaded, provide } from './globals.js'
import { guardComparison, guardFormats } from './locales.js'
import {
  adopt,
  bind,
  forgetState,
  hasProgress,
  inherited,
  receive,
  self,
  showProgress,
  strict
} from './object.js'
import { hidden, hideAgain, withPrivates } from './privates.js'
import { answered, forgetAnswer } from './replies.js'
import { examine } from './values.js'

/**
 * The event's output, apart from the state. `wrap` has made the state's private fields and its
 * record of migrations enumerable. They are hidden again here, because the reply may contain
 * `this`.
 * @param {unknown} reply
 */
const collect = (reply) => {
  if (hasProgress) showProgress(false)
  if (hidden !== undefined && (typeof reply === 'object' || answered !== undefined))
    hideAgain(self, hidden)
  const local = world.local === noLocal ? {} : world.local
  return reply === undefined && answered !== undefined
    ? [local, reply, actions, answered]
    : [local, reply, actions]
}

/**
 * The state, ready to be serialised, including private fields and the hidden record of a class's
 * migrations (object.js). A public field must not have a name that begins with `#`. If the instance
 * has private fields, the first call checks that. If it has none, the check is left to a second
 * call, which the host makes only if it finds a `#` in the serialised names.
 * @param {unknown} state
 * @param {boolean} [isFirstCall]
 */
const wrap = (state, isFirstCall = true) => {
  if (hasProgress) showProgress(true)
  // `withPrivates` makes the check. So it is skipped in the first call if no field is hidden, and
  // in the second if some are.
  if (hidden === undefined || (hidden.length === 0) === isFirstCall) return [state]
  return [withPrivates(/** @type {typeof self} */ (state), self, hidden)]
}

/**
 * Resets all that belongs to one event, because a heap that is kept for `comet.cached` also runs
 * the next. Returns whether the cache holds anything.
 */
const endEvent = () => {
  forgetEvent()
  forgetActions()
  forgetCalls()
  forgetAnswer()
  forgetDraws()
  forgetState()
  return leaveCache()
}

// In the order of BOOTSTRAP.
export default [
  adopt,
  receive,
  prepare,
  collect,
  examine,
  describe,
  stackAtTrap,
  requested,
  answer,
  wrap,
  bind,
  guardFormats,
  guardComparison,
  provide,
  () => strict,
  [objectPrototype, Array.prototype, callerPrototype],
  () => inherited !== undefined,
  () => hasUsedCache,
  endEvent,
  loaded,
  () => ignoresCaller
]
