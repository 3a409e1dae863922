// Decides which peers a swarm (swarm.ts) dials and when, which it admits, and which it drops. It
// has no clock and does no I/O. The rules:
//
//   1. A node dials random peers until it has half of `maxPeers`. The other half is room for
//      latecomers.
//   2. The ids of the peers form a ring, and a node also dials the next peer on it. So groups that
//      have enough sockets among themselves, as after a partition, still merge.
//   3. A full node refuses a peer, unless that peer becomes one of its two neighbours on the ring.
//      The node then drops another peer.
//
// A node that only dials, only accepts or has a single socket cannot link two neighbours, so it is
// not on the ring.
import { backoffMs } from '@halley/model/retries'
import { OVERDUE_MS } from '../entries.ts'
import type { TopicPeer } from '../topics.ts'

export interface Policy {
  readonly self: string
  readonly maxPeers: number
  readonly dial: boolean
  readonly accept: boolean
}

const PARALLEL_DIALS = 32
/**
 * A dead peer takes many seconds to fail. After this time a dial no longer keeps others from
 * starting.
 */
const SLOW_DIAL_MS = 1_000
/** A socket that has lasted this long resets the backoff. */
const STABLE_MS = 30_000

/**
 * The backoff of dials and searches. A node without any socket pauses at most for `alone`, unless a
 * peer has ended its socket on purpose, or nodes are overloaded.
 */
const FIRST_PAUSE_MS = 1_000
const LONGEST_PAUSE_MS = { alone: 5_000, usually: 30_000 }

/**
 * Where a peer was found: in the topic's objects in the network, on the LAN, or through Mainline.
 */
type Source = 'topic' | 'lan' | 'mainline'
type Target = Pick<TopicPeer, 'id' | 'multiaddrs'>

interface Sighting {
  readonly multiaddrs: TopicPeer['multiaddrs']
  readonly announcedAt: number
}

interface Peer {
  readonly id: string
  /** `connecting` has no connection yet, and `greeting` waits for the peer's answer. */
  state: 'idle' | 'connecting' | 'greeting' | 'open'
  since: number
  /** What each source has said of the peer, if its last search has found the peer. */
  readonly sightings: Map<Source, Sighting>
  /** The latest of all sightings. */
  announcedAt: number | undefined
  isOnRing: boolean
  failures: number
  retryAt: number
  /** Orders the peers at random. */
  readonly lot: number
}

export class Peers {
  readonly isOnRing: boolean
  readonly #policy: Policy
  readonly #random: () => number
  readonly #peers = new Map<string, Peer>()
  /** The number of sockets of rule 1. */
  readonly #target: number

  constructor(policy: Policy, random: () => number) {
    this.#policy = policy
    this.#random = random
    this.isOnRing = policy.dial && policy.accept && policy.maxPeers > 1
    this.#target = policy.accept ? Math.ceil(policy.maxPeers / 2) : policy.maxPeers
  }

  /** Takes the result of a search. Only one that is complete shows that a peer has gone. */
  found(source: Source, results: readonly TopicPeer[], isComplete: boolean, now: number): void {
    if (isComplete) for (const peer of this.#peers.values()) peer.sightings.delete(source)
    for (const { id, multiaddrs, ageMs } of results) {
      const peer = this.#peer(id)
      const announcedAt = now - ageMs
      // A newer announcement resets the backoff, because the peer may have restarted or moved. The
      // margin allows for clocks that differ.
      if (announcedAt > (peer.announcedAt ?? announcedAt) + FIRST_PAUSE_MS)
        Object.assign(peer, { failures: 0, retryAt: now })
      peer.sightings.set(source, { multiaddrs, announcedAt })
      peer.announcedAt = Math.max(...peer.sightings.values().map((one) => one.announcedAt))
    }
    for (const { id, sightings, state, retryAt } of this.#peers.values())
      if (sightings.size === 0 && state === 'idle' && retryAt <= now) this.#peers.delete(id)
  }

  /** The peers to dial now. They count as connecting from here on. */
  startDials(now: number): Target[] {
    const isDue = ({ sightings, retryAt }: Peer): boolean => sightings.size > 0 && retryAt <= now
    // 1 for a peer that has probably crashed, so that it is dialled last: only the topic lists it,
    // and it has missed a renewal there.
    const isOverdue = ({ sightings, announcedAt = now }: Peer): number =>
      Number(
        sightings.keys().every((source) => source === 'topic') && now - announcedAt > OVERDUE_MS
      )
    const due = this.#in('idle')
      .filter(isDue)
      .sort((a, b) => isOverdue(a) - isOverdue(b) || a.failures - b.failures || a.lot - b.lot)
    // `expected` are the peers that have a socket, or will probably have one soon.
    const prompt = this.#in('connecting').filter(({ since }) => now < since + SLOW_DIAL_MS)
    const expected = [...this.#in('open', 'greeting'), ...prompt]
    // Rule 2: the next peer on the ring is dialled however many sockets there are.
    const [next] = this.#ring([...expected, ...due])
    const chosen = new Set(next?.state === 'idle' ? [next] : [])
    // Rule 1.
    for (const peer of due) if (expected.length + chosen.size < this.#target) chosen.add(peer)
    const started = [...chosen].slice(0, PARALLEL_DIALS - this.#in('connecting', 'greeting').length)
    for (const peer of started) Object.assign(peer, { state: 'connecting', since: now })
    return started.map(({ id }) => ({ id, multiaddrs: this.addressesOf(id) }))
  }

  addressesOf(id: string): TopicPeer['multiaddrs'] {
    return [...(this.#peers.get(id)?.sightings.values() ?? [])].flatMap(
      ({ multiaddrs }) => multiaddrs
    )
  }

  /** When `startDials` may have more, if nothing else happens. */
  nextDialAt(now: number): number {
    const retries = this.#in('idle').map(({ retryAt }) => retryAt)
    const slow = this.#in('connecting').map(({ since }) => since + SLOW_DIAL_MS)
    return Math.min(...[...retries, ...slow].filter((at) => at > now))
  }

  /**
   * Called when a dial has connected. Returns false, and ends the dial, if other peers have filled
   * the node's sockets meanwhile.
   */
  startGreeting(id: string): boolean {
    const [peer, held] = [this.#peer(id), this.#in('open', 'greeting')]
    // The socket is wanted by rule 1, or by rule 2 if the peer is the next on the ring.
    const isWanted = held.length < this.#target || this.#ring([...held, peer])[0] === peer
    peer.state = isWanted ? 'greeting' : 'idle'
    return isWanted
  }

  /** Whether a peer that has dialled gets a socket. */
  admits(id: string, isOnRing: boolean): boolean {
    const { self, accept, maxPeers } = this.#policy
    // If both nodes have dialled each other, the dial of the smaller id wins.
    if (!accept || (this.#peers.get(id)?.state === 'greeting' && self < id)) return false
    const others = this.#in('open', 'greeting').filter((peer) => peer.id !== id)
    return others.length < maxPeers || this.#neighbours([...others, { id, isOnRing }]).includes(id)
  }

  /**
   * Records an open socket. If that exceeds `maxPeers`, returns the peers of which the caller has
   * to drop one.
   */
  opened(id: string, isOnRing: boolean, now: number): string[] {
    Object.assign(this.#peer(id), { state: 'open', since: now, isOnRing })
    const open = this.#in('open')
    if (open.length <= this.#policy.maxPeers) return []
    const neighbours = this.#neighbours(open)
    return open.map((peer) => peer.id).filter((one) => !neighbours.includes(one))
  }

  resetBackoff(id: string): void {
    this.#peer(id).failures = 0
  }

  /** A dial has failed, or a socket has ended. */
  ended(id: string, now: number, isOnPurpose: boolean): void {
    const peer = this.#peer(id)
    if (peer.state === 'open' && now - peer.since >= STABLE_MS) peer.failures = 0
    peer.state = 'idle'
    peer.retryAt = now + this.pauseMs(peer.failures++, isOnPurpose)
  }

  /**
   * A backoff. Its jitter keeps the peers of a relay that has failed from coming back all at once.
   */
  pauseMs(retries: number, isPatient = false): number {
    const longestMs =
      LONGEST_PAUSE_MS[isPatient || this.#in('open').length > 0 ? 'usually' : 'alone']
    return Math.round((backoffMs(retries, FIRST_PAUSE_MS, longestMs) * (1 + this.#random())) / 2)
  }

  /**
   * The pause before the next search. It is the longest one if the node has enough sockets: a
   * search of a large topic is costly, and the node then needs it only for rule 2.
   */
  searchPauseMs(searches: number, isPatient: boolean): number {
    return this.pauseMs(
      this.#in('open').length < this.#target ? searches : Number.POSITIVE_INFINITY,
      isPatient
    )
  }

  /** Whether a peer is being dialled for the first time. */
  get isTrying(): boolean {
    return this.#in('connecting', 'greeting').some(({ failures }) => failures === 0)
  }

  #peer(id: string): Peer {
    return this.#peers.getOrInsertComputed(id, () => ({
      id,
      state: 'idle',
      since: 0,
      sightings: new Map(),
      announcedAt: undefined,
      isOnRing: true,
      failures: 0,
      retryAt: Number.NEGATIVE_INFINITY,
      lot: this.#random()
    }))
  }

  #in(...states: Peer['state'][]): Peer[] {
    return [...this.#peers.values()].filter(({ state }) => states.includes(state))
  }

  /** Those of the peers that are on the ring, in the ring's order, from the one after this node. */
  #ring<T extends Pick<Peer, 'id' | 'isOnRing'>>(peers: readonly T[]): T[] {
    const { self } = this.#policy
    const sorted = peers
      .filter(({ isOnRing }) => isOnRing && this.isOnRing)
      .sort((a, b) => (a.id < b.id ? -1 : 1))
    return [...sorted.filter(({ id }) => id > self), ...sorted.filter(({ id }) => id < self)]
  }

  #neighbours(peers: readonly Pick<Peer, 'id' | 'isOnRing'>[]): (string | undefined)[] {
    const ring = this.#ring(peers)
    return [ring[0]?.id, ring.at(-1)?.id]
  }
}
