// Detects a disk that hangs or is slow, by how long it leaves writes waiting without completing
// any. It fails no write.
//
//   well ◄──► slow ──no write completes for DISK_HANGS_MS──► hung
//   hung ──a commit takes less than that──► slow or well
//
// The wait is not read from a clock. While writes are in flight, a timer polls every POLL_MS, and
// each poll adds that much to the wait. A poll that comes late adds only LATE_POLL_MS. So a pause
// of the process, or its lack of CPU, is not taken for a fault of the disk.

import type { Millis } from '@halley/basics'
import { steadyMs } from '@halley/clock'
import type { Storage } from '@halley/storage'
import { DISK_HANGS_MS } from '../../cores/index.ts'

export type DiskPace = 'well' | 'slow' | 'hung'

const POLL_MS = 50

/**
 * What a late poll adds to the wait. It is above 0, so that a busy node notices a hung disk too,
 * though later.
 */
const LATE_POLL_MS = 10

/**
 * A compaction makes writes wait for its last step, and competes with them for the disk. During
 * one, the measured wait is divided by this.
 */
const COMPACTION_DIVISOR = 10

/**
 * A disk is slow once this many commits have each taken SLOW_COMMIT_MS, or fewer have taken
 * SLOW_TOTAL_MS together. A commit that takes less than half of SLOW_COMMIT_MS resets both counts.
 */
const SLOW_COMMITS = 10
const SLOW_COMMIT_MS = 200
const SLOW_TOTAL_MS = 10_000

/**
 * A disk that is not well gets a write this often, because it may get no others that would show its
 * recovery.
 */
const PROBE_MS = 1_000
const PROBE = {
  space: 'meta',
  key: new TextEncoder().encode('tried'),
  value: new Uint8Array(1)
} as const

export class DiskWatchdog {
  /** The storage, with its writes watched. */
  readonly storage: Storage
  onChange: ((pace: DiskPace) => void) | undefined
  #pace: DiskPace = 'well'
  readonly #now: () => Millis
  #inFlight = 0
  #compactions = 0
  /** The wait that the polls have added up since a write last completed. */
  #waitedMs = 0
  #slowCommits = 0
  #slowMs = 0
  /** How many writes have begun so far. */
  #begun = 0
  /**
   * How many writes had begun by the end of the last slow commit. They have waited for it, so only
   * a later one can show that the disk is fast.
   */
  #delayed = 0
  #isCompleting = false
  #isClosed = false
  #poll: NodeJS.Timeout | undefined
  #probe: NodeJS.Timeout | undefined

  constructor(storage: Storage, now = steadyMs) {
    this.#now = now
    this.storage = {
      ...storage,
      write: (changes) =>
        changes.length === 0 ? storage.write(changes) : this.#watch(storage.write(changes)),
      compact: () => {
        this.#compactions++
        return storage.compact().finally(() => this.#compactions--)
      },
      close: () => {
        this.#isClosed = true
        clearTimeout(this.#poll)
        clearTimeout(this.#probe)
        return storage.close()
      }
    }
  }

  #watch(writing: Promise<void>): Promise<void> {
    this.#begun++
    this.#inFlight++
    writing.then(this.#completed, this.#refused)
    if (this.#poll === undefined) this.#schedulePoll()
    return writing
  }

  #schedulePoll(): void {
    const dueAt = this.#now() + POLL_MS
    this.#poll = setTimeout(() => this.#polled(Math.max(0, this.#now() - dueAt)), POLL_MS).unref()
  }

  #polled(lateMs: Millis): void {
    this.#poll = undefined
    if (this.#inFlight === 0) return
    this.#schedulePoll()
    const countedMs = lateMs < POLL_MS ? POLL_MS : LATE_POLL_MS
    this.#waitedMs += this.#compactions > 0 ? countedMs / COMPACTION_DIVISOR : countedMs
    if (this.#waitedMs >= DISK_HANGS_MS) this.#setPace('hung')
  }

  // The writes of one commit complete together, and count once.
  readonly #completed = (): void => {
    this.#inFlight--
    if (this.#isCompleting) return
    this.#isCompleting = true
    queueMicrotask(this.#committed)
  }

  // A full queue refuses writes while the disk still hangs, so only the refusal of the last write
  // shows that the disk has answered.
  readonly #refused = (): void => {
    this.#inFlight--
    if (this.#inFlight === 0) this.#committed()
  }

  /** The disk has answered. Judges its pace by how long that took. */
  readonly #committed = (): void => {
    const tookMs = this.#waitedMs
    const ended = this.#begun - this.#inFlight
    this.#isCompleting = false
    this.#waitedMs = 0
    if (tookMs >= SLOW_COMMIT_MS) {
      this.#slowCommits++
      this.#delayed = this.#begun
      // A single hang does not make a disk slow.
      this.#slowMs += Math.min(tookMs, DISK_HANGS_MS)
    } else if (tookMs < SLOW_COMMIT_MS / 2 && ended > this.#delayed) {
      this.#slowCommits = 0
      this.#slowMs = 0
    }
    const isSlow = this.#slowCommits >= SLOW_COMMITS || this.#slowMs >= SLOW_TOTAL_MS
    if (tookMs < DISK_HANGS_MS) this.#setPace(isSlow ? 'slow' : 'well')
    clearTimeout(this.#probe)
    if (this.#pace === 'well' || this.#isClosed) return
    // `#watch` handles the probe's failure.
    this.#probe = setTimeout(() => void this.storage.write([PROBE]), PROBE_MS).unref()
  }

  #setPace(pace: DiskPace): void {
    if (pace === this.#pace) return
    this.#pace = pace
    this.onChange?.(pace)
  }
}
