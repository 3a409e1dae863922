// The steps of a workflow's run. A step is whatever the function may await: a call, a request, a
// sleep or a signal. It is pending from `perform` until its last outcome, or until it is dropped.
// This file sends nothing; dispatch.js does.
//
// A new kind of step needs one call of `perform`, and an answer for the run's onAnswer with the
// context that `send` was given.
//
//   outcome  what a step's `take` gets: a result, an error, or a part of a streamed response
//   dropped  of a step that ends without a journal entry of its own, such as a sleep that is over,
//            or an aborted request
//   context  in `send` and `abort`, the step's number, which returns with the answer. In `perform`,
//            what the policy knows of the calling code
//   policy   the code for races and cancellation under the run's revision of the rules (policy.js)
//   cleanup  code that may still begin steps after a cancellation, such as a refund
/** @import { Outcome, Step } from './formats.js' */
/** @import { CleanupWait } from '../old-data/marked/cleanup.js' */
/** @import { Context } from './policy.js' */
import { cancelled, effects, execution, isSilent, needRunning, start } from './execution.js'
import { policy } from './policy.js'
import { timers } from './timers.js'
import { noteInterrupted } from './undone.js'
import { coded, measure, real, shortName, thrownPlaces } from './values.js'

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
 * @property {string} [run] the key of the run whose result it awaits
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
 * @property {boolean} [isStray] whether it was begun as a cleanup ended, and so does not count as
 *   cleanup (cleanups.js)
 * @property {CleanupWait} [wait] under revision 2: of a sleep or a `receive` that cleanup has begun
 * @property {PendingStep} [repeated] under revision 2: the interrupted request that it repeats
 * @property {boolean} [isResolved] of an interrupted request: whether its repetition has got a
 *   response
 * @property {boolean} [hasOutcome] whether `take` has been called
 * @property {number} [timer] the id of the timer for `until`
 * @property {number} [waiters] how many wait for its promise, if they are counted
 * @property {boolean} [isParked] of a wait that has lost a race, and returns if it is awaited again
 */

/** @typedef {Description & Progress} PendingStep */

const PENDING_STEPS = 5_000

// `then` is saved here, before ../old-data/marked/promises.js replaces it.
export const NativePromise = Promise
export const { then } = Promise.prototype
export const resolved = Promise.resolve()

/**
 * By their numbers, in order.
 * @type {Map<number, PendingStep>}
 */
export const pending = new Map()
/**
 * The pending steps that dispatch.js has yet to hand to the outbox.
 * @type {Set<PendingStep>}
 */
export const unsent = new Set()
/**
 * Dropped requests, which the node has yet to be told to abort.
 * @type {PendingStep[]}
 */
export const aborted = []
/**
 * The steps that a cancellation has blocked. They throw RUN_CANCELLED once the steps in flight have
 * settled.
 * @type {PendingStep[]}
 */
export const blockedSteps = []

/**
 * The series of requests in progress, by their Idempotency-Key, each with the number of its first
 * step. A series runs one function in the author's own process
 * (packages/interfaces/client/src/steps/caller.ts). Once its first request has been sent, a
 * cancellation treats it as one call in flight.
 * @type {Map<string | undefined, number | undefined>}
 */
export const series = new Map()

/**
 * Runs a task whose requests with this Idempotency-Key form a series.
 * @param {string} key
 * @param {() => Promise<unknown>} task makes the requests
 */
export const inSeries = (key, task) => {
  if (execution.cancellation === undefined) series.set(key, undefined)
  // A new promise is returned, instead of the task's. Under revision 2, code that awaits a function
  // which has caught the cancellation becomes cleanup (../old-data/marked/frames.js). The errors
  // that the task catches must not have that effect.
  const { promise, resolve, reject } = Promise.withResolvers()
  /** @type {(settle: (result: unknown) => void) => (result: unknown) => void} */
  const end = (settle) => (result) => {
    series.delete(key)
    settle(result)
  }
  then.call(task(), end(resolve), end(reject))
  return promise
}

/** At a cancellation, forgets the series that have sent nothing. */
export const keepBegunSeries = () => {
  for (const [key, first] of series)
    if (first === undefined || first > execution.sentBeforeCancellation) series.delete(key)
}

/**
 * False once all code that awaited the step has stopped waiting, as after a lost race. True also if
 * its waiters are not counted, or if it has had none yet.
 * @param {PendingStep} step
 */
export const isStillAwaited = (step) => step.waiters !== 0

/**
 * Blocks a step because of a cancellation: it will throw RUN_CANCELLED.
 * @param {PendingStep} step
 */
export const blockStep = (step) => {
  blockedSteps.push(step)
  if (!step.isWait) execution.hasPreventedWork = true
}

export const rejectBlockedSteps = () => {
  if (blockedSteps.length === 0) return
  const { code, message } = cancelled()
  for (const step of blockedSteps.splice(0)) step.take({ error: { code, message } })
}

/**
 * Begins a step.
 * @param {Description} description
 * @param {Progress['take']} take
 * @param {Context} context of the code that asks for it
 * @returns {PendingStep}
 */
export const perform = ({ content, ...described }, take, context = policy.context()) => {
  const { kind, name, send, until } = described
  needRunning(`a ${kind}`)
  const { digest, bytes } = measure([kind, name, content ?? null], `the content of ${name}`)
  /** @type {PendingStep} */
  const step = { ...described, id: 0, digest, bytes, take, isCleanup: false, retries: 0 }
  if (!policy.admit(step, /** @type {never} */ (context))) return step
  if (pending.size >= PENDING_STEPS)
    throw coded(
      'STEPS_PENDING',
      `a run may wait for ${PENDING_STEPS} steps at once; await some of them first`
    )
  const id = ++execution.lastStep
  step.id = id
  // What is left of the code after the function's end has no effect.
  if (execution.end || context.isOver) return step
  pending.set(id, step)
  if (series.has(step.ownKey)) series.set(step.ownKey, series.get(step.ownKey) ?? id)
  if (send) unsent.add(step)
  effects.began.push({ step: id, kind, name: shortName(name), until, digest })
  return step
}

/**
 * Begins a step, and returns a promise of its outcome. An error has the stack of this call.
 * @param {() => Description} describe what it throws rejects the promise
 * @param {new (executor: (resolve: (value: unknown) => void, reject: (error: unknown) => void) =>
 *   void) => Promise<unknown>} Type
 * @param {(step: PendingStep, reject: (error: unknown) => void) => void} [onBegun]
 */
export const awaited = (describe, Type = NativePromise, onBegun = undefined) => {
  const site = new Error()
  return new Type((resolve, reject) => {
    const step = perform(describe(), ({ value, error, thrownAt }) => {
      if (error === undefined) return resolve(value)
      // The property is not enumerable, because stored journals may have the error as JSON.
      if (step.run && step.hasOutcome)
        Object.defineProperty(site, 'run', { value: step.run, writable: true })
      if (thrownAt) thrownPlaces.set(site, thrownAt)
      reject(coded(error.code, error.message, site))
    })
    onBegun?.(step, reject)
  })
}

/**
 * Ends a step without an entry of its own.
 * @param {PendingStep} step
 */
export const drop = (step) => {
  if (!pending.delete(step.id)) return
  if (step.timer !== undefined) timers.delete(step.timer)
  effects.ended.push(step.id)
  unsent.delete(step)
  noteInterrupted(step)
  if (step.abort && !isSilent) aborted.push(step)
}

/**
 * Drops a step, and gives it this outcome.
 * @param {PendingStep} step
 * @param {Outcome} outcome
 */
export const conclude = (step, outcome) => {
  drop(step)
  step.take(outcome)
}

/**
 * The idempotency key, by which a destination recognises the repetition of a step. It stays the
 * same after a backup is restored.
 * @param {{ id: number, retries?: number, repeated?: PendingStep }} step
 * @returns {string}
 */
export const idempotencyKey = ({ id, retries, repeated }) =>
  repeated ? idempotencyKey(repeated) : real.hash(`key ${start.seed} ${id} ${retries}`).slice(0, 32)
