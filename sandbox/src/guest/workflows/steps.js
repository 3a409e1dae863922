// The steps of an execution. A step is whatever the function may await: a call, a request, a sleep or a signal. It is pending from `perform`
// until its last outcome, or until it is dropped. This file sends nothing; dispatch.js does.
//
// A new kind of step needs one call of `perform`, and an answer for the run's onAnswer with the context that `send` was given.
/** @import { Outcome, Step } from './formats.js' */
import { effects, execution, isSilent, needRunning, start } from './execution.js'
import { timers } from './timers.js'
import { coded, measure, real } from './values.js'

/**
 * @typedef {object} Description
 * @property {Step['kind']} kind
 * @property {string} name
 * @property {unknown} [content] what a replay must repeat, besides the kind and the name
 * @property {(context: number, key: string) => void} [send] hands the step to the node
 * @property {(context: number) => void} [abort] takes it back
 * @property {number} [until] when it ends without an outcome
 * @property {boolean} [isWait] whether it may take days
 */

/**
 * @typedef {object} Progress
 * @property {number} id
 * @property {string} digest
 * @property {number} bytes
 * @property {(outcome: Outcome) => void} take gets each outcome, until one lacks `more`
 * @property {number} retries by an operator
 * @property {boolean} [hasOutcome] whether `take` has been called
 * @property {number} [timer] the id of the timer for `until`
 * @property {number} [waiters] how many wait for its promise, if they are counted (waits.js)
 */

/** @typedef {Description & Progress} PendingStep */

const PENDING_STEPS = 5_000
const NAME_CHARACTERS = 120

export const NativePromise = Promise

/** By their numbers, in order. @type {Map<number, PendingStep>} */
export const pending = new Map()
/** @type {Set<PendingStep>} */
export const unsent = new Set()
/** The node has to be told that nobody waits for these any more. @type {PendingStep[]} */
export const aborted = []
/** The digests of the requests that the cancellation has ended. An SDK would otherwise repeat them, and continue. @type {Set<string>} */
export const interrupted = new Set()

/**
 * Begins a step.
 * @param {Description} description @param {Progress['take']} take @returns {PendingStep}
 */
export const perform = ({ kind, name, content, send, abort, until, isWait = false }, take) => {
  needRunning(`a ${kind}`)
  const { digest, bytes } = measure([kind, name, content ?? null], `the content of ${name}`)
  if (execution.cancellation && (execution.isCancellationDue || isWait || interrupted.has(digest))) {
    execution.isCancellationDue = false
    if (abort) interrupted.add(digest)
    throw coded('RUN_CANCELLED', execution.cancellation)
  }
  if (pending.size >= PENDING_STEPS)
    throw coded(
      'STEPS_PENDING',
      `a run may wait for ${PENDING_STEPS} steps at once; await some of them first`
    )
  const id = ++execution.lastStep
  const step = { id, kind, name, digest, bytes, send, abort, until, isWait, take, retries: 0 }
  // What is left of the code after the function's end has no effect.
  if (execution.end) return step
  pending.set(id, step)
  if (send) unsent.add(step)
  effects.began.push({ step: id, kind, name: name.slice(0, NAME_CHARACTERS).toWellFormed(), until, digest })
  return step
}

/**
 * Begins a step, and returns a promise of its outcome. An error has the stack of this call.
 * @param {() => Description} describe what it throws rejects the promise
 * @param {new (executor: (resolve: (value: unknown) => void, reject: (error: unknown) => void) => void) => Promise<unknown>} Type
 * @param {(step: PendingStep) => void} [onBegun]
 */
export const awaited = (describe, Type = NativePromise, onBegun = undefined) => {
  const site = new Error()
  return new Type((resolve, reject) => {
    const step = perform(describe(), ({ value, error }) =>
      error ? reject(coded(error.code, error.message, site)) : resolve(value)
    )
    onBegun?.(step)
  })
}

/** Ends a step without an entry of its own. @param {PendingStep} step */
export const drop = (step) => {
  if (!pending.delete(step.id)) return
  if (step.timer !== undefined) timers.delete(step.timer)
  effects.ended.push(step.id)
  unsent.delete(step)
  if (step.abort && !isSilent) aborted.push(step)
}

/** Drops a step, and gives it this outcome. @param {PendingStep} step @param {Outcome} outcome */
export const conclude = (step, outcome) => {
  drop(step)
  step.take(outcome)
}

/**
 * The key by which a destination recognises the repetition of a step. A restore keeps it.
 * @param {{ id: number, retries?: number }} step
 */
export const idempotencyKey = ({ id, retries }) =>
  real.hash(`key ${start.seed} ${id} ${retries}`).slice(0, 32)
