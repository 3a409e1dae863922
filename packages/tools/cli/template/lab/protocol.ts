// Kademlia with one rule changed: a full bucket gives up its slowest contact for a node that is
// clearly faster.
import { Kademlia, parameters } from 'halley-dht/lab'

const { gain } = parameters({ gain: 0.2 })

export default class Nearby extends Kademlia {
  static override nodeMetrics = { swaps: (node: Nearby) => node.swaps }

  swaps = 0

  override evict(newcomer: number) {
    const slowest = this.bucket(newcomer).reduce((a, b) =>
      this.roundTrip(a) > this.roundTrip(b) ? a : b
    )
    if (this.roundTrip(newcomer) >= (1 - gain) * this.roundTrip(slowest)) return undefined
    this.swaps++
    return slowest
  }
}
