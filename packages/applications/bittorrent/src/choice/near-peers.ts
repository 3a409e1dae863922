// Chooses near peers for the clients of the UDP and HTTP trackers (`--tracker-proximity`).
// libtorrent asks for 200 peers and dials them in its own order, so an answer has to leave the far
// ones out.
//
// The gateway serves as a landmark: peers that are near each other (neighbours) have about the same
// round-trip time to it. A far gateway cannot tell a client's neighbours from peers at the same
// distance in another direction. So a far gateway delays its answer. A client that announces itself
// at all gateways then first dials the peers that the near gateway has chosen.
import { setTimeout } from 'node:timers/promises'
import type { TrackerClient } from '@halley/aso'
import { PROXIMITY } from '../mainline/limits.ts'
import type { SwarmPeer } from '../swarms.ts'
import type { Chooser } from './chooser.ts'

/**
 * The delay of a far gateway's answer. It covers how much longer the near gateway's round of the
 * ledger may take, which is several round trips between continents.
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

/**
 * The peers for a client: the nearest seed, the client's neighbours, and a few at random. A client
 * that is a seed gets no seeds.
 */
export function nearPeers(
  { rttMs: own, seed, wanted }: TrackerClient,
  candidates: readonly SwarmPeer[]
): SwarmPeer[] {
  const drawn = sortedBy(seed ? candidates.filter((peer) => !peer.seed) : candidates, Math.random)
  const aSeed = drawn.filter((peer) => peer.seed).slice(0, 1)
  const timed = drawn.filter(({ rttMs }) => rttMs !== undefined)
  // Without enough round-trip times the choice is random. That happens just after the operator has
  // turned the flag on.
  if (own === undefined || timed.length < drawn.length / 4)
    return [...new Set([...aSeed, ...drawn])].slice(0, wanted)
  // Peers within `nearMs` of the client's own time are its neighbours. They all have an excess of
  // 0, so they keep their random order and take turns.
  const excessOf = ({ rttMs = Number.MAX_VALUE }: SwarmPeer) =>
    Math.max(0, Math.abs(rttMs - own) - PROXIMITY.nearMs)
  const ranked = sortedBy(drawn, excessOf)
  const neighbours = ranked.filter((peer) => excessOf(peer) === 0).length
  // One place in nine is kept for the random peers.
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
