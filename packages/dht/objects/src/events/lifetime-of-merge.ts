// Decides when an object expires after a merge (merge.ts). The concurrent versions, here called
// `members`, may have different lifetimes. onMerge begins with the `replication.lifetime` of the
// member that lasts longest. The value that onMerge leaves in the state decides:
//
//   { at } or null   The object ends at that time, or never.
//   a duration       The object ends when the members with that duration would. If no member has
//                    it, the duration counts from the latest write.
//   none             The object ends when the longest-lived member would.

import { defined } from '@halley/basics'
import {
  type Content,
  type EncodedValue,
  encodeValue,
  includesDot,
  latestExpiry,
  ModelError,
  type Sibling,
  TTL_MS,
  unlessInvalid,
  type Value,
  withLifetimeOfMerge
} from '@halley/model'
import type { Invocation, Outcome } from '../handlers/invocation.ts'
import { dotsOf } from '../steps/edits.ts'
import { type EventFacts, propertiesOf } from '../steps/step.ts'
import { areEqual, choiceOf, durationBetween, endOf, isAbsolute } from './replication-choice.ts'

/**
 * The plain state, with the `replication.lifetime` of the member that lasts longest. onMerge begins
 * with it, and so does an update that resolves a conflict.
 */
export function withLongestLifetime(
  facts: EventFacts,
  state: EncodedValue,
  members: readonly Sibling[]
): EncodedValue {
  const end = (member: Sibling): number => wantedEnd(facts, member) ?? Number.POSITIVE_INFINITY
  const latest = Math.max(...members.map(end))
  const longest = members.filter((member) => end(member) === latest).map(lifetimeOf)
  const lifetime = longest.at(-1)
  // The state stays as it is if it already has the lifetime of a member that lasts longest.
  const isLongest = longest.some((one) => areEqual(lifetimeOf({ state }), one))
  const properties = isLongest ? undefined : propertiesOf({ state })
  if (properties === undefined) return state
  const { lifetime: _, ...others } = unlessInvalid(() => choiceOf({ state })) ?? {}
  const replication = { ...others, ...defined({ lifetime }) }
  return encodeValue({ ...properties, replication }, 'the state', Number.POSITIVE_INFINITY)
}

/**
 * The merged version, with the end that its state chooses by the table above.
 * @param hasRival whether the state may come from an outranked rival, which must not shorten the
 *   lifetime
 */
export function withChosenLifetime(
  facts: EventFacts,
  merged: Sibling,
  members: readonly Sibling[],
  hasRival: boolean
): Sibling {
  const chosen = withLifetimeOfMerge(merged, chosenEnd(facts, merged, members))
  if (!hasRival) return chosen
  // With a rival, the chosen end applies only if it is later than the one that the merge has
  // anyway.
  const isProlonged = latestExpiry([merged, chosen]) !== merged.expiresAt
  return isProlonged ? chosen : merged
}

/** The table at the top. Undefined means never. */
function chosenEnd(
  facts: EventFacts,
  merged: Sibling,
  members: readonly Sibling[]
): number | undefined {
  const lifetime = lifetimeOf(merged)
  if (lifetime === undefined) return merged.expiresAt
  if (isAbsolute(lifetime)) return endOf(lifetime, facts.now)
  const alike = members.filter((member) => lifetimeOf(member) === lifetime)
  if (alike.length > 0)
    return alike.length === members.length ? merged.expiresAt : ownEnd(facts, alike)
  const duration = unlessInvalid(() => durationBetween('lifetime', lifetime, 1, TTL_MS))
  return duration === undefined
    ? merged.expiresAt
    : Math.min(merged.writtenAt, facts.now) + duration
}

/**
 * When the version wants to end, or undefined for never. An absolute end in its state comes before
 * its stored `expiresAt`, because a write during a conflict stores the end of the longest-lived
 * sibling there.
 */
function wantedEnd(facts: EventFacts, version: Sibling): number | undefined {
  const lifetime = lifetimeOf(version)
  const chosen = isAbsolute(lifetime) ? unlessInvalid(() => endOf(lifetime, facts.now)) : undefined
  return chosen ?? ownEnd(facts, [version])
}

/** When the versions would end without their siblings. */
function ownEnd(facts: EventFacts, versions: readonly Sibling[]): number | undefined {
  const dots = versions.flatMap((version) => dotsOf(facts, version))
  return latestExpiry(facts.record.siblings.filter(({ dot }) => includesDot(dots, dot)))
}

/** An invalid `replication` fails the next write, but not the merge. */
function lifetimeOf(version: Pick<Content, 'state'>): Value | undefined {
  return unlessInvalid(() => choiceOf(version))?.lifetime
}

/** A failure if onMerge has chosen an end that is not a valid time. */
export function checkMergedLifetime({ event, time }: Invocation, outcome: Outcome): Outcome {
  if (event !== 'merge' || !outcome.ok) return outcome
  const lifetime = lifetimeOf(outcome)
  try {
    if (isAbsolute(lifetime)) endOf(lifetime, time)
    return outcome
  } catch (error) {
    if (!(error instanceof ModelError)) throw error
    return {
      ok: false,
      failure: { code: error.code, message: error.message },
      usage: outcome.usage
    }
  }
}
