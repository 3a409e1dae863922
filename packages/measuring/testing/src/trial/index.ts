// @halley/testing/trial: runs one event of an object without a node, and lints its code, for
// `halley try` and the console.

export type { Warning } from '@halley/aso/lint'
export type { AnsweredCall } from './network.ts'
export { type Replayed, replayJournal } from './replay.ts'
export {
  EVENTS,
  runEvent,
  type Share,
  sharesOf,
  TRIAL_SANDBOX,
  type Trial,
  timerWarnings,
  trialJson,
  trialLimits,
  warningsAbout
} from './run-event.ts'
