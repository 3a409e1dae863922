// Tells from a node's addresses which machine it runs on, so that one machine does not get all
// copies of an object.
//
// The addresses are those that the node announces, because all nodes have to come to the same
// result. The address that a connection comes from depends on the observer: it may be loopback, a
// router or a relay. Taking two machines for one costs only an additional copy.
import { isPrivateIp } from '@libp2p/utils'
import { sourceOf } from '../shares.ts'

/**
 * Addresses that tell nothing about the machine: loopback, link-local, in-memory and relayed ones.
 */
const CONFINED = /^\/(ip4\/127\.|ip6\/(::1\/|fe80:)|ip6zone\/|memory\/)|\/p2p-circuit/

/**
 * A name that is the same for the nodes of one machine: its public IPv4 addresses, else its private
 * ones, else its host names and IPv6 prefixes. Those come last because the machines of a subnet
 * share them. All nodes without an address of their own have the empty name.
 */
export function machineOf(addresses: readonly string[]): string {
  const own = addresses.filter((address) => !CONFINED.test(address))
  const ipv4 = own.filter((address) => address.startsWith('/ip4/'))
  const open = ipv4.filter((address) => isPrivateIp(address.split('/')[2] as string) === false)
  const telling = [open, ipv4].find(({ length }) => length > 0) ?? own
  return [...new Set(telling.map(sourceOf))].sort().join()
}
