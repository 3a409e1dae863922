// Merges concurrent versions in the background. Such versions can end up in one copy ("meet")
// without a client request: through hinted handoff, read repair or anti-entropy. If the object has
// an onMerge handler for them, one of the key's replicas (homes) runs it as a separate event.
//
//   versions met ──► waiting ──► due ──► still unmerged? ──► this home acts? ──► merging ──► merged
//                     ▲   ▲                                         │                 │
//                     │   └── not yet, or not a home: checks again ◄┘                 │
//                     └────── the object could not be read or written: tries again ◄──┘
//
// precedence.ts decides which home acts. If two homes merge at the same time they write equal
// versions, which need no further merging (model/record/record.ts). If onMerge fails, the versions
// stay as they are until another one arrives.
//
// A node that is not a home does not merge, because the homes will when they get its copy. It keeps
// checking, because it may become a home when others are permanently gone.
//
// Waiting keys are kept in memory. They are also marked in the index, where a restart finds them
// again. Keys beyond MAX_KEYS are merged by their next get.
//
// Keys that cannot be merged now hold up no others. They give up their place in memory to a new
// key, and their retries come last.
import { type Cancel, type Deadline, Deadlines, type Millis } from '@halley/basics'
import { type Key, needsMerge } from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import type { BackgroundParts } from '../parts.ts'
import { jittered } from '../throttle.ts'
import { countHomesBefore } from './precedence.ts'

/** Maximum number of waiting keys: a megabyte or two. */
const MAX_KEYS = 10_000

/**
 * The average time until the first check of a key, and between two checks. So a burst of transfers
 * leads to one merge.
 */
const CHECK_MS = 1_000

/**
 * Before it takes over, a home waits this many checks for each live home that precedes it in the
 * preference list.
 */
const CHECKS_PER_HOME = 5

/** Waiting times double with each failure, from the first to the second value. */
const RETRY_MS = 5_000
const LONGEST_RETRY_MS = 300_000

/**
 * Retries in progress. Each may wait for a timeout, and meanwhile holds a place in the throttle.
 */
const RETRIES_AT_ONCE = 4

/** The longest time between two checks at a node that is not a home. */
const LONGEST_NON_HOME_MS = 30_000

/** A key whose versions are to be merged. */
interface Pending {
  readonly key: Key
  phase: 'waiting' | 'due' | 'checking' | 'merging'
  /** How often this home has checked the key. */
  checks: number
  /** Consecutive checks that found that this node is not a home. */
  nonHomeChecks: number
  /** Merges in a row that could not read or write the object. */
  failures: number
  /** Further versions arrived during the merge, so the key is checked again afterwards. */
  hasMore: boolean
  cancel: Cancel
}

export class Merges {
  readonly #init: BackgroundParts
  readonly #pending = new Map<Key, Pending>()
  readonly #deadlines = new Deadlines<Pending>()
  readonly #due = new Set<Pending>()
  readonly #dueRetries = new Set<Pending>()
  readonly #retrying = new Set<Pending>()
  /**
   * The waiting keys that cannot be merged now: their last merge failed, or this node is not their
   * home. When memory is full, the oldest of them is evicted.
   */
  readonly #stuck = new Set<Pending>()

  constructor(init: BackgroundParts) {
    this.#init = init
  }

  /** The durable copy of this key has versions that onMerge should merge. */
  onSiblings(key: Key): void {
    const known = this.#pending.get(key)
    if (known?.phase === 'merging') known.hasMore = true
    // The copy has changed, so the merge may succeed now.
    else if (known?.phase === 'waiting' && known.failures > 0) this.#wait(known, CHECK_MS)
    if (known !== undefined) return
    if (this.#pending.size >= MAX_KEYS) {
      this.#init.counts.add('mergesLeft')
      const [displaced] = this.#stuck
      if (displaced === undefined) return
      this.#unqueue(displaced)
      this.#pending.delete(displaced.key)
    }
    const pending: Pending = {
      key,
      phase: 'waiting',
      checks: 0,
      nonHomeChecks: 0,
      failures: 0,
      hasMore: false,
      cancel: () => {}
    }
    this.#pending.set(key, pending)
    this.#wait(pending, CHECK_MS)
  }

  /**
   * Answers the effect `merge`.
   *
   * @param done whether onMerge has run, even if it failed; otherwise the object could not be read
   *   or written
   */
  merged(key: Key, done: boolean): void {
    const pending = this.#pending.get(key)
    if (pending?.phase !== 'merging') return
    pending.failures = done ? 0 : pending.failures + 1
    if (!done) this.#wait(pending, backoffMs(pending.failures - 1, RETRY_MS, LONGEST_RETRY_MS))
    else if (pending.hasMore) this.#wait(pending, CHECK_MS)
    else this.#pending.delete(key)
    this.#ended(pending)
  }

  /** Starts as much work as the throttle allows. To be called again when it opens. */
  advance(): void {
    const { throttle } = this.#init
    for (let next = this.#next(); next !== undefined && throttle.begin(); next = this.#next())
      this.#check(next)
  }

  deadline(): Deadline | undefined {
    return this.#deadlines.next()
  }

  tick(now: Millis): void {
    for (const pending of this.#deadlines.due(now)) {
      pending.phase = 'due'
      const queue = pending.failures > 0 ? this.#dueRetries : this.#due
      queue.add(pending)
    }
    this.advance()
  }

  #next(): Pending | undefined {
    const mayRetry = this.#due.size === 0 && this.#retrying.size < RETRIES_AT_ONCE
    const [next] = mayRetry ? this.#dueRetries : this.#due
    return next
  }

  #unqueue(pending: Pending): void {
    pending.cancel()
    this.#due.delete(pending)
    this.#dueRetries.delete(pending)
    this.#stuck.delete(pending)
  }

  /** Checks the key after `ms` on average. */
  #wait(pending: Pending, ms: Millis): void {
    const { prng, now } = this.#init
    pending.cancel()
    pending.phase = 'waiting'
    pending.hasMore = false
    if (pending.failures > 0 || pending.nonHomeChecks > 0) this.#stuck.add(pending)
    pending.cancel = this.#deadlines.set(
      now() + jittered(ms, prng),
      'versions that met are merged',
      pending
    )
  }

  #check(pending: Pending): void {
    const { replica, wall } = this.#init
    const { key } = pending
    this.#unqueue(pending)
    pending.phase = 'checking'
    if (pending.failures > 0) this.#retrying.add(pending)
    replica.read(key, {
      refused: () => this.#checkAgain(pending),
      onCopy: ({ record }) => {
        if (needsMerge(record, wall()))
          return countHomesBefore(this.#init, key, record, (before) =>
            this.#mergeOrWait(pending, before)
          )
        this.#pending.delete(key)
        this.#ended(pending)
      }
    })
  }

  #mergeOrWait(pending: Pending, homesBefore: number | undefined): void {
    const { counts, emit } = this.#init
    if (homesBefore === undefined) return this.#checkAgainAsNonHome(pending)
    pending.nonHomeChecks = 0
    if (pending.checks < homesBefore * CHECKS_PER_HOME) return this.#checkAgain(pending)
    pending.phase = 'merging'
    counts.add('merges')
    emit({ type: 'merge', key: pending.key })
  }

  #checkAgain(pending: Pending): void {
    pending.checks++
    this.#wait(pending, CHECK_MS)
    this.#ended(pending)
  }

  #checkAgainAsNonHome(pending: Pending): void {
    pending.checks = 0
    this.#wait(pending, backoffMs(pending.nonHomeChecks++, CHECK_MS, LONGEST_NON_HOME_MS))
    this.#ended(pending)
  }

  #ended(pending: Pending): void {
    this.#retrying.delete(pending)
    this.#init.throttle.ended()
    this.advance()
  }
}
