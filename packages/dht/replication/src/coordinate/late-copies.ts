// Deferred replication for objects whose onGet handler changes them often. An object that counts
// its gets, say, may change a hundred times a second. Its coordinator (the node that runs its
// handlers) writes each version to only a write quorum, W of the N replicas (homes), and soon
// afterwards sends the latest one to the others.
//
//   changed again within LATE_MS ──► a version goes to W homes
//     ├── they acknowledge it ────────────► after LATE_MS the others get the latest version
//     └── one of them is late, or fails ──► the others get this version at once, as usual
//
// This applies only to changes by gets. Such an object is read through its coordinator, so no
// reader misses the other copies meanwhile.
import { type Deadline, Deadlines, LruMap, type Millis, TransitMap } from '@halley/basics'
import type { Key, NodeId, ObjectRecord } from '@halley/model'
import type { Handoff } from '../hints/handoff.ts'
import type { Parts } from '../parts.ts'

export interface LateCopiesInit extends Parts {
  readonly handoff: Pick<Handoff, 'keepForUnserved'>
}

/** Homes that lack the latest version of an object. */
interface LaggingHomes {
  readonly record: ObjectRecord
  readonly homes: readonly NodeId[]
}

/** A home gets its copy within this many milliseconds. */
const LATE_MS = 500

/**
 * Copies that are due within this time are sent together, so that they take one network message and
 * one commit.
 */
const BATCH_MS = 100

/** Keys whose last change is remembered. */
const KEYS = 10_000

export class LateCopies {
  readonly #init: LateCopiesInit
  readonly #changedAt = new LruMap<Key, Millis>(KEYS)
  readonly #lagging = new TransitMap<Key, LaggingHomes>()
  readonly #deadlines = new Deadlines<Key>()

  constructor(init: LateCopiesInit) {
    this.#init = init
  }

  /**
   * Records that a get changes the object. Returns whether another get did so within the last
   * LATE_MS.
   */
  changes(key: Key): boolean {
    const now = this.#init.now()
    const before = this.#changedAt.get(key)
    this.#changedAt.set(key, now)
    return before !== undefined && now - before < LATE_MS
  }

  /** The version is durable at enough homes, and is still owed to `homes`. */
  owe(key: Key, record: ObjectRecord, homes: readonly NodeId[]): void {
    const now = this.#init.now()
    this.#init.counts.add('copiesPostponed', homes.length)
    // The time is rounded down to a multiple of BATCH_MS, so that many keys fall due together.
    if (!this.#lagging.has(key))
      this.#deadlines.set(now + LATE_MS - (now % BATCH_MS), 'homes get the latest version', key)
    this.#lagging.set(key, { record, homes })
  }

  /** Nothing is owed any more, because all homes were sent a later version. */
  settle(key: Key): void {
    this.#lagging.delete(key)
  }

  /** Homes that lack the latest version. */
  of(key: Key): readonly NodeId[] {
    return this.#lagging.get(key)?.homes ?? NONE
  }

  /** Objects of which some home lacks the latest version. */
  get size(): number {
    return this.#lagging.size
  }

  deadline(): Deadline | undefined {
    return this.#deadlines.next()
  }

  tick(now: Millis): void {
    for (const key of this.#deadlines.due(now)) {
      const lagging = this.#lagging.get(key)
      if (lagging === undefined) continue
      this.#lagging.delete(key)
      for (const home of lagging.homes) this.#send(home, key, lagging.record)
    }
  }

  #send(home: NodeId, key: Key, record: ObjectRecord): void {
    const { remote, handoff, isDown, counts } = this.#init
    const keep = (): void => {
      counts.add('copiesOwed')
      handoff.keepForUnserved(home, key)
    }
    if (isDown(home)) keep()
    else
      remote.write(home, { key, record }, Number.POSITIVE_INFINITY, {
        stored: () => {},
        failed: keep
      })
  }
}

const NONE: readonly NodeId[] = []
