// What a history consists of, and what a client sees of its object. The model, the generator and
// the runner share these terms:
//
// - history: a random series of requests to one object
// - world: the histories of one seed, with the partitions that they share
// - side: a group of nodes that reach each other during a partition
// - beat: two simulated minutes, during which the partition stays the same
// - tick: one run of a timer
// - edition: the number of a version of the object's code
// - trace: what the test network did with a history, as its client saw it
// - rest: the part of a state that is not in crdt fields

/**
 * Time passes in beats. In each, the links change, clients write, timers run, and lifetimes end.
 */
export const BEAT_MS = 120_000
export const START = 1_900_000_000_000
/** When each phase begins within a beat, in milliseconds. */
export const OFFSETS = { writes: 40_000, ticks: 70_000, expiry: 110_000 }

export const timeOf = (beat: number, offset: number): number => START + beat * BEAT_MS + offset
export const beatOf = (time: number): number => Math.floor((time - START) / BEAT_MS)

/** When the timer is due that a `strict` onMerge sets. No history lasts so long. */
export const FAR = timeOf(1_000, OFFSETS.ticks)

/** A version of an object's code. programs.ts has its text. */
export interface Code {
  readonly edition: number
  readonly isClass: boolean
  /** Whether it has crdt fields beside its other state. */
  readonly isTyped: boolean
  /** `union` keeps the notes of all siblings. `strict` also decides on timers and the lifetime. */
  readonly merge: 'none' | 'union' | 'strict'
  /** What a tick does: nothing, `n++`, or an addition to the crdt counter. */
  readonly tick: 'nothing' | 'increment' | 'add'
  /** `picky` throws if `n` is odd. */
  readonly upgrade: 'none' | 'constant' | 'total' | 'picky'
  /** Whether the counter `count` is now called `hits`, and what has moved it. */
  readonly rename: 'none' | 'declared' | 'byHand'
}

export type TimerName = 'once' | 'repeat'
export type Lifetime = { readonly at: number } | number | null

/** What a handler is asked to do. */
export type Change =
  | { readonly do: 'note'; readonly text: string }
  | { readonly do: 'increment' }
  | { readonly do: 'lifetime'; readonly lifetime: Lifetime }
  | { readonly do: 'add' | 'title' | 'best'; readonly amount: number }
  | { readonly do: 'tag' | 'untag' | 'drop'; readonly key: string }
  | { readonly do: 'stock'; readonly key: string; readonly amount: number }
  | { readonly do: 'setTimer'; readonly name: TimerName; readonly at: number }
  | { readonly do: 'clearTimer'; readonly name: TimerName }

/** What a client does. `save` keeps a plain value's context, or an export, for a later request. */
export type Request =
  | { readonly do: 'put'; readonly value: string; readonly hasContext: boolean }
  | { readonly do: 'create' | 'deploy'; readonly code: Code }
  | { readonly do: 'update' | 'ask' | 'resolve'; readonly changes: readonly Change[] }
  | { readonly do: 'delete' | 'save' | 'restore' }

/** The part of the state that is not in crdt fields. */
export interface Rest {
  readonly notes: readonly string[]
  readonly n: number
  readonly plan?: number
  readonly total?: number
  readonly replication?: { readonly lifetime?: Lifetime }
}

export type Timers = Readonly<Partial<Record<TimerName, number>>>

export interface SeenVersion {
  /** A plain value, or a state whose sets and maps are sorted arrays. */
  readonly value: string | (Rest & Readonly<Record<string, unknown>>)
  /** Absent for an instance, whose hash is not that of its text. */
  readonly edition?: number
  /** The time of `once`, and only the beat of `repeat`, which has jitter. */
  readonly timers: Timers
  /** The beat in which it expires, or Infinity. */
  readonly lastBeat: number
}

/** The result of a get, with the timers and lifetimes of its versions. */
export interface Seen {
  readonly versions: readonly SeenVersion[]
  /** Whether reading `value` throws CONFLICT. */
  readonly isConflict: boolean
}
