// What a node knows of the peers that it talks to: which are up (liveness.ts), how far away they
// are (round-trips.ts), what their clocks show (clocks.ts), and which version they run
// (versions.ts). This class combines the four. The first three use pings, whose replies are called
// pongs. A ping with the id 0 only probes whether the peer is up.
import { createPrng, type Deadline, earliest, LruMap, type Millis } from '@halley/basics'
import type { Message, NodeId } from '@halley/model'
import { PeerClocks } from './clocks.ts'
import { Liveness, type LivenessEffect, type LivenessOptions } from './liveness.ts'
import type { PeerVersion } from './peer-version.ts'
import { type CoordinatesOptions, RoundTrips } from './round-trips.ts'
import { PeerVersions, type PeerVersionsInit } from './versions.ts'

export interface PeersInit extends PeerVersionsInit {
  readonly options: LivenessOptions & CoordinatesOptions
  /** A random number, new at each start. */
  readonly boot: number
  /** The wall clock (see basics/src/time.ts). */
  readonly wall: () => Millis
  readonly emit: (effect: PeersEffect) => void
}

export type PeersEffect =
  | Exclude<LivenessEffect, { readonly type: 'probe' }>
  | { readonly type: 'message.send'; readonly to: NodeId; readonly message: Message }

/**
 * How many parted peers are remembered (see `hasParted`): as many as the overlay's roster holds.
 */
const PARTED = 4_096

export class Peers {
  readonly liveness: Liveness
  readonly coordinates: RoundTrips
  readonly clocks: PeerClocks
  readonly versions: PeerVersions
  readonly #parted = new LruMap<NodeId, true>(PARTED)
  readonly #connected = new Set<NodeId>()

  constructor({ self, boot, options, wall, emit, cluster, stored }: PeersInit) {
    this.versions = new PeerVersions({ self, cluster, stored })
    const send = (to: NodeId, message: Message): void => emit({ type: 'message.send', to, message })
    this.liveness = new Liveness(options, (effect) => {
      if (effect.type === 'probe') send(effect.peer, { type: 'ping', id: 0 })
      else emit(effect)
    })
    this.clocks = new PeerClocks((peer, id) => send(peer, { type: 'ping', id }))
    const prng = createPrng(`coordinates of ${self}, ${boot}`)
    this.coordinates = new RoundTrips({ options, prng, wall, send })
  }

  /** There is a channel to the peer, and the network has found that it is a node of the cluster. */
  connected(peer: NodeId, now: Millis, version: PeerVersion): void {
    this.#parted.delete(peer)
    this.#connected.add(peer)
    this.versions.met(peer, version)
    this.liveness.heard(peer)
    this.coordinates.connected(peer, now)
    this.clocks.connected(peer, now)
  }

  /** The channel broke, or could not be set up. */
  lost(peer: NodeId, now: Millis): void {
    this.#parted.delete(peer)
    this.liveness.suspect(peer, now)
    this.coordinates.lost(peer)
    this.clocks.lost(peer)
  }

  /** The last channel to the peer is closed. */
  disconnected(peer: NodeId, now: Millis): void {
    this.#connected.delete(peer)
    this.versions.lost(peer, now)
  }

  /** Whether no peer is connected and up, not even a visiting node. */
  get isAlone(): boolean {
    return this.#connected.values().every((peer) => this.liveness.isDown(peer))
  }

  /**
   * Whether the peer has "parted": it counts as up, but a message to it would have to open a
   * channel.
   */
  hasParted(peer: NodeId): boolean {
    return this.#parted.peek(peer) === true
  }

  /**
   * The peer has parted: its idle channel was closed, or it has told its `version` without a
   * channel. It is no longer measured, because a ping would open another channel.
   */
  parted(peer: NodeId, now: Millis, version?: PeerVersion): void {
    if (version !== undefined) this.versions.met(peer, version)
    this.#parted.set(peer, true)
    this.coordinates.lost(peer)
    this.clocks.lost(peer)
    this.disconnected(peer, now)
  }

  /** A message from the peer arrived. Returns whether it was a ping or a pong. */
  receive(from: NodeId, message: Message, now: Millis): boolean {
    this.liveness.heard(from)
    if (message.type === 'ping') {
      this.coordinates.answer(from, message.id)
      // Anybody can send a ping. Only nodes of the cluster are measured, and so only their clocks
      // count.
      if (this.versions.hasMet(from)) this.coordinates.connected(from, now)
      return true
    }
    if (message.type !== 'pong') return false
    const tookMs = this.coordinates.answered(from, message, now)
    const askedAt = tookMs === undefined ? this.clocks.askedAt(from, message.id, now) : now - tookMs
    if (askedAt !== undefined && message.wall !== undefined)
      this.clocks.heard(from, { wall: message.wall, askedAt, heardAt: now })
    return true
  }

  deadline(): Deadline | undefined {
    return earliest(this.liveness.deadline(), this.coordinates.deadline(), this.versions.deadline())
  }

  tick(now: Millis): void {
    this.liveness.tick(now)
    this.coordinates.tick(now)
    this.versions.tick(now)
  }
}
