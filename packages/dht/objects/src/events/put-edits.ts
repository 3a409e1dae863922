// Turns the decisions of a put over a stored object (put.ts) into edits of its record. An edit supersedes some versions, named by their dots, and
// adds a new one. The rules:
//
// 1. A version with an onUpdate is superseded by the new object exactly if it has accepted it, whatever the client has seen.
// 2. Any other version is superseded if the client has seen it, according to the client's context.
// 3. The client's `set` (`over: 'set'`) also supersedes the versions without code that the client has not seen.
// 4. Of the concurrent versions of one object that stay, a put rewrites at most one. Otherwise two coordinators that cannot reach each other
//    would double the versions with each put.

import {
  type Basis,
  type Content,
  combine,
  covers,
  type Dot,
  type Edit,
  EMPTY_VECTOR,
  hasSeen,
  includesDot,
  type PutRequest,
  type Sibling,
  showDot,
  writesOf
} from '@halley/model'
import { basisOf, dotsOf, ownEdit } from '../edits.ts'
import type { Succeeded } from '../invocation.ts'
import { decidingVersions, isPassedOver, objectIdOf, withInheritedIdentity } from '../rivals.ts'
import { type EventFacts, handles } from '../step.ts'

/** A stored version, and the outcome of its onUpdate. */
export interface UpdateRun {
  readonly version: Sibling
  readonly outcome: Succeeded
}

/** The edits if every onUpdate has kept its version. There is at least one run. */
export function editsIfKept(facts: EventFacts<PutRequest>, runs: readonly UpdateRun[]): Edit[] {
  const edits = changesOfKeptVersions(facts, runs)
  if (facts.request.over !== 'set') return edits
  const plainValues = facts.live.filter(({ code }) => code === undefined)
  if (plainValues.length === 0) return edits

  // Rule 3 needs an edit that supersedes the plain values. If onUpdate has changed nothing, its version is written again as it is.
  const last = runs.at(-1) as UpdateRun
  const [first = rewriteUnchanged(facts, last.version), ...others] = edits
  const supersedes = [...first.supersedes, ...plainValues.flatMap((value) => dotsOf(facts, value))]
  return [{ ...first, supersedes }, ...others]
}

/** The edits if the new object (`content`) is written: an onUpdate has accepted it, or no version has an onUpdate. */
export function editsIfReplaced(
  facts: EventFacts<PutRequest>,
  runs: readonly UpdateRun[],
  content: Content
): Edit[] {
  const supersedes = supersededDots(facts, runs)
  // The new object takes its incarnation id from the versions that accepted it, not from another sibling.
  const accepting = runs.filter(({ outcome }) => outcome.decision === 'accept').map(({ version }) => version)
  const incarnation = withInheritedIdentity(accepting.at(-1) ?? content, accepting, facts).born
  const basis = basisForMerges(facts, content, supersedes)
  const newObject = { supersedes, content: { ...content, born: incarnation }, basis }
  return [...changesOfKeptVersions(facts, runs), newObject]
}

/** The changes that onUpdate has made to the versions that stay. Of each object, only the last change counts (rule 4). */
function changesOfKeptVersions(facts: EventFacts, runs: readonly UpdateRun[]): Edit[] {
  const lastByObject = new Map<string, Edit>()
  for (const { version, outcome } of runs) {
    if (outcome.decision !== 'keep') continue
    const edit = ownEdit(facts, version, outcome)
    if (edit !== undefined) lastByObject.set(objectIdOf(facts, version), edit)
  }
  return [...lastByObject.values()]
}

function rewriteUnchanged(facts: EventFacts, version: Sibling): Edit {
  const { dot: _, ...content } = version
  return { supersedes: dotsOf(facts, version), content, basis: basisOf(facts, version) }
}

/** The dots of the stored versions that the new object supersedes. */
function supersededDots(facts: EventFacts<PutRequest>, runs: readonly UpdateRun[]): Dot[] {
  const { record, request, live } = facts
  const context = request.context ?? EMPTY_VECTOR
  // Equal stored versions count as one live version. They share its decision, but the client has to have seen each.
  const liveByDot = new Map(
    live.flatMap((version) => dotsOf(facts, version).map((dot) => [showDot(dot), version]))
  )
  return record.siblings.flatMap((stored) => {
    const { dot } = stored
    const version = liveByDot.get(showDot(dot))
    // Tombstones and expired versions are superseded. A version that takes no part in this event, such as a rival's, stays.
    if (version === undefined) return isPassedOver(facts, dot) ? [] : dot
    const run = runs.find((one) => one.version === version)
    if (run !== undefined) return run.outcome.decision === 'accept' ? dot : []
    if (request.over === 'set' && version.code === undefined) return dot
    if (hasSeen(context, stored)) return dot
    // A tick may have changed the version since the client read it. The put then supersedes the writes that it has seen (model/src/record/lineage.ts).
    return writesOf(stored).filter((write) => covers(context, write))
  })
}

/**
 * What the new version was made from: the superseded versions that have the same code. A later merge compares the two to tell which parts the put
 * has changed. A put of other code has no basis, and begins a new history.
 */
function basisForMerges(facts: EventFacts, { code }: Content, supersedes: readonly Dot[]): Basis | undefined {
  if (code === undefined) return undefined
  const isSuperseded = (version: Sibling): boolean =>
    dotsOf(facts, version).every((dot) => includesDot(supersedes, dot))
  const replaced = decidingVersions(facts).filter((one) => one.code?.hash === code.hash && isSuperseded(one))
  const last = replaced.at(-1)
  if (last === undefined) return undefined
  return {
    version: combine({ host: last, members: replaced }),
    // A put always sets the lifetime. It sets the state too, unless there is an onUpdate, which may pass the state on unchanged.
    sets: handles(last, 'onUpdate') ? ['lifetime'] : ['lifetime', 'state']
  }
}
