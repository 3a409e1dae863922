// Replaces connections that go through a relay node (relay.ts) with direct ones. A node dials its
// peer directly if the peer is publicly reachable or in the same local network. Otherwise the two
// nodes try hole punching (punch.ts).
import { setTimeout as pause } from 'node:timers/promises'
import type { Connection, Stream } from '@libp2p/interface'
import { isPrivate } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import { hangUp } from '../faults.ts'
import { isOpenAndDirect } from '../libp2p/dial.ts'
import type { Host } from '../libp2p/host.ts'
import { isLive } from '../libp2p/stalls.ts'
import type { Lanes } from '../links/lanes.ts'
import { HALLEY_PROTOCOL, isOwnProtocol, LARGE_PROTOCOL } from '../protocol.ts'
import { ipOf, isPublic, OwnNetworks } from './own-networks.ts'
import type { Punch } from './punch.ts'
import type { IdentifyInfo } from './reachability.ts'
import { directly, isRelayed } from './relayed-transport.ts'

/** How often a replaced connection is checked. It is closed once no stream there carries data. */
const CLOSE_MS = 2_000
const DIAL_MS = 5_000
/**
 * How long a punch waits for the dial of private addresses. They answer at once or never, because
 * many LANs have the same ones.
 */
const LAN_MS = 100
/** A direct connection is tried this often, because a router may lose the first packets. */
const TRIES = 3
const RETRY_MS = 60_000

/** Returns the function to call when a peer of the same cluster is connected. */
export function directUpgrader(host: Host, links: Lanes, punch: Punch) {
  // Only the node with the smaller id moves the traffic, so that the two do not race.
  const isLeader = ({ remotePeer }: Connection): boolean =>
    host.peerId.toString() < remotePeer.toString()
  const hasDirect = ({ remotePeer }: Connection): boolean =>
    host.getConnections(remotePeer).some(isOpenAndDirect)

  /**
   * Tries to get a direct connection beside a relayed one: by a dial, and then by hole punching.
   */
  async function tryDirect(relayed: Connection, { listenAddrs }: IdentifyInfo): Promise<void> {
    const addresses = addressesToTry(listenAddrs, new OwnNetworks())
    for (let tries = 0; tries < TRIES; tries++) {
      const waitMs = addresses.every(isPrivate) ? LAN_MS : DIAL_MS
      if (await Promise.race([dial(host, addresses), pause(waitMs, false, { ref: false })])) return
      // The dialler begins the punch, because it is the first to finish the cluster handshake.
      if (relayed.direction === 'outbound' && (await punch.through(relayed))) return
      await pause(RETRY_MS, undefined, { ref: false })
      if (relayed.status !== 'open' || hasDirect(relayed)) return
    }
  }

  /**
   * Moves Halley's frames to the direct connection, and closes the relayed one when it carries no
   * data.
   */
  function replace(relayed: Connection): void {
    if (relayed.status !== 'open' || !hasDirect(relayed)) return
    links.leave(relayed)
    setTimeout(() => {
      if (relayed.streams.some(carriesData)) replace(relayed)
      else relayed.close().catch((error: Error) => hangUp(relayed, error.message))
    }, CLOSE_MS).unref()
  }

  return (connection: Connection, identified: IdentifyInfo): void => {
    const open = host.getConnections(connection.remotePeer).filter(isLive)
    const relayed = open.filter(({ direct }) => !direct)
    if (relayed.length === 0) return
    // With only relayed connections, try for a direct one. Once that is admitted, this function
    // runs again, and replaces the relayed ones.
    if (relayed.length === open.length) void tryDirect(connection, identified)
    else if (isLeader(connection)) for (const one of relayed) replace(one)
  }
}

async function dial(host: Host, addresses: Multiaddr[]): Promise<boolean> {
  if (addresses.length === 0) return false
  try {
    const connection = await host.dial(addresses, directly(AbortSignal.timeout(DIAL_MS)))
    return connection.direct
  } catch {
    // The relayed connection stays in use.
    return false
  }
}

/** A program's stream cannot move to another connection, so it keeps the relayed one open. */
function carriesData({ protocol }: Stream): boolean {
  return protocol === HALLEY_PROTOCOL || protocol === LARGE_PROTOCOL || !isOwnProtocol(protocol)
}

/**
 * The addresses at which a relayed peer might be dialled directly. A peer that has relay addresses
 * is unreachable, except from its own local network and at the public addresses that it has proved.
 */
export function addressesToTry(addresses: readonly Multiaddr[], own: OwnNetworks): Multiaddr[] {
  const direct = addresses.filter((address) => !isRelayed(address))
  if (direct.length === addresses.length) return direct
  return direct.filter((address) => {
    const ip = ipOf(address)
    return ip !== undefined && (own.isNear(ip) || isPublic(address)) && !own.isOwn(ip)
  })
}
