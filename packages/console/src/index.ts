// @halley/console: the web console at /console. It exports the code that runs one event of an object, which `halley try` uses too.
export type { AnsweredCall } from './trial/network.ts'
export {
  EVENTS,
  runEvent,
  type Share,
  sharesOf,
  type Trial,
  trialJson,
  warningsAbout
} from './trial/run-event.ts'
export type { Warning } from './trial/warnings.ts'
