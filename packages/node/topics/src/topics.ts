// `node.topics`: announces a node under topics, renews its announcements, and finds other peers. A
// topic is stored as a tree of objects (tree.ts). This needs only puts and gets, so it also runs on
// visitors, which store nothing themselves, and in the test network.

import { type OptionNames, warnOnce } from '@halley/basics/spelling'
import { untilAborted } from '@halley/clock'
import { HalleyError, invalidRequest, refuseUnknown } from '@halley/local-client'
import { type Coordinate, distance, roundCoordinate } from '@halley/model'
import type { PrivateKey } from '@halley/network'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { Announcement } from './announcement.ts'
import { type Contact, decodeContact, OVERDUE_MS, peerOf } from './entries.ts'
import { Queue } from './queue.ts'
import type { Swarm, SwarmOptions } from './swarm/api.ts'
import { type OnShortfall, pathOf, rootOf, Tree, type TreeParts } from './tree.ts'

/** [Peer discovery](../start/dht.md#announce-and-find-peers). A topic is any text, or bytes. */
export interface Topics {
  /**
   * Announces this node, and resolves when others can find and dial it. The announcement is renewed
   * every five minutes and when the node's addresses change, until `withdraw` or the node's stop.
   * After a crash, it expires within 15 minutes. A node that needs a relay and finds none is
   * announced with a warning.
   * @throws HalleyError as a put does, after retries. Nothing is renewed unless a call has
   *   succeeded
   */
  announce(topic: string | Uint8Array): Promise<void>
  /**
   * Ends this node's announcement. Connections stay open.
   * @throws HalleyError as a put does, after retries. The renewals have ended nevertheless
   */
  withdraw(topic: string | Uint8Array): Promise<void>
  /**
   * The peers of a topic: first those that are still renewing, the nearest first, and then the
   * others by age. In a large topic they are chosen from a sample, which favours this node's
   * region.
   * @throws HalleyError as a get does, if too few peers were found because a part of the topic
   *   could not be read
   */
  find(topic: string | Uint8Array, options?: FindOptions): Promise<TopicPeer[]>
}

/**
 * The type of `node.topics`. It is separate from `Topics`, which programs also implement, as in a
 * test double.
 */
export interface JoinableTopics extends Topics {
  /**
   * Keeps this node connected to the peers that have [joined the same topic](../build/swarms.md),
   * with one socket for each. It resolves at once, and the work continues in the background. Only
   * peers that know the name get a socket, and `find` does not list them.
   * @throws HalleyError REQUEST_INVALID for a wrong option, or if the node has joined this topic
   *   already
   */
  join(topic: string | Uint8Array, options?: SwarmOptions): Promise<Swarm>
}

export interface FindOptions {
  /** The most peers to return, or `Infinity` for all. Default: 20. */
  readonly limit?: number | undefined
  /** Also returns this node, if it has announced itself. Default: false. */
  readonly includeSelf?: boolean | undefined
  /** Ends the search at once. */
  readonly signal?: AbortSignal | undefined
}

export interface TopicPeer {
  /** The id of the node that has signed the announcement. */
  readonly id: string
  /** For `node.libp2p.dial`. Each ends with the id, so a dial reaches that peer or fails. */
  readonly multiaddrs: Multiaddr[]
  /**
   * The time since the peer last renewed its announcement. Above six minutes, it has probably
   * crashed.
   */
  readonly ageMs: number
  /** Estimated from the coordinates that the peer claims. Absent if either node has none yet. */
  readonly estimatedRttMs?: number
}

export interface TopicParts extends TreeParts {
  readonly key: PrivateKey
  /** The id of the node with this public key, which is in hex. */
  readonly idOf: (peer: string) => string
  readonly addresses: () => readonly string[]
  /** Whether the node has yet to get an address that others can dial. Default: no. */
  readonly awaitsAddress?: () => boolean
  /** Whether the node has peers on other machines, and they cannot dial it. Default: no. */
  readonly isLocalOnly?: () => boolean
  readonly coordinates: () => Coordinate | undefined
  readonly sleep: (ms: number) => Promise<void>
  /** Reports a failure that no caller waits for. */
  readonly warn: (message: string, error: Error) => void
}

const FIND_OPTIONS: OptionNames<FindOptions> = { limit: true, includeSelf: true, signal: true }

const warn = warnOnce((line) => console.warn(line))

/** How often the node looks for announcements that are due. */
const CHECK_MS = 2_000

/** How long an announcement waits for an address that others can dial, and how often it looks. */
const ADDRESS_MS = 15_000
const ADDRESS_CHECK_MS = 25

/**
 * The warning for a node that other machines cannot dial. It is no error, because the topic's peers
 * may all be on this machine or in its LAN.
 */
const LOCAL_ONLY =
  'topics.announce: the connected peers on other machines cannot dial this node, and none relays for it: listen on 0.0.0.0 and open or forward the port, or let a reachable node relay'

/** A stop gives up after this long without a successful withdrawal. */
const STOP_MS = 5_000

/**
 * The part of a search's results that goes to the latest announcements. Otherwise near peers that
 * have just crashed could hide all others.
 */
const LATEST_SHARE = 1 / 4

/**
 * Announcements whose ages differ by less than this count as equally recent, because their order
 * says nothing about which peer is still up.
 */
const SAME_AGE_MS = 30_000

type Abortable = Pick<FindOptions, 'signal'>

export class NodeTopics implements Topics {
  readonly #parts: TopicParts
  readonly #tree: Tree
  readonly #queue: Queue
  /** By the key of the root. */
  readonly #announcements = new Map<string, Announcement>()
  #addressWait: Promise<void> | undefined
  /** Numbers the reads of searches, which need not wait for each other. */
  #reads = 0
  #isWatching = false
  #isStopped = false

  constructor(parts: TopicParts) {
    this.#parts = parts
    this.#queue = new Queue(parts.sleep)
    // A search does without a bucket that cannot be read, so no read is retried.
    const reads = new Queue(parts.sleep, () => false)
    this.#tree = new Tree(parts, (read) => reads.run(`${this.#reads++}`, 'call', read))
  }

  /**
   * @param options for libp2p's `provide`. An announcement that is aborted in flight is not renewed
   */
  async announce(topic: string | Uint8Array, { signal }: Abortable = {}): Promise<void> {
    const root = rootOf(topic)
    const check = (): void => {
      signal?.throwIfAborted()
      if (this.#isStopped)
        throw new HalleyError('STOPPING', 'this node has stopped, and announces nothing')
    }
    check()
    const announced = this.#queue.run(root, 'call', async () => {
      await this.#untilDialable()
      check()
      if (this.#parts.isLocalOnly?.()) warn([LOCAL_ONLY])
      const announcement = this.#announcementOf(root)
      await announcement.store(this.#contact())
      signal?.throwIfAborted()
      announcement.isActive = true
    })
    await untilAborted(announced, signal)
  }

  async withdraw(topic: string | Uint8Array): Promise<void> {
    const root = rootOf(topic)
    await this.#queue.run(root, 'call', () => this.#announcementOf(root).withdrawEverywhere())
  }

  /**
   * @param onShortfall is called in place of throwing if a part of the topic could not be read, so
   *   that a swarm still gets the peers that were found
   */
  async find(
    topic: string | Uint8Array,
    options: FindOptions = {},
    onShortfall?: OnShortfall
  ): Promise<TopicPeer[]> {
    const { limit = 20, includeSelf = false, signal } = options
    refuseUnknown('topics.find', options, FIND_OPTIONS)
    if (!(limit >= 1 && Math.floor(limit) === limit))
      throw invalidRequest('the limit of a search is a whole number from 1, or Infinity')
    const { key, idOf, coordinates } = this.#parts
    const path = await pathOf(rootOf(topic), key, coordinates())
    // One of the entries may be this node's.
    const entries = await untilAborted(
      this.#tree.collect(path, limit + 1, signal, onShortfall),
      signal
    )
    const [self, here, now] = [peerOf(key), coordinates(), this.#parts.now()]
    const peers = entries.flatMap(({ peer, at, body }): TopicPeer[] => {
      const contact = decodeContact(body)
      if (contact === undefined || (peer === self && !includeSelf)) return []
      const [id, there] = [idOf(peer), contact.coordinates]
      const multiaddrs = contact.addresses.map((address) =>
        withoutId(address).encapsulate(`/p2p/${id}`)
      )
      const ageMs = Math.max(0, Math.round(now - at))
      return [
        { id, multiaddrs, ageMs, ...(here && there && { estimatedRttMs: distance(here, there) }) }
      ]
    })
    return best(peers, limit)
  }

  /** Withdraws all announcements. If the network stops answering, the rest are left to expire. */
  async stop(): Promise<void> {
    this.#isStopped = true
    const withdrawals = [...this.#announcements].map(([root, announcement]) =>
      this.#queue.run(root, 'call', () => announcement.withdraw())
    )
    const outcomes = Promise.allSettled(withdrawals)
    await this.#queue.drain(STOP_MS)
    this.#report(await outcomes, 'withdrawn')
  }

  /** Ends all work without withdrawing anything, as a crash does. */
  abandon(): void {
    this.#isStopped = true
    this.#queue.close()
  }

  #announcementOf(root: string): Announcement {
    const announcement =
      this.#announcements.get(root) ?? new Announcement(root, { ...this.#parts, tree: this.#tree })
    this.#announcements.set(root, announcement)
    if (!this.#isWatching) void this.#watch()
    return announcement
  }

  /** Renews the announcements that are due, and forgets those of which nothing is left. */
  async #watch(): Promise<void> {
    this.#isWatching = true
    while (this.#announcements.size > 0) {
      await this.#parts.sleep(CHECK_MS)
      if (this.#isStopped) return
      const [contact, renewals] = [this.#contact(), [] as Promise<void>[]]
      for (const [root, announcement] of this.#announcements) {
        if (this.#queue.has(root)) continue
        if (announcement.isOver) this.#announcements.delete(root)
        else if (announcement.isDue(contact))
          renewals.push(this.#queue.run(root, 'background', () => this.#renew(announcement)))
      }
      void Promise.allSettled(renewals).then(
        (outcomes) => this.#isStopped || this.#report(outcomes, 'renewed')
      )
    }
    this.#isWatching = false
  }

  async #renew(announcement: Announcement): Promise<void> {
    await this.#untilDialable()
    if (announcement.isActive && !this.#isStopped) await announcement.store(this.#contact())
  }

  #report(outcomes: readonly PromiseSettledResult<void>[], done: string): void {
    const errors = outcomes.flatMap((outcome) =>
      outcome.status === 'rejected' ? outcome.reason : []
    )
    if (errors[0])
      this.#parts.warn(
        `${errors.length} of this node's announcements could not be ${done}`,
        errors[0]
      )
  }

  /**
   * Waits while the node is getting an address that others can dial. If that wait times out, later
   * calls do not wait, until the node has had such an address.
   */
  async #untilDialable(): Promise<void> {
    const { awaitsAddress = () => false, sleep } = this.#parts
    const wait = async (): Promise<void> => {
      for (
        let ms = 0;
        ms < ADDRESS_MS && awaitsAddress() && !this.#isStopped;
        ms += ADDRESS_CHECK_MS
      )
        await sleep(ADDRESS_CHECK_MS)
    }
    if (awaitsAddress()) this.#addressWait ??= wait()
    await this.#addressWait
    if (!awaitsAddress()) this.#addressWait = undefined
  }

  #contact(): Contact {
    const coordinates = this.#parts.coordinates()
    const addresses = this.#parts.addresses().map((address) => withoutId(multiaddr(address)))
    return { addresses, coordinates: coordinates && roundCoordinate(coordinates) }
  }
}

/** Peers that are still renewing come first, by distance. The others follow by age. */
function best(peers: readonly TopicPeer[], limit: number): TopicPeer[] {
  const byAge = peers.toSorted((a, b) => a.ageMs - b.ageMs)
  const lateness = ({ ageMs }: TopicPeer): number => (ageMs > OVERDUE_MS ? ageMs : 0)
  const rtt = ({ estimatedRttMs = Number.MAX_VALUE }: TopicPeer): number => estimatedRttMs
  const ranked = byAge.toSorted((a, b) => lateness(a) - lateness(b) || rtt(a) - rtt(b))
  if (ranked.length <= limit) return ranked
  const chosen = new Set<TopicPeer>()
  // Each of the latest announcements reserves a place. It goes to the nearest peer whose
  // announcement is about as recent, which may be the same peer.
  for (const latest of byAge.slice(0, limit * LATEST_SHARE)) {
    const nearest = ranked.find(
      (peer) => !chosen.has(peer) && peer.ageMs < latest.ageMs + SAME_AGE_MS
    )
    chosen.add(nearest as TopicPeer)
  }
  for (const peer of ranked) if (chosen.size < limit) chosen.add(peer)
  return ranked.filter((peer) => chosen.has(peer))
}

/**
 * An address without the peer's id at its end. The id of a relay, in the middle of an address,
 * stays.
 */
function withoutId(address: Multiaddr): Multiaddr {
  const parts = address.getComponents()
  return multiaddr(parts.slice(0, parts.findLastIndex(({ name }) => name !== 'p2p') + 1))
}
