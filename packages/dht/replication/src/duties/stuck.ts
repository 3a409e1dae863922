// Notices the objects that are stuck: their siblings stay unmerged, or their merges or ticks keep
// failing (model/src/requests/stuck.ts). They are reported in their logs, in inspections and in the
// node's health. Each replica (home) judges its own copy:
//
//   suspected   a copy has siblings that nothing merges, or a merge or a tick has failed
//   reported    a minute later, that is still so
//   over        the copy or the next attempt shows otherwise
//
// A failure of onMerge itself is reported at once, because the same versions would fail again.
//
// Nothing is stored but a mark in the index, by which a restart finds siblings again. Merges and
// timers are tried again after a restart anyway. Memory is bounded by MAX_KEYS. An object that is
// dropped for that limit is suspected again when its copy is next written or read from the disk, or
// its event fails.

import {
  type Cancel,
  type Deadline,
  Deadlines,
  LruMap,
  type Millis,
  TokenBucket
} from '@halley/basics'
import {
  activeSiblings,
  type Failure,
  isBucket,
  isOwned,
  type Key,
  liveSiblings,
  needsMerge,
  type ObjectRecord,
  STUCK_CODE_CHARACTERS,
  STUCK_KINDS,
  STUCK_MESSAGE_CHARACTERS,
  type Stuck,
  type StuckKind,
  type Timer,
  whySiblingsStay
} from '@halley/model'
import type { BackgroundParts } from '../parts.ts'
import { countHomesBefore } from './precedence.ts'

/** What is resolved within this time is not reported. */
const LASTING_MS = 60_000

/**
 * After a start, the siblings on the disk have lasted already. This is the time to learn that they
 * were resolved meanwhile.
 */
const AFTER_START_MS = 20_000

/** For each kind, the most keys that are suspected, and the most that are reported. */
export const MAX_KEYS = 1_000

/** The rate limit on log lines, over all objects. More would push the objects' own lines out. */
const LINES = { size: MAX_KEYS, gain: 10, everyMs: 60_000 }

/** How many objects of one kind a node reports, and some of their keys. */
export interface StuckCount {
  readonly kind: StuckKind
  readonly count: number
  /** There may be more than `count`. */
  readonly isPartial: boolean
  readonly keys: readonly Key[]
}

const NAMED_KEYS = 5

interface MergeOrTick {
  readonly type: 'merge' | 'timer'
  readonly key: Key
  /** Of a tick: where its timer runs. */
  readonly on?: Timer['on']
}

/** One way in which one object may be stuck. */
interface Case {
  readonly key: Key
  readonly kind: StuckKind
  readonly since: Millis
  /** Of a merge or a tick: the last failure. */
  failure: Pick<Stuck, 'code' | 'message'> | undefined
  /** Of a tick: where its timer runs. */
  readonly on: Timer['on'] | undefined
  /** The code with which it was last reported. Undefined while it is only suspected. */
  reportedCode: string | undefined
  cancelReview: Cancel
}

/** The cases of one kind. */
class Cases {
  readonly suspected = new Map<Key, Case>()
  readonly reported = new LruMap<Key, Case>(MAX_KEYS)
  /** Whether cases were turned away since there last were none. */
  hasOverflowed = false

  of(key: Key): Case | undefined {
    return this.suspected.get(key) ?? this.reported.peek(key)
  }
}

export class StuckObjects {
  readonly #init: BackgroundParts
  readonly #cases = { siblings: new Cases(), merge: new Cases(), timer: new Cases() }
  readonly #deadlines = new Deadlines<Case>()
  /** The cases whose review waits for the throttle. */
  readonly #due = new Set<Case>()
  readonly #lines = new TokenBucket(LINES)

  constructor(init: BackgroundParts) {
    this.#init = init
  }

  // ── what the node observes ──

  /** The copy has been written, or read from the disk. */
  onCopy(key: Key, record: ObjectRecord): void {
    for (const kind of STUCK_KINDS) {
      const known = this.#cases[kind].of(key)
      if (known === undefined) continue
      if (known.reportedCode !== undefined) this.#reportOrClose(known, record)
      else if (codeIfStillStuck(known, record, this.#init.wall()) === undefined) this.#close(known)
    }
    const isNew = record.siblings.length > 1 && this.#cases.siblings.of(key) === undefined
    if (isNew && whySiblingsStay(record, this.#init.wall()) !== undefined)
      this.#suspect(key, 'siblings', LASTING_MS)
  }

  /** After a start, the index says that the copy has siblings which nothing merges. */
  onUnmergedAtStart(key: Key): void {
    if (this.#cases.siblings.of(key) === undefined) this.#suspect(key, 'siblings', AFTER_START_MS)
  }

  /** A merge or a tick has succeeded. */
  onSuccess(event: MergeOrTick): void {
    const known = this.#cases[event.type].of(event.key)
    if (known !== undefined && isAbout(known, event)) this.#close(known)
  }

  /**
   * A merge or a tick has failed.
   * @param isFinal the node will not try again
   */
  onFailure(event: MergeOrTick, { code, message }: Failure, isFinal: boolean): void {
    const { key, type, on } = event
    const known = this.#cases[type].of(key) ?? this.#suspect(key, type, LASTING_MS, on)
    if (known === undefined || !isAbout(known, event)) return
    known.failure = {
      code: code.slice(0, STUCK_CODE_CHARACTERS),
      message: message.slice(0, STUCK_MESSAGE_CHARACTERS).toWellFormed()
    }
    if (known.reportedCode !== undefined) this.#report(known, known.failure.code)
    else if (isFinal) this.#scheduleReview(known, 0)
  }

  // ── what it reports ──

  /**
   * How the object is stuck, as far as this record, which may be newer than the node's copy, still
   * shows it.
   */
  of(key: Key, record: ObjectRecord): Stuck[] {
    const found = STUCK_KINDS.flatMap((kind) => {
      const known = this.#cases[kind].reported.peek(key)
      if (known === undefined) return []
      const code = codeIfStillStuck(known, record, this.#init.wall())
      return code ? { kind, since: known.since, ...known.failure, code } : []
    })
    if (found.length > 0 || isMergedByHalley(key)) return found
    return this.#oldSiblings(record)
  }

  get counts(): StuckCount[] {
    return STUCK_KINDS.flatMap((kind) => {
      const { reported, hasOverflowed } = this.#cases[kind]
      if (reported.size === 0) return []
      const keys = Iterator.from(reported.keys()).take(NAMED_KEYS).toArray()
      return { kind, count: reported.size, isPartial: hasOverflowed, keys }
    })
  }

  /**
   * Reports siblings without a case, which this node has yet to open or has no room for. They count
   * as stuck if the last of them was written at least LASTING_MS ago.
   */
  #oldSiblings(record: ObjectRecord): Stuck[] {
    const now = this.#init.wall()
    const code = whySiblingsStay(record, now)
    const since = Math.floor(Math.max(...record.siblings.map(({ writtenAt }) => writtenAt)))
    return code !== undefined && now - since >= LASTING_MS
      ? [{ kind: 'siblings', since, code }]
      : []
  }

  // ── time ──

  deadline(): Deadline | undefined {
    return this.#deadlines.next()
  }

  tick(now: Millis): void {
    for (const due of this.#deadlines.due(now)) this.#due.add(due)
    this.advance()
  }

  /** Starts as many reviews as the throttle allows. To be called again when it opens. */
  advance(): void {
    for (const due of this.#due) {
      if (!this.#init.throttle.begin()) return
      this.#due.delete(due)
      this.#review(due)
    }
  }

  // ── the life of a case ──

  /** Opens a case, if there is room for it. */
  #suspect(key: Key, kind: StuckKind, reviewAfterMs: Millis, on?: Timer['on']): Case | undefined {
    if (isMergedByHalley(key)) return undefined
    const cases = this.#cases[kind]
    if (cases.suspected.size >= MAX_KEYS) {
      cases.hasOverflowed = true
      return undefined
    }
    const added: Case = {
      key,
      kind,
      since: Math.floor(this.#init.wall()),
      failure: undefined,
      on,
      reportedCode: undefined,
      cancelReview: () => {}
    }
    cases.suspected.set(key, added)
    this.#scheduleReview(added, reviewAfterMs)
    return added
  }

  #scheduleReview(known: Case, afterMs: Millis): void {
    known.cancelReview()
    const at = this.#init.now() + afterMs
    known.cancelReview = this.#deadlines.set(at, 'an object may be stuck', known)
  }

  /** Reads this node's copy, and decides the case by it. */
  #review(known: Case): void {
    const { key, kind } = known
    this.#readHomeCopy(key, (record) => {
      // The case may have been closed during the read.
      if (this.#cases[kind].of(key) === known) {
        if (record === undefined) this.#close(known)
        else this.#reportOrClose(known, record)
      }
      this.#init.throttle.ended()
    })
  }

  /**
   * `done` gets no record if the read fails, or if this node is no home, because its copy may then
   * be outdated.
   */
  #readHomeCopy(key: Key, done: (record: ObjectRecord | undefined) => void): void {
    this.#init.replica.read(key, {
      refused: () => done(undefined),
      onCopy: ({ record }) =>
        countHomesBefore(this.#init, key, record, (before) => {
          const isHome = before !== undefined
          done(isHome ? record : undefined)
        })
    })
  }

  /**
   * Reports a case that has lasted long enough, or closes it if the record shows that it is over.
   */
  #reportOrClose(known: Case, record: ObjectRecord): void {
    const now = this.#init.wall()
    const code = codeIfStillStuck(known, record, now)
    if (code === undefined) return this.#close(known)
    this.#report(known, code)
    // The expiry of a version may end the case, and causes no write.
    const expiries = liveSiblings(record, now).flatMap((version) => version.expiresAt ?? [])
    const firstExpiry = Math.min(...expiries)
    if (firstExpiry < Number.POSITIVE_INFINITY) this.#scheduleReview(known, firstExpiry - now)
  }

  /** Counts the case as reported, and writes a line to the object's log if the code is new. */
  #report(known: Case, code: string): void {
    const { key, kind, since } = known
    if (known.reportedCode === code) return
    const cases = this.#cases[kind]
    if (known.reportedCode === undefined) this.#makeRoom(cases)
    known.reportedCode = code
    cases.suspected.delete(key)
    cases.reported.set(key, known)
    if (this.#lines.take(this.#init.now()))
      this.#init.emit({ type: 'stuck', key, stuck: { kind, since, code } })
  }

  /** Evicts the oldest reported case, if there are MAX_KEYS. */
  #makeRoom(cases: Cases): void {
    if (cases.reported.size < MAX_KEYS) return
    const [, oldest] = cases.reported.shift() ?? []
    if (oldest !== undefined) this.#close(oldest)
    cases.hasOverflowed = true
  }

  #close(known: Case): void {
    const cases = this.#cases[known.kind]
    known.cancelReview()
    this.#due.delete(known)
    cases.suspected.delete(known.key)
    cases.reported.delete(known.key)
    if (cases.suspected.size + cases.reported.size === 0) cases.hasOverflowed = false
  }
}

/** The code to report, or undefined if the record shows that the case is over. */
function codeIfStillStuck(known: Case, record: ObjectRecord, now: Millis): string | undefined {
  const { kind, since, failure, on } = known
  if (kind === 'merge') return needsMerge(record, now) ? failure?.code : undefined
  const versions = activeSiblings(record, now)
  if (kind === 'timer') {
    // The tick of a replica does not move its timer, so only the next attempt ends that case.
    const isOverdue = (timer: Timer): boolean => timer.on === on && timer.due <= since
    return versions.some(({ timers }) => timers?.some(isOverdue)) ? failure?.code : undefined
  }
  const code = whySiblingsStay(record, now)
  // A busy value may always have siblings, although its clients resolve each of them at once.
  const areAllNew = versions.every(({ writtenAt }) => writtenAt > since)
  return code === 'NO_CODE' && areAllNew ? undefined : code
}

/**
 * Whether the event is of the sort that the case is about. An object may have timers that run at
 * its primary, and others that run at each replica. A tick of one sort says nothing about the
 * other.
 */
function isAbout(known: Case, event: MergeOrTick): boolean {
  return known.on === event.on
}

/** Owned keys and the buckets of topics are never reported, because no author could fix them. */
function isMergedByHalley(key: Key): boolean {
  return isOwned(key) || isBucket(key)
}
