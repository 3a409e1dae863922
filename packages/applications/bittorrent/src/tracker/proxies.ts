// Finds the address of a client of the HTTP tracker behind reverse proxies. A proxy appends the address of its client to `X-Forwarded-For`.
// Anybody else can write that header, too, so an entry is trusted only if it was written by a proxy that the operator has named. The header
// is read from the right:
//
//   X-Forwarded-For: 192.0.2.66, 203.0.113.9, 10.0.0.2     from 10.0.0.1, with 10.0.0.0/8 trusted  ─►  203.0.113.9
import type { IncomingMessage } from 'node:http'
import { BlockList, isIP } from 'node:net'
import { canonicalIp, typeOf } from '../addresses.ts'
import { invalidAddress, refused } from '../errors.ts'

export class Proxies {
  readonly #trusted = new BlockList()

  /** @param trusted addresses, and ranges such as 10.0.0.0/8 @throws BittorrentError ADDRESS_INVALID */
  constructor(trusted: readonly string[]) {
    for (const text of trusted) {
      const [, address = '', bits] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? []
      const family = isIP(address)
      const max = family === 4 ? 32 : 128
      const prefix = Number(bits ?? max)
      if (family === 0 || prefix > max)
        throw invalidAddress(text, `"${text}" is neither an address nor a range`)
      this.#trusted.addSubnet(address, prefix, typeOf(address))
    }
  }

  /** The address of the client that sent a request. @throws BittorrentError TRACKER_REFUSED */
  senderOf({ socket, headers }: IncomingMessage): string {
    const forwarded = String(headers['x-forwarded-for'] ?? headers['x-real-ip'] ?? '')
    return this.clientOf(canonicalIp(socket.remoteAddress ?? '::'), forwarded)
  }

  /**
   * @param ip remote address of the connection
   * @param forwarded the header, or an empty string
   * @throws BittorrentError TRACKER_REFUSED if a trusted proxy wrote something other than an address
   */
  clientOf(ip: string, forwarded: string): string {
    const hops = forwarded.split(',').filter((hop) => hop.trim() !== '')
    while (hops.length > 0 && this.#trusted.check(ip, typeOf(ip))) ip = addressIn(hops.pop() as string)
    return ip
  }
}

/** Some proxies append the port, and then write an IPv6 address in brackets. */
function addressIn(hop: string): string {
  const text = hop.trim()
  const bare = /^\[([^\]]*)\](?::\d+)?$|^([^:]*):\d+$/.exec(text)
  const address = bare?.[1] ?? bare?.[2] ?? text
  if (isIP(address) === 0) throw refused('a proxy did not pass on your address')
  return canonicalIp(address)
}
