// onMerge: an object merges its concurrent versions into one, before the get or the update that
// found them continues.
//
//   [a1: x] [b1: y] ──merge──► z, which replaces a1 and b1
//   z ──get, update──► one edit that supersedes a1 and b1
//
// - Only versions with the same code are merged with each other (model/record/siblings.ts).
// - A merge is a pure function of these versions: it has no clock, no caller and no `local`. So two
//   coordinators that merge the same versions make equal ones, which count as one.
// - Fields with a crdt type are merged before onMerge runs (crdt.ts). If they leave anything open,
//   the author needs an onMerge.
// - What onMerge does to timers wins over the rules of model/record/reconcile.ts, and so does the
//   lifetime in its state (lifetime-of-merge.ts).
// - Versions that exceed a limit together are merged in pairs (merge-in-pairs.ts).
// - If onMerge fails, the versions stay as they were. An error in it must not make the object
//   unreadable.
// - If replication finds concurrent versions without any request, the merge is an event of its own
//   (storeMergedStep).
//
// The next step is computed again after each run of a handler, from `facts` (../steps/step.ts):
// `live` has the versions, `outcomes` the runs so far, and `made` the versions that this event has
// made but not stored, each with the dots that it replaces.
import {
  type Code,
  clientTimeOf,
  combine,
  isRemnant,
  mergeGroups,
  plainStateOf,
  type Sibling,
  showDot,
  type Timer,
  withTimersOfMerge
} from '@halley/model'
import type { MergedVersion, Outcome, Succeeded } from '../handlers/invocation.ts'
import { dotsOf, isUnstored, storingEdit } from '../steps/edits.ts'
import {
  contextOnly,
  type EventFacts,
  handles,
  invoke,
  type Step,
  unlessSiblingsFull
} from '../steps/step.ts'
import { deploys } from '../turns/turn-request.ts'
import {
  decidingVersions,
  hasRivals,
  hasSay,
  partOf,
  withInheritedIdentity
} from '../versions/rivals.ts'
import { IN_CONFLICT } from './conflict.ts'
import { mergedStateParts } from './crdt.ts'
import { withChosenLifetime, withLongestLifetime } from './lifetime-of-merge.ts'
import { type Merged, type MergeResult, mergeAll } from './merge-in-pairs.ts'
import { applyTimerActions, timersFull } from './timers.ts'

/** Versions with the same code, to be merged. */
type Group = readonly Sibling[]

/** So soon after a timer's due time, the later homes are still waiting for the first one's tick. */
const JUST_DUE_MS = 1_000

/** Whether a get would merge some of the live versions. */
export function wouldMerge(live: readonly Sibling[]): boolean {
  return mergeGroups(live).length > 0
}

/**
 * The next merge to run. After the last one, the event continues: its facts have the merged
 * versions in place of the concurrent ones, and lack the outcomes of the merges.
 *
 * @param handler only versions that also define this handler are merged, because the event does not
 *   run the others
 */
export function afterMerge<S extends EventFacts>(
  facts: S,
  event: (facts: S) => Step,
  handler?: string
): Step {
  const groups = groupsOf(facts.live, handler)
  if (groups.length === 0) return event(facts)
  return mergeAll(facts, groups, mergeEach, (merged) => event(withoutExpired(merged)))
}

/** Runs onMerge for each group, and then `next`, with facts that lack those outcomes. */
function mergeEach<S extends EventFacts>(
  facts: S,
  groups: readonly Group[],
  next: (merged: Merged<S>) => Step
): Step {
  const waiting = groups[facts.outcomes.length]
  if (waiting !== undefined) return invokeMerge(facts, waiting)
  const results = groups.map((group, at): MergeResult => {
    const outcome = facts.outcomes[at] as Outcome
    if (!outcome.ok) return { group, failure: outcome.failure }
    if (outcome.isConflict) return { group, failure: IN_CONFLICT }
    const merged = mergedVersion(facts, group, outcome)
    // Versions with too many timers between them stay siblings, until some have run.
    return timersFull(merged.timers) ? { group } : { group, merged }
  })
  return next({
    facts: withMerged({ ...facts, outcomes: facts.outcomes.slice(groups.length) }, results),
    results
  })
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
  // While a key has rivals, `local` is a table with a part for each (../versions/rivals.ts). If the
  // merge has joined the last rivals, only the part of the merged version's incarnation stays.
  const isJoined = hasRivals(facts) && !hasRivals({ ...facts, live })
  const local = isJoined
    ? partOf(facts.local, (live.findLast(({ code }) => code) as Sibling).born)
    : facts.local
  return { ...facts, live, made, local }
}

/**
 * Removes the versions whose lifetime the merge has ended. A background merge keeps them, because
 * it has to store them.
 */
function withoutExpired<S extends EventFacts>(facts: S): S {
  const live = facts.live.filter(
    ({ expiresAt }) => expiresAt === undefined || expiresAt > facts.now
  )
  if (live.length === facts.live.length || facts.request.op === 'merge') return facts
  // The key of an expired object is free, whatever rivals it has.
  return live.some((version) => hasSay(facts, version))
    ? { ...facts, live }
    : { ...facts, live: [], local: null }
}

/**
 * Stores the versions that were upgraded, or made of several. A version that has only taken over a
 * sibling's settings is not stored: with a new dot, it would take that sibling's place as the value
 * of a get.
 */
export function storeMergedStep(facts: EventFacts): Step {
  const isNew = (version: Sibling): boolean =>
    facts.made.has(version) || (dotsOf(facts, version).length > 1 && isUnstored(facts, version))
  const edits = facts.live.filter(isNew).map((version) => storingEdit(facts, version))
  return unlessSiblingsFull(facts, {
    do: 'commit',
    edits,
    quorum: facts.quorum,
    answer: contextOnly
  })
}

/** The outcomes of the merges that ran before the event's own handlers. */
export function mergeOutcomes({ request, live, outcomes }: EventFacts): readonly Outcome[] {
  if (deploys(request)) return []
  const { op } = request
  const handler = op === 'put' ? 'onUpdate' : op === 'tick' ? 'onTimer' : undefined
  return outcomes.slice(0, groupsOf(live, handler).length)
}

function groupsOf(live: readonly Sibling[], handler: string | undefined): readonly Group[] {
  if (live.length < 2) return []
  return mergeGroups(
    handler === undefined ? live : live.filter((version) => handles(version, handler))
  )
}

/**
 * The group without its outranked rivals, which give a merge only their states. If it has no other
 * versions, they merge as equals.
 */
function speakersOf(facts: EventFacts, group: Group): Group {
  const own = decidingVersions({ ...facts, live: group })
  return own.length > 0 ? own : group
}

/**
 * The write time that onMerge sees for a version. It is the time of the client's write behind the
 * version, because a tick (model/src/record/lineage.ts) must not make one client's write seem later
 * than another's. A tick's own time counts only if the whole group continues the same write.
 */
function timeOf(version: Sibling, group: Group): number {
  const isAmongTicks =
    !isRemnant(version) && group.every((other) => clientTimeOf(other) === clientTimeOf(version))
  return isAmongTicks ? version.writtenAt : clientTimeOf(version)
}

function invokeMerge(facts: EventFacts, group: Group): Step {
  const latest = group.at(-1) as Sibling
  const own = speakersOf(facts, group)
  const siblings = group.map((sibling): MergedVersion => {
    const [state, writtenAt] = [plainStateOf(sibling), timeOf(sibling, own)]
    return {
      state,
      version: showDot(sibling.dot),
      writtenAt,
      ...(!own.includes(sibling) && { rival: true })
    }
  })
  // An error message could reveal what onGet hides, so it stays out of the log. The owner gets it
  // from an inspection.
  const isConfidential = latest.ownership !== undefined && handles(latest, 'onGet')
  const start = mergedStateParts(own, (state) => withLongestLifetime(facts, state, own))
  const parts = { ...start, siblings, ...(isConfidential && { isConfidential }) }
  return invoke(facts, latest.code as Code, 'merge', parts)
}

/** The version that replaces the group. Every coordinator gets the same from the same versions. */
function mergedVersion(facts: EventFacts, group: Group, outcome: Succeeded): Sibling {
  const members = speakersOf(facts, group)
  const writtenAt = Math.max(...members.map((version) => timeOf(version, members)))
  const combined = {
    ...combine({ host: members.at(-1) as Sibling, members }, outcome.state),
    writtenAt
  }
  const timed = withChosenTimers(facts, withRerunsDelayed(facts, combined, members), outcome)
  const merged = withChosenLifetime(facts, timed, members, members.length < group.length)
  return withInheritedIdentity(merged, group, facts)
}

/**
 * Postpones a one-shot timer by the minimum delay if it is overdue in only some of the merged
 * versions. Several homes may be merging at once because of that timer, and would all run it. The
 * homes wait for each other from a timer's due time on (replication/src/duties/timers.ts), so with
 * a new due time only one of them ticks.
 */
function withRerunsDelayed({ now, options }: EventFacts, merged: Sibling, members: Group): Sibling {
  const isRerun = ({ name, due, every, on }: Timer): boolean =>
    every === undefined &&
    on === 'primary' &&
    due + JUST_DUE_MS <= now &&
    !members.every(({ timers }) => timers?.some((timer) => timer.name === name && timer.due <= now))
  if (!merged.timers?.some(isRerun)) return merged
  const due = Math.floor(now) + options.timerLeastMs
  return {
    ...merged,
    timers: merged.timers.map((timer) => (isRerun(timer) ? { ...timer, due } : timer))
  }
}

/**
 * Applies the timers that onMerge has set or cleared. A due time in the past is raised to now, or
 * to the time of a timer that is overdue already. The reason: the homes take turns from a timer's
 * due time on, so a time long past would make all of them tick at once. Two merges may then differ
 * in that time, but their results still count as one.
 */
function withChosenTimers(
  facts: EventFacts,
  merged: Sibling,
  { timers: actions }: Succeeded
): Sibling {
  if (actions === undefined) return merged
  const earliest = Math.min(Math.floor(facts.now), ...(merged.timers ?? []).map(({ due }) => due))
  const withoutDelay = {
    key: facts.key,
    now: earliest,
    options: { ...facts.options, timerLeastMs: 0 }
  }
  const { timers } = applyTimerActions(merged.timers, actions, withoutDelay)
  const names = actions.map(({ name }) => name)
  return withTimersOfMerge(merged, timers, names)
}
