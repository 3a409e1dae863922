// Measures round trips, from which the node learns its network coordinate (coordinates.ts). Every
// few seconds one connected peer is pinged. The time until its pong is the sample, and the pong
// carries the peer's coordinate.
//
//   A ── ping 17 ──► B
//   A ◄── pong 17, B's coordinate ── B        A learns from this; B measures for itself
//
// Half of the pings go to the nearest peers measured so far, the others to any peer. With only near
// peers, long distances would be wrong; with only far ones, short distances (the Vivaldi paper,
// section 4.2). A new node measures more often.
//
// A busy process or a queue on the way makes a sample too long, but nothing makes it too short. So
// the minimum of a peer's recent samples is used.

import { Counts, type Deadline, type Millis, type Prng } from '@halley/basics'
import {
  COORDINATE_MS,
  type Coordinate,
  distance,
  type Message,
  type NodeId,
  TIMED_PING
} from '@halley/model'
import { COORDINATE_COUNTS } from '../counts.ts'
import { Coordinates } from './coordinates.ts'

export interface CoordinatesOptions {
  /**
   * Milliseconds between two measurements of a round trip for the node's network coordinate, give
   * or take a quarter. The first 32 are ten times as frequent.
   */
  readonly coordinatesEveryMs: number
}

export interface RoundTripsInit {
  readonly options: CoordinatesOptions
  readonly prng: Prng
  readonly wall: () => Millis
  readonly send: (to: NodeId, message: Message) => void
}

/** The maximum number of peers that are measured. Others that connect are not. */
const PEERS = 128

/** Half of the pings go to the nearest quarter of these peers, but to no more than this many. */
const NEAREST = 16

/** Samples kept of each peer. */
const SAMPLES = 4

/**
 * A peer that leaves this many pings in a row unanswered is not pinged any more, until it connects
 * again or pings itself.
 */
const MAX_UNANSWERED = 3

/** The first FIRST_PINGS pings are sent FIRST_FASTER times as often as later ones. */
const FIRST_PINGS = 32
const FIRST_FASTER = 10

interface Peer {
  /** The last ping, if it was not answered. */
  asked: { readonly id: number; readonly at: Millis } | undefined
  /** Pings in a row that were not answered. */
  unanswered: number
  readonly samples: number[]
  coordinate: Coordinate | undefined
}

export class RoundTrips {
  readonly counts = new Counts(COORDINATE_COUNTS)
  readonly #init: RoundTripsInit
  readonly #coordinates: Coordinates
  readonly #peers = new Map<NodeId, Peer>()
  #dueAt: Millis | undefined
  #pings = 0

  constructor(init: RoundTripsInit) {
    this.#init = init
    this.#coordinates = new Coordinates(init.prng)
  }

  /** This node's coordinate. Undefined before the first measured round trip. */
  get own(): Coordinate | undefined {
    return this.#coordinates.samples === 0 ? undefined : this.#coordinates.own
  }

  /** The expected round trip to a peer, in milliseconds, if both coordinates are known. */
  estimate(peer: NodeId): number | undefined {
    const theirs = this.#peers.get(peer)?.coordinate
    return this.own === undefined || theirs === undefined ? undefined : distance(this.own, theirs)
  }

  /** There is a channel to the peer. */
  connected(peer: NodeId, now: Millis): void {
    if (this.#peers.has(peer) || this.#peers.size >= PEERS) return
    this.#peers.set(peer, { asked: undefined, unanswered: 0, samples: [], coordinate: undefined })
    this.#dueAt ??= this.#next(now)
  }

  lost(peer: NodeId): void {
    this.#peers.delete(peer)
    if (this.#peers.size === 0) this.#dueAt = undefined
  }

  /**
   * A peer sent a ping. A node that has measured nothing yet answers with its initial coordinate,
   * at zero. Otherwise no node could ever begin.
   */
  answer(to: NodeId, id: number): void {
    const { send, wall } = this.#init
    // A ping asks for the wall clock by having an id of at least TIMED_PING.
    const time = id < TIMED_PING ? {} : { wall: wall() }
    send(to, { type: 'pong', id, coordinates: this.#coordinates.own, ...time })
  }

  /**
   * A peer sent a pong. Returns how long the round trip took, unless the pong was not asked for or
   * came too late.
   */
  answered(
    from: NodeId,
    { id, coordinates }: Message & { type: 'pong' },
    now: Millis
  ): Millis | undefined {
    const peer = this.#peers.get(from)
    if (peer?.asked === undefined || peer.asked.id !== id || coordinates === undefined)
      return undefined
    const took = now - peer.asked.at
    peer.asked = undefined
    peer.unanswered = 0
    if (took > COORDINATE_MS) return undefined
    this.counts.add('roundTrips')
    peer.coordinate = coordinates
    peer.samples.push(took)
    if (peer.samples.length > SAMPLES) peer.samples.shift()
    this.#coordinates.sample(coordinates, lowestOf(peer))
    return took
  }

  deadline(): Deadline | undefined {
    return this.#dueAt === undefined
      ? undefined
      : { at: this.#dueAt, reason: 'measure a round trip' }
  }

  tick(now: Millis): void {
    if (this.#dueAt === undefined || now < this.#dueAt) return
    const to = this.#choosePeer()
    const peer = this.#peers.get(to) as Peer
    this.#dueAt = this.#next(now)
    if (peer.asked !== undefined && ++peer.unanswered >= MAX_UNANSWERED) return this.lost(to)
    const id = TIMED_PING + ++this.#pings
    peer.asked = { id, at: now }
    this.counts.add('roundTripsAsked')
    this.#init.send(to, { type: 'ping', id })
  }

  #next(now: Millis): Millis {
    const { options, prng } = this.#init
    const everyMs = options.coordinatesEveryMs / (this.#pings < FIRST_PINGS ? FIRST_FASTER : 1)
    return now + Math.ceil(everyMs * (0.75 + prng.next() / 2))
  }

  #choosePeer(): NodeId {
    const { prng } = this.#init
    const all = [...this.#peers]
    const ids = all.map(([id]) => id)
    if (prng.chance(0.5)) return prng.pick(ids)
    const near = all
      .filter(([, { samples }]) => samples.length > 0)
      .sort(([, a], [, b]) => lowestOf(a) - lowestOf(b))
      .slice(0, Math.min(NEAREST, Math.ceil(all.length / 4)))
      .map(([id]) => id)
    return prng.pick(near.length > 0 ? near : ids)
  }
}

function lowestOf({ samples }: Peer): Millis {
  return Math.min(...samples)
}
