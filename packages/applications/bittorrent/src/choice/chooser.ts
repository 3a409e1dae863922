// Lets a chooser decide which peers each client is offered. The swarms stay in their store, which supplies the candidates. So one chooser
// serves the DHT and the trackers, needs no quorum, and can be replaced while the swarms live on.
import { randomInt } from 'node:crypto'
import type { TrackerClient } from '@halley/aso'
import type { LruMap } from '@halley/model'
import { compactOf, type Endpoint, holderOf, isLocal, showEndpoint } from '../addresses.ts'
import type { PeerQuery, SwarmPeer, Swarms, TrackerSwarms } from '../swarms.ts'
import type { SwarmTable } from '../table/swarm-table.ts'

export interface Chooser extends Pick<Swarms, 'timing'> {
  /** Returns at most `client.wanted` peers. */
  choose(
    infoHash: Uint8Array,
    client: TrackerClient,
    candidates: SwarmPeer[]
  ): SwarmPeer[] | Promise<SwarmPeer[]>
}

/** Candidates for one client. The peers of a larger swarm take turns. */
const CANDIDATES = 1_000
/** Candidates at one public address, which may be a NAT. A host that a chooser prefers could otherwise fill the answers with its ports. */
export const PEERS_PER_ADDRESS = 4
/** The first peers of an address are always candidates, because a table lists its latest seed and leecher first. */
const ALWAYS_KEPT = 2

/** @param times keeps the peers' round-trip times, for a store that does not */
export function chosenSwarms(store: Swarms, chooser: Chooser, times?: LruMap<string, number>): Swarms {
  const timed = (peer: SwarmPeer): SwarmPeer => {
    const rttMs = times?.peek(showEndpoint(peer))
    return rttMs === undefined ? peer : { ...peer, rttMs }
  }
  return {
    isChosen: true,
    timing: chooser.timing,
    announce(infoHash, peer, what) {
      if (what.rttMs !== undefined) times?.set(showEndpoint(peer), what.rttMs)
      return store.announce(infoHash, peer, what)
    },
    allPeers: store.allPeers.bind(store),
    sample: store.sample.bind(store),
    peers(infoHash, requester, want) {
      if (want.max === 0) return []
      const choose = (all: readonly SwarmPeer[]) =>
        chooser.choose(infoHash, clientOf(requester, want, all), candidatesOf(requester, all).map(timed))
      // No peer has port 0, so the client's own record is included.
      const found = store.peers(
        infoHash,
        { ip: requester.ip, port: 0 },
        { max: CANDIDATES, family: want.family }
      )
      return found instanceof Promise ? found.then(choose) : choose(found)
    }
  }
}

export function chosenTrackerSwarms(table: SwarmTable, chooser: Chooser): TrackerSwarms {
  const { timing, announce, peers } = chosenSwarms(table, chooser)
  return {
    timing,
    announce,
    catchUp: table.catchUp.bind(table),
    scrapeAll: table.scrapeAll.bind(table),
    peerIdOf: table.peerIdOf.bind(table),
    offer: async (infoHash, requester, want) => ({
      peers: Buffer.concat((await peers(infoHash, requester, want)).map((peer) => compactOf(peer))),
      counts: table.index.countsOf(table.index.find(infoHash))
    })
  }
}

/** @param known peers of the swarm. A lookup in the DHT need not say whether the client seeds, but its last announcement may have. */
export function clientOf(
  { ip, port }: Endpoint,
  want: PeerQuery,
  known: readonly SwarmPeer[] = []
): TrackerClient {
  const { max: wanted, seedsFirst, protocol = 'dht', rttMs } = want
  const own = known.find((peer) => peer.ip === ip && peer.port === port)
  const seed = seedsFirst === undefined ? own?.seed === true : !seedsFirst
  return { ip, port, seed, wanted, protocol, ...(rttMs !== undefined && { rttMs }) }
}

/** Leaves out the client itself, and the excess peers of each public address. Those are drawn anew each time, so that none stays hidden. */
export function candidatesOf(client: Endpoint, peers: readonly SwarmPeer[]): SwarmPeer[] {
  const others = peers.filter(({ ip, port }) => ip !== client.ip || port !== client.port)
  const excess = new Set<SwarmPeer>()
  for (const group of Map.groupBy(others, ({ ip }) => holderOf(ip)).values()) {
    if (group.length <= PEERS_PER_ADDRESS || isLocal(group[0]!.ip)) continue
    while (group.length > PEERS_PER_ADDRESS)
      excess.add(group.splice(randomInt(ALWAYS_KEPT, group.length), 1)[0]!)
  }
  return others.filter((peer) => !excess.has(peer))
}
