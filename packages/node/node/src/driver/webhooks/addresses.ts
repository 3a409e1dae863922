// Decides which addresses a webhook may connect to. The name of a destination is resolved once for
// each connection, and the connection goes to the addresses that were checked, so a second answer
// of the DNS cannot lead elsewhere.
import type { LookupAddress } from 'node:dns'
import { BlockList, type LookupFunction } from 'node:net'

export type Resolve = (host: string) => Promise<readonly LookupAddress[]>

/** Private, loopback, link-local, shared, documentation and multicast ranges. */
const RESERVED_V4 = [
  ...['0.0.0.0/8', '10.0.0.0/8', '100.64.0.0/10', '127.0.0.0/8', '169.254.0.0/16', '172.16.0.0/12'],
  ...['192.0.0.0/24', '192.0.2.0/24', '192.88.99.0/24', '192.168.0.0/16', '198.18.0.0/15'],
  ...['198.51.100.0/24', '203.0.113.0/24', '224.0.0.0/3']
]

/**
 * Within global unicast: protocol assignments with Teredo, 6to4, and documentation. The first two
 * can carry any IPv4 address.
 */
const RESERVED_V6 = ['2001::/23', '2001:db8::/32', '2002::/16', '3fff::/20']

const RESERVED = networks([...RESERVED_V4, ...RESERVED_V6])
const GLOBAL_V6 = networks(['2000::/3'])

function networks(blocks: readonly string[]): BlockList {
  const list = new BlockList()
  for (const block of blocks) {
    const [address = '', bits] = block.split('/')
    list.addSubnet(address, Number(bits), address.includes(':') ? 'ipv6' : 'ipv4')
  }
  return list
}

export function isPublic(address: string): boolean {
  if (!address.includes(':')) return !RESERVED.check(address, 'ipv4')
  return GLOBAL_V6.check(address, 'ipv6') && !RESERVED.check(address, 'ipv6')
}

/** The error of a name that has no allowed address. */
export class PrivateAddress extends Error {}

/** A `lookup` for connections, which Node.js skips if the operator wrote an IP address. */
export function checkedLookup(resolve: Resolve, allowsPrivate: boolean): LookupFunction {
  return (host, { all }, done) => {
    const allowed = resolve(host).then((found) => {
      const addresses = found.filter(({ address }) => allowsPrivate || isPublic(address))
      if (addresses.length === 0) throw new PrivateAddress()
      return addresses as [LookupAddress]
    })
    allowed.then(
      (addresses) =>
        all ? done(null, addresses) : done(null, addresses[0].address, addresses[0].family),
      (error) => done(error, '')
    )
  }
}
