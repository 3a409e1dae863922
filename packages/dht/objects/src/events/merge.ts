// onMerge: an object merges its concurrent versions into one, before the get or the update that found them continues.
//
//   [a1: x] [b1: y]  ──merge──► z, which replaces a1 and b1 ──get, update──► one edit that supersedes a1 and b1
//
// - Only versions with the same code are merged with each other (model/record/siblings.ts).
// - A merge is a pure function of these versions: it has no clock, no caller and no `local`. So two coordinators that merge the same
//   versions make equal ones, which count as one.
// - Fields with a crdt type are merged before onMerge runs (crdt.ts).
// - What onMerge does to timers wins over the rules of model/record/reconcile.ts, and so does the lifetime in its state (merged-lifetime.ts).
// - A timer that has run on only one side stays due if the other has work for it (missed-ticks.ts).
// - Versions that exceed a limit together are merged in pairs (merge-in-pairs.ts).
// - If onMerge fails, the versions stay as they were. An error in it must not make the object unreadable.
// - If replication finds concurrent versions without any request, the merge is an event of its own (storeMergedStep).
//
// The next step is computed again after each run of a handler, from `facts` (../step.ts): `live` has the versions, `outcomes` the runs so far, and `made`
// the versions that this event has made but not stored, each with the dots that it replaces.
import {
  type Code,
  clientTimeOf,
  combine,
  isRemnant,
  mergeGroups,
  plainStateOf,
  type Sibling,
  showDot,
  withTimersOfMerge
} from '@halley/model'
import { dotsOf, isUnstored, storingEdit } from '../edits.ts'
import type { Invocation, MergedVersion, Outcome, Succeeded } from '../invocation.ts'
import { decidingVersions, hasRivals, hasSay, partOf, withInheritedIdentity } from '../rivals.ts'
import { contextOnly, type EventFacts, handles, invoke, type Step, unlessSiblingsFull } from '../step.ts'
import { deploys } from '../turn-request.ts'
import { isTransient } from './class-upgrade.ts'
import { mergedStateParts } from './crdt.ts'
import { type Merged, type MergeResult, mergeAll } from './merge-in-pairs.ts'
import { hasExpired, withMergedLifetime, withRuledLifetimes } from './merged-lifetime.ts'
import { withMissedTicks } from './missed-ticks.ts'
import { applyTimerActions, timersFull } from './timers.ts'

/** Versions with the same code, to be merged, in the order of their dots. */
type Group = readonly Sibling[]

/** Whether a get would merge some of the live versions. */
export function wouldMerge(live: readonly Sibling[]): boolean {
  return mergeGroups(live).length > 0
}

/**
 * The next merge to run. After the last one, the event continues: its facts have the merged versions in place of the concurrent ones, and lack the
 * outcomes of the merges.
 *
 * @param handler only versions that also define this handler are merged, because the event does not run the others
 */
export function afterMerge<S extends EventFacts>(
  facts: S,
  event: (facts: S) => Step,
  handler?: string
): Step {
  const groups = groupsOf(facts.live, handler)
  if (groups.length === 0) return event(facts)
  return mergeAll(facts, groups, mergeEach, (merged) => {
    const runs = facts.outcomes.slice(0, facts.outcomes.length - merged.outcomes.length)
    const maySucceedLater = runs.some((run) => !run.ok && isTransient(run.failure))
    const apart = maySucceedLater ? [] : groups.flat().filter((version) => merged.live.includes(version))
    return event(withoutExpired(apart.length === 0 ? merged : withRuledLifetimes(merged, apart)))
  })
}

/** Runs onMerge for each group, then the trials for its lifetime and its missed ticks, and then `next`, with facts that lack those outcomes. */
function mergeEach<S extends EventFacts>(
  facts: S,
  groups: readonly Group[],
  next: (merged: Merged<S>) => Step
): Step {
  const waiting = groups[facts.outcomes.length]
  if (waiting !== undefined) return invokeMerge(facts, waiting)
  // The outcome of a merge has no `local`, so the trials must not take theirs from it.
  const rest = { ...facts, outcomes: facts.outcomes.slice(groups.length) }
  const results: MergeResult[] = []
  let trials = 0
  for (const [at, group] of groups.entries()) {
    const outcome = facts.outcomes[at] as Outcome
    const members = speakersOf(facts, group)
    const merged = outcome.ok ? mergedVersion(facts, members, outcome) : undefined
    if (!outcome.ok || merged === undefined) {
      results.push({ group, failure: outcome.ok ? undefined : outcome.failure })
      continue
    }
    const rivals = group.filter((version) => !members.includes(version))
    const tryOn = (versions: Group): Step => invokeMerge(facts, [...rivals, ...versions], { isTrial: true })
    const lasting = withMergedLifetime(rest, { merged, members, hasRival: rivals.length > 0, tryOn }, trials)
    if ('next' in lasting) return lasting.next
    trials += lasting.runs
    const result = withMissedTicks(rest, { merged: lasting.merged, members, outcome, tryOn }, trials)
    if ('next' in result) return result.next
    trials += result.runs
    results.push({ group, merged: withInheritedIdentity(result.merged, group, facts) })
  }
  return next({ facts: withMerged({ ...rest, outcomes: rest.outcomes.slice(trials) }, results), results })
}

function withMerged<S extends EventFacts>(facts: S, results: readonly MergeResult[]): S {
  const made = new Map(facts.made)
  let { live } = facts
  for (const { group, merged } of results) {
    if (merged === undefined) continue
    const replaced = group.flatMap((version) => dotsOf(facts, version))
    made.set(merged, replaced)
    live = live.flatMap((version) => {
      if (!group.includes(version)) return version
      return version === group.at(-1) ? merged : []
    })
  }
  // While a key has rivals, `local` is a table with a part for each (../rivals.ts). If the merge has joined the last rivals, only its heir's part stays.
  const isJoined = hasRivals(facts) && !hasRivals({ ...facts, live })
  const local = isJoined
    ? partOf(facts.local, (live.findLast(({ code }) => code) as Sibling).born)
    : facts.local
  return { ...facts, live, made, local }
}

/** A merge may end the object's life. Only the merge in the background still sees that version, because it has to store it. */
function withoutExpired<S extends EventFacts>(facts: S): S {
  const live = facts.live.filter(({ expiresAt }) => !hasExpired(expiresAt, facts.now))
  if (live.length === facts.live.length || facts.request.op === 'merge') return facts
  // The key of an expired object is free, whatever rivals it has.
  return live.some((version) => hasSay(facts, version))
    ? { ...facts, live }
    : { ...facts, live: [], local: null }
}

/**
 * Stores the versions that were upgraded, or made of several. One that only has a sibling's settings is left as it is: with a new dot, it would take that
 * sibling's place as the value of a get.
 */
export function storeMergedStep(facts: EventFacts): Step {
  const isNew = (version: Sibling): boolean =>
    facts.made.has(version) || (dotsOf(facts, version).length > 1 && isUnstored(facts, version))
  const edits = facts.live.filter(isNew).map((version) => storingEdit(facts, version))
  return unlessSiblingsFull(facts, { do: 'commit', edits, quorum: facts.quorum, answer: contextOnly })
}

/** The outcomes of the merges that ran before the event's own handlers. */
export function mergedBy({ request, live, outcomes }: EventFacts): readonly Outcome[] {
  if (deploys(request)) return []
  const { op } = request
  const handler = op === 'put' ? 'onUpdate' : op === 'tick' ? 'onTimer' : undefined
  return outcomes.slice(0, groupsOf(live, handler).length)
}

function groupsOf(live: readonly Sibling[], handler: string | undefined): readonly Group[] {
  if (live.length < 2) return []
  return mergeGroups(handler === undefined ? live : live.filter((version) => handles(version, handler)))
}

/** The group without its outranked rivals, which give a merge only their states. If it has no other versions, they merge as equals. */
function speakersOf(facts: EventFacts, group: Group): Group {
  const own = decidingVersions({ ...facts, live: group })
  return own.length > 0 ? own : group
}

/** A tick (model/src/record/lineage.ts) must not make one client's write seem later than another's. Its own time counts only among ticks of the same write. */
function timeOf(version: Sibling, group: Group): number {
  const isAmongTicks =
    !isRemnant(version) && group.every((other) => clientTimeOf(other) === clientTimeOf(version))
  return isAmongTicks ? version.writtenAt : clientTimeOf(version)
}

export function invokeMerge(facts: EventFacts, group: Group, more?: Partial<Invocation>): Step {
  const latest = group.at(-1) as Sibling
  const own = speakersOf(facts, group)
  const siblings = group.map((sibling): MergedVersion => {
    const [state, writtenAt] = [plainStateOf(sibling), timeOf(sibling, own)]
    return { state, version: showDot(sibling.dot), writtenAt, ...(!own.includes(sibling) && { rival: true }) }
  })
  // As for a tick, the owner gets the message of a failure from an inspection.
  const isConfidential = latest.ownership !== undefined && handles(latest, 'onGet')
  const parts = { ...mergedStateParts(own), siblings, ...(isConfidential && { isConfidential }), ...more }
  return invoke(facts, latest.code as Code, 'merge', parts)
}

/** Every coordinator gets the same result from the same versions. */
function mergedVersion(facts: EventFacts, members: Group, outcome: Succeeded): Sibling | undefined {
  const writtenAt = Math.max(...members.map((version) => timeOf(version, members)))
  const combined = { ...combine({ host: members.at(-1) as Sibling, members }, outcome.state), writtenAt }
  const merged = withChosenTimers(facts, combined, outcome)
  // Versions with too many timers between them stay siblings, until some have run.
  return timersFull(merged.timers) ? undefined : merged
}

/**
 * The homes take turns from a timer's due time on, so one that is long past would make all of them tick at once. It is raised to now, or to the time
 * of a timer that is overdue already. Two merges may then differ in that time, but they still count as one.
 */
function withChosenTimers(facts: EventFacts, merged: Sibling, { timers: actions }: Succeeded): Sibling {
  if (actions === undefined) return merged
  const earliest = Math.min(Math.floor(facts.now), ...(merged.timers ?? []).map(({ due }) => due))
  const withoutDelay = { key: facts.key, now: earliest, options: { ...facts.options, timerLeastMs: 0 } }
  const { timers } = applyTimerActions(merged.timers, actions, withoutDelay)
  const names = actions.map(({ name }) => name)
  return withTimersOfMerge(merged, timers, names)
}
