// The history of a version with code: which write last changed each of its parts, and which writes
// the version knows. With it, reconcile.ts can tell whether one of two concurrent versions has
// changed a part, or has only copied it. A write is named by its dot (version.ts), such as a1 or
// b1:
//
//   a1 creates a mailbox             state: a1   timer: a1   knows a1
//   a2 moves the timer               state: a1   timer: a2   knows a1, a2
//   b1 adds a letter, concurrently   state: b1   timer: a1   knows a1, b1
//
// A change is overwritten if some version knows it, but names another one for that part. So a2 has
// overwritten the timer of b1, and b1 the state of a2.
//
// It is safe to lose a history. A version without a history counts as having changed every part and
// knowing only itself. It then overwrites nothing, and only its descendants overwrite it.

import type { Millis } from '@halley/basics'
import { defined } from '@halley/basics'
import { SIBLINGS, TIMER_EVERY_MS, TIMER_NAME_BYTES, TIMERS } from '../settings/limits.ts'
import { areSameBytes } from '../wire/bytes.ts'
import { type Codec, FLAG, flagged, list, oneOf, optional, utf8, whole } from '../wire/codecs.ts'
import { Writer } from '../wire/writer.ts'
import type { Code } from './code.ts'
import {
  DOT,
  DOT_SET,
  type DotSet,
  dotSetOf,
  hasDot,
  intersects,
  isSubset,
  unionOf
} from './dot-set.ts'
import { UNSTORED } from './instance.ts'
import { type Ownership, titleOf } from './ownership.ts'
import { type Quorum, sameQuorum } from './quorum.ts'
import type { Timer } from './timer.ts'
import { type Dot, includesDot, sameDot } from './version.ts'

/**
 * The writes behind one setting, which is the code, the lifetime, the quorum or a timer. The first
 * has given the setting its value. Any others are concurrent changes that the version knows, but
 * has not overwritten. UNSTORED stands for a merge that has yet to be stored.
 */
export type Changes = readonly Dot[]

export interface History {
  /** The version's own dot. The field is void in a version with another dot. */
  readonly of: Dot
  /** The version, and those whose states have gone into it. */
  readonly ancestors: DotSet
  /**
   * The ancestors, and the siblings whose settings the version has seen. Absent if it has only seen
   * its ancestors.
   */
  readonly known?: DotSet | undefined
  /**
   * The last change of the state. UNSTORED in a version that was combined in memory: the write that
   * stores it will be that change.
   */
  readonly state: Dot
  /** If that change was the upgrade to the present code: the change before it. */
  readonly upgradedFrom?: Dot | undefined
  readonly code: Changes
  /** The code comes from a deploy, so a concurrent version may still have other code. */
  readonly hasDeploy?: true | undefined
  readonly lifetime: Changes
  readonly quorum: Changes
  /** The version's timers, and then those that have ended most recently. */
  readonly timers: readonly TimerHistory[]
}

export interface TimerHistory {
  readonly name: string
  /**
   * The clients' requests or the merges that last set or cleared the timer, or the tick that
   * cleared it.
   */
  readonly set: Changes
  /** The last tick or upgrade that has changed it since. UNSTORED as for the state. */
  readonly advanced?: Dot | undefined
  /**
   * The timer as `advanced` has left it. Absent if that write has ended the timer. A remnant
   * (lineage.ts) has no timers, so it needs this copy for its merge.
   */
  readonly advancedTo?: Omit<Timer, 'name'> | undefined
  /** Only in stored histories, and unused. */
  readonly changedState?: Dot | undefined
}

/**
 * The most changes that a history names for one setting. Any others count as overwritten by the
 * value that was merged from all.
 */
const CONCURRENT_CHANGES = 4
const TIMER_HISTORIES = 2 * TIMERS

/** The most that a version's history may take. */
const HISTORY_BYTES = 2_048

const CHANGES = list(DOT, CONCURRENT_CHANGES)

const SCHEDULE = flagged({
  due: whole(),
  every: optional(whole(TIMER_EVERY_MS)),
  on: oneOf(['primary', 'replica']),
  failures: optional(whole(1)),
  scheduled: optional(whole()),
  given: FLAG
}) as Codec<Omit<Timer, 'name'>>

const TIMER_HISTORY = flagged({
  name: utf8(TIMER_NAME_BYTES),
  set: CHANGES,
  advanced: optional(DOT),
  advancedTo: optional(SCHEDULE),
  changedState: optional(DOT)
})

export const HISTORY = flagged({
  of: DOT,
  ancestors: DOT_SET,
  known: optional(DOT_SET),
  state: DOT,
  upgradedFrom: optional(DOT),
  code: CHANGES,
  hasDeploy: FLAG,
  lifetime: CHANGES,
  quorum: CHANGES,
  timers: list(TIMER_HISTORY, TIMER_HISTORIES)
})

/** The parts of a version (record.ts) that have a history. */
interface Version {
  readonly kind: 'value' | 'tombstone'
  readonly dot: Dot
  readonly born: string
  readonly code?: Code
  readonly ownership?: Ownership
  readonly state: Uint8Array
  readonly timers?: readonly Timer[]
  readonly quorum?: Quorum
  readonly expiresAt?: number
  readonly history?: History
  readonly writtenAt: Millis
  readonly createdAt?: Millis
}

/** What an event has made a new version from. */
export interface Basis {
  /**
   * The version as the handlers saw it. The new one has the same `Timer` objects, except for the
   * timers that the event has set.
   */
  readonly version: Version
  /** The siblings whose settings the event has seen, and so overwrites. */
  readonly siblings?: readonly Version[]
  /** The request sets the code, even to what it is. */
  readonly isDeploy?: true
  /** The timers that the handler clears, even if the version does not have them. */
  readonly clears?: readonly { readonly name: string }[]
}

/** The version's history. If it has none, one in which it has changed every part itself. */
export function historyOf({ dot, history, timers = [] }: Version): History {
  if (history !== undefined && sameDot(history.of, dot)) return history
  const own = [dot]
  return {
    of: dot,
    ancestors: dotSetOf(own),
    state: dot,
    code: own,
    lifetime: own,
    quorum: own,
    timers: timers.map(({ name }) => ({ name, set: own }))
  }
}

/**
 * Whether the version continues no other, as far as it knows. Only its descendants are then related
 * to it.
 */
export function isFirstVersion({ dot, history }: Version): boolean {
  return history === undefined || !sameDot(history.of, dot)
}

/** When the version's first ancestor was written. Undefined if the stored version does not say. */
export function creationTimeOf(version: Version): Millis | undefined {
  return isFirstVersion(version) ? version.writtenAt : version.createdAt
}

export function wasDeployedTo(version: Version): boolean {
  return historyOf(version).hasDeploy === true
}

/**
 * Whether the state of `version` has all changes of the state of `other`, apart from an upgrade.
 */
export function hasStateOf(version: Version, other: Version): boolean {
  const { state, upgradedFrom = state } = historyOf(other)
  return [state, upgradedFrom].some((change) => hasDot(historyOf(version).ancestors, change))
}

/**
 * The history of a version that takes the code of `donor`. If the donor is a tombstone, its deploy
 * is added to the history here. Otherwise `withSettingsOf` adds it, which is given no tombstones.
 */
export function withDeployOf(version: Version, donor: Version): History {
  const own: History = { ...historyOf(version), hasDeploy: true }
  if (donor.kind === 'value' || !areRelated(version, donor)) return own
  const { code } = historyOf(donor)
  return { ...own, code, known: unionOf([dotSetOf(code), own.known ?? own.ancestors]) }
}

export function timerHistoryOf({ timers }: History, name: string): TimerHistory {
  return timers.find((timer) => timer.name === name) ?? { name, set: [] }
}

/**
 * Whether the versions are relatives, which share their settings: both have code, and continue the
 * same put. There is one exception. If a creator deploys code concurrently with handing the object
 * to another key, or with giving it up, the two versions are not related, because nobody has
 * vouched for that code.
 */
export function areRelated(a: Version, b: Version): boolean {
  if (a.born !== b.born || a.code === undefined || b.code === undefined) return false
  if (titleOf(a.ownership) !== titleOf(b.ownership) && a.code.hash !== b.code.hash)
    return hasSeenCode(a, b) || hasSeenCode(b, a)
  return intersects(historyOf(a).ancestors, historyOf(b).ancestors)
}

function hasSeenCode(version: Version, other: Version): boolean {
  const { ancestors, known = ancestors } = historyOf(version)
  return historyOf(other).code.every((deploy) => hasDot(known, deploy))
}

/**
 * Divides the versions into families: groups in which all are related. A family has at most
 * SIBLINGS members, because the work of reconciling it grows faster than its size.
 */
export function familiesOf<V extends Version>(versions: readonly V[]): V[][] {
  const families: V[][] = []
  // A version can be related to the versions of two successive creators. It then joins the family
  // of the later one.
  const transfersOf = ({ ownership }: V): number => ownership?.transfers ?? 0
  for (const version of versions.toSorted((a, b) => transfersOf(b) - transfersOf(a))) {
    const family = families.find(
      (members) =>
        members.length < SIBLINGS && members.every((member) => areRelated(member, version))
    )
    if (family === undefined) families.push([version])
    else family.push(version)
  }
  return families.map((family) => versions.filter((version) => family.includes(version)))
}

/**
 * The families that share their lifetime, quorum and timers. Tombstones are left out, because their
 * settings have ended with them.
 */
export function undeletedFamiliesOf<V extends Version>(versions: readonly V[]): V[][] {
  return familiesOf(versions.filter(({ kind }) => kind === 'value'))
}

/** The changes of a setting that none of the histories has overwritten. */
export function latestChanges(
  histories: readonly History[],
  changesOf: (history: History) => Changes
): Changes {
  const latest: Dot[] = []
  for (const change of histories.flatMap(changesOf)) {
    const overwrites = (history: History): boolean =>
      hasDot(history.known ?? history.ancestors, change) && !includesDot(changesOf(history), change)
    if (!includesDot(latest, change) && !histories.some(overwrites)) latest.push(change)
  }
  return latest
}

/** The history of a version whose settings were reconciled from those of `sources`. */
export function withSettingsOf(version: Version, sources: readonly Version[]): History {
  const own = historyOf(version)
  const all = sources.map(historyOf)
  // The latest changes of one setting. That which has given `version` its value comes first.
  const changes = (
    changesOf: (history: History) => Changes,
    hasValue: (source: Version) => boolean
  ): Changes => {
    const latest = latestChanges(all, changesOf)
    const origin = sources
      .filter(hasValue)
      .flatMap((source) => changesOf(historyOf(source)).slice(0, 1))
      .find((change) => includesDot(latest, change))
    const ordered =
      origin === undefined ? latest : [origin, ...latest.filter((one) => !sameDot(one, origin))]
    return ordered.slice(0, CONCURRENT_CHANGES)
  }
  const timers = namesToKeep([version, own, ...all]).map((name): TimerHistory => {
    const setOf = (history: History): Changes => timerHistoryOf(history, name).set
    const timer = timerNamed(version, name)
    // If the timer exists, a concurrent change that cleared it has lost, and is left out. So all
    // changes that the history names for an existing timer have set it.
    // The first change is exempt: it has given the timer its value.
    const isClearing = (change: Dot, at: number): boolean =>
      at > 0 &&
      sources.some((one) => !timerNamed(one, name) && includesDot(setOf(historyOf(one)), change))
    const latest = changes(setOf, (source) => timerNamed(source, name)?.due === timer?.due)
    const set =
      timer === undefined ? latest : latest.filter((change, at) => !isClearing(change, at))
    // The version's record of ticks stays only if its timer still comes from a latest change.
    const before = timerHistoryOf(own, name)
    return isCurrent(before.set, set) ? { ...before, set } : { name, set }
  })
  return {
    ...own,
    known: unionOf(all.map(({ ancestors, known = ancestors }) => known)),
    code: changes(
      ({ code }) => code,
      ({ code }) => code?.hash === version.code?.hash
    ),
    lifetime: changes(
      ({ lifetime }) => lifetime,
      ({ expiresAt }) => expiresAt === version.expiresAt
    ),
    quorum: changes(
      ({ quorum }) => quorum,
      ({ quorum }) => sameQuorum(quorum, version.quorum)
    ),
    timers
  }
}

/**
 * Whether a setting has the value of one of the latest changes. A history names no change for a
 * timer that was cleared long ago.
 */
export function isCurrent([origin]: Changes, latest: Changes): boolean {
  return origin === undefined ? latest.length === 0 : includesDot(latest, origin)
}

/**
 * The history of a new version. Undefined if it would be too large.
 *
 * @param isDerived no client has asked for the version (lineage.ts)
 */
export function nextHistory(
  version: Version,
  basis: Basis,
  isDerived: boolean
): History | undefined {
  const { dot } = version
  const { version: base, isDeploy = false } = basis
  const before = withStoredChanges(historyBefore(basis), dot)
  const setsLifetime = version.expiresAt !== base.expiresAt
  const setsQuorum = !sameQuorum(version.quorum, base.quorum)
  return fitted(version, {
    of: dot,
    ...nextKnowledge(dot, before),
    ...nextState(version, basis, before),
    code: isDeploy ? [dot] : before.code,
    ...((isDeploy || before.hasDeploy) && { hasDeploy: true }),
    lifetime: setsLifetime ? [dot] : before.lifetime,
    quorum: setsQuorum ? [dot] : before.quorum,
    timers: nextTimers(version, basis, before, { isDerived, isDeploy })
  })
}

/**
 * The history from which a new version starts: that of its basis, with the changes of the relatives
 * that the event has seen.
 */
function historyBefore({ version, siblings = [] }: Basis): History {
  const own = historyOf(version)
  if (siblings.length < 2) return own
  const families = undeletedFamiliesOf(siblings).filter((family) =>
    family.some(({ dot }) => hasDot(own.ancestors, dot))
  )
  return withSettingsOf(version, [version, ...families.flat()])
}

/** The history in which the write `dot` has made the changes of settings that were UNSTORED. */
function withStoredChanges(history: History, dot: Dot): History {
  if (history.state !== UNSTORED) return history
  const stored = (changes: Changes): Changes =>
    changes.map((change) => (change === UNSTORED ? dot : change))
  const timers = history.timers.map((timer) => ({ ...timer, set: stored(timer.set) }))
  return { ...history, lifetime: stored(history.lifetime), timers }
}

/** The writes that the new version continues or knows, including its own. */
function nextKnowledge(dot: Dot, before: History): Pick<History, 'ancestors' | 'known'> {
  // A DotSet that is full drops its last ranges. So the changes that concurrent versions may still
  // name move to the front, however old they are.
  const named = [before.state, ...before.code, ...before.lifetime, ...before.quorum]
  for (const { set } of before.timers) named.push(...set)
  const extended = (set: DotSet): DotSet =>
    unionOf([[...dotSetOf([dot, ...named.filter((change) => hasDot(set, change))]), ...set]])
  const ancestors = extended(before.ancestors)
  if (before.known === undefined) return { ancestors }
  const known = extended(before.known)
  return isSubset(known, ancestors) ? { ancestors } : { ancestors, known }
}

/** Which write has last changed the state of the new version, and whether that was an upgrade. */
function nextState(
  { dot, state, code }: Version,
  { version: base }: Basis,
  before: History
): Pick<History, 'state' | 'upgradedFrom'> {
  if (before.state === UNSTORED) return { state: dot }
  const isChanged = !areSameBytes(state, base.state)
  if (code?.hash === base.code?.hash)
    return isChanged
      ? { state: dot }
      : { state: before.state, ...defined({ upgradedFrom: before.upgradedFrom }) }
  // The code has changed. A concurrent version will run only the new code's onUpgrade. So whatever
  // the former code's onUpgrade has done now counts as an ordinary change.
  // If the former code has no onUpgrade, `upgradedFrom` can stay.
  const earlier = base.code?.handlers.includes('onUpgrade') ? undefined : before.upgradedFrom
  if (isChanged) return { state: dot, upgradedFrom: earlier ?? before.state }
  return { state: before.state, ...defined({ upgradedFrom: earlier }) }
}

/**
 * The histories of the new version's timers. A timer that the event has changed counts as set if a
 * client's request has changed it, or if a handler has cleared it. Any other change, by a tick or a
 * deploy, only advances it. An unchanged timer keeps its history.
 */
function nextTimers(
  version: Version,
  { version: base, clears = [] }: Basis,
  before: History,
  { isDerived, isDeploy }: { readonly isDerived: boolean; readonly isDeploy: boolean }
): TimerHistory[] {
  const { dot } = version
  return namesToKeep([version, base, { timers: clears }, before]).map((name) => {
    const timer = timerNamed(version, name)
    const { advanced, advancedTo, ...rest } = timerHistoryOf(before, name)
    const isCleared = clears.some((one) => one.name === name)
    if (timer !== timerNamed(base, name) || isCleared) {
      const isSet = (!isDerived && !isDeploy) || (isCleared && timer === undefined)
      return isSet ? { name, set: [dot] } : advancedTimer(rest, dot, timer)
    }
    // A remnant that a client writes becomes an ordinary version without timers. That must not look
    // as if a tick had ended them.
    const isLost = timer === undefined && advancedTo !== undefined && !isDerived
    if (advanced === undefined || isLost) return rest
    const schedule = timer ?? (advancedTo && { ...advancedTo, name })
    return advancedTimer(rest, advanced === UNSTORED ? dot : advanced, schedule)
  })
}

/** The names of the first timers, as many as a history has room for. */
function namesToKeep(
  holders: readonly { readonly timers?: readonly { readonly name: string }[] }[]
): string[] {
  const names = new Set<string>()
  for (const { timers = [] } of holders) for (const { name } of timers) names.add(name)
  return [...names].slice(0, TIMER_HISTORIES)
}

/** The history of a timer that the write `advanced` has left as `timer`. */
export function advancedTimer(
  before: TimerHistory,
  advanced: Dot,
  timer: Timer | undefined
): TimerHistory {
  if (timer === undefined) return { ...before, advanced }
  const { name, unknownFields, ...advancedTo } = timer
  return { ...before, advanced, advancedTo }
}

/** Whether `ahead` has the timer of `behind`, and has advanced it since. */
export function isFurther(ahead: Version, behind: Version, name: string): boolean {
  // Whether `version` continues the write that has last advanced the timer of `other`, if any.
  const follows = (version: Version, other: Version): boolean => {
    const { advanced } = timerHistoryOf(historyOf(other), name)
    return advanced === undefined || hasDot(historyOf(version).ancestors, advanced)
  }
  const { set } = timerHistoryOf(historyOf(ahead), name)
  const isSameTimer = timerHistoryOf(historyOf(behind), name).set.every((change) =>
    includesDot(set, change)
  )
  return isSameTimer && follows(ahead, behind) && !follows(behind, ahead)
}

export function timerNamed({ timers }: Pick<Version, 'timers'>, name: string): Timer | undefined {
  return timers?.find((timer) => timer.name === name)
}

const scratch = new Writer()

/**
 * Drops the histories of ended timers until the history fits into HISTORY_BYTES. Undefined if it is
 * still too large.
 */
function fitted(version: Version, history: History): History | undefined {
  const { timers } = history
  if (timers.length === 0) return history
  HISTORY.write(scratch.begin(), history)
  if (scratch.length <= HISTORY_BYTES) return history
  const hasEnded = timers.length > (version.timers?.length ?? 0)
  return hasEnded ? fitted(version, { ...history, timers: timers.slice(0, -1) }) : undefined
}
