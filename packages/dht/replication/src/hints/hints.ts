// The table of hints: which copies this node keeps for a key's replicas (homes) that were down, and
// which of them are being sent. A hint says: "this copy is kept for that home" (hinted handoff:
// Dynamo, section 4.6). This is bookkeeping only; handoff.ts reads and sends the copies.
//
// The number of hints is limited, in total and for each home. So a home that never comes back
// cannot crowd out the others.
//
// A copy that was refused is set aside, and sent again only after the others. So copies that a home
// will not take hold up no others.

import type { Millis } from '@halley/basics'
import type { Key, NodeId } from '@halley/model'
import type { ReplicationOptions } from '../options.ts'

/** One attempt to hand a copy over. */
export interface Delivery {
  readonly home: NodeId
  readonly key: Key
  /**
   * Numbers the attempts, so that a late answer to an earlier one is not mistaken for an answer to
   * this one.
   */
  readonly attempt: number
}

/** What is kept for one home. */
export interface HomeHints {
  /** The id of the home. */
  readonly home: NodeId
  /** How many copies are kept for it. */
  readonly copies: number
  /** When the oldest of them was kept, or when this node started, if that was later. */
  readonly since: Millis
  /** Copies in flight. */
  readonly sending: number
}

interface Sending {
  readonly attempt: number
  /** A newer copy was kept for the same home meanwhile, and has to follow. */
  isOutdated: boolean
}

export class Hints {
  readonly #options: ReplicationOptions
  /** For each home its keys, each with the time at which the first undelivered copy was kept. */
  readonly #waiting = new Map<NodeId, Map<Key, Millis>>()
  /** For each home the keys that are not set aside, in the order in which they are sent. */
  readonly #ready = new Map<NodeId, Set<Key>>()
  readonly #sending = new Map<NodeId, Map<Key, Sending>>()
  #size = 0
  #attempts = 0

  constructor(options: ReplicationOptions) {
    this.#options = options
  }

  /** A copy is kept for `home`. Returns true if the hint is new. */
  add(home: NodeId, key: Key, now: Millis): boolean {
    const keys = this.#waiting.getOrInsertComputed(home, () => new Map())
    const isNew = !keys.has(key)
    if (isNew) {
      this.#size++
      keys.set(key, now)
    }
    this.#ready.getOrInsertComputed(home, () => new Set()).add(key)
    const sent = this.#sending.get(home)?.get(key)
    if (sent !== undefined) sent.isOutdated = true
    return isNew
  }

  /**
   * Whether a copy of this key may be kept for `home`. It always may if an older copy of the key is
   * kept already.
   */
  hasRoom(home: NodeId, key: Key): boolean {
    const keys = this.#waiting.get(home)
    if (keys?.has(key)) return true
    const { hintsAtMost, hintsOfOneHomeAtMost } = this.#options
    return this.#size < hintsAtMost && (keys?.size ?? 0) < hintsOfOneHomeAtMost
  }

  /** Whether any copy is kept for this home. */
  has(home: NodeId): boolean {
    return this.#waiting.has(home)
  }

  /** Whether a copy of this key is kept for this home. */
  keepsFor(home: NodeId, key: Key): boolean {
    return this.#waiting.get(home)?.has(key) === true
  }

  /** Whether a copy of this key is kept for any home. */
  keeps(key: Key): boolean {
    for (const keys of this.#waiting.values()) if (keys.has(key)) return true
    return false
  }

  /** Hints in all. */
  get size(): number {
    return this.#size
  }

  all(): HomeHints[] {
    return [...this.#waiting].map(([home, keys]) => ({
      home,
      copies: keys.size,
      since: keys.values().reduce((first, time) => Math.min(first, time), Number.POSITIVE_INFINITY),
      sending: this.#sending.get(home)?.size ?? 0
    }))
  }

  /**
   * The next copies to send to a home that is up. They count as in flight from now on.
   *
   * @param withRefused whether copies that are set aside may follow the others
   */
  deliver(home: NodeId, withRefused = true): Delivery[] {
    const sending = this.#sending.get(home) ?? new Map<Key, Sending>()
    const deliveries: Delivery[] = []
    const take = (keys: Iterable<Key> = []): void => {
      for (const key of keys) {
        if (sending.size >= this.#options.handoffsAtOnce) return
        if (sending.has(key)) continue
        const attempt = ++this.#attempts
        sending.set(key, { attempt, isOutdated: false })
        deliveries.push({ home, key, attempt })
      }
    }
    take(this.#ready.get(home))
    if (withRefused) take(this.#waiting.get(home)?.keys())
    if (sending.size > 0) this.#sending.set(home, sending)
    return deliveries
  }

  /**
   * The copy is durable at its home. Returns whether the hint was dropped: it stays if a newer copy
   * has to follow.
   */
  delivered({ home, key, attempt }: Delivery): boolean {
    const sent = this.#endAttempt(home, key, attempt)
    if (sent === undefined || sent.isOutdated) return false
    const keys = this.#waiting.get(home)
    if (keys?.delete(key)) this.#size--
    this.#ready.get(home)?.delete(key)
    if (keys?.size === 0) {
      this.#waiting.delete(home)
      this.#ready.delete(home)
    }
    return true
  }

  /**
   * The copy did not arrive. Its hint stays, at the back of that home's queue.
   * @param isRefused the copy is set aside
   */
  failed({ home, key, attempt }: Delivery, isRefused = false): void {
    if (this.#endAttempt(home, key, attempt) === undefined) return
    const ready = this.#ready.get(home)
    if (ready?.delete(key) && !isRefused) ready.add(key)
    const keys = this.#waiting.get(home)
    const since = keys?.get(key)
    if (since === undefined) return
    keys?.delete(key)
    keys?.set(key, since)
  }

  #endAttempt(home: NodeId, key: Key, attempt: number): Sending | undefined {
    const sending = this.#sending.get(home)
    const sent = sending?.get(key)
    if (sent?.attempt !== attempt) return undefined
    sending?.delete(key)
    if (sending?.size === 0) this.#sending.delete(home)
    return sent
  }
}
