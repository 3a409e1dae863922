// A version in the model, and what the handlers of programs.ts make of one. A version remembers all
// events behind it, so the model can look up what a side has done. The product has to infer that.
import { isDeepStrictEqual } from 'node:util'
import { changeFields, type Fields, marksOf, NO_FIELDS, readFields } from './fields.ts'
import {
  BEAT_MS,
  beatOf,
  type Change,
  type Code,
  FAR,
  type Rest,
  type TimerName,
  type Timers
} from './terms.ts'

export interface Event {
  readonly kind: 'request' | 'tick' | 'merge' | 'upgrade' | 'creation' | 'restore' | 'deletion'
  /** Equal for the same tick on two sides. */
  readonly cause: string
  /**
   * `rest` if it has changed state outside the crdt fields, and `fields` if it has changed only
   * crdt fields. Absent if it has changed neither.
   */
  readonly changed?: 'fields' | 'rest'
  /** The timers that it has set or cleared. */
  readonly touched?: readonly TimerName[]
  /** Of an upgrade: what has to be equal on both sides for an exact merge. */
  readonly stored?: unknown
}

export interface Version {
  readonly events: ReadonlySet<Event>
  readonly isDeleted: boolean
  /** Set if its upgrade has thrown. A get then leaves this version out. */
  readonly isOutOfSight?: boolean
  readonly code: Code
  readonly rest: Rest
  readonly fields: Fields
  readonly timers: Timers
  /** The beat in which it expires, or Infinity. */
  readonly lastBeat: number
}

/** The number of a step of the history, and its beat. */
export interface Now {
  readonly step: number
  readonly beat: number
}

export const eventsOf = (versions: readonly Version[]) =>
  new Set(versions.flatMap(({ events }) => [...events]))

/** The version with one more event behind it. */
export function after(version: Version, event: Event): Version {
  return { ...version, events: new Set(version.events).add(event) }
}

export function withTimer(timers: Timers, name: TimerName, due: number | undefined): Timers {
  const { [name]: _, ...others } = timers
  return due === undefined ? others : { ...others, [name]: due }
}

export function stateOf({ code, rest, fields }: Version) {
  if (!code.isTyped) return rest
  const { count, ...others } = readFields(fields)
  return { ...rest, ...others, [code.rename === 'none' ? 'count' : 'hits']: count }
}

export function create(code: Code, replaced: readonly Version[]): Version {
  const blank = {
    code,
    rest: { notes: [], n: 0 },
    fields: NO_FIELDS,
    timers: {},
    lastBeat: Infinity
  }
  const version = { ...blank, events: eventsOf(replaced), isDeleted: false }
  return after(version, { kind: 'creation', cause: 'creation', changed: 'rest' })
}

/** @returns the same version if nothing changes, and undefined if the handler refuses */
export function update(
  old: Version,
  changes: readonly Change[],
  now: Now,
  as: Event
): Version | undefined {
  let { rest, fields, timers, lastBeat } = old
  for (const change of changes) {
    const changed = changeFields(fields, change, now.step)
    if (changed && !old.code.isTyped) return undefined
    fields = changed ?? fields
    if (change.do === 'note') rest = { ...rest, notes: [...rest.notes.filter(isNote), change.text] }
    if (change.do === 'increment') rest = { ...rest, n: rest.n + 1 }
    if (change.do === 'setTimer') timers = withTimer(timers, change.name, change.at)
    if (change.do === 'clearTimer') timers = withTimer(timers, change.name, undefined)
    if (
      change.do === 'lifetime' &&
      !isDeepStrictEqual(rest.replication?.lifetime, change.lifetime)
    ) {
      const { lifetime } = change
      rest = { ...rest, replication: { lifetime } }
      if (typeof lifetime === 'number') lastBeat = now.beat + Math.floor(lifetime / BEAT_MS)
      else lastBeat = lifetime === null ? Infinity : beatOf(lifetime.at)
    }
  }
  const touched = changes.flatMap((change) => ('name' in change ? change.name : []))
  const version = { ...old, rest, fields, timers, lastBeat }
  if (rest !== old.rest) return after(version, { ...as, touched, changed: 'rest' })
  if (fields !== old.fields) return after(version, { ...as, touched, changed: 'fields' })
  return touched.length > 0 || as.kind === 'tick' ? after(version, { ...as, touched }) : old
}

export const TIMERS = ['once', 'repeat'] as const

const isNote = (text: string) => text !== 'merged'

/** Runs a timer that is due by the time `until`. Overdue ticks are combined. */
export function tick(old: Version, name: TimerName, until: number, now: Now): Version {
  const due = old.timers[name]!
  const next = due + BEAT_MS * (1 + Math.floor((until - due) / BEAT_MS))
  const timers = withTimer(old.timers, name, name === 'repeat' ? next : undefined)
  const changes: Record<Code['tick'], Change[]> = {
    nothing: [],
    increment: [{ do: 'increment' }],
    add: [{ do: 'add', amount: 1 }]
  }
  return update({ ...old, timers }, changes[old.code.tick], now, {
    kind: 'tick',
    cause: `${name} ${due}`
  })!
}

/** @returns undefined if onUpgrade throws */
export function upgrade(old: Version, code: Code): Version | undefined {
  if (code.upgrade === 'picky' && old.rest.n % 2 === 1) return undefined
  const total = old.rest.notes.length + readFields(old.fields).count
  const assigned = { none: {}, picky: {}, constant: { plan: 1 }, total: { total } }[code.upgrade]
  const rest = { ...old.rest, ...assigned }
  const isMoved = old.code.isTyped && old.code.rename === 'none' && code.rename === 'byHand'
  const stored = {
    assigned,
    moved: isMoved ? marksOf(old.fields, 'count') : [],
    firstFields: code.isTyped && !old.code.isTyped && Symbol('never equal')
  }
  const event = { kind: 'upgrade', cause: `edition ${code.edition}`, stored } as const
  return after(
    { ...old, code, rest, isOutOfSight: false },
    isDeepStrictEqual(rest, old.rest) ? event : { ...event, changed: 'rest' }
  )
}

/**
 * Runs onMerge. `merged` has what the rules have made of the fields, the timers and the lifetime.
 */
export function onMerge(merged: Version, siblings: readonly Version[]): Version {
  const rests = siblings.map(({ rest }) => rest)
  const notes = [...new Set([...rests.flatMap(({ notes }) => notes), 'merged'])].sort()
  let rest: Rest = { notes, n: 0 }
  for (const name of ['n', 'plan', 'total'] as const) {
    const numbers = rests.flatMap((one) => one[name] ?? [])
    if (numbers.length > 0) rest = { ...rest, [name]: Math.max(...numbers) }
  }
  let { fields, timers, lastBeat } = merged
  if (merged.code.rename === 'byHand') {
    const highest = Math.max(...siblings.map((one) => readFields(one.fields).count))
    fields = changeFields(fields, { do: 'add', amount: highest - readFields(fields).count }, 0)!
  }
  const isStrict = merged.code.merge === 'strict'
  const lifetimes = rests.map(({ replication }) => replication?.lifetime)
  const ends = lifetimes.flatMap((lifetime) =>
    lifetime && typeof lifetime === 'object' ? lifetime.at : []
  )
  if (isStrict) timers = { once: FAR }
  if (isStrict && ends.length > 0) {
    rest = { ...rest, replication: { lifetime: { at: Math.min(...ends) } } }
    lastBeat = beatOf(Math.min(...ends))
  }
  const event = {
    kind: 'merge',
    cause: 'merge',
    changed: 'rest',
    touched: isStrict ? TIMERS : []
  } as const
  return after({ ...merged, rest, fields, timers, lastBeat }, event)
}
