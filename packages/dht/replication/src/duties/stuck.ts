// Notices the objects that are stuck (model/src/stuck.ts), for their logs, for inspections and for
// the node's health. Each replica (home) judges its own copy:
//
//   suspected   a copy has siblings that nothing merges, or a merge or a tick has failed
//   reported    a minute later, that is still so
//   over        the copy or the next attempt shows otherwise
//
// A failure of onMerge itself is reported at once, because the same versions would fail again.
//
// Nothing is stored but a mark in the index, by which a restart finds siblings again. Merges and
// timers are tried again after a restart anyway. Memory is bounded by MAX_KEYS. An object that
// finds no room is suspected again when its copy is next written or read from the disk, or its
// event fails.
import {
  activeSiblings,
  type Cancel,
  type Deadline,
  Deadlines,
  type Failure,
  isBucket,
  isOwned,
  type Key,
  LruMap,
  liveSiblings,
  type Millis,
  needsMerge,
  type ObjectRecord,
  STUCK_CODE_CHARACTERS,
  STUCK_KINDS,
  STUCK_MESSAGE_CHARACTERS,
  type Stuck,
  type StuckKind,
  type Timer,
  TokenBucket,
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

/** Lines for the logs of all objects. More would push the objects' own lines out. */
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

interface Case {
  readonly key: Key
  readonly kind: StuckKind
  readonly since: Millis
  /** Of a merge or a tick: the last failure. */
  failure: Pick<Stuck, 'code' | 'message'> | undefined
  /** Of a tick: where its timer runs. */
  readonly on?: Timer['on'] | undefined
  /** The code with which it was last reported. */
  reported?: string
  /** Cancels the next check. */
  cancel: Cancel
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
  /** The cases that wait for the throttle, to be checked. */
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
      if (known !== undefined) this.#update(known, record)
    }
    const isNew = record.siblings.length > 1 && this.#cases.siblings.of(key) === undefined
    if (isNew && whySiblingsStay(record, this.#init.wall()) !== undefined)
      this.#suspect(key, 'siblings', LASTING_MS)
  }

  /** The index says that the copy has siblings which nothing merges. */
  onMark(key: Key): void {
    if (this.#cases.siblings.of(key) === undefined) this.#suspect(key, 'siblings', AFTER_START_MS)
  }

  /**
   * A merge or a tick has ended.
   *
   * @param on where the timer runs. Undefined for a merge
   * @param isFinal the node will not try again
   */
  attempted(
    key: Key,
    on: Timer['on'] | undefined,
    failure: Failure | undefined,
    isFinal: boolean
  ): void {
    const kind = on === undefined ? 'merge' : 'timer'
    const known = this.#cases[kind].of(key)
    // An object may have timers of both sorts, and the success of one says nothing about the other.
    if (known !== undefined && known.on !== on) return
    if (failure === undefined) return known && this.#close(known)
    const failing = known ?? this.#suspect(key, kind, LASTING_MS, on)
    if (failing === undefined) return
    failing.failure = {
      code: failure.code.slice(0, STUCK_CODE_CHARACTERS),
      message: failure.message.slice(0, STUCK_MESSAGE_CHARACTERS).toWellFormed()
    }
    if (failing.reported !== undefined) this.#report(failing, failing.failure.code)
    else if (isFinal) this.#checkAfter(failing, 0)
  }

  // ── what it reports ──

  /**
   * How the object is stuck, as far as this record, which may be newer than the node's copy, still
   * shows it.
   */
  of(key: Key, record: ObjectRecord): Stuck[] {
    const found = STUCK_KINDS.flatMap((kind) => {
      const known = this.#cases[kind].reported.peek(key)
      const code = known && this.#diagnose(known, record)
      return known && code ? { kind, since: known.since, ...known.failure, code } : []
    })
    return found.length > 0 || !isJudged(key) ? found : this.#oldSiblings(record)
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
   * Siblings that this node has yet to report, or has no room for, have lasted if the last of them
   * was written long ago.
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

  /** Starts as many checks as the throttle allows. To be called again when it opens. */
  advance(): void {
    for (const due of this.#due) {
      if (!this.#init.throttle.begin()) return
      this.#due.delete(due)
      this.#check(due)
    }
  }

  // ── one case ──

  #suspect(key: Key, kind: StuckKind, afterMs: Millis, on?: Timer['on']): Case | undefined {
    if (!isJudged(key)) return undefined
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
      cancel: () => {}
    }
    cases.suspected.set(key, added)
    this.#checkAfter(added, afterMs)
    return added
  }

  #checkAfter(known: Case, ms: Millis): void {
    known.cancel()
    known.cancel = this.#deadlines.set(this.#init.now() + ms, 'an object may be stuck', known)
  }

  #check(known: Case): void {
    const { replica, throttle } = this.#init
    const { key, kind } = known
    const ending = (step: () => void): void => {
      if (this.#cases[kind].of(key) === known) step()
      throttle.ended()
    }
    replica.read(key, {
      refused: () => ending(() => this.#close(known)),
      onCopy: ({ record }) =>
        countHomesBefore(this.#init, key, record, (before) =>
          // The copy of a node that is not a home may be outdated.
          ending(() =>
            before === undefined ? this.#close(known) : this.#update(known, record, true)
          )
        )
    })
  }

  /** @param hasLasted the case is to be reported if the record confirms it */
  #update(known: Case, record: ObjectRecord, hasLasted = known.reported !== undefined): void {
    const code = this.#diagnose(known, record)
    if (code === undefined) return this.#close(known)
    if (!hasLasted) return
    this.#report(known, code)
    // No write tells of the expiry of a version.
    const now = this.#init.wall()
    const expiresAt = Math.min(
      ...liveSiblings(record, now).flatMap((version) => version.expiresAt ?? [])
    )
    if (expiresAt < Number.POSITIVE_INFINITY) this.#checkAfter(known, expiresAt - now)
  }

  /** The code of the case, or undefined if the record shows that it is over. */
  #diagnose({ kind, since, failure, on }: Case, record: ObjectRecord): string | undefined {
    const now = this.#init.wall()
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

  #report(known: Case, code: string): void {
    const { key, kind, since } = known
    if (known.reported === code) return
    const cases = this.#cases[kind]
    const oldest =
      known.reported === undefined && cases.reported.size >= MAX_KEYS && cases.reported.shift()
    if (oldest) {
      this.#close(oldest[1])
      cases.hasOverflowed = true
    }
    known.reported = code
    cases.suspected.delete(key)
    cases.reported.set(key, known)
    if (this.#lines.take(this.#init.now()))
      this.#init.emit({ type: 'stuck', key, stuck: { kind, since, code } })
  }

  #close(known: Case): void {
    const cases = this.#cases[known.kind]
    known.cancel()
    this.#due.delete(known)
    cases.suspected.delete(known.key)
    cases.reported.delete(known.key)
    if (cases.suspected.size + cases.reported.size === 0) cases.hasOverflowed = false
  }
}

/**
 * The entries of an owned key and the buckets of topics are merged by Halley, so no author could
 * repair them.
 */
function isJudged(key: Key): boolean {
  return !isOwned(key) && !isBucket(key)
}
