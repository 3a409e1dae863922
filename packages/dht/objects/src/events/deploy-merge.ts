// Runs the new onMerge within a deploy (deploy.ts), if the upgraded siblings might exceed a limit
// of size or storage. Each sibling stores its own copy of the new code, so a deploy that is meant
// to merge a full record would first enlarge it. If there is enough room, the merge is left to the
// next event.
import { type Dot, type Edit, includesDot, type PutRequest, type Sibling } from '@halley/model'
import type { Failed } from '../handlers/invocation.ts'
import { dotsOf } from '../steps/edits.ts'
import { exceedsRecord, siblingsFull } from '../steps/size-limits.ts'
import { type EventFacts, failDeploy, type Step } from '../steps/step.ts'
import { afterUpgrades } from '../versions/distinct-versions.ts'
import { afterMerge } from './merge.ts'

/**
 * @param facts `live` has the versions that the deploy is for, and `outcomes` those after its
 *   upgrades
 * @param edits one for each upgraded version
 */
export function afterDeployMerge(
  facts: EventFacts<PutRequest>,
  edits: readonly Edit[],
  commit: (edits: readonly Edit[]) => Step
): Step {
  const { record, key, outcomes } = facts
  if (!mayLackRoom(facts, edits)) return commit(edits)
  // The request poses as a background merge, so that a version is still stored if onMerge ends its
  // lifetime (`withoutExpired` in merge.ts).
  const upgraded = withUpgraded({ ...facts, request: { op: 'merge', key } }, edits)
  return afterMerge(upgraded, (merged) => {
    const fewer = merged.live.flatMap((version) => editOf(merged, version, edits) ?? [])
    // If onMerge has failed and the record is too large, the deploy reports onMerge's error. That
    // is what the author has to correct; the size would not say so.
    const failed = outcomes.findLast(({ ok }) => !ok) as Failed | undefined
    return failed !== undefined && exceedsRecord(record, fewer) ? failDeploy(failed) : commit(fewer)
  })
}

function mayLackRoom({ record, caller, isHalfFull }: EventFacts, edits: readonly Edit[]): boolean {
  if (record.siblings.length < 2) return false
  return (
    isHalfFull?.(caller.id) ||
    siblingsFull(record, edits) !== undefined ||
    exceedsRecord(record, edits)
  )
}

/**
 * The facts as if the deploy's edits had been stored: each upgraded version replaces its original.
 */
function withUpgraded(facts: EventFacts, edits: readonly Edit[]): EventFacts {
  const upgraded = new Map<Sibling, readonly Dot[]>()
  for (const { basis, content, supersedes } of edits)
    upgraded.set({ ...content, dot: basis?.version.dot } as Sibling, supersedes)
  const dots = [...upgraded.values()].flat()
  const unchanged = facts.live.filter(({ dot }) => !includesDot(dots, dot))
  return afterUpgrades(facts, [...unchanged, ...upgraded.keys()], upgraded)
}

/**
 * The edit that stores a version after the merge. That is the deploy's own edit if the version was
 * merged with no other. Undefined if the deploy leaves the version as it is.
 */
function editOf(facts: EventFacts, version: Sibling, edits: readonly Edit[]): Edit | undefined {
  if (!facts.made.has(version)) return undefined
  const supersedes = dotsOf(facts, version)
  const own = edits.find((edit) => supersedes.every((dot) => includesDot(edit.supersedes, dot)))
  const { dot: _, ...content } = version
  return (
    own ?? {
      supersedes,
      content,
      basis: { version, siblings: facts.record.siblings, isDeploy: true }
    }
  )
}
