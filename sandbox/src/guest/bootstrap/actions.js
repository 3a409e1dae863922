// The actions of an event: what a handler asks the node to do if it succeeds, such as logging a
// line or sending a message. This code runs inside the interpreter. The actions collect in an
// array, which the host reads after the handler (../../reply.ts).
import { apply, define, Failure, slice, toWellFormed } from './built-ins.js'
import { loading } from './event.js'
import { copy, MAX_ACTIONS, MAX_TEXT, note } from './host.js'

/** @typedef {typeof import('../host.js')} Services */

/**
 * Names, and times given as strings, are truncated to this many characters when they leave the
 * heap. The node's own limit is lower.
 */
export const MAX_CHARACTERS = 256

/**
 * Lines of `console` that one event keeps. They do not count as actions, because logging must not
 * make a handler fail.
 */
const MAX_LINES = 64

// Computed here, because handlers pay for each instruction that runs during an event.
const LAST_LINE = MAX_LINES + 1
const TOO_MANY_ACTIONS = `one event may ask for at most ${MAX_ACTIONS} actions`

/** @type {object[] | undefined} */
export let actions
let spent = 0
let lines = 0

/** Counts an action, or a call of another object, against the event's limit. */
export const spend = () => {
  if (spent >= MAX_ACTIONS) throw new Failure(TOO_MANY_ACTIONS, 'ACTIONS_EXCEEDED')
  spent++
}

/**
 * Adds an action, and counts it against the event's limit.
 * @param {{ type: string, [field: string]: unknown }} action
 */
export const act = (action) => {
  spend()
  if (actions === undefined) actions = []
  define(actions, actions.length, action, true, true)
}

/**
 * Adds an action without counting it.
 * @type {Services['report']}
 */
export const report = (action) => {
  if (actions === undefined) actions = []
  define(actions, actions.length, action, true, true)
}

/**
 * Takes back the event's actions of this type.
 * @param {string} type
 */
export const withdraw = (type) => {
  const all = /** @type {{ type: string }[]} */ (actions ?? [])
  actions = undefined
  for (let index = 0; index < all.length; index++) if (all[index].type !== type) report(all[index])
}

/** Copies a value to the host. The script of `crdt` wraps it, with `aroundCopies`. */
let copyOut = copy

/** @type {Services['aroundCopies']} */
export const aroundCopies = (around) => {
  copyOut = (value, name, isOfCall) => around(() => copy(value, name, isOfCall))
}

/**
 * Captures a value as it is now, so that later changes do not affect an action. A valid primitive
 * is returned as it is. Any other value is copied to the host, and the result is
 * `[the index of the copy]`.
 * @param {unknown} value
 * @param {string} name for errors
 * @param {boolean} [isOfCall]
 */
export const snapshot = (value, name, isOfCall) => {
  // `value - value` is 0 only for a finite number.
  const type = typeof value
  if (
    value === null ||
    (type === 'number'
      ? /** @type {number} */ (value) - /** @type {number} */ (value) === 0
      : type !== 'object' && type !== 'function' && type !== 'symbol')
  )
    return value
  return [
    copyOut(
      [value],
      apply(toWellFormed, apply(slice, name, [0, MAX_CHARACTERS]), []),
      isOfCall === true
    )
  ]
}

/**
 * Logs a line twice: as an action, and on the host, which needs it if the handler fails.
 * @param {string} line
 */
export const logLine = (line) => {
  const cut = apply(toWellFormed, apply(slice, line, [0, MAX_TEXT]), [])
  note(cut)
  if (actions === undefined) actions = []
  define(actions, actions.length, { __proto__: null, type: 'log', text: cut }, true, true)
}

/**
 * Logs a line of `console`. Lines are dropped while the module loads, because they would be part of
 * the heap's snapshot, and so of every event.
 * @param {string} line
 */
export const log = (line) => {
  if (loading || ++lines > LAST_LINE) return
  logLine(lines > MAX_LINES ? '(further lines of this event are left out)' : line)
}

/**
 * Runs the task, and discards what it gives to `log`.
 * @type {<Result>(task: () => Result) => Result}
 */
export const quietly = (task) => {
  const before = lines
  lines = LAST_LINE
  try {
    return task()
  } finally {
    lines = before
  }
}

export const forgetActions = () => {
  actions = undefined
  spent = lines = 0
}
