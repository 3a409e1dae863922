// Chooses near peers for the clients of the UDP and HTTP trackers (`--tracker-proximity`).
// libtorrent asks for 200 peers and dials them in its own order, so an answer has to leave the far
// ones out.
//
// The gateway serves as a landmark: neighbours are about equally far from it. A far gateway cannot
// tell them from peers at the same distance in another direction. So it answers late, and a client
// that announces at all gateways first dials what the near one has chosen.
import { setTimeout } from 'node:timers/promises'
import type { TrackerClient } from '@halley/aso'
import { PROXIMITY } from '../mainline/limits.ts'
import type { SwarmPeer } from '../swarms.ts'
import type { Chooser } from './chooser.ts'

/**
 * How much longer one gateway's round of the ledger may take than another's: several round trips
 * between continents.
 */
const HEAD_START_MS = 1_000
/** A client with fewer neighbours gets the next nearest peers too. */
const MIN_PEERS = 4
/**
 * Chosen peers for each random one. The random ones keep the swarm from falling apart into regions.
 */
const CHOSEN_PER_RANDOM = 8

export const NEAR_PEERS: Chooser = {
  timing: 'probe',
  choose(_infoHash, client, candidates) {
    const peers = nearPeers(client, candidates)
    const isFar = (client.rttMs ?? 0) > PROXIMITY.nearMs
    return isFar && peers.length > 0 ? setTimeout(HEAD_START_MS, peers) : peers
  }
}

export function nearPeers(
  { rttMs: own, seed, wanted }: TrackerClient,
  candidates: readonly SwarmPeer[]
): SwarmPeer[] {
  const drawn = sortedBy(seed ? candidates.filter((peer) => !peer.seed) : candidates, Math.random)
  const aSeed = drawn.filter((peer) => peer.seed).slice(0, 1)
  const timed = drawn.filter(({ rttMs }) => rttMs !== undefined)
  // Few peers have a time just after the flag was given.
  if (own === undefined || timed.length < drawn.length / 4)
    return [...new Set([...aSeed, ...drawn])].slice(0, wanted)
  // All neighbours rank the same, so that they take turns.
  const excessOf = ({ rttMs = Number.MAX_VALUE }: SwarmPeer) =>
    Math.max(0, Math.abs(rttMs - own) - PROXIMITY.nearMs)
  const ranked = sortedBy(drawn, excessOf)
  const neighbours = ranked.filter((peer) => excessOf(peer) === 0).length
  const room = wanted - Math.round(wanted / (CHOSEN_PER_RANDOM + 1))
  const chosen = new Set(ranked.slice(0, Math.min(room, Math.max(MIN_PEERS, neighbours))))
  const random = drawn
    .filter((peer) => !chosen.has(peer))
    .slice(0, Math.ceil(chosen.size / CHOSEN_PER_RANDOM))
  const nearestSeed = ranked.filter((peer) => peer.seed).slice(0, 1)
  return [...new Set([...nearestSeed, ...chosen, ...random])].slice(0, wanted)
}

function sortedBy(peers: readonly SwarmPeer[], rankOf: (peer: SwarmPeer) => number): SwarmPeer[] {
  const ranked = peers.map((peer) => ({ peer, rank: rankOf(peer) }))
  return ranked.sort((a, b) => a.rank - b.rank).map(({ peer }) => peer)
}
