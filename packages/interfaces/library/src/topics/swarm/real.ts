// The swarms of a real node: on libp2p, and with the machine's clock.
import { steadyMs } from '@halley/clock'
import type { Lan, Network, NodeLibp2p } from '@halley/network'
import { libp2pChannels } from '@halley/network/channels'
import { type SwarmParts, Swarms } from './swarms.ts'

export function realSwarms(
  topics: SwarmParts['topics'],
  network: Network & { readonly libp2p: NodeLibp2p; readonly lan: Lan },
  { mdns, bootstrap = [] }: { readonly mdns?: boolean; readonly bootstrap?: readonly string[] },
  warn: SwarmParts['warn']
): Swarms {
  const isHome = (peer: string): boolean => network.peers().some(({ id, visitor }) => id === peer && !visitor)
  const hasNetwork = (): boolean => bootstrap.length > 0 || network.peers().some(({ visitor }) => !visitor)
  return new Swarms({
    self: network.self,
    topics,
    ...(mdns && { lan: network.lan, hasNetwork }),
    channels: libp2pChannels(network.libp2p, isHome),
    now: steadyMs,
    after(ms, then) {
      const timer = setTimeout(then, Math.ceil(ms))
      return () => clearTimeout(timer)
    },
    random: Math.random,
    warn
  })
}
