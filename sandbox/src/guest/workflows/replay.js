// Brings a workflow's function up to date with its journal: replays the entries that this heap has
// not seen, and then delivers the new ones.
//
//   entries:   first ········· position ········· done ········· entries
//                    in the heap         replayed        new
//
// The heap is a cache. Without it, `position` begins at `first`, and each replayed entry must make
// the function begin the steps that it began before. A long replay takes several events. Nothing is
// sent until `position` has reached the end.
//
//   entry    one input in the run's journal: the start, the outcome of a step, a signal, a
//            cancellation, or the passing of time
//   effects  the steps that the function began and ended when it saw an entry. They are stored
//            beside it
//   heap     the interpreter's memory, with the suspended function. The node keeps it between
//            events as long as `comet.cached` has the key 'run'
//   real     the `comet` of the run's own instance (values.js)
//   run      the instance's stored state. `first` is its latest start, and `retry` the steps that
//            an operator wants sent again
/** @import { Effects, Entry, OutcomeOfStep, Run, Step } from './formats.js' */
import { host, quietly, rules } from '../host.js'
import { stepsToRetry } from './dispatch.js'
import { execution, hasThrown } from './execution.js'
import { applyEntry } from './inputs.js'
import { readEffects, readEntry, writeEffects } from './journal.js'
import { currentProgress, settleResult } from './reports.js'
import { pending } from './steps.js'
import { coded, errorOf, real, refuse, withStack } from './values.js'

/**
 * @typedef {Entry & Partial<Effects> & { isNew?: true }} ExportedEntry as the method `journal`
 *   returns it. `isNew` says that the function has not got past it
 */

const JOURNAL = { entries: 50_000, bytes: 64 * 2 ** 20 }

/**
 * An event stops replaying after this much, or when the host says so (REPLAY in ../../limits.ts). A
 * new entry counts as ten, because it writes rows.
 */
const SLICE = { entries: 4_000, bytes: 2 ** 20 }

/** @type {(what: string) => never} */
const differs = (what) => {
  const message = `the code does not repeat its journal: ${what}. Nothing was sent`
  throw Object.assign(coded('REPLAY_DIFFERS', message), { stack: '' })
}

/** @param {Step} step */
const labelOf = (step) => `${step.kind} ${step.name}`.trim()

/**
 * Says what the function has done in place of a recorded step.
 * @param {Step} before
 * @param {Step | undefined} step
 */
const insteadOf = (before, step) => {
  if (step)
    return `is now ${labelOf(step)}${labelOf(step) === labelOf(before) ? ' with other content' : ''}`
  const { end } = execution
  return end && 'thrown' in end
    ? `is missing, because the code threw ${errorOf(end.thrown).message}`
    : 'is missing'
}

/**
 * Whether a replayed step matches the recorded one. Content that includes an error's stack is not
 * compared, because a correction of the code changes the stack's line numbers.
 * @param {Step} before
 * @param {Step | undefined} step
 */
const isSameStep = (before, step) =>
  step !== undefined &&
  (step.digest === before.digest ||
    (withStack.has(step.digest) && labelOf(step) === labelOf(before)))

/**
 * Throws REPLAY_DIFFERS unless the function has repeated what was recorded for an entry.
 * @param {Omit<Effects, 'ended'>} recorded
 * @param {Effects} repeated
 * @param {boolean} isComplete false if the run failed at this entry, so that fixed code may do more
 */
const compare = (recorded, { began, isEnd }, isComplete) => {
  for (let at = 0; at < recorded.began.length; at++) {
    const before = recorded.began[at]
    if (!isSameStep(before, began[at]))
      differs(`step ${before.step} was ${labelOf(before)}, and ${insteadOf(before, began[at])}`)
  }
  if (!isComplete) return
  const added = began[recorded.began.length]
  if (added) differs(`step ${added.step}, ${labelOf(added)}, is new`)
  if (isEnd !== recorded.isEnd)
    differs(isEnd ? 'the function ends earlier' : 'the function had ended')
}

/**
 * Updates the records of the steps that an operator retries, because the fixed code may give them
 * other content.
 * @param {number} index
 * @param {Effects} recorded
 * @param {Effects} repeated
 * @param {number[]} retried
 */
const amend = (index, recorded, { began }, retried) => {
  if (!recorded.began.some(({ step }) => retried.includes(step))) return
  recorded.began = recorded.began.map((before, at) =>
    retried.includes(before.step) && began[at]?.kind === before.kind ? began[at] : before
  )
  writeEffects(index, recorded)
}

/**
 * Throws REPLAY_DIFFERS if the step whose outcome an operator has discarded must not be sent again.
 * @param {Run} run
 * @param {OutcomeOfStep} outcome that is discarded
 */
const checkRetry = (run, { step: id, error }) => {
  const step = pending.get(id)
  if (step?.hasOutcome)
    differs(`step ${id} cannot be retried, because the code has read a part of its response`)
  if (!step || !run.cancellation || !stepsToRetry(run).includes(id)) return
  if (!error && step.kind !== 'fetch')
    differs(`step ${id} cannot be retried, because it has succeeded`)
  // Under revision 1, a cancellation ends every other step by itself.
  if (rules > 1 && !step.isCleanup)
    differs(
      `step ${id} cannot be retried, because the run is cancelled, and that step is not cleanup`
    )
}

/**
 * Delivers an entry to the function. With `wasLogged`, its log lines are discarded. They are still
 * formatted, because that may run the author's code, or throw.
 * @param {Entry} entry
 * @param {boolean} wasLogged
 */
const showEntry = (entry, wasLogged) => {
  const done = wasLogged ? quietly(() => applyEntry(entry, true)) : applyEntry(entry, false)
  if (done?.isEnd) settleResult()
  return done
}

/**
 * Shows the function the entries that it has not seen. Returns false if some are left for another
 * event.
 * @param {Run} run
 * @param {Entry} [fresh] the entry that this event has appended
 */
export const catchUp = (run, fresh) => {
  // The cursor lives and dies with the heap, so a fresh heap begins at the latest start.
  const cursor = real.cached('run', () => ({ position: run.first }))
  let entries = 0
  let bytes = 0
  execution.stepsLeft = Number.POSITIVE_INFINITY
  // A replayed entry has to repeat its recorded effects exactly. A new entry may have recorded
  // effects too, if the run has failed there and was resumed: it has to repeat those, and may do
  // more. `run.done` does not pass an entry at which the function throws. For SLICE, each step that
  // an entry begins counts as 256 bytes.
  while (cursor.position < run.entries && !hasThrown()) {
    if (entries > SLICE.entries || bytes > SLICE.bytes || execution.stepsLeft <= 0) return false
    const isReplay = cursor.position < run.done
    // `begin` asks the host for an allowance, and is false if the event should stop. Replayed
    // entries share a larger one. A new entry gets exactly the limits.
    if (isReplay && entries === 0) host('begin', true)
    if (!isReplay && entries > 0 && !host('begin', false)) return false
    const index = cursor.position
    if (!isReplay && (index - run.first >= JOURNAL.entries || run.bytes > JOURNAL.bytes))
      refuse(
        'JOURNAL_FULL',
        `a journal may have ${JOURNAL.entries} entries, with ${JOURNAL.bytes} bytes; let a long loop call comet.restart()`
      )
    const entry = index === fresh?.index ? fresh : readEntry(index)
    const recorded = entry === fresh ? undefined : readEffects(index)
    if (entry.type === 'outcome' && entry.isRetried) checkRetry(run, entry)
    const done = showEntry(entry, isReplay || run.stopped !== undefined)
    // The host has paused a long computation. The next event continues it, with the same entry.
    if (done === undefined) return false
    cursor.position++
    if (recorded && run.retry !== undefined) amend(index, recorded, done, stepsToRetry(run))
    if (recorded) compare(recorded, done, isReplay)
    entries += isReplay ? 1 : 10
    bytes += entry.bytes + 256 * done.began.length
    if (isReplay) continue
    if (done.began.length + done.ended.length > 0 || done.isEnd || recorded?.isEnd)
      writeEffects(index, done)
    run.steps = execution.lastStep
    if (!hasThrown()) run.done = index + 1
  }
  return true
}

/**
 * Replays one entry of an exported journal, instead of one from the rows. The result is written
 * into `report`, which is the instance's state (packages/measuring/testing/src/trial/replay.ts).
 * @param {object} report
 * @param {ExportedEntry} exported
 */
export const replayExported = (report, { began = [], isEnd, isNew, ...entry }) => {
  real.cached('run', () => ({}))
  if (hasThrown()) return
  host('begin', !isNew)
  const done = showEntry(entry, false)
  Object.assign(report, { isPaused: done === undefined })
  if (done === undefined) return
  compare({ began, isEnd }, done, !isNew)
  const { lastStep, end, cancellation } = execution
  Object.assign(report, {
    steps: lastStep,
    progress: currentProgress(),
    began: done.began.slice(began.length)
  })
  if (hasThrown()) throw end?.thrown
  const state = cancellation && !end?.isComplete ? 'cancelled' : 'completed'
  if (end) Object.assign(report, { state, result: end.result })
}
