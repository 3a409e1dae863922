// Rules for requests to an object in conflict: one with concurrent versions that no onMerge or crdt
// type has merged. A get returns all the versions, and the reader is told that they conflict. An
// update or a call fails if its handler would answer from just one of them. An update whose context
// covers all the versions resolves the conflict (`withResolution`).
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
 * Whether a write is missing from the live versions, because its upgrade to the new code has failed
 * (catch-up.ts). A write under a former owner's code does not count.
 */
export function lacksWrite({ rivalry }: EventFacts): boolean {
  return rivalry?.replaced?.some((replaced) => !needsAdoption(replaced)) === true
}

/**
 * A failure if the key only looks free. That happens if a write was concurrent with a deploy, its
 * upgrade has failed, and the deployed object was then deleted. A deploy, an import and a delete
 * pass, because they can repair this.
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
 * Resolves a conflict for an update: returns the facts with one version in place of the conflicting
 * ones. That needs versions with the same code, which the update's context covers. Otherwise the
 * facts are returned unchanged.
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
    withLongestLifetime(facts, withMergedCrdtFields(host, merged, types), versions)
  )
  const resolved = combine(
    { host, members: versions },
    tracked?.state ?? (hasCrdtFields(host) ? host.state : state)
  )
  const dots = versions.flatMap((version) => dotsOf(facts, version))
  const live = [...facts.live.filter((version) => !versions.includes(version)), resolved]
  return { ...facts, live, made: new Map(facts.made).set(resolved, dots) }
}

/** The state of `version`, with the fields that have a crdt type taken from `merged`. */
function withMergedCrdtFields(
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
