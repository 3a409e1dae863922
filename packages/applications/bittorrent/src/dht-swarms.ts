// The view of the swarms that the Mainline node gets. `dhtSwarms` applies the operator's policy,
// and limits how long a query waits.
//
// The DHT's swarms are kept apart from the trackers' swarms, because the DHT answers anybody, and a
// tracker cannot tell which torrents are private (BEP 27). If the operator joins the two
// (`joinDht`), `TableSwarms` serves the DHT from the trackers' table in memory, and gathers
// announcements so that many share one round of the ledger (ledger/ledger.ts).
import { setTimeout } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import type { Endpoint, Family } from '@halley/mainline'
import { inTime, within } from './busy.ts'
import { refused, tolerateOutage } from './errors.ts'
import type { Announcements } from './inspect/announcements.ts'
import type { Rules } from './policy/rules.ts'
import { RateLimit } from './rates.ts'
import type { Announcement, FoundPeers, PeerQuery, SwarmPeer, Swarms } from './swarms.ts'
import type { SwarmTable } from './table/swarm-table.ts'
import { UNREGISTERED } from './tracker/core.ts'

/** Time between two batches of announcements. No download waits for their answers. */
const GATHER_MS = 100
/**
 * A lookup that finds no peers reads the other gateways' logs and looks again, up to this rate per
 * second. Further lookups may miss the announcements of the last second.
 */
const CATCH_UPS = { address: 1, all: 2, burst: 10 } as const
/** How long a lookup waits for the network. Some clients give up after two seconds. */
const LOOKUP_MS = 1_500

/** @param store returns the store that is in use */
export function dhtSwarms(rules: Rules, store: () => Swarms, history?: Announcements): Swarms {
  let isOverdue = false
  /**
   * Waits for the policy to be loaded. Once that has timed out, no later query waits. A gateway
   * that has never had a quorum would otherwise stall every lookup that passes it.
   */
  const waitForPolicy = async () => {
    const loading = rules.loading()
    if (loading === undefined || isOverdue) return
    await within(LOOKUP_MS, loading).catch(tolerateOutage)
    isOverdue = true
  }
  /** Until the policy is known, any torrent may be one that it refuses. */
  const offers = (infoHash: Uint8Array) => rules.loading() === undefined && rules.admits(infoHash)
  return {
    get isPerClient() {
      return store().isPerClient
    },

    get isChosen() {
      return store().isChosen
    },

    get timing() {
      return store().timing
    },

    async announce(infoHash, peer, what) {
      await waitForPolicy()
      if (!rules.admits(infoHash)) throw refused(UNREGISTERED)
      const stored = store()
        .announce(infoHash, peer, what)
        .catch((error: unknown) => {
          // In an outage, the client is told that the announcement succeeded, because it would drop
          // a gateway that keeps answering with errors. If the network is only busy or slow, the
          // client gets the error, since a retry may succeed.
          const { code, details } = tolerateOutage(error)
          if (code === 'SWARM_BUSY' || details.cause === 'TIMEOUT') throw error
        })
      await inTime(stored)
      history?.add('dht', peer.ip, what.program)
    },

    peers(infoHash, requester, want) {
      const find = () => (offers(infoHash) ? inTime(store().peers(infoHash, requester, want)) : [])
      return rules.loading() === undefined ? find() : waitForPolicy().then(find)
    },

    async allPeers(infoHash, family, max) {
      await waitForPolicy()
      return offers(infoHash) ? inTime(store().allPeers(infoHash, family, max)) : []
    },

    sample(max) {
      return store().sample(max).filter(offers)
    }
  }
}

export class TableSwarms implements Swarms {
  readonly #table: SwarmTable
  readonly #catchUps = new RateLimit(CATCH_UPS)
  #batch: Promise<void> | undefined
  #batchAt = Number.NEGATIVE_INFINITY

  constructor(table: SwarmTable) {
    this.#table = table
  }

  async announce(infoHash: Uint8Array, peer: Endpoint, what: Announcement): Promise<void> {
    await this.#nextBatch()
    await this.#table.announce(infoHash, peer, what)
  }

  peers(infoHash: Uint8Array, requester: Endpoint, want: PeerQuery): FoundPeers {
    const find = () => this.#table.peers(infoHash, requester, want)
    const peers = find()
    if (peers.length > 0 || this.#catchUps.take(requester.ip, steadyMs()) !== undefined)
      return peers
    return within(LOOKUP_MS, this.#table.catchUp()).catch(tolerateOutage).then(find)
  }

  allPeers(infoHash: Uint8Array, family: Family, max: number): Promise<SwarmPeer[]> {
    return this.#table.allPeers(infoHash, family, max)
  }

  sample(max: number): Uint8Array[] {
    return this.#table.sample(max)
  }

  #nextBatch(): Promise<void> {
    this.#batch ??= setTimeout(Math.max(0, this.#batchAt + GATHER_MS - steadyMs())).then(() => {
      this.#batch = undefined
      this.#batchAt = steadyMs()
    })
    return this.#batch
  }
}
