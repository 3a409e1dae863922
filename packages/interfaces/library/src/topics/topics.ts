// `node.topics`: announces a node under topics, renews its announcements, and finds other peers. It needs only puts and gets, so it also runs
// on visitors and in the test network.
import { HalleyError, invalidRequest } from '@halley/local-client'
import { type Coordinate, distance, roundCoordinate } from '@halley/model'
import { type OptionNames, optionWarnings, warnOnce } from '@halley/model/spelling'
import type { PrivateKey } from '@halley/network'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { Announcement } from './announcement.ts'
import { type Contact, decodeContact, peerOf } from './entries.ts'
import { pathOf, rootOf, Tree, type TreeParts } from './tree.ts'

/** [Peer discovery](../start/dht.md#announce-and-find-peers). A topic is any text, or bytes. */
export interface Topics {
  /**
   * Announces this node, and resolves when others can find it. The announcement is renewed every five minutes and when the node's addresses
   * change, until `withdraw` or the node's stop. After a crash, it expires within 15 minutes.
   * @throws HalleyError as a put does. Nothing is renewed unless a call has succeeded
   */
  announce(topic: string | Uint8Array): Promise<void>
  /**
   * Ends this node's announcement. Connections stay open.
   * @throws HalleyError as a put does. The renewals have ended nevertheless
   */
  withdraw(topic: string | Uint8Array): Promise<void>
  /**
   * The peers of a topic, the nearest first. In a large topic they are chosen from a sample, which favours this node's region.
   * @throws HalleyError as a get does, if too few peers were found because a part of the topic could not be read
   */
  find(topic: string | Uint8Array, options?: FindOptions): Promise<TopicPeer[]>
}

export interface FindOptions {
  /** The most peers to return, or `Infinity` for all. Default: 20. */
  readonly limit?: number | undefined
  /** Also returns this node, if it has announced itself. Default: false. */
  readonly includeSelf?: boolean | undefined
  /** Ends the search before its next read. */
  readonly signal?: AbortSignal | undefined
}

export interface TopicPeer {
  /** The id of the node that has signed the announcement. */
  readonly id: string
  /** For `node.libp2p.dial`. Each ends with the id, so a dial reaches that peer or fails. */
  readonly multiaddrs: Multiaddr[]
  /** Estimated from the coordinates that the peer claims. Absent if either node has none yet. */
  readonly estimatedRttMs?: number
}

export interface TopicParts extends TreeParts {
  readonly key: PrivateKey
  /** The id of the node with this public key, which is in hex. */
  readonly idOf: (peer: string) => string
  readonly addresses: () => readonly string[]
  readonly coordinates: () => Coordinate | undefined
  readonly sleep: (ms: number) => Promise<void>
  /** Reports a failure that no caller waits for. */
  readonly warn: (message: string, error: Error) => void
}

const FIND_OPTIONS: OptionNames<FindOptions> = { limit: true, includeSelf: true, signal: true }

const warn = warnOnce((line) => console.warn(line))

/** How often the node looks for announcements that are due. */
const CHECK_MS = 2_000

/** How long a stop waits for its withdrawals. */
const STOP_MS = 5_000

/** How many topics are renewed or withdrawn at a time. */
const CONCURRENCY = 16

export class NodeTopics implements Topics {
  readonly #parts: TopicParts
  readonly #tree: Tree
  /** By the key of the root. `turn` settles after the last operation that was queued for the topic. */
  readonly #topics = new Map<string, { readonly announcement: Announcement; turn: Promise<unknown> }>()
  #lastStamp = 0
  #isRenewing = false
  #isStopped = false

  constructor(parts: TopicParts) {
    this.#parts = parts
    this.#tree = new Tree(parts)
  }

  async announce(topic: string | Uint8Array): Promise<void> {
    if (this.#isStopped) throw new HalleyError('STOPPING', 'this node has stopped, and announces nothing')
    await this.#inTurn(rootOf(topic), (announcement) => announcement.store(this.#contact()))
    if (!this.#isRenewing) void this.#keepRenewing()
  }

  async withdraw(topic: string | Uint8Array): Promise<void> {
    await this.#inTurn(rootOf(topic), (announcement) => announcement.withdraw(this.#contact()))
  }

  async find(topic: string | Uint8Array, options: FindOptions = {}): Promise<TopicPeer[]> {
    const { limit = 20, includeSelf = false, signal } = options
    warn(optionWarnings('topics.find', options, FIND_OPTIONS))
    if (!(limit >= 1 && Math.floor(limit) === limit))
      throw invalidRequest('the limit of a search is a whole number from 1, or Infinity')
    const { key, idOf, coordinates } = this.#parts
    // One of the entries may be this node's.
    const entries = await this.#tree.collect(
      await pathOf(rootOf(topic), key, coordinates()),
      limit + 1,
      signal
    )
    const [self, here] = [peerOf(key), coordinates()]
    const peers = entries.flatMap(({ peer, body }): TopicPeer[] => {
      const contact = decodeContact(body)
      if (contact === undefined || (peer === self && !includeSelf)) return []
      const [id, there] = [idOf(peer), contact.coordinates]
      const multiaddrs = contact.addresses.map((address) => withoutId(address).encapsulate(`/p2p/${id}`))
      return [{ id, multiaddrs, ...(here && there && { estimatedRttMs: distance(here, there) }) }]
    })
    const rank = ({ estimatedRttMs = Number.MAX_VALUE }: TopicPeer): number => estimatedRttMs
    return peers.sort((a, b) => rank(a) - rank(b)).slice(0, limit)
  }

  /** Withdraws all announcements. Those that take too long are left to expire. */
  async stop(): Promise<void> {
    this.#isStopped = true
    if (this.#topics.size === 0) return
    const contact = this.#contact()
    const withdrawn = this.#forEach([...this.#topics.keys()], 'withdrawn', (one) => one.withdraw(contact))
    await Promise.race([withdrawn, this.#parts.sleep(STOP_MS)])
  }

  /** Ends the renewals without withdrawing anything, as a crash does. */
  abandon(): void {
    this.#isStopped = true
  }

  async #keepRenewing(): Promise<void> {
    this.#isRenewing = true
    while (this.#topics.size > 0) {
      await this.#parts.sleep(CHECK_MS)
      if (this.#isStopped) return
      const contact = this.#contact()
      const due = [...this.#topics].flatMap(([root, { announcement }]) =>
        announcement.isDue(contact) ? root : []
      )
      await this.#forEach(due, 'renewed', async (announcement) => {
        if (announcement.isActive && !this.#isStopped) await announcement.store(contact)
      })
    }
    this.#isRenewing = false
  }

  async #forEach(roots: string[], done: string, act: (one: Announcement) => Promise<void>): Promise<void> {
    const [queue, errors] = [roots.values(), [] as Error[]]
    const work = async (): Promise<void> => {
      for (const root of queue) await this.#inTurn(root, act).catch((error) => errors.push(error))
    }
    await Promise.all(roots.slice(0, CONCURRENCY).map(work))
    if (errors[0])
      this.#parts.warn(`${errors.length} of this node's announcements could not be ${done}`, errors[0])
  }

  /** Runs the operations on a topic one after the other, so that a renewal cannot overtake a withdrawal. */
  #inTurn(root: string, act: (announcement: Announcement) => Promise<void>): Promise<void> {
    const topic = this.#topics.get(root) ?? {
      announcement: new Announcement(root, { ...this.#parts, tree: this.#tree, stamp: () => this.#stamp() }),
      turn: Promise.resolve()
    }
    this.#topics.set(root, topic)
    const result = topic.turn.then(() => act(topic.announcement))
    const turn = Promise.allSettled([result]).then(() => {
      if (topic.turn === turn && !topic.announcement.isActive) this.#topics.delete(root)
    })
    topic.turn = turn
    return result
  }

  /** Increases with each call, unless the clock is set back by more than the five minutes by which an entry may be early. */
  #stamp(): number {
    const now = Math.floor(this.#parts.now())
    this.#lastStamp = this.#lastStamp - now > 5 * 60_000 ? now : Math.max(now, this.#lastStamp + 1)
    return this.#lastStamp
  }

  #contact(): Contact {
    const coordinates = this.#parts.coordinates()
    const addresses = this.#parts.addresses().map((address) => withoutId(multiaddr(address)))
    return { addresses, coordinates: coordinates && roundCoordinate(coordinates) }
  }
}

/** The id of a relay, in the middle of an address, stays. */
function withoutId(address: Multiaddr): Multiaddr {
  const parts = address.getComponents()
  return multiaddr(parts.slice(0, parts.findLastIndex(({ name }) => name !== 'p2p') + 1))
}
