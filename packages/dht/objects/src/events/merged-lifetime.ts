// The lifetime of an object after onMerge has run. The merged state decides, through `replication.lifetime`:
//
//   { at } or null    exactly that
//   a duration        at least as long as the side that has chosen this duration, or else that long after the latest write
//
// Otherwise the rules of model/src/record/reconcile.ts apply. A state that may come from an outranked rival cannot shorten what they give.
//
// A duration overrides those rules only if onMerge has decided for it. Most handlers merely pass on the `replication` of whichever side they start from,
// and that must not prolong a session which the other side has revoked. Two trials of the merge, without effect, tell these cases apart:
//
//   [the sides exchange their `replication`]   the same duration again: onMerge computes it
//   [the sides come in another order]          the same state again, which is one side's: onMerge has discarded the change that shortened the lifetime
import {
  areSameBytes,
  type Content,
  defined,
  encodeValue,
  hasCrdtFields,
  includesDot,
  type Millis,
  ModelError,
  reconciledSiblings,
  type Sibling,
  TTL_MS,
  unlessInvalid,
  type Value,
  withLifetimeOfMerge
} from '@halley/model'
import { dotsOf } from '../edits.ts'
import type { Invocation, Outcome } from '../invocation.ts'
import { type EventFacts, propertiesOf, type Step } from '../step.ts'
import { isTransient } from './class-upgrade.ts'
import { choiceOf, durationBetween, endOf, isAbsolute } from './replication-choice.ts'

interface Merge {
  readonly merged: Sibling
  /** Without outranked rivals. */
  readonly members: readonly Sibling[]
  readonly hasRival: boolean
  /** The step that tries onMerge on these versions in place of the members. */
  readonly tryOn: (members: readonly Sibling[]) => Step
}

/** The next trial, or the merged version with its lifetime. @param at the index of the first trial's outcome */
export function withMergedLifetime(
  facts: EventFacts,
  merge: Merge,
  at: number
): { readonly next: Step } | { readonly merged: Sibling; readonly runs: number } {
  const { merged, members, hasRival } = merge
  const lifetime = lifetimeOf(merged)
  const ruled = byRules(facts, merged, members)
  const lasting = (ends: readonly End[], runs = 0) => ({
    merged: withLifetimeOfMerge(merged, latestEnd(ends)),
    runs
  })
  if (isAbsolute(lifetime)) return lasting([endOf(lifetime, facts.now), ...(hasRival ? ruled : [])])
  const asked = [...ruled, ...askedFor(facts, merged, members)]
  // The type of a crdt field is a decision already.
  if (latestEnd(asked) === latestEnd(ruled) || hasCrdtFields(merged)) return lasting(asked)
  const trials = tryDuration(facts, merge, at)
  return 'next' in trials ? trials : lasting(trials.isDecided ? asked : ruled, trials.runs)
}

/** The next trial, or whether onMerge has decided for the duration in its state. */
function tryDuration(
  facts: EventFacts,
  { merged, members, tryOn }: Merge,
  at: number
): { readonly next: Step } | { readonly isDecided: boolean; readonly runs: number } {
  const agrees = (version: Pick<Content, 'state'>): boolean => durationOf(version) === durationOf(merged)
  const loser = members.findLast((member) => !agrees(member)) as Sibling
  const others = members.filter((member) => member !== loser)
  const exchanged = members.map((member) => withReplicationOf(member, agrees(member) ? loser : merged))
  const reordered = loser === members.at(-1) ? [loser, ...others] : [...others, loser]
  const isOneSide = members.some(({ state }) => areSameBytes(state, merged.state))
  let runs = 0
  for (const versions of isOneSide ? [exchanged, reordered] : [exchanged]) {
    const trial = facts.outcomes[at + runs++]
    if (trial === undefined) return { next: tryOn(versions) }
    if (!trial.ok && isTransient(trial.failure)) return { next: { do: 'fail', failure: trial.failure } }
    if (trial.ok && agrees(trial)) return { isDecided: true, runs }
  }
  return { isDecided: false, runs }
}

function withReplicationOf(version: Sibling, donor: Sibling): Sibling {
  const { replication: _, ...rest } = propertiesOf(version) ?? {}
  const state = { ...rest, ...defined({ replication: propertiesOf(donor)?.replication }) }
  return { ...version, state: encodeValue(state, 'the state', Number.POSITIVE_INFINITY) }
}

/**
 * The facts after onMerge has left these versions apart. They have outlasted a lifetime that one side has shortened only for its sake
 * (model/src/record/siblings.ts), so that lifetime holds now. The merge in the background stores it.
 */
export function withRuledLifetimes<S extends EventFacts>(facts: S, apart: readonly Sibling[]): S {
  const reconciled = reconciledSiblings(facts.record)
  const endIn = (all: readonly Sibling[], version: Sibling): End =>
    latestEnd(endsBehind(facts, [version], all))
  const isCutShort = (version: Sibling): boolean => {
    const ruled = endIn(reconciled, version)
    return latestEnd([ruled, endIn(facts.record.siblings, version)]) !== ruled
  }
  if (!apart.some(isCutShort)) return facts
  const made = new Map(facts.made)
  const live = facts.live.map((version) => {
    if (!apart.includes(version)) return version
    const { expiresAt: _, ...rest } = version
    const ruled = { ...rest, ...defined({ expiresAt: endIn(reconciled, version) }) }
    if (facts.request.op === 'merge' || made.has(version)) made.set(ruled, dotsOf(facts, version))
    return ruled
  })
  return { ...facts, live, made }
}

/** Undefined stands for never. */
type End = Millis | undefined

function latestEnd(ends: readonly End[]): End {
  return ends.includes(undefined) ? undefined : Math.max(...(ends as Millis[]))
}

/** The ends that the duration in a merged state asks for. */
function askedFor(facts: EventFacts, merged: Sibling, members: readonly Sibling[]): End[] {
  const duration = durationOf(merged)
  const alike = members.filter((member) => durationOf(member) === duration)
  // If all states agree, a different lifetime comes from the `ttl` of a put.
  if (duration === undefined || alike.length === members.length) return []
  if (alike.length === 0) return [Math.min(merged.writtenAt, facts.now) + duration]
  return endsBehind(facts, alike, facts.record.siblings)
}

function durationOf(version: Pick<Content, 'state'>): Millis | undefined {
  const lifetime = lifetimeOf(version)
  if (lifetime === undefined) return undefined
  return unlessInvalid(() => durationBetween('lifetime', lifetime, 1, TTL_MS))
}

/** The end that the rules give. Members that have outlasted it only to be merged do not show it themselves (model/src/record/siblings.ts). */
function byRules(facts: EventFacts, merged: Sibling, members: readonly Sibling[]): End[] {
  const reconciled = endsBehind(facts, members, reconciledSiblings(facts.record))
  return hasExpired(latestEnd(reconciled), facts.now) ? reconciled : [merged.expiresAt]
}

export function hasExpired(expiresAt: Millis | undefined, now: Millis): boolean {
  return expiresAt !== undefined && expiresAt <= now
}

/** The ends of those among `all` that the live versions stand for. */
function endsBehind(facts: EventFacts, live: readonly Sibling[], all: readonly Sibling[]): End[] {
  const dots = live.flatMap((version) => dotsOf(facts, version))
  return all.filter(({ dot }) => includesDot(dots, dot)).map(({ expiresAt }) => expiresAt)
}

/** An invalid `replication` fails the next write, but not the merge. */
function lifetimeOf(version: Pick<Content, 'state'>): Value | undefined {
  return unlessInvalid(() => choiceOf(version))?.lifetime
}

/** A failure if onMerge has chosen an end that is no time. */
export function checkMergedLifetime({ event, time }: Invocation, outcome: Outcome): Outcome {
  if (event !== 'merge' || !outcome.ok) return outcome
  const lifetime = lifetimeOf(outcome)
  try {
    if (isAbsolute(lifetime)) endOf(lifetime, time)
    return outcome
  } catch (error) {
    if (!(error instanceof ModelError)) throw error
    return { ok: false, failure: { code: error.code, message: error.message }, usage: outcome.usage }
  }
}
