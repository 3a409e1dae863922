// What requests do with versions that nothing has merged. A reader gets them all, and is told that
// they have no one value. A write that would answer from one of them fails, unless it resolves
// them.
import {
  combine,
  type EncodedValue,
  encodeValue,
  type Failure,
  hasCrdtFields,
  hasSeen,
  isGetOrCall,
  type PutRequest,
  type RecordDeclaration,
  type Sibling
} from '@halley/model'
import { isCreator } from '../access/creator.ts'
import { hasOwner, needsAdoption } from '../access/owners.ts'
import { isTransient } from '../classes/class-upgrade.ts'
import type { Outcome } from '../handlers/invocation.ts'
import { dotsOf, storedAs } from '../steps/edits.ts'
import { type EventFacts, propertiesOf } from '../steps/step.ts'
import { deploys } from '../turns/turn-request.ts'
import { decidingVersions } from '../versions/rivals.ts'
import { mergedStateParts } from './crdt.ts'
import { withLongestLifetime } from './lifetime-of-merge.ts'

export const IN_CONFLICT: Failure = {
  code: 'CONFLICT',
  message:
    'concurrent writes have left conflicting versions of the object, so it has no one answer; nothing was changed. Deploy code whose onMerge(siblings) combines their states, which "halley export" shows. "halley inspect" names other remedies'
}

/**
 * Whether a write is missing from the live versions, because its upgrade has failed. A former
 * owner's does not count.
 */
export function lacksWrite({ rivalry }: EventFacts): boolean {
  return rivalry?.replaced?.some((replaced) => !needsAdoption(replaced)) === true
}

/**
 * A failure if the key only looks free: the deploy that a write has missed was followed by a
 * deletion.
 */
export function strandedWrite(facts: EventFacts): Failure | undefined {
  const { live, request } = facts
  if (live.length > 0 || !lacksWrite(facts)) return undefined
  const isRemedy = request.op === 'put' && (deploys(request) || request.restored !== undefined)
  return isGetOrCall(request) || (request.op === 'put' && !isRemedy) ? STRANDED : undefined
}

const STRANDED: Failure = {
  code: 'CONFLICT',
  message:
    'a write has survived the deletion of the object, but its upgrade has failed. To recover it, deploy code whose onUpgrade accepts its state. To discard it, delete the object again'
}

/** Whether the object's handlers have no one state to answer from. */
export function isInConflict(facts: EventFacts): boolean {
  if (facts.record.siblings.length < 2) return false
  return (
    decidingVersions(facts).filter(({ code }) => code !== undefined).length > 1 || lacksWrite(facts)
  )
}

/**
 * Whether a handler has told its caller something of the state: it has replied, refused or thrown.
 */
export function isAnswer(outcome: Outcome): boolean {
  return outcome.ok
    ? outcome.reply !== undefined || outcome.decision === 'refuse'
    : !isTransient(outcome.failure)
}

/**
 * The facts with one version in place of the conflicting ones, if they have the same code, and the
 * update has seen them.
 */
export function withResolution(facts: EventFacts<PutRequest>): EventFacts<PutRequest> {
  const { context, update } = facts.request
  if (context === undefined || !update || facts.live.length < 2) return facts
  const versions = decidingVersions(facts).filter(({ code }) => code !== undefined)
  const host = versions.at(-1) as Sibling
  const mayDiscard = (version: Sibling): boolean =>
    version.code?.hash === host.code?.hash &&
    storedAs(facts, version).some((one) => hasSeen(context, one)) &&
    // No handler is asked, so a stranger must not choose between the writes of others.
    (!(facts.options.isOpenNetwork || hasOwner(version)) || isCreator(facts, version, facts.live))
  if (versions.length < 2 || !versions.every(mayDiscard)) return facts

  const { state, tracked } = mergedStateParts(versions, (merged, types) =>
    withLongestLifetime(facts, withUndeclaredOf(host, merged, types), versions)
  )
  const resolved = combine(
    { host, members: versions },
    tracked?.state ?? (hasCrdtFields(host) ? host.state : state)
  )
  const dots = versions.flatMap((version) => dotsOf(facts, version))
  const live = [...facts.live.filter((version) => !versions.includes(version)), resolved]
  return { ...facts, live, made: new Map(facts.made).set(resolved, dots) }
}

function withUndeclaredOf(
  version: Sibling,
  merged: EncodedValue,
  types?: RecordDeclaration
): EncodedValue {
  if (types === undefined) return merged
  const declared = Object.entries(propertiesOf({ state: merged }) ?? {}).filter(([name]) =>
    Object.hasOwn(types.fields, name)
  )
  const state = { ...propertiesOf(version), ...Object.fromEntries(declared) }
  return encodeValue(state, 'the state', Number.POSITIVE_INFINITY)
}
