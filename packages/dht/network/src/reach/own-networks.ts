// A snapshot of this machine's IP addresses and their subnets. NAT traversal uses it to tell local
// peers from remote ones, and to notice when the machine has moved to another network.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { BlockList, isIPv6 } from 'node:net'
import { LruMap } from '@halley/basics'
import { isPrivateIp } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import { readInterfaces } from '../machine.ts'
import type { IpFamily } from '../port.ts'
import type { Endpoint } from './messages.ts'

/** The size of the cache `#towards`: a node's usual limit on connections. */
const CACHED = 1_024
/** A socket needs some port to connect to. This is that of the discard service. */
const ANY_PORT = 9

export const FAMILIES: readonly IpFamily[] = ['IPv4', 'IPv6']

export class OwnNetworks {
  /** The subnet of each address of this machine. */
  readonly #networks = new Map<string, BlockList>()
  /**
   * The results of `towards`. Every peer is checked again and again, and each check of a subnet
   * parses the address.
   */
  readonly #towards = new LruMap<string, { readonly own: string | undefined }>(CACHED)
  /** The hardware address of the interface that has each address. */
  readonly #macs = new Map<string, string>()

  constructor(interfaces = readInterfaces()) {
    for (const { address, cidr, family, mac } of Object.values(interfaces).flatMap(
      (one) => one ?? []
    )) {
      const neighbours = new BlockList()
      const bits = Number(cidr?.split('/')[1])
      if (Number.isInteger(bits))
        neighbours.addSubnet(address, bits, family === 'IPv6' ? 'ipv6' : 'ipv4')
      this.#networks.set(address, neighbours)
      this.#macs.set(address, mac)
    }
  }

  /** The addresses of this machine that its neighbours can reach. */
  get addresses(): string[] {
    return [...this.#networks.keys()].filter((ip) => !/^(127\.|::1$|fe80:)/.test(ip))
  }

  /** Whether `ip` is an address of this machine. */
  isOwn(ip: string): boolean {
    return this.#networks.has(ip)
  }

  /** Whether the address is reached without a router. */
  isNear(ip: string): boolean {
    return this.towards(ip) !== undefined
  }

  /** The address of this machine in the same network. */
  towards(ip: string): string | undefined {
    const family = ip.includes(':') ? 'ipv6' : 'ipv4'
    const found = this.#towards.get(ip) ?? {
      own: [...this.#networks].find(([, neighbours]) => neighbours.check(ip, family))?.[0]
    }
    this.#towards.set(ip, found)
    return found.own
  }

  /**
   * Names the address and the interface from which this machine now sends to `ip`. Undefined if the
   * system knows no route, or does not tell.
   */
  async routeTo(ip: string): Promise<string | undefined> {
    if (isLoopbackIp(ip)) return 'loopback'
    const address = await sourceTowards(ip)
    return address && `${address} ${this.#macs.get(address)}`
  }

  /** Changes when the machine moves to another network, even if it has the same address there. */
  toString(): string {
    return [...this.#macs].join(' ')
  }
}

/**
 * The address from which this machine sends to `ip`. Undefined if the system knows no route, or
 * does not tell.
 */
export async function sourceTowards(ip: string): Promise<string | undefined> {
  const socket = createSocket(isIPv6(ip) ? 'udp6' : 'udp4')
  try {
    // Connecting a UDP socket chooses its route, and sends nothing.
    socket.connect(ANY_PORT, ip)
    await once(socket, 'connect')
    return socket.address().address
  } catch {
    return undefined
  } finally {
    socket.close()
  }
}

/** An address that names no IP version, such as one of /dns or /memory, counts as IPv4. */
export function familyOf(address: Multiaddr | string): IpFamily {
  return /^\/(ip6|dns6)/.test(address.toString()) ? 'IPv6' : 'IPv4'
}

/** Whether a multiaddr begins with an IP address of the Internet. */
export function isPublic(address: Multiaddr | string): boolean {
  return isPrivateIp(ipOf(address) ?? '') === false
}

/** The IP address at the beginning of a multiaddr. */
export function ipOf(address: Multiaddr | string): string | undefined {
  return /^\/ip[46]\/([^/]+)/.exec(address.toString())?.[1]
}

/** The IP address and the port at the beginning of a multiaddr. */
export function endpointOf(address: Multiaddr | string): Endpoint {
  const [, port] = /^\/ip[46]\/[^/]+\/(?:tcp|udp)\/(\d+)/.exec(address.toString()) ?? []
  return { host: ipOf(address) ?? '', port: Number(port) }
}

export function isLoopbackIp(ip = ''): boolean {
  return /^(127\.|::1$)/.test(ip)
}
