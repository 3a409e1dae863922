// The runner (../runners.ts) of the overlay simulation (simulation.ts). It works in batches.
// Between batches it yields to the event loop and checks the abort signal.
import { setImmediate } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import { Halley } from '../protocols/halley.ts'
import { Kademlia } from '../protocols/kademlia.ts'
import { findProtocol, HANG_MS, idleRules } from '../protocols/load.ts'
import type { Runner } from '../rows.ts'
import { Simulation } from './simulation.ts'

const BATCH_MS = 100
/**
 * The number of events between two reads of the real clock. It is small, because a user's protocol
 * may be slow.
 */
const EVENTS = 10

export const runOverlay: Runner = async (settings, seed, recorder, signal) => {
  const { protocol, guard } = findProtocol(settings.overlay.protocol, settings.parameters)
  const simulated = settings.overlay.halley && protocol === Kademlia ? Halley : protocol
  const simulation = new Simulation(simulated, settings, seed, recorder)
  let done = 0
  const batch = (): void => {
    for (const end = steadyMs() + BATCH_MS; done < 1 && steadyMs() < end;)
      done = simulation.advance(EVENTS)
  }
  while (done < 1) {
    signal.throwIfAborted()
    // The guard ends a protocol that hangs. One event can make most nodes fail, so a large network
    // is allowed a millisecond for each node.
    guard(batch, () => simulation.world.now, Math.max(HANG_MS, settings.nodes))
    recorder.progress(done)
    await setImmediate()
  }
  const idle = idleRules(protocol, simulation.routing.modes)
  if (idle !== undefined) recorder.warn?.(idle)
}
