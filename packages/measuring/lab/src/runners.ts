// Chooses the runner: a model of the overlay, whole simulated nodes, or real ones. Each runner is
// loaded when it is needed.
import type { Place } from './experiment/limits.ts'
import type { Settings } from './experiment/settings.ts'
import type { Runner } from './rows.ts'

export async function runnerFor({ depth }: Settings, on: Place): Promise<Runner> {
  if (on === 'local') return (await import('./local/run.ts')).runLocally
  return depth === 'nodes'
    ? (await import('./nodes/run.ts')).runNodes
    : (await import('./overlay/run.ts')).runOverlay
}
