// Merges versions two at a time if they exceed a limit together. Otherwise an object with many
// siblings could never merge them.
//
//   [a] [b] [c] [d]  ──►  [a] [b] [cd]  ──►  [a] [bcd]  ──►  [abcd]
//
// If a pair does not fit into one version, its last member stays a sibling, and the others continue
// without it. An onMerge has to expect any subset of the versions anyway, because they reach a
// replica one by one.
import { type Failure, isRemnant, type Sibling } from '@halley/model'
import type { EventFacts, Step } from '../steps/step.ts'
import { hasSay } from '../versions/rivals.ts'

/** What has become of a group of versions. */
export interface MergeResult {
  readonly group: readonly Sibling[]
  /** Absent if onMerge has failed, or if the versions have too many timers between them. */
  readonly merged?: Sibling | undefined
  readonly failure?: Failure | undefined
}

export interface Merged<S> {
  /** With the merged versions in place of their members. */
  readonly facts: S
  readonly results: readonly MergeResult[]
}

/** Runs onMerge for each group, and then `next`. */
export type Merge<S> = (
  facts: S,
  groups: readonly (readonly Sibling[])[],
  next: (merged: Merged<S>) => Step
) => Step

const TOO_MUCH_WORK: ReadonlySet<string> = new Set([
  'INSTRUCTIONS_EXCEEDED',
  'STEPS_EXCEEDED',
  'MEMORY_EXCEEDED'
])

function isTooLarge({ merged, failure }: MergeResult): boolean {
  if (merged !== undefined) return false
  const hasTooManyTimers = failure === undefined
  return hasTooManyTimers || failure.code === 'STATE_TOO_LARGE'
}

function isTooMuchWork({ failure }: MergeResult): boolean {
  return failure !== undefined && TOO_MUCH_WORK.has(failure.code)
}

/** Merges the groups, each at once or else in pairs, and then runs `event`. */
export function mergeAll<S extends EventFacts>(
  facts: S,
  groups: readonly (readonly Sibling[])[],
  merge: Merge<S>,
  event: (facts: S) => Step
): Step {
  const retry = ({ facts: current, results: [result, ...others] }: Merged<S>): Step => {
    if (result === undefined) return event(current)
    const next = (after: S): Step => retry({ facts: after, results: others })
    const mayHelp = result.group.length > 2 && (isTooLarge(result) || isTooMuchWork(result))
    return mayHelp ? inPairs(current, result.group, merge, next) : next(current)
  }
  return merge(facts, groups, retry)
}

/**
 * Merges the last two versions, and repeats that with the result until one version is left.
 * @param hasGrown whether the last version is the result of the pair before
 */
function inPairs<S extends EventFacts>(
  facts: S,
  versions: readonly Sibling[],
  merge: Merge<S>,
  next: (facts: S) => Step,
  hasGrown = false
): Step {
  const last = versions.at(-1) as Sibling
  // Stop when only outranked rivals are left, which come first in the list. They are other objects
  // that have lost the key to this one (../versions/rivals.ts). They give their states to a merge
  // with the object, but decide nothing. In a pair without the object, they would merge as equals.
  if (versions.length < 2 || !hasSay(facts, last)) return next(facts)
  return merge(facts, [versions.slice(-2)], ({ facts: after, results }) => {
    const result = results[0] as MergeResult
    if (result.merged !== undefined) {
      const grown = withoutLineage(result.merged)
      const remaining = [...versions.slice(0, -2), grown]
      return inPairs(withVersionReplaced(after, result.merged, grown), remaining, merge, next, true)
    }
    // If the very first pair is too much work, onMerge may have an endless loop. Then no further
    // pair is tried, because each would use up the whole limit again.
    const mayContinue = isTooLarge(result) || (hasGrown && isTooMuchWork(result))
    return mayContinue ? inPairs(after, versions.slice(0, -1), merge, next) : next(after)
  })
}

/**
 * Prepares a merged version for the next pair, whose onMerge has to see the time of the latest
 * write of all members. That time is in `writtenAt`. But a lineage (model/src/record/lineage.ts)
 * overrides it with the time of only one member, so the lineage is removed.
 *
 * A remnant keeps its lineage, because nothing else shows that it continues no client's write.
 */
function withoutLineage(merged: Sibling): Sibling {
  const { lineage: _, ...version } = merged
  return isRemnant(merged) ? merged : version
}

function withVersionReplaced<S extends EventFacts>(facts: S, before: Sibling, after: Sibling): S {
  const made = new Map(facts.made).set(after, facts.made.get(before) ?? [])
  return {
    ...facts,
    made,
    live: facts.live.map((version) => (version === before ? after : version))
  }
}
