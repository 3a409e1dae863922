// Puts a chooser in front of a store of swarms (../swarms.ts). A chooser decides which peers a
// client is offered: it is the operator's tracker object (tracker-object.ts), or the choice of near
// peers (near-peers.ts).
//
// The swarms stay in their store, which supplies the candidates: the peers to choose from. So one
// chooser serves both the DHT and the trackers, needs no quorum, and can be replaced without losing
// the swarms.
import type { TrackerClient } from '@halley/aso'
import { defined, type LruMap } from '@halley/basics'
import { type Endpoint, otherFamily, showEndpoint } from '@halley/mainline'
import { withoutSpares } from '../address-limit.ts'
import type { Offer, PeerQuery, SwarmPeer, Swarms } from '../swarms.ts'

/**
 * The peers for a client, at most `client.wanted`. A list may come with the seconds until the
 * client's next announcement.
 */
export type Choice = SwarmPeer[] & Pick<Offer, 'interval'>

export interface Chooser extends Pick<Swarms, 'timing'> {
  /** The most candidates of one IP version. Default: CANDIDATES. */
  readonly sample?: number | undefined
  choose(
    infoHash: Uint8Array,
    client: TrackerClient,
    candidates: SwarmPeer[]
  ): Choice | Promise<Choice>
}

/**
 * The most candidates of one IP version that a chooser gets. In a larger swarm, the peers take
 * turns as candidates.
 */
export const CANDIDATES = 1_000

type ChosenSwarms = Omit<Swarms, 'peers'> & {
  peers(...request: Parameters<Swarms['peers']>): Promise<Choice>
}

/**
 * Wraps a store so that `chooser` selects the result of `peers`, from candidates of both IP
 * versions.
 * @param times keeps the peers' round-trip times, for a store that does not keep them
 */
export function chosenSwarms(
  store: Swarms,
  chooser: Chooser,
  times?: LruMap<string, number>
): ChosenSwarms {
  const { timing, sample } = chooser
  const timed = (peer: SwarmPeer): SwarmPeer => {
    const rttMs = times?.peek(showEndpoint(peer))
    return rttMs === undefined ? peer : { ...peer, rttMs }
  }
  return {
    isChosen: true,
    isPerClient: true,
    timing,
    announce(infoHash, peer, what) {
      if (what.rttMs !== undefined) times?.set(showEndpoint(peer), what.rttMs)
      return store.announce(infoHash, peer, what)
    },
    allPeers: store.allPeers.bind(store),
    sample: store.sample.bind(store),
    async peers(infoHash, requester, want) {
      if (want.max === 0) return []
      const draw = async (query: PeerQuery) => drawFrom(store, infoHash, requester, query, sample)
      const [own, other] = await Promise.all([draw(want), draw(ofOtherFamily(want))])
      const candidates = [own, other]
        .flatMap((peers) => candidatesOf(requester, peers, sample))
        .map(timed)
      return chooser.choose(infoHash, clientOf(requester, want, own), candidates)
    }
  }
}

export function ofOtherFamily(want: PeerQuery): PeerQuery {
  return { ...want, family: otherFamily(want.family) }
}

/** The peers from which a client's candidates are taken. */
export function drawFrom<Found>(
  store: { peers(...request: Parameters<Swarms['peers']>): Found },
  infoHash: Uint8Array,
  { ip }: Endpoint,
  { family, seedsFirst }: PeerQuery,
  sample?: number
): Found {
  // The store leaves out the peer that asks. No peer has port 0, so with that port the client's own
  // record is included (see `clientOf`), and a sample needs one more place for it. A sample keeps
  // `seedsFirst`, or half of the sample for a seed would be other seeds.
  const query =
    sample === undefined ? { max: CANDIDATES } : { max: sample + 1, ...defined({ seedsFirst }) }
  return store.peers(
    infoHash,
    { ip, port: 0 },
    { ...query, family, isSample: sample !== undefined }
  )
}

/**
 * Describes the client for a chooser.
 * @param known peers of the swarm. A lookup in the DHT need not say whether the client is a seed,
 *   but the client's own record among these peers may.
 */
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

/**
 * The peers without the client itself and without spares (../address-limit.ts), at most `sample`.
 */
export function candidatesOf(
  client: Endpoint,
  peers: readonly SwarmPeer[],
  sample?: number
): SwarmPeer[] {
  return withoutSpares(
    peers.filter(({ ip, port }) => ip !== client.ip || port !== client.port)
  ).slice(0, sample)
}
