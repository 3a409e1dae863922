// Chooses the runner, the function that executes one run of an experiment (`Runner` in rows.ts):
//
//   overlay/run.ts   a fast model of routing alone (`depth: overlay`)
//   nodes/run.ts     whole simulated nodes, with the production code (`depth: nodes`)
//   local/run.ts     real nodes on this machine (`--on local`)
//
// The files in results/ call this. Each runner is loaded only when it is needed.
import type { Place } from './experiment/limits.ts'
import type { Settings } from './experiment/settings.ts'
import type { Runner } from './rows.ts'

export async function runnerFor({ depth }: Settings, on: Place): Promise<Runner> {
  if (on === 'local') return (await import('./local/run.ts')).runLocally
  return depth === 'nodes'
    ? (await import('./nodes/run.ts')).runNodes
    : (await import('./overlay/run.ts')).runOverlay
}
