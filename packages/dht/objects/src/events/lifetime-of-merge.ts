// The lifetime of an object after onMerge. The handler begins with the `replication.lifetime` of
// the side that lasts longest, and the one that it leaves decides:
//
//   { at } or null   exactly that
//   a duration       as long as the side that has it, or else that long after the latest write
//   none             the longest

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

/** The plain state that onMerge begins with, or an update that resolves a conflict. */
export function withLongestLifetime(
  facts: EventFacts,
  state: EncodedValue,
  members: readonly Sibling[]
): EncodedValue {
  const end = (member: Sibling): number => wantedEnd(facts, member) ?? Number.POSITIVE_INFINITY
  const latest = Math.max(...members.map(end))
  const longest = members.filter((member) => end(member) === latest).map(lifetimeOf)
  const lifetime = longest.at(-1)
  const isLongest = longest.some((one) => areEqual(lifetimeOf({ state }), one))
  const properties = isLongest ? undefined : propertiesOf({ state })
  if (properties === undefined) return state
  const { lifetime: _, ...others } = unlessInvalid(() => choiceOf({ state })) ?? {}
  const replication = { ...others, ...defined({ lifetime }) }
  return encodeValue({ ...properties, replication }, 'the state', Number.POSITIVE_INFINITY)
}

/**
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
  return hasRival && latestExpiry([merged, chosen]) === merged.expiresAt ? merged : chosen
}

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

/** A write during a conflict stores the end of the longest sibling, whatever the state says. */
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

/** A failure if onMerge has chosen an end that is no time. */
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
