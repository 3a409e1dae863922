// The facts about time that an event needs, for tests in which no timer plays a part.
import { OBJECTS_DEFAULTS } from '../../src/options.ts'

/** No tick was done, and timers that are set begin at 100. */
export const timeless = {
  ticks: new Map<string, number>(),
  key: 'k',
  options: OBJECTS_DEFAULTS
}
