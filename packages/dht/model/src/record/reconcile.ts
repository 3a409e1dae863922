// The rules for concurrent versions of an object (docs/build/objects/concurrent.md). Each part of
// the object merges separately. A side, which is one of the concurrent versions, beats another in a
// part if only it has changed that part. history.ts tells which have, and also defines relatives
// and families.
//
//   part       one side has changed it     both have
//   ─────────  ──────────────────────────  ────────────────────────────────────────────────
//   state      the versions count as one   crdt types and onMerge, or else siblings
//   code       the other side is upgraded  the owner's latest deploy, or else siblings
//   lifetime   the other side takes it     the longest, also if both have changed the state
//   quorum     the other side takes it     that of the last version
//   a timer    the other side takes it     `mergeTimers`
//
// A run of a timer counts only for the state that it ran on. So a one-shot timer runs again for a
// concurrent write that it has not seen. onMerge has the last word on timers and the lifetime
// (packages/dht/objects/src/events/merge.ts).
//
// A deploy outlasts its version: one that was deleted or has expired still passes on its code. An
// owner's new object under the key counts as a deploy too.
//
// All functions are pure, and stored versions never change. So nodes that hold the same versions
// agree, in whatever order those arrived.
//
// A restored or separately created version shares no timers or lifetime with the others until they
// merge. Equal states that both sides have created are no conflict, but without crdt fields any
// further write on either side is. A tick does not survive a restore.
import { defined } from '@halley/basics'
import { SIBLINGS, TIMERS } from '../settings/limits.ts'
import { areSameBytes } from '../wire/bytes.ts'
import { hasDot, unionOf } from './dot-set.ts'
import {
  advancedTimer,
  areRelated,
  type Changes,
  familiesOf,
  type History,
  hasStateOf,
  historyOf,
  isCurrent,
  isFurther,
  latestChanges,
  type TimerHistory,
  timerHistoryOf,
  timerNamed,
  undeletedFamiliesOf,
  withDeployOf,
  withSettingsOf
} from './history.ts'
import { UNSTORED } from './instance.ts'
import { isRemnant, writesOf } from './lineage.ts'
import { mergeTimers } from './object-timers.ts'
import { followingOwnership, latestOwnership, OWNED_MARK, titleOf } from './ownership.ts'
import { sameQuorum } from './quorum.ts'
import { digestOfRequests, type Sibling } from './record.ts'
import type { Timer } from './timer.ts'
import { awaitedCodeOf } from './upgrade-failure.ts'
import { type Dot, includesDot, sameDot } from './version.ts'

type Versions = readonly Sibling[]

/** The versions whose value of a setting no other has overwritten. There is always one. */
function currentIn(versions: Versions, changesOf: (history: History) => Changes): Versions {
  const latest = latestChanges(versions.map(historyOf), changesOf)
  const current = versions.filter((version) => isCurrent(changesOf(historyOf(version)), latest))
  return current.length > 0 ? current : versions
}

// ── settings ──

/**
 * The versions, each with the settings that its relatives have changed. Different code cannot be
 * shared like that, and needs an upgrade: see `successorsAmong`.
 */
export function shareSettings(versions: Versions): Versions {
  const withCode = changeFamilies(versions, familiesOf, shareCode)
  return changeFamilies(withCode, undeletedFamiliesOf, (family) => {
    // `lasting` decide the lifetime, and `donors` the quorum. If several sides have changed the
    // state, those `writers` count for the lifetime too, and every version takes the longest.
    const [writers, lasting] = [writersAmong(family), donorsOf(family, 'lifetime')]
    const donors = donorsOf(family, 'quorum')
    const members = family.map((version) => {
      const keepsLifetime = writers.length === 0 && lasting.includes(version)
      const own = keepsLifetime ? version : withLifetimeOf(version, [...lasting, ...writers])
      return donors.includes(version) ? own : withQuorumOf(own, donors)
    })
    return shareTimers(members)
  })
}

/** The versions in their order, after `change` has been applied to each family of two or more. */
function changeFamilies(
  versions: Versions,
  group: (versions: Versions) => Versions[],
  change: (family: Versions) => Versions
): Versions {
  const members = group(versions)
    .filter(({ length }) => length > 1)
    .flatMap(change)
  // A changed copy of a version has the same `dot` object.
  const changed = new Map(members.map((member) => [member.dot, member]))
  return changed.size === 0
    ? versions
    : versions.map((version) => changed.get(version.dot) ?? version)
}

/** The versions that decide a setting. The change of a tick yields to that of a client. */
function donorsOf(versions: Versions, setting: 'lifetime' | 'quorum'): Versions {
  const current = currentIn(versions, (history) => history[setting])
  return current.every(isRemnant) ? current : current.filter((version) => !isRemnant(version))
}

/**
 * The sides that have changed the state, if there are several. Their lifetimes all count, because a
 * shorter lifetime on one side must not end the write of another.
 */
function writersAmong(versions: Versions): Versions {
  const isBehind = (version: Sibling): boolean =>
    versions.some((other) => hasStateOf(other, version) && !hasStateOf(version, other))
  const writers = versions.filter((version) => !isBehind(version))
  return writers.every((version) => hasStateOf(version, writers[0] as Sibling)) ? [] : writers
}

function withLifetimeOf({ expiresAt: _, ...version }: Sibling, donors: Versions): Sibling {
  return { ...version, ...defined({ expiresAt: latestExpiry(donors) }) }
}

/**
 * When the last of the versions expires. Undefined if there are none, or if one of them never does.
 */
export function latestExpiry(versions: Versions): number | undefined {
  const end = Math.max(...versions.map(({ expiresAt }) => expiresAt ?? Number.POSITIVE_INFINITY))
  return Number.isFinite(end) ? end : undefined
}

function withQuorumOf({ quorum: _, ...version }: Sibling, donors: Versions): Sibling {
  return { ...version, ...defined({ quorum: donors.at(-1)?.quorum }) }
}

// ── timers ──

/** Gives each version of a family the timers that its relatives have set or cleared since. */
function shareTimers(family: Versions): Versions {
  const settings = timerNamesIn(family).map((name) => timerAmong(family, name))
  return family.map((version) => {
    if (settings.every(({ current }) => current.includes(version))) return version
    const timers = settings.flatMap(
      ({ name, current, timer }) =>
        (current.includes(version) ? timerNamed(version, name) : timer) ?? []
    )
    // A version without room for its relatives' new timers leaves those to them.
    const own = timers.filter(({ name }) => timerNamed(version, name) !== undefined)
    return withTimers(version, timers.length <= TIMERS ? timers : own)
  })
}

interface MergedTimer {
  readonly name: string
  /** The versions whose timer no client has set or cleared since. */
  readonly current: Versions
  /**
   * Those of `current` whose timer no tick or upgrade has advanced since, apart from ticks that
   * have to run again.
   */
  readonly furthest: Versions
  readonly timer: Timer | undefined
}

/** Merges the timer with this name. The result's `timer` is undefined if it has ended. */
function timerAmong(versions: Versions, name: string): MergedTimer {
  const current = currentIn(versions, (history) => timerHistoryOf(history, name).set)
  const hasSkipped = (version: Sibling, other: Sibling): boolean =>
    hasRunWithout(version, other, name)
  // A tick does not count if it has run without a write of a side on which the timer still waits.
  // The timer has to run again for that write, so the waiting side decides.
  const kept = current.filter(
    (version) =>
      !current.some((other) => isFurther(version, other, name) && hasSkipped(version, other))
  )
  const furthest = kept.filter((version) => !kept.some((other) => isFurther(other, version, name)))
  const merged = (from: Versions) =>
    mergeTimers(from.flatMap(timersOf).filter((one) => one.name === name))[0]
  // If the timer has ended in all of `furthest`, there are two more reasons to keep it. First, it
  // still waits on a side whose write all those ticks have missed. That side need not be among
  // `current`: another may have set the timer again, and then run it.
  const skipped = versions.filter((other) =>
    furthest.every((version) => hasSkipped(version, other))
  )
  // Second, an earlier merge has joined several writes that set the timer, and the write that
  // cleared it has not seen them all.
  const setOf = (history: History): Changes => timerHistoryOf(history, name).set
  const latest = latestChanges(versions.map(historyOf), setOf)
  const unseen = versions.filter(
    (one) => !current.includes(one) && setOf(historyOf(one)).some((set) => includesDot(latest, set))
  )
  return { name, current, furthest, timer: merged(furthest) ?? merged(skipped) ?? merged(unseen) }
}

/**
 * Whether a one-shot timer has run on `version` without seeing a write of `other`, while it still
 * waits to run on `other`.
 */
function hasRunWithout(version: Sibling, other: Sibling, name: string): boolean {
  const [waiting, history] = [timerNamed(other, name), historyOf(version)]
  if (waiting === undefined || waiting.every !== undefined) return false
  if (timerHistoryOf(history, name).advanced === undefined) return false
  // If the timer was not due yet, another tick has postponed it.
  if (timersOf(version).some((one) => one.name === name) && waiting.due > version.writtenAt)
    return false
  return (
    !hasStateOf(version, other) &&
    writesOf(other).some((write) => !hasDot(history.ancestors, write))
  )
}

/**
 * The timers that a version brings to a merge. A remnant (lineage.ts) brings only those that its
 * ticks have advanced.
 */
function timersOf(version: Sibling): readonly Timer[] {
  if (!isRemnant(version)) return version.timers ?? []
  return historyOf(version).timers.flatMap(({ name, advancedTo }) =>
    advancedTo ? { name, ...advancedTo } : []
  )
}

function timerNamesIn(versions: Versions): string[] {
  return [...new Set(versions.flatMap(timersOf).map(({ name }) => name))].sort()
}

function withTimers({ timers: _, ...version }: Sibling, timers: readonly Timer[]): Sibling {
  return timers.length === 0 || isRemnant(version) ? version : { ...version, timers }
}

// ── code ──

/**
 * Passes a deploy on to the relatives that have the same source, which need no upgrade. A transfer
 * to another key is such a deploy.
 */
function shareCode(family: Versions): Versions {
  const current = currentIn(family, ({ code }) => code)
  return family.map((version) => {
    const donor = current.findLast(({ code }) => code?.hash === version.code?.hash)
    return donor === undefined || current.includes(version) ? version : withCodeOf(version, donor)
  })
}

/** The version with all that a deploy has given `donor`, except for the state and the timers. */
export function withCodeOf(version: Sibling, donor: Sibling): Sibling {
  const { code: _code, owner: _owner, ownership: _ownership, upgradeFailure, ...rest } = version
  const { code, owner, ownership } = donor
  return { ...rest, ...defined({ code, owner, ownership }), history: withDeployOf(version, donor) }
}

/**
 * For each version whose code a deploy has replaced: the sibling that has the new code, which may
 * have ended. Replaced code must not run.
 */
export function successorsAmong(versions: Versions): ReadonlyMap<Sibling, Sibling> {
  if (versions.every(({ code }) => code?.hash === versions[0]?.code?.hash)) return NO_SUCCESSORS
  // First, within each family: the version whose code each member should have. That is the member
  // itself unless its code was overwritten. Otherwise a current one, preferably with the same
  // source.
  const deployed = new Map<Sibling, Sibling>()
  for (const family of familiesOf(versions)) {
    const current = currentIn(family, ({ code }) => code)
    for (const version of family) {
      const same = current.findLast(({ code }) => code?.hash === version.code?.hash)
      deployed.set(
        version,
        current.includes(version) ? version : (same ?? (current.at(-1) as Sibling))
      )
    }
  }
  // Then, across families: the creator's latest signed deploy beats that, and so does an upgrade
  // that is still pending.
  const owned = [...deployed.values()].filter(({ code }) => code?.handlers.includes(OWNED_MARK))
  const successors = new Map<Sibling, Sibling>()
  for (const [version, latest] of deployed) {
    const successor = lastDeployOfOwner(owned, latest) ?? awaitedBy(latest, versions) ?? latest
    if (successor.code?.hash !== version.code?.hash) successors.set(version, successor)
  }
  return successors
}

const NO_SUCCESSORS: ReadonlyMap<Sibling, Sibling> = new Map()

/**
 * The version with the latest signed deploy (ownership.ts) of this object, or of one that was
 * created in its place. Undefined if `version` is not among the `owned`.
 */
function lastDeployOfOwner(owned: Versions, version: Sibling): Sibling | undefined {
  const own = owned.includes(version) ? latestOwnership(owned, version) : undefined
  if (own === undefined) return undefined
  const last = followingOwnership(owned, { born: version.born, ownership: own }) ?? own
  return owned.find(({ ownership }) => ownership === last)
}

/**
 * The sibling whose code has yet to upgrade the version. After an import, which brings no
 * histories, nothing else connects the two.
 */
function awaitedBy(version: Sibling, versions: Versions): Sibling | undefined {
  const awaited = awaitedCodeOf(version)
  if (awaited === undefined) return undefined
  return versions.findLast(
    (one) =>
      one.born === version.born && one.code?.hash === awaited && awaitedCodeOf(one) === undefined
  )
}

// ── state ──

/** Whether the same requests have made the versions, and a reader cannot tell them apart. */
export function sameContent(a: Sibling, b: Sibling): boolean {
  return (
    a.kind === b.kind &&
    a.requests === b.requests &&
    sameCode(a, b) &&
    sameQuorum(a.quorum, b.quorum) &&
    a.expiresAt === b.expiresAt &&
    (a.born === b.born || titleOf(a.ownership) === titleOf(b.ownership)) &&
    areSameBytes(a.state, b.state)
  )
}

function sameCode(a: Sibling, b: Sibling): boolean {
  return a.code?.hash === b.code?.hash && a.code?.signature === b.code?.signature
}

/** Whether the state of `host` is that of `other`, or continues it. */
function continuesState(host: Sibling, other: Sibling): boolean {
  return descendsFrom(host, other, historyOf(other).state)
}

/**
 * Whether `other` has only upgraded a state that `host` continues. With the same code, `host` has
 * been upgraded too.
 */
function continuesUpgrade(host: Sibling, other: Sibling): boolean {
  return descendsFrom(host, other, historyOf(other).upgradedFrom)
}

function descendsFrom(host: Sibling, other: Sibling, change: Dot | undefined): boolean {
  if (change === undefined || !sameCode(host, other)) return false
  return hasDot(historyOf(host).ancestors, change) && areRelated(host, other)
}

/** Versions that count as one, because the state of `host` has all that theirs have. */
export interface StateGroup {
  readonly host: Sibling
  /** With the host, in their former order. */
  readonly members: Versions
}

/**
 * Groups the versions that need no onMerge. Equal ones arise if two coordinators run the same
 * request, tick or merge. The groups are in the order of their last members.
 */
export function groupByState(versions: Versions): StateGroup[] {
  const groups = new Map(versions.map((version) => [version, [version]]))
  // Each version begins as the host of its own group. For each of these tests in turn, a group
  // joins the last other group whose host contains its state.
  for (const contains of [continuesState, continuesUpgrade, sameContent])
    for (const [version, members] of groups) {
      const takes = ([host, own]: [Sibling, Versions]): boolean =>
        host !== version && contains(host, version) && fitInOne([...own, ...members])
      const [, joined] = [...groups].findLast(takes) ?? []
      if (joined === undefined) continue
      joined.push(...members)
      groups.delete(version)
    }
  const placeOf = ({ members }: StateGroup): number => versions.indexOf(members.at(-1) as Sibling)
  return [...groups]
    .map(([host, members]) => ({
      host,
      members: versions.filter((version) => members.includes(version))
    }))
    .sort((a, b) => placeOf(a) - placeOf(b))
}

/**
 * Whether one version has room for the timers of all. If there are timers, at most SIBLINGS
 * versions are combined, as in a family.
 */
function fitInOne(versions: Versions): boolean {
  const { length } = timerNamesIn(versions)
  return length === 0 || (length <= TIMERS && versions.length <= SIBLINGS)
}

/**
 * Combines a group of versions with the same code into one version. It has the dot of the host
 * until it is stored.
 *
 * @param merged the result of onMerge, if the state is not the host's
 */
export function combine(group: StateGroup, merged?: Uint8Array): Sibling {
  const { host, members } = group
  if (host.code === undefined || (members.length < 2 && merged === undefined)) return host
  // A remnant that has taken in a client's write is a remnant no more.
  const { lineage: _, ...underived } = host
  let version = isRemnant(host) && !members.every(isRemnant) ? underived : host
  version = withLifetimeOf(version, [...donorsOf(members, 'lifetime'), ...writersAmong(members)])
  version = withQuorumOf(version, donorsOf(members, 'quorum'))
  const timers = timerNamesIn(members).flatMap((name) => timerAmong(members, name).timer ?? [])
  version = withTimers(version, timers)
  const history = combinedHistory(version, group, merged !== undefined)
  if (merged === undefined) return { ...version, history }
  // The merged state comes from the requests of all members. Their digests are sorted, so that
  // every node computes the same one.
  const [first, ...others] = [...new Set(members.map(({ requests }) => requests))].sort()
  const requests = others.length === 0 ? first : digestOfRequests([first, ...others])
  return { ...version, ...defined({ requests }), state: merged, history }
}

function combinedHistory(
  combined: Sibling,
  { host, members }: StateGroup,
  isMerged: boolean
): History {
  const others = members.filter((member) => member !== host)
  const history = withSettingsOf(combined, members)
  // Two changes with equal results are still two changes, so a version that continues only one of
  // them must not pass for both.
  const isNewState = isMerged || !others.every((one) => hasStateOf(host, one))
  const timers = history.timers.map(({ advanced: _, advancedTo: __, ...setting }): TimerHistory => {
    const { name } = setting
    const { furthest, timer } = timerAmong(members, name)
    const [first, ...rest] = furthest.flatMap(
      (one) => timerHistoryOf(historyOf(one), name).advanced ?? []
    )
    if (first === undefined) return setting
    // If different ticks have advanced the timer, the write that stores the merge stands for them.
    const advanced = rest.every((other) => sameDot(other, first)) ? first : UNSTORED
    return advancedTimer(setting, advanced, timer)
  })
  return {
    ...history,
    ancestors: unionOf(members.map((member) => historyOf(member).ancestors)),
    ...(isNewState && { state: UNSTORED, upgradedFrom: undefined }),
    timers
  }
}
