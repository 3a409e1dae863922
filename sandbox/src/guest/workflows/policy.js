// The interface to what differs between the revisions of the workflow rules: races, cancellation, and when a run ends. main.js chooses one policy:
//
//   first-rules.js     rules = '0.3'
//   marked/rules.js    rules = '0.4'
//   declared-rules.js  rules = '0.5'
/** @import { End } from './execution.js' */
/** @import { Cancel, Outcome } from './formats.js' */
/** @import { Turns } from './inputs.js' */
/** @import { PendingStep } from './steps.js' */
/** @import { Timeout } from './timers.js' */

/** @typedef {{ isCleanup: boolean, isOver: boolean }} Context of the code that asks for a step. Code that `isOver` follows `comet.restart()` */

/** @typedef {{ run(task: () => unknown, timer: Timeout): unknown, isCleanup?: boolean, isHurried?: boolean }} TimerContext a hurried timer has no delay */

/**
 * Begins a sleep or a `receive`, whose promise is of this type.
 * @typedef {(Type: new (executor: ConstructorParameters<PromiseConstructor>[0]) => Promise<unknown>) => [Promise<unknown>, PendingStep | undefined]} BeginWait
 */

/**
 * @typedef {object} Policy
 * @property {() => Context} context of the code that is running
 * @property {() => Context} [requestContext] the same for a step that begins later, if the context may change meanwhile
 * @property {() => TimerContext} timerContext for the callback of a timer that this code sets
 * @property {(task: () => unknown) => unknown} apart runs a task that is no part of the code that is running
 * @property {(step: PendingStep, context: never) => boolean} admit false if the step is held back. Throws if it is refused
 * @property {() => void} [admitRestart] throws if it is refused
 * @property {(begin: BeginWait) => Promise<unknown>} wait
 * @property {(step: PendingStep, outcome: Outcome) => void} [noteOutcome]
 * @property {(messages: string[]) => void} [noteRejections] those that nothing has handled, after each entry
 * @property {(end: End, called?: Promise<unknown>) => void} end the function has ended or restarted, or a callback has thrown
 * @property {(entry: Cancel) => Turns | void} cancel
 * @property {() => (() => void) | void} [afterTurn] may return the task of a further turn
 * @property {() => Turns} [afterInput] of a cancelled run, before signals are delivered
 * @property {() => Turns | void} [whenStuck]
 * @property {(key: string, task: () => Promise<unknown>) => Promise<unknown>} [uninterrupted] see `series` in steps.js
 */

/** @type {Policy} */
export let policy

/** @param {Policy} chosen */
export const setPolicy = (chosen) => {
  policy = chosen
}
