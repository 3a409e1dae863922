// The swarms that the Mainline node serves, under the network's policy. They are kept apart from those of the trackers unless the operator
// joins the two: the DHT answers anybody, and a tracker cannot tell which torrents are private (BEP 27).
import { refused } from './errors.ts'
import type { Rules } from './policy/rules.ts'
import type { Swarms } from './swarms.ts'
import { UNREGISTERED } from './tracker/core.ts'

export function dhtSwarms(rules: Rules, own: Swarms, trackers: Swarms): Swarms {
  const store = () => (rules.settings.joinDht ? trackers : own)
  return {
    async announce(infoHash, peer, what) {
      await rules.loading()
      if (!rules.admits(infoHash)) throw refused(UNREGISTERED)
      await store().announce(infoHash, peer, what)
    },

    peers(infoHash, requester, want) {
      const loading = rules.loading()
      if (loading !== undefined) return loading.then(() => this.peers(infoHash, requester, want))
      return rules.admits(infoHash) ? store().peers(infoHash, requester, want) : []
    },

    async allPeers(infoHash, family, max) {
      await rules.loading()
      return rules.admits(infoHash) ? store().allPeers(infoHash, family, max) : []
    },

    sample(max) {
      return store()
        .sample(max)
        .filter((infoHash) => rules.admits(infoHash))
    }
  }
}
