// The rules of docs/build/objects/concurrent.md, for two versions of an object with code.
// objects.ts applies them to each pair of siblings. terms.ts defines the terms.
import { isDeepStrictEqual } from 'node:util'
import { mergeFields } from './fields.ts'
import type { TimerName } from './terms.ts'
import {
  type Event,
  eventsOf,
  onMerge,
  TIMERS,
  upgrade,
  type Version,
  withTimer
} from './versions.ts'

/** The outcomes that the rules tell apart. A test fails if its histories never reach one. */
export const RULES = [
  'one side changed the state',
  'fields merged by type',
  'fields merged beside a change',
  'onMerge decided',
  'conflict',
  'conflict of equal results',
  'same ticks counted as one',
  'longer lifetime applied',
  'timer ran again',
  'timer did not run again',
  'setting beat clearing',
  'both set a timer',
  'write survived a deletion',
  'deletion won',
  'missed deploy caught up',
  'upgrade was not exact',
  'upgrade threw',
  'codes differ',
  'restore met a write'
] as const

export type Rule = (typeof RULES)[number]

/**
 * The history has reached a case in which the manual is silent, or is known to differ from the
 * product.
 */
export class Unpredicted extends Error {}

/** A version, and what has happened to it that the other version has not seen. */
interface Side extends Version {
  readonly news: readonly Event[]
  /** The news that count as changes of the state. */
  readonly changes: readonly Event[]
}

/**
 * @param staysApart whether other versions conflict, so that changes of both sides need not merge
 * @returns one version if they merge, and otherwise the two siblings
 */
export function mergePair(
  one: Version,
  other: Version,
  beat: number,
  applied: Set<Rule>,
  staysApart: boolean
): Version[] {
  if (one.events.isSupersetOf(other.events)) return [one]
  if (other.events.isSupersetOf(one.events)) return [other]
  const [a, b] = [sideOf(one, other), sideOf(other, one)]
  if (a.isDeleted && b.isDeleted) return [{ ...one, events: eventsOf([one, other]) }]
  if (a.isDeleted) return [againstDeletion(a, b, applied)]
  if (b.isDeleted) return [againstDeletion(b, a, applied)]
  const unexpired = [one, other].filter(({ lastBeat }) => lastBeat >= beat)
  if (areSeparate(a, b) && unexpired.length === 1) return unexpired
  // A tick survives neither a deletion nor a restore.
  if ((has(a, 'deletion') || has(a, 'restore')) && !hasWritten(b)) return [one]
  if ((has(b, 'deletion') || has(b, 'restore')) && !hasWritten(a)) return [other]
  if (a.code.edition === b.code.edition) return mergeSides(a, b, applied, staysApart)
  const setsCode = (side: Side) => has(side, 'upgrade') || has(side, 'restore')
  if (setsCode(a) === setsCode(b)) {
    applied.add('codes differ')
    return siblings(a, b)
  }
  if (areSeparate(a, b)) throw new Unpredicted('a deploy of a separate object')
  return has(a, 'upgrade') ? catchUp(a, b, applied, staysApart) : catchUp(b, a, applied, staysApart)
}

function sideOf(own: Version, other: Version): Side {
  const news = [...own.events.difference(other.events)]
  // A creation or a restore sets the whole state, so what its side did before is no change any
  // more.
  const since = news.slice(Math.max(0, news.findLastIndex(isFreshStart)))
  // A single deploy is no change of the state.
  const deploy = since.findLast(({ kind }) => kind === 'upgrade')
  const changes = since.filter((event) => event.changed && event !== deploy)
  // With crdt fields, two creations give the other state the same initial value.
  const isTwin =
    own.code.isTyped &&
    [...other.events.difference(own.events)].some(({ kind }) => kind === 'creation')
  const [first] = changes
  if (isTwin && first?.kind === 'creation') changes[0] = { ...first, changed: 'fields' }
  return { ...own, news, changes }
}

const isFreshStart = ({ kind }: Event) => kind === 'creation' || kind === 'restore'

/** Whether a creation or a restore has started one of the versions without the other. */
export function areSeparate(a: Version, b: Version): boolean {
  return [...a.events.symmetricDifference(b.events)].some(isFreshStart)
}

const has = ({ news }: Side, kind: Event['kind']) => news.some((event) => event.kind === kind)
const hasWritten = ({ news }: Side) => news.some(({ kind }) => kind !== 'tick' && kind !== 'merge')
const touches = ({ news }: Side, name: TimerName) =>
  news.some(({ touched }) => touched?.includes(name))
const hasRun = ({ news }: Side) =>
  news.findLast(({ touched, cause }) => touched?.includes('once') || cause.startsWith('once'))
    ?.kind === 'tick'
const changesRest = ({ changes }: Side) => changes.some(({ changed }) => changed === 'rest')

function againstDeletion(deleted: Side, other: Side, applied: Set<Rule>): Version {
  applied.add(hasWritten(other) ? 'write survived a deletion' : 'deletion won')
  return hasWritten(other) ? other : deleted
}

function catchUp(deployed: Side, missed: Side, applied: Set<Rule>, staysApart: boolean): Version[] {
  if (missed.changes.length === 0) return [combine(deployed, missed, deployed, applied)]
  const upgraded = upgrade(missed, deployed.code)
  applied.add(upgraded ? 'missed deploy caught up' : 'upgrade threw')
  return upgraded
    ? mergeSides(deployed, sideOf(upgraded, deployed), applied, staysApart)
    : siblings(deployed, { ...missed, isOutOfSight: true })
}

function mergeSides(a: Side, b: Side, applied: Set<Rule>, staysApart: boolean): Version[] {
  const [ofA = [], ofB = []] = [a, b].map(({ news }) =>
    news.flatMap(({ stored, cause }) => (stored ? cause : []))
  )
  if (Math.max(ofA.length, ofB.length) > 1 && !isDeepStrictEqual(ofA, ofB))
    throw new Unpredicted('two deploys on one side')
  const isRestored = has(a, 'restore') || has(b, 'restore')
  if (isRestored && hasWritten(a) && hasWritten(b)) applied.add('restore met a write')
  const isUntouched = ({ changes }: Side) => changes.every(isFreshStart)
  const isCopy =
    isRestored && isDeepStrictEqual(a.rest, b.rest) && (isUntouched(a) || isUntouched(b))
  const haveBothChanged = a.changes.length > 0 && b.changes.length > 0
  if (isCopy && (haveBothChanged ? !a.code.isTyped : a.code.merge !== 'none'))
    throw new Unpredicted('a restore of the state that the other side has')
  if (isRestored && !a.code.isTyped && a.code.merge === 'none' && hasWritten(a) && hasWritten(b))
    return siblings(a, b)
  if (a.changes.length === 0 || b.changes.length === 0) {
    if (a.changes.length + b.changes.length > 0) applied.add('one side changed the state')
    return [combine(a, b, a.changes.length > 0 ? a : b, applied)]
  }
  const causesOf = ({ changes }: Side) =>
    new Set(changes.filter(({ changed }) => changed === 'rest').map(({ cause }) => cause))
  const isEqual = isDeepStrictEqual(a.rest, b.rest)
  const isSame = isEqual && isDeepStrictEqual(causesOf(a), causesOf(b))
  const isOpen = ({ kind, cause }: Event) =>
    kind === 'tick' && (a.code.isTyped || cause.startsWith('repeat'))
  const isByTicks = (side: Side) =>
    side.changes.every((event) => event.changed !== 'rest' || isOpen(event))
  if (isEqual && !isSame && changesRest(a) && isByTicks(a) && isByTicks(b))
    throw new Unpredicted('different ticks with equal results')
  if (isSame && changesRest(a)) applied.add('same ticks counted as one')
  if (isSame && !a.code.isTyped) return [combine(a, b, a, applied)]

  const [storedByA, storedByB] = [a, b].map(({ news }) =>
    news.flatMap(({ stored }) => stored ?? [])
  )
  const isExact =
    !storedByA?.length || !storedByB?.length || isDeepStrictEqual(storedByA, storedByB)
  if (!isExact) applied.add('upgrade was not exact')
  const isConflict = !isExact || (changesRest(a) && changesRest(b) && !isSame)
  if (isConflict && a.code.merge === 'none') {
    applied.add(isEqual ? 'conflict of equal results' : 'conflict')
    return siblings(a, b)
  }

  if (staysApart && a.code.merge === 'none') return siblings(a, b)

  // This outcome counts only if the rule alone has kept the object alive, and no handler has set
  // the lifetime.
  const lasting = a.lastBeat > b.lastBeat ? a : b
  if (a.lastBeat !== b.lastBeat && !lasting.rest.replication && a.code.merge !== 'strict')
    applied.add('longer lifetime applied')
  const merged = {
    ...combine(a, b, changesRest(b) ? b : a, applied),
    fields: mergeFields(a.fields, b.fields),
    lastBeat: Math.max(a.lastBeat, b.lastBeat)
  }
  if (a.code.merge !== 'none') {
    applied.add('onMerge decided')
    return [onMerge(merged, [a, b])]
  }
  const [own, longest] = [merged, lasting].map(({ rest }) => rest.replication?.lifetime)
  if (!isDeepStrictEqual(own, longest) && a.lastBeat === b.lastBeat && a.lastBeat < Infinity)
    throw new Unpredicted('two lifetimes that end in the same beat')
  if (!isDeepStrictEqual(own, longest) && a.lastBeat !== b.lastBeat)
    merged.rest = {
      ...merged.rest,
      replication: longest === undefined ? {} : { lifetime: longest }
    }
  applied.add(
    changesRest(a) || changesRest(b) ? 'fields merged beside a change' : 'fields merged by type'
  )
  return [merged]
}

/** Siblings keep their states, but the rules for timers and the lifetime apply to them too. */
function siblings(a: Side, b: Side): Version[] {
  if (areSeparate(a, b)) return [a, b]
  if (!touches(a, 'repeat') && !touches(b, 'repeat') && a.timers.repeat !== b.timers.repeat)
    throw new Unpredicted('a repeating timer that one sibling has run')
  const writers = [a, b].filter(({ changes }) => changes.length > 0)
  const lastBeat = Math.max(...(writers.length > 0 ? writers : [a, b]).map((side) => side.lastBeat))
  const share = (own: Side, other: Side): Version => {
    let { timers } = own
    for (const name of TIMERS) {
      const due = mergeTimer(a, b, name, new Set())
      // Each sibling runs a one-shot timer for itself.
      const isOwn =
        name === 'once' && (!touches(other, name) || touches(own, name) || hasRun(other))
      if (!isOwn) timers = withTimer(timers, name, due)
    }
    // A sibling that only ticks have written runs no timers.
    if (!hasWritten(own) && hasWritten(other)) timers = withTimer(timers, 'once', undefined)
    return { ...own, timers, lastBeat }
  }
  return [share(a, b), share(b, a)]
}

/** The state of `kept`, with the timers and the events of both sides. */
function combine(a: Side, b: Side, kept: Side, applied: Set<Rule>): Version {
  let timers = {}
  for (const name of TIMERS) timers = withTimer(timers, name, mergeTimer(a, b, name, applied))
  return { ...kept, timers, events: eventsOf([a, b]) }
}

function mergeTimer(a: Side, b: Side, name: TimerName, applied: Set<Rule>): number | undefined {
  const touching = [a, b].filter((side) => touches(side, name) || areSeparate(a, b))
  if (touching.length === 1 && !(name === 'once' && hasRun(touching[0]!)))
    return touching[0]!.timers[name]
  const pending = [a, b].filter(({ timers }) => timers[name] !== undefined)
  const dues = pending.map(({ timers }) => timers[name]!)
  if (pending.length === 0) return undefined
  if (touching.length === 2)
    applied.add(pending.length === 1 ? 'setting beat clearing' : 'both set a timer')
  if (name === 'repeat') return Math.max(...dues)
  if (touching.length === 2 || pending.length === 2) return Math.min(...dues)
  const runsAgain = pending[0]!.changes.some(({ kind }) => kind === 'request')
  applied.add(runsAgain ? 'timer ran again' : 'timer did not run again')
  return runsAgain ? dues[0] : undefined
}
