// The test object `diary` (programs.ts) changes its timers, its lifetime and its quorum at random, and notes each change in its state. Its onMerge unites
// the notes. So the state says which values each part may have, whatever a node keeps to decide that (../check/parts.ts).
import { createPrng, type Millis, type Prng, type Value } from '@halley/model'

/** The timer `soon` falls due during a run, and `late` does not. */
export const PARTS = ['soon', 'late', 'lifetime', 'quorum'] as const
export type Part = (typeof PARTS)[number]

/** The value of a part that was never set, and of a timer that was cleared or has run. */
export const UNSET = 0

/** Lifetimes are multiples of this, which is much longer than a run. So an expiry shows which lifetime it comes from. */
export const LIFETIME_STEP_MS = 86_400_000

export type Note = {
  readonly id: string
  readonly part: Part
  /** A timer's due time, the steps of the lifetime, or the R of the quorum. */
  readonly value: number
  /** An event that knew this change has changed the part again. */
  readonly isReplaced: boolean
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
  (part): Note => ({ id: part, part, value: part === 'quorum' ? DIARY_QUORUM.r : UNSET, isReplaced: false })
)

/** The values of the part's changes that no other change has replaced. There are several only if they were concurrent. */
export function latestValues({ notes }: Diary, part: Part): number[] {
  return notes.filter((note) => note.part === part && !note.isReplaced).map(({ value }) => value)
}

/** The diary in a state. It leaves out `replication`, which would otherwise be applied again by each event. */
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

/** The handlers. A get with a payload changes one part, and each get answers with the `release` of the code. */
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
    onTimer: ({ state, seed }: Event) => ({ state: withNote(diaryOf(state), 'soon', UNSET, seed()) }),
    onMerge: ({ siblings }: Event) => ({ state: united(siblings.map(diaryOf)) })
  }
}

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
  const leastMs = part === 'soon' ? 5_000 : 1_500_000
  return Math.floor(now) + leastMs + prng.below(30_000)
}

function withNote(diary: Diary, part: Part, value: number, seed: string): Diary {
  const earlier = diary.notes.map((note) => (note.part === part ? { ...note, isReplaced: true } : note))
  return { ...diary, notes: [...earlier, { id: idOf(seed), part, value, isReplaced: false }] }
}

// All is sorted, so that two nodes that unite the same diaries get equal results.
function united(diaries: readonly Diary[]): Diary {
  const notes = new Map<string, Note>()
  for (const note of diaries.flatMap((diary) => diary.notes))
    if (note.isReplaced || !notes.has(note.id)) notes.set(note.id, note)
  return {
    items: [...new Set(diaries.flatMap(({ items }) => items))].sort(),
    origins: [...new Set(diaries.flatMap(({ origins }) => origins))].sort(),
    notes: [...notes.values()].sort((a, b) => (a.id < b.id ? -1 : 1))
  }
}

function idOf(seed: string): string {
  return seed.slice(0, 12)
}
