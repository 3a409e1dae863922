// Offers the peers of the client's own network, and only a few others. Clients ignore the order of
// an answer, so the rest is left out.
import type { TrackerPolicy } from 'halley-dht/object'

export default {
  perClient: { sample: 200 },
  onGet({ payload: { client, peers } }) {
    const prefix = client.ip.includes(':') ? 32 : 16
    const own = peers.filter((peer) => peer.sharedBits >= prefix)
    const others = peers.filter((peer) => peer.sharedBits < prefix)
    // Some outsiders keep the swarm connected, and fill the answer up to ten peers.
    const preferred = own.slice(0, Math.ceil(client.wanted * 0.9))
    return [...preferred, ...others.slice(0, Math.max(2, 10 - preferred.length))]
  }
} satisfies TrackerPolicy
