// Runs the overlay simulation in batches. Between batches it yields to the event loop and checks the abort signal.
import { setImmediate } from 'node:timers/promises'
import type { Runner } from '../rows.ts'
import { Simulation } from './simulation.ts'

/** Events per batch: about a tenth of a second. */
const EVENTS = 100_000

export const runOverlay: Runner = async (settings, seed, recorder, signal) => {
  const simulation = new Simulation(settings, seed, recorder)
  for (let done = 0; done < 1; ) {
    signal.throwIfAborted()
    done = simulation.advance(EVENTS)
    recorder.progress(done)
    await setImmediate()
  }
}
