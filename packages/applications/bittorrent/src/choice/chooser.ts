// Lets a chooser decide which peers each client is offered. The swarms stay in their store, which
// supplies the candidates. So one chooser serves the DHT and the trackers, needs no quorum, and can
// be replaced while the swarms live on.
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

/** The peers of a larger swarm take turns. */
export const CANDIDATES = 1_000

type ChosenSwarms = Omit<Swarms, 'peers'> & {
  peers(...request: Parameters<Swarms['peers']>): Promise<Choice>
}

/**
 * Gives the chooser candidates of both IP versions.
 * @param times keeps the peers' round-trip times, for a store that does not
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
  // No peer has port 0, so the client's own record is included, and a sample needs room for it. A
  // sample is drawn as an answer would be, or a seed's would be half seeds.
  const query =
    sample === undefined ? { max: CANDIDATES } : { max: sample + 1, ...defined({ seedsFirst }) }
  return store.peers(
    infoHash,
    { ip, port: 0 },
    { ...query, family, isSample: sample !== undefined }
  )
}

/**
 * @param known peers of the swarm. A lookup in the DHT need not say whether the client seeds, but
 *   its last announcement may have.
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

export function candidatesOf(
  client: Endpoint,
  peers: readonly SwarmPeer[],
  sample?: number
): SwarmPeer[] {
  return withoutSpares(
    peers.filter(({ ip, port }) => ip !== client.ip || port !== client.port)
  ).slice(0, sample)
}
