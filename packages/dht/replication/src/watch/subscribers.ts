// Subscriptions of other nodes to changes of this node's copies. A node subscribes when its clients
// watch an object (watched-keys.ts). It sends the message `watch`, and receives notices: `present`
// messages, which summarize the versions of the copy.
//
//   watch ──► present (the copy as it is)
//         ──► present, each time that a change is durable, until the subscription expires
//
// The node that coordinated a change sends its copy along, so that the subscriber need not read the
// object. The other homes send only their summaries.
//
// A subscriber renews its watch long before it ends. So nothing here has to be durable, and a lost
// notice is repaired by the next renewal. When the table is full, a new subscription evicts one
// from the node that has the most, so no node can keep the others out. If that node is the
// subscriber itself, it gets an answer but no subscription, and learns of changes when it asks
// again.

import type { Millis } from '@halley/basics'
import {
  type Key,
  type Message,
  type MessageId,
  type NodeId,
  type ObjectRecord,
  type PeerRules,
  sentBytes
} from '@halley/model'
import type { Parts } from '../parts.ts'
import { summarize } from './copy-summary.ts'

export interface SubscribersInit
  extends Pick<Parts, 'replica' | 'counts' | 'now' | 'wall' | 'send'> {
  readonly options?: PeerRules
}

interface Subscription {
  /** The id of the latest `watch`. */
  readonly id: MessageId
  readonly until: Millis
  /** When the last copy was sent. */
  copiedAt: Millis
}

/** Maximum number of subscriptions, about 200 bytes each. */
const MAX_SUBSCRIPTIONS = 100_000

/**
 * While there is no room, expired subscriptions are swept at most this often. Each sweep goes
 * through all of them.
 */
const SWEEP_MS = 1_000

/** The longest time that a subscription may last. */
const MAX_SUBSCRIPTION_MS = 600_000

/** Larger copies are not sent along; subscribers read them when needed. */
const MAX_ATTACHED_BYTES = 32_768

/**
 * A subscriber gets at most one copy in this time, because its watchers are not updated more often.
 */
const MIN_COPY_INTERVAL_MS = 50

export class Subscribers {
  readonly #init: SubscribersInit
  readonly #byKey = new Map<Key, Map<NodeId, Subscription>>()
  readonly #byNode = new Map<NodeId, Set<Key>>()
  readonly #capacity: number
  #size = 0
  #sweptAt = Number.NEGATIVE_INFINITY

  constructor(init: SubscribersInit, capacity = MAX_SUBSCRIPTIONS) {
    this.#init = init
    this.#capacity = capacity
  }

  /** A node begins or renews its watch. */
  watch(from: NodeId, { id, key, forMs }: Message & { type: 'watch' }): void {
    const { replica, now, wall, send } = this.#init
    // The subscription comes before the read. Otherwise a change between the two would be missed.
    const copiedAt = this.#byKey.get(key)?.get(from)?.copiedAt ?? Number.NEGATIVE_INFINITY
    this.#add(from, key, { id, until: now() + Math.min(forMs, MAX_SUBSCRIPTION_MS), copiedAt })
    replica.read(key, {
      onCopy: ({ record }) =>
        send(from, { type: 'present', id, key, ...summarize(record, wall()) }),
      refused: (failure) => send(from, { type: 'failed', id, failure })
    })
  }

  /** The copy has changed, and the change is durable. `isOwn`: this node has coordinated it. */
  changed(key: Key, record: ObjectRecord, isOwn: boolean): void {
    const subscribers = this.#byKey.get(key)
    if (subscribers === undefined) return
    const { now, wall, send, counts } = this.#init
    const summary = summarize(record, wall())
    const bytes = record.siblings.reduce((sum, sibling) => sum + sentBytes(sibling), 0)
    // Any node may subscribe, but not every node may read the copy (replica/roles.ts).
    const mayAttach =
      isOwn && this.#init.options?.isOpenNetwork !== true && bytes <= MAX_ATTACHED_BYTES
    for (const [node, subscription] of subscribers) {
      const { id, until, copiedAt } = subscription
      if (until <= now()) {
        this.#remove(key, node)
        continue
      }
      const attachesCopy = mayAttach && now() - copiedAt >= MIN_COPY_INTERVAL_MS
      if (attachesCopy) subscription.copiedAt = now()
      counts.add('noticesSent')
      send(node, { type: 'present', id, key, ...summary, ...(attachesCopy ? { record } : {}) })
    }
  }

  /** The node is down. If it comes back, it subscribes again. */
  down(node: NodeId): void {
    for (const key of this.#byNode.get(node) ?? []) this.#remove(key, node)
  }

  #add(node: NodeId, key: Key, subscription: Subscription): void {
    if (this.#byKey.get(key)?.has(node) !== true) {
      if (this.#size >= this.#capacity) this.#sweep()
      if (this.#size >= this.#capacity) {
        // Counted either way: this watch or the evicted one is left without a subscription.
        this.#init.counts.add('watchesRefused')
        if (!this.#evictFor(node)) return
      }
      this.#size++
      this.#byNode.set(node, (this.#byNode.get(node) ?? new Set<Key>()).add(key))
    }
    this.#byKey.set(
      key,
      (this.#byKey.get(key) ?? new Map<NodeId, Subscription>()).set(node, subscription)
    )
  }

  /**
   * Ends the oldest subscription of the node that has the most, unless that would leave it with
   * fewer than `caller`.
   */
  #evictFor(caller: NodeId): boolean {
    let [greediest, max] = [caller, (this.#byNode.get(caller)?.size ?? 0) + 1]
    for (const [node, { size }] of this.#byNode) if (size > max) [greediest, max] = [node, size]
    if (greediest === caller) return false
    const [oldest] = this.#byNode.get(greediest) as Set<Key>
    this.#remove(oldest as Key, greediest)
    return true
  }

  /** Subscriptions that have expired stay until their key changes, or until there is no room. */
  #sweep(): void {
    const now = this.#init.now()
    if (now - this.#sweptAt < SWEEP_MS) return
    this.#sweptAt = now
    for (const [key, subscribers] of this.#byKey)
      for (const [node, { until }] of subscribers) if (until <= now) this.#remove(key, node)
  }

  #remove(key: Key, node: NodeId): void {
    const subscribers = this.#byKey.get(key)
    if (subscribers?.delete(node) !== true) return
    this.#size--
    if (subscribers.size === 0) this.#byKey.delete(key)
    const keys = this.#byNode.get(node)
    if (keys?.delete(key) && keys.size === 0) this.#byNode.delete(node)
  }
}
