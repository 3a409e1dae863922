// Decides whether a BitTorrent peer may announce a private IP address, such as 10.0.0.5. Peers on
// the internet cannot reach such an address, so it depends on where the gateway listens:
//
//   at a private address     all private peers are accepted
//   at a wildcard address    those in a network of this machine
//   at a public address      none
import { BlockList } from 'node:net'
import { type Endpoint, isLocal } from '@halley/mainline'
import { typeOf } from '@halley/network/ip'
import { machineAddresses } from 'halley/internal'

/**
 * The networks of the machine may change. If a peer is in none of them, they are read again, but
 * not more often than this.
 */
const READ_MS = 10_000

/**
 * @param places addresses on which the gateway listens
 * @param now milliseconds of the monotonic clock
 * @returns whether a peer at a private address is accepted
 */
export function privatePeers(
  places: readonly Endpoint[],
  now: () => number
): (ip: string) => boolean {
  if (places.some(({ ip }) => isLocal(ip))) return () => true
  if (!places.some(({ ip }) => ip === '0.0.0.0' || ip === '::')) return () => false
  let networks = ownNetworks()
  let readAt = now()
  return (ip) => {
    const isNear = () => networks.check(ip, typeOf(ip))
    if (isNear() || now() - readAt < READ_MS) return isNear()
    networks = ownNetworks()
    readAt = now()
    return isNear()
  }
}

function ownNetworks(): BlockList {
  const networks = new BlockList()
  for (const { address, cidr } of machineAddresses())
    if (cidr !== null && isLocal(address))
      networks.addSubnet(address, Number(cidr.split('/')[1]), typeOf(address))
  return networks
}
