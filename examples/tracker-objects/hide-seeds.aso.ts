// Hides seeds from seeds, which have nothing to give each other.
import type { TrackerObject } from 'halley-dht/object'

export default {
  perClient: true,
  onGet({ payload: { client, peers } }) {
    return client.seed ? peers.filter((peer) => !peer.seed) : peers
  }
} satisfies TrackerObject
