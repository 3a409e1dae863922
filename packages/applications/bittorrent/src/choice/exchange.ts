// Builds the list of candidates that the operator's tracker object gets for one client, and
// validates the object's answer. Candidates are the peers of the swarm that the object may offer.
// tracker-object.ts calls both steps, and runs the object between them.
import { isIP } from 'node:net'
import type { TrackerClient, TrackerPeer } from '@halley/aso'
import { canonicalIp, familyOf, ipBytes, showEndpoint, writeIp } from '@halley/mainline'
import { sharedPrefixBits } from '@halley/membership'
import { isPlainObject } from '@halley/model'
import type { Value } from '@halley/sandbox'
import { BittorrentError, refused } from '../errors.ts'
import type { SwarmPeer } from '../swarms.ts'
import { INTERVAL_SECONDS } from '../tracker/limits.ts'
import type { Choice } from './chooser.ts'

/**
 * The longest reason for a refusal, in characters. It fits into a UDP packet, and into the status
 * line of a client.
 */
const REASON_LENGTH = 200

/**
 * The candidates as the object sees them, shuffled. Peers of an IP version that the client probably
 * cannot reach come last, so that they do not crowd out the others if the object takes the first
 * few.
 */
export function peersFor(client: TrackerClient, candidates: readonly SwarmPeer[]): TrackerPeer[] {
  const own = ipBytes(client.ip)
  const other = new Uint8Array(own.length)
  const sharedBitsOf = (ip: string) => {
    if (familyOf(ip) !== familyOf(client.ip)) return 0
    writeIp(ip, other, 0)
    return sharedPrefixBits(own, other)
  }
  const peers: TrackerPeer[] = []
  for (const { ip, port, seed, rttMs } of candidates) {
    // This shuffles as it copies (the "inside-out" Fisher-Yates shuffle).
    const at = Math.floor(Math.random() * (peers.length + 1))
    const sharedBits = sharedBitsOf(ip)
    peers.push(peers[at]!)
    peers[at] =
      rttMs === undefined ? { ip, port, seed, sharedBits } : { ip, port, seed, sharedBits, rttMs }
  }
  // A client that asks by IPv6 probably has IPv4 too (../dual-stack.ts).
  if (client.protocol === 'http' && familyOf(client.ip) === 6) return peers
  const isOwn = ({ ip }: TrackerPeer) => familyOf(ip) === familyOf(client.ip)
  return [...peers.filter(isOwn), ...peers.filter((peer) => !isOwn(peer))]
}

/**
 * Validates what the object's onGet has returned.
 * @returns the choice, or the refusal that the client gets
 * @throws BittorrentError SWARM_REFUSED
 */
export function readReply(
  reply: Value | undefined,
  client: TrackerClient
): Choice | BittorrentError {
  if (Array.isArray(reply)) return offeredIn(reply, client)
  const { peers, refuse, interval } = (isPlainObject(reply) ? reply : {}) as Record<
    string,
    Value | undefined
  >
  const { least, most } = INTERVAL_SECONDS
  if (
    interval !== undefined &&
    !(typeof interval === 'number' && interval >= least && interval <= most)
  )
    throw mistake(`the interval has to be ${least} to ${most} seconds`)
  const seconds = interval === undefined ? undefined : Math.round(interval)
  if (typeof refuse === 'string' && refuse !== '')
    return refused([...refuse].slice(0, REASON_LENGTH).join(''), seconds)
  if (refuse === undefined && Array.isArray(peers))
    return Object.assign(offeredIn(peers, client), { interval: seconds })
  throw mistake(
    "onGet has to return an array of peers, { peers, interval } or { refuse: 'a reason' }"
  )
}

/**
 * Validates the peers that the object has returned, and keeps at most as many as the client wants.
 * The object may name peers that have never announced themselves.
 */
function offeredIn(items: readonly Value[], client: TrackerClient): SwarmPeer[] {
  // Only an answer by HTTP has a list for each IP version.
  const takesBoth = client.protocol === 'http'
  const offered = new Map<string, SwarmPeer>()
  for (const [at, item] of items.entries()) {
    if (offered.size === client.wanted) break
    const { ip, port = 0, seed } = (item ?? {}) as Partial<SwarmPeer>
    if (
      typeof ip !== 'string' ||
      isIP(ip) === 0 ||
      !Number.isInteger(port) ||
      port < 1 ||
      port > 65_535
    )
      throw mistake(
        `item ${at} of what onGet returned is not a peer, such as { ip: '192.0.2.1', port: 6881 }`
      )
    const peer = { ip: canonicalIp(ip), port, seed: seed === true }
    if (takesBoth || familyOf(peer.ip) === familyOf(client.ip))
      offered.set(showEndpoint(peer), peer)
  }
  return [...offered.values()]
}

/** The error for a fault in the operator's tracker object. */
export function mistake(message: string, cause = 'VALUE_INVALID'): BittorrentError {
  return new BittorrentError('SWARM_REFUSED', message, { cause })
}
