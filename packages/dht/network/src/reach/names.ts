// Finds the IP address of a peer that was dialled by its name, as in /dns4/node.example/tcp/4001.
// Hole punching, datagrams and the test of reachability need it, and libp2p does not tell it. The
// connection keeps the name, so redials and relay addresses follow a server that moves.
import type { LookupAddress } from 'node:dns'
import dns from 'node:dns/promises'
import { isIP } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import type { Connection, IdentifyResult } from '@libp2p/interface'
import { messageOf } from '../errors.ts'
import type { NetworkEvents } from '../port.ts'
import { ipOf } from './own-networks.ts'

type NameEvents = Pick<NetworkEvents, 'onNameFailed'>

const NAME = /^\/dns([46]?)\/([^/]+)/
/**
 * The timeout of a DNS lookup. A peer is admitted only after the lookup, so most of a dial's five
 * seconds have to remain.
 */
const LOOKUP_MS = 2_000

const farEnds = new WeakMap<object, string>()
/** The connections whose name has only one address in their IP version. */
const unambiguous = new WeakSet<object>()

/**
 * The "far end" of a connection: its remote address. Once the peer is admitted, that has an IP
 * address in place of a DNS name.
 */
export function farEndOf(connection: Pick<Connection, 'remoteAddr'>): string {
  return farEnds.get(connection) ?? connection.remoteAddr.toString()
}

/** The far end of a connection that was dialled by name, if that is no guess. */
export function certainFarEndOf(connection: Pick<Connection, 'remoteAddr'>): string | undefined {
  return unambiguous.has(connection) ? farEnds.get(connection) : undefined
}

/**
 * The IP addresses of the name in an address, if it has one. A failed lookup is reported and finds
 * none, because a connection works without them.
 */
export async function lookUp(address: string, events: NameEvents): Promise<LookupAddress[]> {
  const [, family, name] = NAME.exec(address) ?? []
  if (name === undefined) return []
  try {
    return await Promise.race([dns.lookup(name, { family: Number(family), all: true }), timeOut()])
  } catch (error) {
    events.onNameFailed?.(new Error(`cannot look up ${name}: ${messageOf(error)}`))
    return []
  }
}

async function timeOut(): Promise<never> {
  await pause(LOOKUP_MS, undefined, { ref: false })
  throw new Error(`no answer within ${LOOKUP_MS} ms`)
}

/**
 * Records which of a name's addresses the connection leads to. A name may stand for both IP
 * versions, and for several servers. So the best address has the version in which the peer sees
 * this node, and is one that the peer lists.
 */
export function noteFarEnd(
  connection: Pick<Connection, 'remoteAddr'>,
  found: readonly LookupAddress[],
  { observedAddr, listenAddrs }: Pick<IdentifyResult, 'observedAddr' | 'listenAddrs'>
): void {
  if (found.length === 0) return
  const version = isIP(ipOf(observedAddr ?? '') ?? '')
  const ofVersion = found.filter(({ family }) => family === version)
  const listed = ofVersion.find(({ address }) => listenAddrs.map(ipOf).includes(address))
  if (ofVersion.length === 1) unambiguous.add(connection)
  farEnds.set(
    connection,
    withIp(connection.remoteAddr.toString(), listed ?? ofVersion[0] ?? found[0])
  )
}

/** The address with its name's first IP address, on which a listener binds. */
export async function withoutName(address: string, events: NameEvents): Promise<string> {
  const [first] = await lookUp(address, events)
  return withIp(address, first)
}

function withIp(address: string, ip: LookupAddress | undefined): string {
  return ip === undefined ? address : address.replace(NAME, `/ip${ip.family}/${ip.address}`)
}
