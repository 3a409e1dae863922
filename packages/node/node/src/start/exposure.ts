// Refuses to start a node that would be exposed by accident. The option `insecure` lifts both
// rules:
//
//   1. A server that admits every client stays on loopback.
//   2. A node with tokens, users, logins or a ring needs a secret if other nodes can reach it.
//      Otherwise a stranger's node joins, and bypasses them.
//
// The decision needs only the options and no DNS, so it comes before any port is opened.
import { BlockList, isIP } from 'node:net'
import { HalleyError } from '@halley/local-client'
import { type CreateNodeOptions, isConfined } from './options.ts'

/** A server that runs on the node, such as its HTTP interface. */
export interface HostedServer {
  /** The flag that sets its address. */
  readonly flag: string
  readonly host: string
  /** The flag that restricts its clients. */
  readonly protection: '--tokens' | '--users'
  readonly isProtected: boolean
}

/** The key under which `halley start` tells createNode of its servers. */
export const SERVERS = Symbol('servers')

export type Exposure = CreateNodeOptions & { readonly [SERVERS]?: readonly HostedServer[] }

const LOOPBACK = new BlockList()
LOOPBACK.addSubnet('127.0.0.0', 8)
LOOPBACK.addAddress('::1', 'ipv6')

/**
 * @param remembered the addresses of nodes from earlier runs, which the node will dial
 * @throws HalleyError NODE_EXPOSED
 */
export function refuseExposure(options: Exposure, remembered: readonly string[] = []): void {
  if (options.insecure === true) return
  const faults = [serverFault(options), networkFault(options, remembered)]
  const found = faults.filter((fault) => fault !== undefined)
  if (found.length === 0) return
  const message = `${found.join('. Also, ')}. If you mean it, add --insecure (insecure: true)`
  throw new HalleyError('NODE_EXPOSED', message)
}

/** Any name but `localhost` may resolve to an address that other machines reach. */
export function isLoopbackHost(host: string): boolean {
  const version = isIP(host)
  if (version === 0) return host.toLowerCase() === 'localhost'
  return LOOPBACK.check(host, version === 4 ? 'ipv4' : 'ipv6')
}

function serverFault({ [SERVERS]: servers = [] }: Exposure): string | undefined {
  const open = servers.find(({ host, isProtected }) => !isProtected && !isLoopbackHost(host))
  if (open === undefined) return undefined
  return `anybody who reaches ${open.flag} at ${open.host} could read and change all its data: add ${open.protection} <file>, or use a loopback address`
}

function networkFault(options: Exposure, remembered: readonly string[]): string | undefined {
  // An optional secret counts, because it is the deliberate step by which a running cluster gets
  // its secret.
  if ((options.secrets ?? []).length > 0) return undefined
  const threat = threatTo(options)
  const way = wayIn(options, remembered)
  if (threat === undefined || way === undefined) return undefined
  return `this node ${way} and has no secret, so a stranger's node could join it and ${threat}: give all nodes the same --secret-file (secrets)`
}

/**
 * What a stranger's node could do, if the options show that the network is not meant for strangers.
 */
function threatTo({ [SERVERS]: servers = [], jwtKeys, placement }: Exposure): string | undefined {
  const guarded = servers.find(({ isProtected }) => isProtected)
  if (guarded !== undefined) return `bypass ${guarded.protection}`
  if (jwtKeys !== undefined) return 'act as any user who signs in'
  return placement === 'ring' ? 'become a member of the ring' : undefined
}

/**
 * How strangers can reach the node, as words for the message. Undefined if they cannot. A node that
 * only dials counts too: it is reached over that connection, and through relays.
 */
function wayIn(options: Exposure, remembered: readonly string[]): string | undefined {
  const { listen, announce, bootstrap, mdns } = options
  const ways = {
    'listens on': listen,
    announces: announce,
    joins: bootstrap,
    remembers: remembered
  }
  for (const [verb, addresses = []] of Object.entries(ways)) {
    const reachable = addresses.find(isReachable)
    if (reachable !== undefined) return `${verb} ${reachable.trim()}`
  }
  return mdns === true ? 'uses mDNS' : undefined
}

function isReachable(address: string): boolean {
  const local = address
    .trim()
    .replace(/^\/(?:ip6|dns[46]?)\/([^/]+)/, (whole, host) =>
      isLoopbackHost(host) ? '/ip4/127.0.0.1' : whole
    )
  return address.includes('/p2p-circuit') || !isConfined(local)
}
