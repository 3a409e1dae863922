// A consistent snapshot, which the API and the names here call a cut, is the state of all groups as
// of one moment, for exports and backups. It is consistent in its messages: each one that an object
// had sent by then is either still in the outbox or has taken effect, and no message that was sent
// later has taken effect. The operator's node takes all groups through these steps together:
//
//   paused   the group delivers no message, and records no answer to one
//   marked   the moment of the snapshot. From now on, the entry that first changes a key also saves
//            its former value
//   kept     the group delivers again. The snapshot can be read until its lease ends
//
// An import has only the step `importing`, which is a pause: a message must not reach a receiver
// that is about to be replaced. Before that, an import raises the group's revisions. It asks for
// that with the step `paused`, no lease, and the revision in hex as the id. All of this is in the
// log, so it survives a change of the leader, and a copy of the disk has it too.
import type { Millis } from '@halley/basics'
import { type Span, under } from '@halley/model'
import { addRemovals, type Change, type Pair } from '../disk/journal.ts'
import { isLocalDamage, LOST, stored } from '../disk/layout.ts'
import { OUTBOX_KEYS } from '../outbox/format.ts'
import { CUT_DIGITS, CUT_STEPS, type FieldsOf } from '../questions.ts'
import { ENTRY_ROOM, type EntrySize, isWithin, sizeOf } from '../raft/entry-size.ts'
import { oneOf, struct, type TypeOf, whole } from '../wire/codec.ts'
import { KEYS } from './format.ts'
import type { Readable } from './view.ts'

const LEASE = stored(
  struct({
    step: oneOf(CUT_STEPS),
    /** The end of the lease, on the group's `age` clock (group-clock.ts). */
    until: whole()
  })
)

type Lease = TypeOf<typeof LEASE>

/** The first letters of the keys that an export reads. */
const PRESERVED = new Set<string>([
  KEYS.object,
  KEYS.code,
  KEYS.attached,
  ...Object.values(OUTBOX_KEYS)
])

/**
 * A former value is saved under `KEYS.saved + cut + key`, after one of these bytes. ABSENT: the key
 * did not exist at the moment of the snapshot.
 */
const [PRESENT, ABSENT] = [0, 1]

/**
 * The most snapshots that a group keeps. A further one displaces the one whose lease ends first.
 */
const CUTS = 4

/**
 * The highest revision that an import may ask for. It leaves room below the highest counter that a
 * context can hold.
 */
const HIGHEST_RAISE = 2 ** 48 - 2 ** 44

/**
 * What snapshots need of the group's store. It is an interface because store.ts imports this file.
 */
interface State {
  readonly view: Readable
  readonly age: Millis
  append(changes: readonly Change[]): void
  raise(revision: number): number
}

export class ConsistentSnapshots {
  readonly #store: State
  readonly #afterCommit: (task: () => void) => void
  readonly #leases = new Map<string, Lease>()
  /**
   * The number of uncommitted entries that may have ended a pause. The group stays paused until
   * they are committed, because the next leader may not have them.
   */
  #uncommitted = 0
  /** False if the state is known to have no saved values, which spares each heartbeat a scan. */
  #mayHaveSaved = true

  constructor(store: State, afterCommit: (task: () => void) => void) {
    this.#store = store
    this.#afterCommit = afterCommit
    for (const [key, bytes] of store.view.scan(under(KEYS.cut))) {
      const lease = LEASE.tryDecode(bytes) ?? { step: 'paused', until: 0 }
      this.#leases.set(key.slice(KEYS.cut.length), lease)
    }
  }

  get size(): number {
    return this.#leases.size
  }

  get isPaused(): boolean {
    return this.#uncommitted > 0 || (this.size > 0 && this.#has((step) => step !== 'kept'))
  }

  get isImporting(): boolean {
    return this.#has((step) => step === 'importing')
  }

  /**
   * Takes a snapshot to a step and renews its lease. A lease of 0 ends the snapshot. Returns
   * whether the group had the snapshot before. The special step that raises revisions (see the
   * header) returns the group's revision instead.
   * @param isStranger the asking node is neither a voter nor trusted like one
   */
  advance({ cut, step, leaseMs }: FieldsOf<'step'>, isStranger: boolean): boolean | number {
    if (step === 'paused' && leaseMs === 0)
      return this.#store.raise(Math.min(Number.parseInt(cut, 16), HIGHEST_RAISE))
    // A stranger can neither read a snapshot nor import sends, so its steps change nothing. Its
    // pause is acknowledged, or its import of free keys would fail.
    if (isStranger) return step === 'importing'
    const known = this.#leases.get(cut)
    // An unknown snapshot cannot begin at `marked` or `kept`: without the pause before them, it
    // would not be consistent.
    if (known === undefined && (isMarked(step) || leaseMs === 0)) return false
    if (known === undefined && this.size >= CUTS) {
      const [first] = [...this.#leases].sort(([, a], [, b]) => a.until - b.until)
      this.#record(first?.[0] as string, undefined)
    }
    // A step never goes back, because a retried request may arrive after the next step.
    if (known === undefined || CUT_STEPS.indexOf(step) >= CUT_STEPS.indexOf(known.step))
      this.#record(cut, leaseMs === 0 ? undefined : { step, until: this.#store.age + leaseMs })
    return known !== undefined
  }

  /**
   * The further changes with which a log entry saves the former values of the keys that it changes.
   * If the entry has no room for them, the snapshot is given up.
   */
  preserve(changes: readonly Change[]): readonly Change[] {
    if (this.#leases.size === 0) return []
    const { view } = this.#store
    const latest = new Map(changes.map(([key, value]) => [key, value]))
    const all: Change[] = []
    let size: EntrySize | undefined
    for (const [cut, { step }] of this.#leases) {
      if (!isMarked(step)) continue
      size ??= sizeOf(changes)
      const saved: Change[] = []
      let grown = size
      for (const [key, value] of latest) {
        if (!PRESERVED.has(key.charAt(0))) continue
        const change = changeOfSaved(view, KEYS.saved + cut + key, key, value === null)
        if (change === undefined) continue
        saved.push(change)
        this.#mayHaveSaved = true
        grown = sizeOf([change], grown)
        if (!isWithin(grown, ENTRY_ROOM)) break
      }
      if (saved.length === 0 || isWithin(grown, ENTRY_ROOM)) {
        size = grown
        all.push(...saved)
      } else {
        this.#leases.delete(cut)
        all.push([KEYS.cut + cut, null])
      }
    }
    return all
  }

  /**
   * Ends the snapshots whose leases are over, and removes some values that were saved for ended
   * snapshots. Returns how many values it has removed.
   */
  sweep(): number {
    const { view, age } = this.#store
    for (const [cut, { until }] of this.#leases) if (until <= age) this.#record(cut, undefined)
    if (!this.#mayHaveSaved) return 0
    // Goes through the saved values one snapshot at a time, and skips the snapshots that still have
    // a lease. `isInUse`: one was skipped.
    for (let [span, isInUse] = [under(KEYS.saved), false]; ; isInUse = true) {
      const [first] = view.scan(span)
      this.#mayHaveSaved = isInUse || first !== undefined
      if (first === undefined) return 0
      const cut = first[0].slice(KEYS.saved.length, KEYS.saved.length + CUT_DIGITS)
      const own = under(KEYS.saved + cut)
      span = { ...span, after: own.before }
      if (this.#leases.has(cut)) continue
      const changes: Change[] = [[first[0], null]]
      addRemovals(changes, view.scan({ ...own, after: first[0] }))
      this.#store.append(changes)
      return changes.length
    }
  }

  #has(isWanted: (step: Lease['step']) => boolean): boolean {
    return this.size > 0 && this.#leases.values().some(({ step }) => isWanted(step))
  }

  #record(cut: string, lease: Lease | undefined): void {
    if (lease === undefined) this.#leases.delete(cut)
    else this.#leases.set(cut, lease)
    this.#store.append([[KEYS.cut + cut, lease ? LEASE.encode(lease) : null]])
    this.#uncommitted++
    this.#afterCommit(() => this.#uncommitted--)
  }
}

/**
 * The state as of the snapshot. Undefined if the group does not have that snapshot. It can only be
 * scanned forwards.
 */
export function viewAt(view: Readable, cut: string | undefined): Readable | undefined {
  const lease = cut && LEASE.tryDecode(view.read(KEYS.cut + cut))
  if (!lease || !isMarked(lease.step)) return undefined
  const prefix = KEYS.saved + cut
  return {
    read(key) {
      const saved = view.read(prefix + key)
      return saved === undefined ? view.read(key) : unwrap(saved)
    },
    *scan({ after, before }: Span) {
      // Merges two sorted scans: the current pairs, and the saved former values. If both have a
      // key, the former value counts, and a key that was absent at the snapshot is left out.
      const formers = view
        .scan({ after: prefix + after, before: prefix + before })
        [Symbol.iterator]()
      let next = formers.next()
      /** The saved pairs up to and including a key. Returns whether the key is among them. */
      function* savedUpTo(last: string): Generator<Pair, boolean> {
        for (; !next.done && next.value[0] <= prefix + last;) {
          const [key, value] = [next.value[0].slice(prefix.length), unwrap(next.value[1])]
          next = formers.next()
          if (value !== undefined) yield [key, value]
          if (key === last) return true
        }
        return false
      }
      try {
        for (const pair of view.scan({ after, before }))
          if (!(yield* savedUpTo(pair[0]))) yield pair
        yield* savedUpTo(before)
      } finally {
        formers.return?.()
      }
    }
  }
}

/**
 * The change to the saved value (under `name`) that a change of `key` needs, if any. A key that is
 * absent both at the snapshot and now needs no saved value. So a snapshot never saves more than the
 * keys of that moment and those of the present, however long it is kept while keys come and go.
 */
function changeOfSaved(
  view: Readable,
  name: string,
  key: string,
  isRemoved: boolean
): Change | undefined {
  const saved = view.read(name)
  if (saved !== undefined)
    return isRemoved && unwrap(saved) === undefined ? [name, null] : undefined
  const former = view.read(key)
  return isRemoved && former === undefined ? undefined : [name, wrap(former)]
}

function isMarked(step: Lease['step']): boolean {
  return step === 'marked' || step === 'kept'
}

/** Encodes a former value. One that is damaged at this member is saved as `LOST`, not copied. */
function wrap(value: Uint8Array | undefined): Uint8Array {
  if (value === undefined) return Uint8Array.of(ABSENT)
  return Buffer.concat([Uint8Array.of(PRESENT), isLocalDamage(value) ? LOST : value])
}

/** The inverse of `wrap`. A damaged saved value is returned as it is, so no format can read it. */
function unwrap(saved: Uint8Array): Uint8Array | undefined {
  return saved[0] === ABSENT ? undefined : saved[0] === PRESENT ? saved.subarray(1) : saved
}
