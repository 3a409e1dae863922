// Hides seeds from seeds, which have nothing to give each other.
import type { TrackerPolicy } from 'halley-dht/object'

export default {
  perClient: { sample: 30 },
  onGet({ payload: { client, peers } }) {
    return client.seed ? peers.filter((peer) => !peer.seed) : peers
  }
} satisfies TrackerPolicy
