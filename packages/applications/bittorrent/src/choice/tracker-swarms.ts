// Puts a chooser (chooser.ts) in front of the trackers' table of swarms. ../stores.ts uses one of
// two wrappers:
//
// - `nearSwarms` offers near peers. It chooses them after the client was stored.
// - `guardedSwarms` runs the operator's tracker object. The object may refuse the client, so it is
//   asked before the client is stored.
import {
  compactList,
  type Endpoint,
  type Family,
  familyOf,
  holderOf,
  otherFamily,
  showEndpoint
} from '@halley/mainline'
import { clientName } from '../dual-stack.ts'
import { BittorrentError, isRefusal, tolerateOutage } from '../errors.ts'
import type { Load } from '../load/backlog.ts'
import {
  type Announcement,
  type Offer,
  type PeerQuery,
  type SwarmPeer,
  swarmName,
  type TrackerSwarms
} from '../swarms.ts'
import type { SwarmTable } from '../table/swarm-table.ts'
import { type Choice, candidatesOf, clientOf, drawFrom, ofOtherFamily } from './chooser.ts'
import { NEAR_PEERS } from './near-peers.ts'
import type { ObjectChooser, Verdict } from './tracker-object.ts'
import { Turns } from './turns.ts'

export function nearSwarms(table: SwarmTable, load: Load): TrackerSwarms {
  const peers = (infoHash: Uint8Array, requester: Endpoint, want: PeerQuery) => {
    if (want.max === 0) return []
    const drawn = drawFrom(table, infoHash, requester, want)
    return NEAR_PEERS.choose(
      infoHash,
      clientOf(requester, want, drawn),
      candidatesOf(requester, drawn)
    )
  }
  const turns = new Turns(load)
  return {
    ...withoutPeers(table),
    timing: NEAR_PEERS.timing,
    placesForOther: table.placesForOther.bind(table),
    async offer(infoHash, requester, want) {
      // For a far client, the choice is a delayed promise (near-peers.ts). It is wrapped in an
      // object, so that the queue does not wait for it.
      const choose = async () => ({ choice: peers(infoHash, requester, want) })
      const { choice } = await turns.run(
        swarmName(infoHash, want.family),
        holderOf(requester.ip),
        0,
        choose
      )
      return offerOf(table, infoHash, await choice, want)
    }
  }
}

export function guardedSwarms(table: SwarmTable, object: ObjectChooser): TrackerSwarms {
  /** The latest verdict that each peer waits for. */
  const pending = new Map<string, Promise<unknown>>()
  return {
    ...withoutPeers(table),
    timing: object.timing,
    async admit(infoHash, peer, want, announcementOf) {
      const name = swarmName(infoHash, want.family) + showEndpoint(peer)
      const draw = () => candidatesFor(object, table, infoHash, peer, want)
      const apply = (verdict: Verdict) => {
        // If the object has failed, the client is still stored, or a bug in the object would empty
        // all swarms.
        const interval = verdict instanceof BittorrentError ? undefined : verdict.interval
        const what = isRefusal(verdict) ? LEAVES : announcementOf(interval)
        return { verdict, stored: storeAtOnce(table, infoHash, peer, what) }
      }
      // A client that wants no peers is never told of a refusal, and gets the usual answer. But a
      // refused client is neither stored nor renewed.
      const applyQuietly = (verdict: Verdict) =>
        isRefusal(verdict) ? { verdict: [], stored: undefined } : apply([])
      const needsVerdict =
        want.max > 0 || (peer.port > 0 && announcementOf(undefined).event !== 'stopped')
      // An announcement that needs no verdict, such as a departure, waits for the peer's pending
      // verdict. Otherwise the departure could overtake the arrival.
      const decided = needsVerdict
        ? object.decide(
            infoHash,
            clientOf(peer, want),
            0,
            draw,
            want.max > 0 ? apply : applyQuietly
          )
        : Promise.allSettled([pending.get(name)]).then(() => apply([]))
      pending.set(name, decided)
      const { verdict, stored } = await decided.finally(() => {
        if (pending.get(name) === decided) pending.delete(name)
      })
      const outage = await stored
      if (verdict instanceof BittorrentError) throw verdict
      return { offer: offerOf(table, infoHash, verdict, want), outage }
    }
  }
}

/**
 * The candidates of both IP versions. A client that has announced itself by both versions occurs
 * only once, so that the object can count clients.
 */
function candidatesFor(
  { sample }: ObjectChooser,
  table: SwarmTable,
  infoHash: Uint8Array,
  client: Endpoint,
  want: PeerQuery
): SwarmPeer[] {
  const draw = (query: PeerQuery) =>
    candidatesOf(client, drawFrom(table, infoHash, client, query, sample), sample)
  const own = draw(want)
  const nameOf = (peer: Endpoint, peerId = table.peerIdOf(infoHash, peer)) =>
    peerId === undefined ? showEndpoint(peer) : clientName(peerId, peer.port)
  const known = new Set([nameOf(client, want.peerId), ...own.map((peer) => nameOf(peer))])
  return [...own, ...draw(ofOtherFamily(want)).filter((peer) => !known.has(nameOf(peer)))]
}

const LEAVES: Announcement = { event: 'stopped' }

/**
 * Stores an announcement, and also applies it to the table in memory at once. The next run of the
 * object has to see the change, and cannot wait for the ledger's round that makes it durable.
 * @returns the outage, if there is one
 */
async function storeAtOnce(
  table: SwarmTable,
  infoHash: Uint8Array,
  peer: Endpoint,
  what: Announcement
) {
  if (peer.port === 0 || (what === LEAVES && !table.has(infoHash, peer))) return undefined
  try {
    const durable = table.announce(infoHash, peer, what)
    // The change in memory omits the event, because only the round may count a completed download.
    table.announceBehind(
      infoHash,
      peer,
      what.event === 'stopped' ? what : { ...what, event: undefined }
    )
    await durable
    return undefined
  } catch (error) {
    return tolerateOutage(error)
  }
}

/** The table, offering nobody by itself. */
function withoutPeers(table: SwarmTable): TrackerSwarms {
  return {
    announce: table.announce.bind(table),
    catchUp: table.catchUp.bind(table),
    scrapeAll: table.scrapeAll.bind(table),
    peerIdOf: table.peerIdOf.bind(table),
    offer: (infoHash, _requester, want) => offerOf(table, infoHash, [], want)
  }
}

function offerOf(
  { index }: SwarmTable,
  infoHash: Uint8Array,
  choice: Choice,
  { family }: PeerQuery
): Offer {
  const listOf = (wanted: Family) =>
    compactList(
      choice.filter(({ ip }) => familyOf(ip) === wanted),
      wanted
    )
  return {
    peers: listOf(family),
    otherPeers: listOf(otherFamily(family)),
    counts: index.countsOf(index.find(infoHash)),
    interval: choice.interval
  }
}
