// @halley/console: the pages at /console. Other packages use how it tries an event of an object.
export type { Answered } from './trial/network.ts'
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
