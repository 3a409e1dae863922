// Handles the rejection of a promise that the author has discarded with `void`
// (../classes/voided.ts).
import { logWarning } from './state.js'

/** @param {Partial<Error> | undefined} error */
export function warnOfVoided(error) {
  logWarning(`a promise after void was rejected with "${error?.message ?? error}"; catch its error`)
}
