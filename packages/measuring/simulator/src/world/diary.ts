// The test object `diary` (programs.ts) changes its timers, its lifetime and its quorum at random,
// and notes each change in its state. Its onMerge unites the notes. So the state says which values
// each part may have, independently of the node's own bookkeeping. ../check/parts.ts compares the
// two.
//
// A "part" is one of these four settings (PARTS). A "side" is one of the concurrent versions that a
// merge unites, as on the two sides of a partition.
import { createPrng, type Millis, type Prng } from '@halley/basics'
import type { Value } from '@halley/model'

/** The timer `soon` falls due during a run, and `late` does not. */
export const PARTS = ['soon', 'late', 'lifetime', 'quorum'] as const
export type Part = (typeof PARTS)[number]

/** The value of a part that was never set, and of a timer that was cleared or has run. */
export const UNSET = 0

/**
 * Lifetimes are multiples of this, which is much longer than a run. So an expiry shows which
 * lifetime it comes from.
 */
export const LIFETIME_STEP_MS = 86_400_000

/** One change of a part. */
export type Note = {
  readonly id: string
  readonly part: Part
  /** A timer's due time, the steps of the lifetime, or the R of the quorum. */
  readonly value: number
  /** A request that knew this change has changed the part again, or a longer lifetime has won. */
  readonly isReplaced: boolean
  /** The timer that this change has set has run, and need not run again. */
  readonly hasRun: boolean
}

export type Diary = {
  /** The tag of the put that has created the object. */
  readonly items: readonly string[]
  /** An id for each creation. Objects that were created independently have no common ancestor. */
  readonly origins: readonly string[]
  readonly notes: readonly Note[]
}

/** The quorum of a new diary. Each side of a partition can write it. */
export const DIARY_QUORUM = { n: 3, r: 1, w: 1 }

const FIRST_NOTES = PARTS.map(
  (part): Note => newNote(part, part, part === 'quorum' ? DIARY_QUORUM.r : UNSET)
)

/** The values that the part may have. There are several only after concurrent changes. */
export function latestValues({ notes }: Diary, part: Part): number[] {
  const values = notes
    .filter((note) => note.part === part && isInForce(note))
    .map(({ value }) => value)
  // Setting a timer beats clearing it.
  return values.length === 0 ? [UNSET] : values
}

function isInForce({ value, isReplaced, hasRun }: Note): boolean {
  return value !== UNSET && !isReplaced && !hasRun
}

/**
 * The diary in a state. It leaves out `replication`, which would otherwise be applied again by each
 * event.
 */
export function diaryOf(state: Value): Diary {
  const { items = [], origins = [], notes = [] } = state as Partial<Diary>
  return { items, origins, notes }
}

interface Event {
  readonly state: Value
  readonly payload: Value | undefined
  readonly siblings: readonly Value[]
  readonly now: Millis
  readonly seed: () => string
}

/**
 * The handlers. A get with a payload changes one part, and each get answers with the `release` of
 * the code.
 */
export function diaryHandlers(release: number) {
  return {
    onPut: ({ state, seed }: Event) => ({
      state: { ...diaryOf(state), origins: [idOf(seed())], notes: FIRST_NOTES },
      // Otherwise the object would get the default timer.
      timers: [{ type: 'clear', name: 'tick' }] as const
    }),
    onGet: ({ state, payload, now, seed }: Event) => {
      const diary = diaryOf(state)
      const reply = { items: diary.items, origins: diary.origins, release }
      return payload === undefined ? { reply } : { reply, ...change(diary, now, seed()) }
    },
    onTimer: ({ state }: Event) => ({ state: afterTick(diaryOf(state)) }),
    onMerge: ({ siblings }: Event) => ({ state: united(siblings.map(diaryOf)) })
  }
}

/** A handler's result that gives a random part a random value, and notes that in the state. */
function change(diary: Diary, now: Millis, seed: string) {
  const prng = createPrng(seed)
  const part = prng.pick(PARTS)
  const latest = latestValues(diary, part)
  const value = drawValue(prng, part, now)
  // To give a part the value that it may have already is no change.
  if (latest.includes(value)) return {}
  const state = withNote(diary, part, value, seed)
  const choosing = (replication: Value) => ({ state: { ...state, replication } })
  if (part === 'lifetime') return choosing({ lifetime: value * LIFETIME_STEP_MS })
  if (part === 'quorum') return choosing({ r: value })
  if (value === UNSET) return { state, timers: [{ type: 'clear', name: part }] as const }
  return { state, timers: [{ type: 'set', name: part, at: value, on: 'primary' }] as const }
}

function drawValue(prng: Prng, part: Part, now: Millis): number {
  if (part === 'lifetime') return 1 + prng.below(7)
  if (part === 'quorum') return 1 + prng.below(2)
  if (prng.chance(0.3)) return UNSET
  // `late` is due after 25 minutes, when the run is over.
  const leastMs = part === 'soon' ? 5_000 : 1_500_000
  return Math.floor(now) + leastMs + prng.below(30_000)
}

function withNote(diary: Diary, part: Part, value: number, seed: string): Diary {
  const earlier = diary.notes.map((note) =>
    note.part === part ? { ...note, isReplaced: true } : note
  )
  return { ...diary, notes: [...earlier, newNote(idOf(seed), part, value)] }
}

function newNote(id: string, part: Part, value: number): Note {
  return { id, part, value, isReplaced: false, hasRun: false }
}

function afterTick(diary: Diary): Diary {
  const notes = diary.notes.map((note) =>
    note.part === 'soon' && isInForce(note) ? { ...note, hasRun: true } : note
  )
  return { ...diary, notes }
}

// All is sorted, so that two nodes that unite the same diaries get equal results.
function united(diaries: readonly Diary[]): Diary {
  const longest = Math.max(...diaries.map(lifetimeOf))
  const byId = Map.groupBy(
    diaries.flatMap((diary) => diary.notes),
    ({ id }) => id
  )
  const notes = [...byId.values()].map((copies): Note => {
    const note = copies[0] as Note
    if (note.part === 'lifetime') return { ...note, isReplaced: note.value !== longest }
    return {
      ...note,
      isReplaced: copies.some((one) => one.isReplaced),
      hasRun: hasRunForAll(note, diaries)
    }
  })
  return {
    items: [...new Set(diaries.flatMap(({ items }) => items))].sort(),
    origins: [...new Set(diaries.flatMap(({ origins }) => origins))].sort(),
    notes: withSkippedTimers(notes, diaries).sort((a, b) => (a.id < b.id ? -1 : 1))
  }
}

/** The lifetime in steps. A diary that has never set one lives for ever. */
function lifetimeOf(diary: Diary): number {
  return Math.max(...latestValues(diary, 'lifetime')) || Number.POSITIVE_INFINITY
}

/**
 * Whether the timer that this note has set need not run again after the merge. That is so if one
 * side has run it, and that side had seen all changes of the sides on which it is still due.
 */
function hasRunForAll({ id }: Note, diaries: readonly Diary[]): boolean {
  const waiting = diaries.filter(({ notes }) =>
    notes.some((note) => note.id === id && isInForce(note))
  )
  return sidesThatRan(id, diaries).some((side) => waiting.every((other) => knowsAllOf(side, other)))
}

/**
 * Restores the notes of timers that the merge would otherwise skip. Suppose that one side has moved
 * the timer `soon` and then run it, without having seen all changes of another side. The time at
 * which the timer is due on that other side then stays in force.
 */
function withSkippedTimers(notes: Note[], diaries: readonly Diary[]): Note[] {
  const latest = notes.filter(({ part, isReplaced }) => part === 'soon' && !isReplaced)
  if (!latest.every(({ hasRun }) => hasRun)) return notes
  const ran = latest.flatMap(({ id }) => sidesThatRan(id, diaries))
  const skipped = diaries
    .filter((other) => !ran.some((side) => knowsAllOf(side, other)))
    .flatMap((other) => other.notes.filter((note) => note.part === 'soon' && isInForce(note)))
  return notes.map((note) => skipped.find(({ id }) => id === note.id) ?? note)
}

function sidesThatRan(id: string, diaries: readonly Diary[]): Diary[] {
  return diaries.filter(({ notes }) => notes.some((note) => note.id === id && note.hasRun))
}

function knowsAllOf(side: Diary, other: Diary): boolean {
  return other.notes.every(({ id }) => side.notes.some((note) => note.id === id))
}

function idOf(seed: string): string {
  return seed.slice(0, 12)
}
