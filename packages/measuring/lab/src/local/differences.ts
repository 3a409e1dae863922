// Says why a run on real local nodes may differ from the simulation of the same file. Only the
// reasons that apply to its settings are given.
import { BUCKET_SIZE } from '@halley/membership'
import { showDuration } from '@halley/model'
import type { Settings } from '../experiment/settings.ts'

/**
 * Once an open network is this old, newcomers are on probation (docs/internals/open-network.md).
 */
const ESTABLISHED_MS = 120_000

function isOpenNetwork({ depth, overlay }: Settings): boolean {
  return depth === 'nodes' && overlay.protocol !== 'ring'
}

/** @param ms how long the first nodes took to join */
export function slowStartWarning(settings: Settings, ms: number): string | undefined {
  if (!isOpenNetwork(settings) || ms < ESTABLISHED_MS) return undefined
  return `The first nodes took ${showDuration(ms)} to join, so the last of them may store nothing during their probation. Use a warm-up of 20 min, or fewer nodes.`
}

export function differencesFromSimulation(settings: Settings): string[] {
  const { depth, nodes, overlay, nat, loss, phases } = settings
  const isOpen = isOpenNetwork(settings)
  const hasChurn = phases.some(
    ({ churn }) =>
      churn.sessions.distribution !== 'none' ||
      churn.rate !== undefined ||
      churn.trace !== undefined
  )
  return [
    isOpen && 'Real nodes form an open network, as simulated ones do.',
    depth === 'nodes' && 'The bytes of real nodes include handshakes, encryption and the overlay.',
    depth === 'overlay' &&
      overlay.protocol !== 'kad-dht' &&
      'Real nodes run kad-dht, but the simulation runs the Kademlia of the paper, unless you write overlay.protocol: kad-dht.',
    overlay.handshake === 0 &&
      nodes > (depth === 'nodes' ? BUCKET_SIZE : overlay.k) &&
      'Real nodes take several round trips to connect, but simulated ones none, unless you write overlay.handshake.',
    depth === 'nodes' &&
      nat.share > 0 &&
      'Real nodes behind NAT always use relays, but most simulated ones connect directly.',
    isOpen && loss > 0 && 'Real lookups repeat a lost datagram sooner than simulated ones.',
    depth === 'nodes' &&
      hasChurn &&
      'A real node takes several round trips to join, but a simulated one no time.',
    isOpen &&
      hasChurn &&
      'Real newcomers skip their probation in the first two minutes of the network, which a simulation spends before the run.'
  ].filter((text) => text !== false)
}
