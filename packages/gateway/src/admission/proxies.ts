// The proxies in front of the gateway, such as nginx. The operator names them, because anybody can send `X-Forwarded-For`.
import { BlockList, isIP, isIPv6 } from 'node:net'

/** Whether an address is that of a named proxy. */
export type IsProxy = (address: string | undefined) => boolean

/** @param named addresses, and ranges such as 10.0.0.0/8 */
export function namedProxies(named: readonly string[]): IsProxy {
  if (named.length === 0) return () => false
  const list = new BlockList()
  const familyOf = (address: string) => (isIPv6(address) ? 'ipv6' : 'ipv4')
  for (const text of named) {
    const [address = '', bits] = text.split('/')
    list.addSubnet(address, Number(bits ?? (isIPv6(address) ? 128 : 32)), familyOf(address))
  }
  return (address = '') => isIP(address) !== 0 && list.check(address, familyOf(address))
}
