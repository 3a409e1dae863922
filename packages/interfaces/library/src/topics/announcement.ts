// One node's announcement under one topic: finds it a bucket (tree.ts), and remembers where it is stored, so that it can be withdrawn.

import { HalleyError } from '@halley/local-client'
import type { PrivateKey } from '@halley/network'
import { type Contact, encodeContact, LIFETIME_MS, peerOf, signEntry, WITHDRAWN } from './entries.ts'
import { pathOf, type Tree } from './tree.ts'

const RENEW_MS = LIFETIME_MS / 3
const RETRY_MS = 20_000

/** Coordinates that have moved further are announced before the next renewal. */
const MOVED_MS = 25

/**
 * Renewals go straight to the peer's bucket, which spares the root. After this time, one starts at the root again: a full bucket leads readers
 * to its children only for an hour after it has last turned a peer away.
 */
const DESCEND_MS = 30 * 60_000

interface Parts {
  readonly tree: Tree
  readonly key: PrivateKey
  readonly now: () => number
  /** The time for a new entry, which is later than that of the entry before. */
  readonly stamp: () => number
}

export class Announcement {
  readonly #root: string
  readonly #parts: Parts
  /** The buckets that may hold an entry, and its time. */
  readonly #stored = new Map<string, number>()
  /** Where the last descent from the root has ended, and when. */
  #descent: { readonly bucket: string; readonly at: number } | undefined
  #announced: (Contact & { readonly at: number }) | undefined
  #triedAt = 0

  constructor(root: string, parts: Parts) {
    this.#root = root
    this.#parts = parts
  }

  /** Whether it has been stored, and not withdrawn since. */
  get isActive(): boolean {
    return this.#announced !== undefined
  }

  isDue({ addresses, coordinates }: Contact): boolean {
    const last = this.#announced
    if (last === undefined) return false
    const hasFailed = this.#triedAt !== last.at
    if (!hasFailed && String(addresses) !== String(last.addresses)) return true
    if (this.#since(this.#triedAt) < RETRY_MS) return false
    const moves = coordinates?.vector.map((ms, axis) => ms - (last.coordinates?.vector[axis] ?? Infinity))
    return hasFailed || this.#since(last.at) >= RENEW_MS || Math.hypot(...(moves ?? [])) > MOVED_MS
  }

  async store(contact: Contact): Promise<void> {
    const { tree, key, stamp } = this.#parts
    const [at, body, last] = [stamp(), encodeContact(contact), this.#descent]
    this.#triedAt = at
    this.#descent = undefined
    for (const [bucket, time] of this.#stored) if (at - time > LIFETIME_MS) this.#stored.delete(bucket)
    const path = await pathOf(this.#root, key, contact.coordinates)
    const shortcut =
      last && this.#since(last.at) < DESCEND_MS && path.includes(last.bucket) ? last : undefined
    let hasSkipped = false
    for (const bucket of path.slice(shortcut ? path.indexOf(shortcut.bucket) : 0)) {
      try {
        if (!(await tree.write(bucket, await signEntry(key, bucket, at, body)))) continue
      } catch (error) {
        if (!NOTHING_WRITTEN.has((error as HalleyError).code)) this.#stored.set(bucket, at)
        // A crowd can use up the budget of the root. A bucket that fails may be skipped if readers go past it too.
        if (!(await tree.read(bucket)).spills) throw error
        hasSkipped = true
        continue
      }
      this.#stored.set(bucket, at)
      this.#announced = { ...contact, at }
      if (!hasSkipped) this.#descent = { bucket, at: shortcut?.at ?? at }
      return
    }
    throw new HalleyError(
      'REFUSED',
      'the topic has no room: all buckets for this node are full, or hold other code'
    )
  }

  async withdraw({ coordinates }: Contact): Promise<void> {
    const { tree, key, stamp } = this.#parts
    this.#announced = undefined
    // The node may have announced itself before a restart.
    if (this.#stored.size === 0)
      for (const bucket of await pathOf(this.#root, key, coordinates)) {
        const { entries, spills } = await tree.read(bucket)
        for (const { peer, at } of entries) if (peer === peerOf(key)) this.#stored.set(bucket, at)
        if (!spills) break
      }
    const at = stamp()
    await Promise.all(
      this.#stored
        .keys()
        .map(async (bucket) => tree.write(bucket, await signEntry(key, bucket, at, WITHDRAWN)))
    )
  }

  /** A clock that was set back must not delay a renewal. */
  #since(time: number): number {
    return Math.abs(this.#parts.now() - time)
  }
}

const NOTHING_WRITTEN = new Set(['BUDGET_EXCEEDED', 'BUSY', 'HANDLER_THREW', 'REFUSED'])
