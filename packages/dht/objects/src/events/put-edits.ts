// Decides which versions a put over a stored object (put.ts) supersedes, by their dots. The rules:
//
// 1. A plain value is superseded if the client has seen it, according to its context. A put without
//    a context supersedes them all.
// 2. A version with code is superseded only by the result of its own onUpdate, whatever the client
//    has seen.
// 3. Of the concurrent versions of one object, an update rewrites at most one. Otherwise two
//    coordinators that cannot reach each other would double the versions with each update.

import {
  type Dot,
  type Edit,
  EMPTY_VECTOR,
  hasSeen,
  includesDot,
  type PutRequest,
  replacesUnseen,
  type Sibling
} from '@halley/model'
import type { Succeeded } from '../handlers/invocation.ts'
import { basisOf, dotsOf, ownEdit } from '../steps/edits.ts'
import type { EventFacts } from '../steps/step.ts'
import { isPassedOver, objectIdOf } from '../versions/rivals.ts'

/** A stored version, and the outcome of its onUpdate. */
export interface UpdateRun {
  readonly version: Sibling
  readonly outcome: Succeeded
}

/**
 * What a new plain value supersedes: the values of rule 1, and the tombstones and expired versions.
 */
export function supersededByValue(facts: EventFacts<PutRequest>): Dot[] {
  const liveDots = facts.live.flatMap((version) => dotsOf(facts, version))
  const ended = facts.record.siblings
    .map(({ dot }) => dot)
    .filter((dot) => !includesDot(liveDots, dot) && !isPassedOver(facts, dot))
  return [...ended, ...replacedValues(facts)]
}

/** The edits of an update. There is at least one run. */
export function editsOfUpdate(facts: EventFacts<PutRequest>, runs: readonly UpdateRun[]): Edit[] {
  const byObject = Map.groupBy(runs, ({ version }) => objectIdOf(facts, version))
  const edits = [...byObject.values()].flatMap((ofObject) => lastChange(facts, ofObject) ?? [])
  // The update also supersedes plain values beside the object. A put that reached no copy of the
  // object has left them.
  const values = replacedValues(facts)
  if (values.length === 0) return edits
  // If no onUpdate has changed anything, a version is written again just to supersede those values.
  const [first = rewriteUnchanged(facts, (runs.at(-1) as UpdateRun).version), ...others] = edits
  return [{ ...first, supersedes: [...first.supersedes, ...values] }, ...others]
}

/**
 * Rule 1. Equal stored versions count as one live version, but the client has to have seen each.
 */
function replacedValues(facts: EventFacts<PutRequest>): Dot[] {
  const { record, request, live } = facts
  const dots = live.flatMap((version) => (version.code === undefined ? dotsOf(facts, version) : []))
  if (replacesUnseen(request)) return dots
  const seen = record.siblings.filter((stored) => hasSeen(request.context ?? EMPTY_VECTOR, stored))
  return seen.map(({ dot }) => dot).filter((dot) => includesDot(dots, dot))
}

/** Rule 3, for the versions of one object. Undefined if onUpdate has changed none. */
function lastChange(facts: EventFacts, runs: readonly UpdateRun[]): Edit | undefined {
  for (const run of runs.toReversed()) {
    const edit = ownEdit(facts, run.version, run.outcome)
    if (edit !== undefined) return edit
  }
  return undefined
}

function rewriteUnchanged(facts: EventFacts, version: Sibling): Edit {
  const { dot: _, ...content } = version
  return { supersedes: dotsOf(facts, version), content, basis: basisOf(facts, version) }
}
