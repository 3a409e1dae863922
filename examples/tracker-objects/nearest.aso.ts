// Comet's proximity tracker: offers the 20 nearest peers of its sample. Unmodified clients have no
// network coordinates, so the gateway serves as a landmark. Neighbours are equally far from it, and
// two hosts are at least as far apart as their round trips to it differ.
import type { TrackerPeer, TrackerPolicy } from 'halley-dht/object'

const UNKNOWN_MS = 1_000

export default {
  perClient: { sample: 200 },
  probe: true,
  onGet({ payload: { client, peers } }) {
    const own = client.rttMs
    if (own === undefined) return peers
    const distance = ({ rttMs = UNKNOWN_MS }: TrackerPeer) => Math.abs(rttMs - own)
    const reachable = peers.filter(({ ip }) => ip.includes(':') === client.ip.includes(':'))
    const nearest = reachable.sort((a, b) => distance(a) - distance(b)).slice(0, 20)
    // Two random peers keep the swarm connected.
    return [...nearest, ...peers.slice(0, 2)]
  }
} satisfies TrackerPolicy
