// One node's announcement under one topic. topics.ts has one for each topic that the node
// announces, and calls `store` to make and renew it.
//
// A topic is a tree of objects, called buckets, each with room for some peers (tree.ts). `store`
// descends the node's path through that tree until a bucket has room. It remembers where the
// announcement is stored, so that it can be withdrawn.

import { HalleyError } from '@halley/local-client'
import type { PrivateKey } from '@halley/network'
import {
  type Contact,
  encodeContact,
  LIFETIME_MS,
  peerOf,
  RENEW_MS,
  signEntry,
  WITHDRAWN
} from './entries.ts'
import { pathOf, type Tree, Untimely } from './tree.ts'

/**
 * The pause before a failed renewal is retried, and the shortest pause between two renewals for new
 * coordinates.
 */
const RETRY_MS = 20_000

/** If the node's coordinates have moved by more than this, the announcement is renewed early. */
const MOVED_MS = 25

/**
 * How often a renewal descends from the root. Other renewals start at the parent of the bucket that
 * has the announcement. That spares the root, and restores the way to the bucket if the parent was
 * lost with its homes. But a full bucket leads readers to its children only for an hour after it
 * has last turned a peer away, so the whole path has to be visited now and then.
 */
const DESCEND_MS = 30 * 60_000

interface Parts {
  readonly tree: Tree
  readonly key: PrivateKey
  readonly now: () => number
}

export class Announcement {
  /** Whether it is to be renewed. */
  isActive = false
  readonly #root: string
  readonly #parts: Parts
  /** The buckets that may hold this node's announcement, each with the time of that entry. */
  readonly #stored = new Map<string, number>()
  /** Where the last descent from the root has ended, and when. */
  #descent: { readonly bucket: string; readonly at: number } | undefined
  /** What the last successful `store` has announced, and when it began. */
  #announced: (Contact & { readonly at: number }) | undefined
  /** When the last `store` began. It differs from `#announced.at` if that `store` has failed. */
  #triedAt = 0
  /** The time of the node's latest entry. The next has to be later. */
  #latestAt = 0

  constructor(root: string, parts: Parts) {
    this.#root = root
    this.#parts = parts
  }

  /** Whether there is nothing to renew or to withdraw. */
  get isOver(): boolean {
    return !this.isActive && this.#stored.values().every((at) => this.#since(at) > LIFETIME_MS)
  }

  /**
   * Whether to renew now: the addresses or coordinates have changed, the last attempt has failed,
   * or RENEW_MS has passed.
   */
  isDue({ addresses, coordinates }: Contact): boolean {
    const last = this.#announced
    if (last === undefined || !this.isActive) return false
    const hasFailed = this.#triedAt !== last.at
    if (!hasFailed && String(addresses) !== String(last.addresses)) return true
    if (this.#since(this.#triedAt) < RETRY_MS) return false
    // The change along each axis. It is infinite if the last announcement had no coordinates.
    const moves = coordinates?.vector.map(
      (ms, axis) => ms - (last.coordinates?.vector[axis] ?? Infinity)
    )
    return hasFailed || this.#since(last.at) >= RENEW_MS || Math.hypot(...(moves ?? [])) > MOVED_MS
  }

  /**
   * Stores the announcement in the first bucket of the node's path that has room.
   * @throws HalleyError as a put does, and REFUSED if no bucket has room
   */
  async store(contact: Contact): Promise<void> {
    const { tree, key, now } = this.#parts
    const at = now()
    const body = encodeContact(contact)
    const last = this.#descent
    this.#triedAt = at
    this.#descent = undefined
    for (const [bucket, time] of this.#stored)
      if (at - time > LIFETIME_MS) this.#stored.delete(bucket)
    const path = await pathOf(this.#root, key, contact.coordinates)
    // After a recent descent, this one takes a shortcut to the parent of its last bucket. It keeps
    // that descent's time, so that the root is visited again after `DESCEND_MS`.
    const depth = last && this.#since(last.at) < DESCEND_MS ? path.indexOf(last.bucket) : 0
    const shortcut = depth > 1 ? last : undefined
    let hasSkipped = false
    for (const bucket of path.slice(shortcut ? depth - 1 : 0)) {
      try {
        if (!(await this.#write(bucket, body))) continue
      } catch (error) {
        // A crowd can overload the root. So a bucket that fails is skipped, but only if it already
        // leads readers to its children (`spills`).
        if (error instanceof Untimely || !(await tree.read(bucket)).spills) throw error
        hasSkipped = true
        continue
      }
      this.#announced = { ...contact, at }
      if (!hasSkipped) this.#descent = { bucket, at: shortcut?.at ?? at }
      return
    }
    throw new HalleyError(
      'REFUSED',
      'the topic has no room: all buckets for this node are full, or hold other code'
    )
  }

  /** Withdraws the announcement from the buckets in `#stored`. */
  async withdraw(): Promise<void> {
    this.isActive = false
    for (const bucket of [...this.#stored.keys()]) {
      await this.#write(bucket, WITHDRAWN)
      this.#stored.delete(bucket)
    }
  }

  /**
   * Like `withdraw`, but first searches the tree for what the node has announced before a restart.
   * The search is needless if the root has the announcement, because every reader sees a withdrawal
   * there.
   */
  async withdrawEverywhere(): Promise<void> {
    const { tree, key } = this.#parts
    this.isActive = false
    if (!this.#stored.has(this.#root)) {
      const found = await tree.locate(await pathOf(this.#root, key, undefined), peerOf(key))
      for (const [bucket, at] of found) this.#stored.set(bucket, at)
    }
    await this.withdraw()
  }

  /** Returns false if the bucket is full. */
  async #write(bucket: string, body: string): Promise<boolean> {
    const { tree, key, now } = this.#parts
    const at = Math.max(Math.floor(now()), this.#latestAt + 1)
    this.#latestAt = at
    try {
      const isStored = await tree.write(
        bucket,
        await signEntry(key, bucket, at, body),
        !this.#stored.has(bucket)
      )
      if (isStored) this.#stored.set(bucket, at)
      return isStored
    } catch (error) {
      if (!NOTHING_WRITTEN.has((error as HalleyError).code)) this.#stored.set(bucket, at)
      // The bucket has refused the entry's time, so the clock is or was wrong, perhaps before a
      // restart. The retry has to be later than this node's entry in that bucket.
      if (error instanceof Untimely) {
        const own = (await tree.read(bucket)).entries.filter(({ peer }) => peer === peerOf(key))
        this.#latestAt = Math.max(0, ...own.map((entry) => entry.at))
      }
      throw error
    }
  }

  /**
   * The time since `time`, as an absolute value: a clock that was set back must not delay a
   * renewal.
   */
  #since(time: number): number {
    return Math.abs(this.#parts.now() - time)
  }
}

/** After these errors, the bucket certainly lacks the entry. After any other, it may have it. */
const NOTHING_WRITTEN = new Set(['BUDGET_EXCEEDED', 'BUSY', 'HANDLER_THREW', 'REFUSED'])
