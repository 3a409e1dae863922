// The interface to what differs between the revisions of the workflow rules: races, cancellation,
// and when a run ends. main.js chooses one policy:
//
//   declared-rules.js            revision 3, which all new code has
//   ../old-data/marked/rules.js  revision 2, for stored code
//   ../old-data/first-rules.js   revision 1, for stored code
//
// The rest of the engine calls the hooks of `Policy`, and needs these terms:
//
//   entry      one input in the run's journal: the start, the outcome of a step, a signal, a
//              cancellation, or the passing of time
//   turn       one task, such as delivering an outcome, with all promise jobs that follow. So the
//              function runs until it waits again
//   Turns      a generator of such tasks. inputs.js runs each in a turn of its own
//   cleanup    code that may still begin steps after a cancellation, such as a refund
//   blocked    of a step that a cancellation stops: it stays unsettled until the steps in flight
//              have settled, and then throws RUN_CANCELLED
/** @import { End } from './execution.js' */
/** @import { Cancel, Entry, Outcome } from './formats.js' */
/** @import { Turns } from './inputs.js' */
/** @import { PendingStep } from './steps.js' */
/** @import { Timeout } from './timers.js' */

/**
 * @typedef {{ isCleanup: boolean, isOver: boolean }} Context of the code that asks for a step.
 *   `isOver` says that the code runs after `comet.restart()`, so its steps have no effect
 */

/**
 * @typedef {{ run(task: () => unknown, timer: Timeout): unknown, isCleanup?: boolean, isHurried?:
 *   boolean }} TimerContext a hurried timer has no delay
 */

/**
 * Begins a sleep or a `receive`, and returns its promise and its step. `Type` is the class of the
 * promise.
 * @typedef {(Type: new (executor: ConstructorParameters<PromiseConstructor>[0]) =>
 *   Promise<unknown>) => [Promise<unknown>, PendingStep | undefined]} BeginWait
 */

/**
 * @typedef {object} Policy
 * @property {() => Context} context describes the code that is running
 * @property {() => Context} [requestContext] the same for a `fetch`, whose step begins later, when
 *   other code may be running
 * @property {() => TimerContext} timerContext says how to run the callback of a timer that the
 *   running code sets
 * @property {(task: () => unknown) => unknown} apart runs a task of the engine, outside of the
 *   context of the running code
 * @property {(step: PendingStep, context: never) => boolean} admit decides whether a step begins.
 *   Returns false if it is blocked, and throws if it is refused. It gets the policy's own kind of
 *   context, hence `never`
 * @property {() => void} [admitRestart] throws if `comet.restart()` is refused
 * @property {(begin: BeginWait) => Promise<unknown>} wait begins a sleep or a `receive`, and counts
 *   who awaits it, to tell when it has lost a race
 * @property {(step: PendingStep, outcome: Outcome) => void} [noteOutcome] sees each outcome before
 *   the function does
 * @property {(messages: string[]) => void} [noteRejections] sees the unhandled rejections, after
 *   each entry
 * @property {(end: End, called?: Promise<unknown>) => void} end the function has ended or
 *   restarted, or a callback has thrown. `called` is the function's promise, if that has settled
 * @property {(entry: Entry<Cancel>) => Turns | void} cancel delivers the entry of a cancellation
 * @property {() => (() => void) | void} [afterTurn] runs after each turn, and may return the task
 *   of a further one
 * @property {() => Turns} [afterInput] continues a cancellation after each entry, before signals
 *   are delivered
 * @property {() => Turns | void} [whenStuck] runs if no step and no timer is left. Unless it
 *   changes that, the function ends with PROMISE_PENDING
 * @property {(key: string, task: () => Promise<unknown>) => Promise<unknown>} [uninterrupted] runs
 *   a task whose requests a cancellation treats as one call in flight (`series` in steps.js)
 */

/** @type {Policy} */
export let policy

/** @param {Policy} chosen */
export const setPolicy = (chosen) => {
  policy = chosen
}
