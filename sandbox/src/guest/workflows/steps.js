// The steps of an execution. A step is whatever the function may await: a call, a request, a sleep or a signal. It is pending from `perform`
// until its last outcome, or until it is dropped. This file sends nothing; dispatch.js does.
//
// A new kind of step needs one call of `perform`, and an answer for the run's onAnswer with the context that `send` was given.
/** @import { CleanupWait } from './cleanup.js' */
/** @import { Outcome, Step } from './formats.js' */
/** @import { Frame } from './frames.js' */
import { rules } from '../host.js'
import { cleanupWait, noteCutShort, noteRefusedStep, noteRefusedWait } from './cleanup.js'
import { cancelled, effects, execution, isSilent, needRunning, start } from './execution.js'
import { current } from './frames.js'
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
 * @property {string[]} [names] of a `receive` that takes one of several signals
 * @property {string} [ownKey] of a request: the Idempotency-Key that the code has set
 */

/**
 * @typedef {object} Progress
 * @property {number} id
 * @property {string} digest
 * @property {number} bytes
 * @property {(outcome: Outcome) => void} take gets each outcome, until one lacks `more`
 * @property {number} retries by an operator
 * @property {boolean} isCleanup whether it continues after a cancellation
 * @property {CleanupWait} [wait] of a sleep or a `receive` that cleanup has begun
 * @property {PendingStep} [repeated] the interrupted request that it repeats
 * @property {boolean} [isResolved] of an interrupted request: whether its repetition has got a response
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
/** The steps that will throw once the cancellation is thrown. @type {PendingStep[]} */
export const held = []
/** The requests that the cancellation has ended, by their digests. @type {Map<string, PendingStep[]>} */
export const interruptedRequests = new Map()
/** The same under the first rules, which let nothing repeat them. @type {Set<string>} */
export const interrupted = new Set()

/**
 * The series of requests that are under way, by their Idempotency-Key, each with the number of its first step (`uninterrupted` in
 * cancellation.js).
 * @type {Map<string | undefined, number | undefined>}
 */
export const series = new Map()

/** False once all who waited for the step have left. @param {PendingStep} step */
export const isAttended = (step) => step.waiters !== 0

/** @param {PendingStep} step */
export const holdBack = (step) => {
  held.push(step)
  if (isAttended(step)) noteRefusedWait(step.wait, step.kind)
  if (!step.isWait) execution.isCutShort = true
}

/** Whether a step may begin although the run is cancelled. @param {PendingStep} step */
const admit = (step) => {
  if (rules === 1) {
    if (!execution.isCancellationDue && !step.isWait && !interrupted.has(step.digest)) return true
    execution.isCancellationDue = false
    if (step.abort) interrupted.add(step.digest)
    return false
  }
  // The step for which a sleep is the timeout may begin later in this turn, so cancellation.js decides after it.
  if (series.has(step.ownKey) || step.wait?.isShort) return true
  const earlier = interruptedRequests.get(step.digest)
  if (earlier === undefined || !step.isCleanup) return step.isCleanup
  // Cleanup may ask for the outcome of an interrupted request. With another key, that would perform it a second time.
  const at = earlier.findIndex(({ ownKey }) => ownKey === step.ownKey)
  if (at < 0 && earlier.every(({ isResolved }) => isResolved)) return true
  if (at < 0) {
    noteCutShort(`it may repeat the interrupted ${step.name} only with the same Idempotency-Key`, new Error())
    return false
  }
  step.repeated = earlier[at]
  earlier.push(...earlier.splice(at, 1))
  return true
}

/**
 * Begins a step.
 * @param {Description} description @param {Progress['take']} take @param {Frame} frame of the code that asks for it
 * @returns {PendingStep}
 */
export const perform = ({ content, ...described }, take, frame = current) => {
  const { kind, name, send, until } = described
  needRunning(`a ${kind}`)
  const { digest, bytes } = measure([kind, name, content ?? null], `the content of ${name}`)
  const isCleanup = frame.isCleanup && send !== undefined
  /** @type {PendingStep} */
  const step = { ...described, id: 0, digest, bytes, take, isCleanup, retries: 0 }
  if (send === undefined) step.wait = cleanupWait(frame, kind === 'sleep' ? until : undefined)
  if (isCleanup && frame.scope) frame.scope.hasStep = true
  if (execution.cancellation && !admit(step)) {
    if (rules > 1 && !execution.isCancellationThrown) {
      holdBack(step)
      return step
    }
    noteRefusedWait(step.wait, kind)
    if (rules > 1 && send) noteRefusedStep(name)
    throw cancelled()
  }
  if (pending.size >= PENDING_STEPS)
    throw coded(
      'STEPS_PENDING',
      `a run may wait for ${PENDING_STEPS} steps at once; await some of them first`
    )
  const id = ++execution.lastStep
  step.id = id
  // What is left of the code after the function's end has no effect.
  if (execution.end || frame.isOver) return step
  pending.set(id, step)
  if (series.has(step.ownKey)) series.set(step.ownKey, series.get(step.ownKey) ?? id)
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
 * @param {{ id: number, retries?: number, repeated?: PendingStep }} step @returns {string}
 */
export const idempotencyKey = ({ id, retries, repeated }) =>
  repeated ? idempotencyKey(repeated) : real.hash(`key ${start.seed} ${id} ${retries}`).slice(0, 32)
