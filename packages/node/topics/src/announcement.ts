// One node's announcement under one topic: finds it a bucket (tree.ts), and remembers where it is
// stored, so that it can be withdrawn.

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

/** The pause after a renewal has failed, and between two that announce new coordinates. */
const RETRY_MS = 20_000

/** Coordinates that have moved further are announced before the next renewal. */
const MOVED_MS = 25

/**
 * A renewal starts at the parent of the peer's bucket. That spares the root, and restores the way
 * to the bucket if the parent was lost with its homes. After this time, one starts at the root
 * again: a full bucket leads readers to its children only for an hour after it has last turned a
 * peer away.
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
  /** The buckets that may hold an announcement, and its time. */
  readonly #stored = new Map<string, number>()
  /** Where the last descent from the root has ended, and when. */
  #descent: { readonly bucket: string; readonly at: number } | undefined
  #announced: (Contact & { readonly at: number }) | undefined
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

  isDue({ addresses, coordinates }: Contact): boolean {
    const last = this.#announced
    if (last === undefined || !this.isActive) return false
    const hasFailed = this.#triedAt !== last.at
    if (!hasFailed && String(addresses) !== String(last.addresses)) return true
    if (this.#since(this.#triedAt) < RETRY_MS) return false
    const moves = coordinates?.vector.map(
      (ms, axis) => ms - (last.coordinates?.vector[axis] ?? Infinity)
    )
    return hasFailed || this.#since(last.at) >= RENEW_MS || Math.hypot(...(moves ?? [])) > MOVED_MS
  }

  async store(contact: Contact): Promise<void> {
    const { tree, key, now } = this.#parts
    const [at, body, last] = [now(), encodeContact(contact), this.#descent]
    this.#triedAt = at
    this.#descent = undefined
    for (const [bucket, time] of this.#stored)
      if (at - time > LIFETIME_MS) this.#stored.delete(bucket)
    const path = await pathOf(this.#root, key, contact.coordinates)
    const depth = last && this.#since(last.at) < DESCEND_MS ? path.indexOf(last.bucket) : 0
    const shortcut = depth > 1 ? last : undefined
    let hasSkipped = false
    for (const bucket of path.slice(shortcut ? depth - 1 : 0)) {
      try {
        if (!(await this.#write(bucket, body))) continue
      } catch (error) {
        // A crowd can overload the root. A bucket that fails may be skipped if readers go past it
        // too.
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

  /** Withdraws what this object has stored. */
  async withdraw(): Promise<void> {
    this.isActive = false
    for (const bucket of [...this.#stored.keys()]) {
      await this.#write(bucket, WITHDRAWN)
      this.#stored.delete(bucket)
    }
  }

  /**
   * Also withdraws what the node has announced before a restart. A withdrawal in the root covers
   * that, because every reader sees it.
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
      // The clock has been wrong, perhaps before a restart. The bucket knows which time the retry
      // has to exceed.
      if (error instanceof Untimely) {
        const own = (await tree.read(bucket)).entries.filter(({ peer }) => peer === peerOf(key))
        this.#latestAt = Math.max(0, ...own.map((entry) => entry.at))
      }
      throw error
    }
  }

  /** A clock that was set back must not delay a renewal. */
  #since(time: number): number {
    return Math.abs(this.#parts.now() - time)
  }
}

const NOTHING_WRITTEN = new Set(['BUDGET_EXCEEDED', 'BUSY', 'HANDLER_THREW', 'REFUSED'])
