// Connects the swarms (swarms.ts) to a real node: its libp2p, its LAN discovery, Mainline, and the
// machine's clock. The test network supplies its own parts instead.
import { steadyMs } from '@halley/clock'
import { HalleyError } from '@halley/local-client'
import type { Lan, Network, NodeLibp2p } from '@halley/network'
import { libp2pChannels } from '@halley/network/channels'
import type { CreateNodeOptions } from '@halley/node'
import { type SwarmParts, Swarms } from './swarms.ts'

export async function realSwarms(
  topics: SwarmParts['topics'],
  network: Network & { readonly libp2p: NodeLibp2p; readonly lan: Lan },
  { mdns, mainline, visitor, bootstrap = [] }: CreateNodeOptions,
  warn: SwarmParts['warn']
): Promise<Swarms> {
  const isHome = (peer: string): boolean =>
    network.peers().some(({ id, visitor }) => id === peer && !visitor)
  const hasNetwork = (): boolean =>
    bootstrap.length > 0 || network.peers().some(({ visitor }) => !visitor)
  const meet =
    mainline &&
    (await import('@halley/mainline/meetings')).meetings(
      network.libp2p,
      mainline === true ? undefined : mainline.bootstrap
    )
  // A visitor that finds its peers only by mDNS or Mainline may know no node that stores topics.
  // Its requests then fail at once. Otherwise each would wait for its timeout, and hold up a stop.
  const isAlone = (): boolean => Boolean(visitor && (mdns || mainline)) && !hasNetwork()
  const alone = (): Promise<never> =>
    Promise.reject(new HalleyError('NO_REPLICA', 'this node has no network'))
  let hasAnnounced = false
  return new Swarms({
    self: network.self,
    topics: {
      announce(...request) {
        if (isAlone()) return alone()
        hasAnnounced = true
        return topics.announce(...request)
      },
      find: (...request) => (isAlone() ? alone() : topics.find(...request)),
      withdraw: async (topic) => (hasAnnounced ? topics.withdraw(topic) : undefined)
    },
    ...(mdns && { lan: network.lan, hasNetwork }),
    ...(meet && { meet, hasNetwork }),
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
