// The workflow engine (docs/internals/ordered.md). It makes an ordered object of a workflow's
// function, and each run is one such object. A workflow's bundle calls `define`, and exports the
// handlers that it returns (packages/ordered/aso/src/workflows/compile.ts).
//
//   the instance    main.js → methods.js → run.js, resume.js → replay.js, dispatch.js, journal.js
//                   What is stored: formats.d.ts
//   the function    inputs.js → steps.js, timers.js, waits.js ← calls.js, comet.js
//                   What is in the heap: execution.js
//   cancellation    declared-rules.js and cleanups.js, or ../old-data
//                   What they share: policy.js
//
// An entry is one input in the run's journal. The heap is the interpreter's memory, with the
// suspended function; the node caches it between events. `rules` is the run's revision of the
// rules, from 1. It chooses the policy: the code for races and cancellation.
// biome-ignore-all assist/source/organizeImports: some modules patch `Promise` for later ones
/** @import { Entry, NoRun, Outcome, Run, Start } from './formats.js' */
/** @import { ExportedEntry } from './replay.js' */
import { events, log, rules } from '../host.js'
import { CALL, prepareRequest } from './calls.js'
import { workflowComet } from './comet.js'
import { declaredPolicy, noteFailure } from './declared-rules.js'
import { setWorkflow, workflow } from './definition.js'
import { notify } from './dispatch.js'
import { execution } from './execution.js'
import { firstPolicy } from '../old-data/first-rules.js'
import { readEntry } from './journal.js'
import { marks } from '../old-data/marked/promises.js'
import { markedPolicy } from '../old-data/marked/rules.js'
import { callMethod } from './methods.js'
import { policy, setPolicy } from './policy.js'
import { replayExported } from './replay.js'
import { hasEnded, takeInput, wakeUp } from './run.js'
import { clearTimeout, setInterval, setTimeout } from './timers.js'
import { errorOf, refuse } from './values.js'

/**
 * @typedef {object} Answer to a message or a request of the run
 * @property {'message' | 'request'} kind
 * @property {number} [context] the number of the step
 * @property {string} [method] of a message
 * @property {unknown} [value] what that method has returned, or where it has failed
 * @property {true} [isInDoubt] of a request (formats.d.ts)
 * @property {boolean} [resent] whether an operator has sent it again, after the run had its outcome
 */

setPolicy([firstPolicy, markedPolicy, declaredPolicy][rules - 1] ?? declaredPolicy)

events.report = (thrown) => {
  log(`a listener has thrown "${errorOf(thrown).message}"`)
  // After a cancellation, the listener may have been meant to clean up.
  noteFailure(thrown)
}

const LISTED_FIELDS = ['version', 'endedAt', 'error.code', 'cleanupError.code']

/**
 * The indexes from which runs are listed (packages/ordered/classes/src/workflows/listing.ts). They
 * include no field that changes with each step.
 */
const INDEXES = {
  runs: { key: ['state', 'startedAt'], with: LISTED_FIELDS },
  failedCleanups: { where: 'cleanupError.code', key: ['state', 'startedAt'], with: LISTED_FIELDS }
}

/** What a get without a method returns. */
const description = () => ({
  name: workflow.name,
  ordered: true,
  isWorkflow: true,
  ...(workflow.rules && { rules: workflow.rules }),
  methods: [
    { name: 'start', parameters: workflow.signature[0] },
    { name: 'signal', parameters: ['name: string', 'value?: unknown'] },
    { name: 'status', parameters: [] },
    { name: 'cancel', parameters: ['reason?: string', 'options?: { force?: boolean }'] }
  ],
  indexes: INDEXES
})

/**
 * Whether the function that began the step has ended or restarted. The latest start entry has the
 * number of the last step before it.
 * @param {Run} run
 * @param {number} step
 */
const isOrphan = (run, step) =>
  run.state !== undefined &&
  (hasEnded(run) ||
    execution.end !== undefined ||
    step <= /** @type {Entry<Start>} */ (readEntry(run.first)).lastStep)

const handlers = {
  /** Marks the code as a workflow's, among the handlers that are stored with each run. */
  onWorkflow() {},
  onPut() {},
  onUpdate: () => null,
  /**
   * An upgrade keeps the state. The node also sends this event as a dry run of a class's
   * constructor. That event has a payload, and is answered with nothing.
   * @param {Run} previous
   * @param {Caller} [caller]
   */
  onUpgrade: (previous, caller) => (caller?.payload === undefined ? previous : undefined),
  /**
   * @this {Run | NoRun}
   * @param {Caller} caller
   */
  onGet(caller) {
    const { payload } = caller
    if (!Array.isArray(payload))
      refuse('METHOD_UNKNOWN', 'the state of a run is not public; call its method status')
    return payload.length > 0
      ? callMethod(this, caller, payload[0], payload.slice(1))
      : description()
  },
  /**
   * @this {Run | NoRun}
   * @param {Message} message
   */
  onMessage(message) {
    const { from, class: sender, method, args } = message
    if (sender === undefined)
      refuse('SENDER_REFUSED', 'a run takes messages only from instances and other runs')
    return callMethod(this, { object: from }, method, args)
  },
  /**
   * @this {Run}
   * @param {(Answer & HttpResponsePart) | { kind: 'replay', entry: ExportedEntry }} answer
   */
  onAnswer(answer) {
    if (answer.kind === 'replay') return replayExported(this, answer.entry)
    const {
      kind,
      method,
      context: step,
      value,
      head,
      body,
      error,
      more,
      resent,
      isInDoubt
    } = answer
    if (step === undefined || resent) return
    if (error && isOrphan(this, step))
      log(`step ${step} has failed after the function's end, with ${error.code}: ${error.message}`)
    if (kind !== 'message')
      return takeInput(this, {
        type: 'outcome',
        step,
        value: head ?? value,
        body,
        error,
        more,
        isInDoubt
      })
    if (error) return takeInput(this, { type: 'outcome', step, error, thrownAt: value })
    // `subscribe` returns the outcome of a run that has ended. Otherwise it returns nothing, and
    // the outcome comes later, as the message `ended`.
    if (method !== `${CALL}subscribe`)
      takeInput(this, { type: 'outcome', step, value: value ?? null })
    else if (value) takeInput(this, { type: 'outcome', step, .../** @type {Outcome} */ (value) })
  },
  /** @this {Run} */
  onTimer() {
    wakeUp(this)
  },
  /** @this {Run} */
  onDelete() {
    const error = { code: 'RUN_UNKNOWN', message: 'the run was deleted' }
    // No further event follows, so this one uses all its 64 actions to tell subscribers.
    notify(hasEnded(this) ? this : { subscribers: this.subscribers, error }, 64)
    return true
  }
}

/** @param {Parameters<typeof setWorkflow>} definition */
const define = (...definition) => {
  setWorkflow(...definition)
  return handlers
}

// The globals that a workflow gets. The sandbox's `fetch` and the workflow's bundle find the engine
// under the two symbols.
export default {
  setTimeout,
  setInterval,
  clearTimeout,
  clearInterval: clearTimeout,
  [Symbol.for('halley.fetch')]: prepareRequest,
  [Symbol.for('halley.run')]: {
    comet: workflowComet,
    define,
    marks,
    uninterrupted: policy.uninterrupted
  }
}
