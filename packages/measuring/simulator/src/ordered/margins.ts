// Checks that no change of members lowers a Raft group's margin: the number of failures that it
// survives. A group may shrink only by members that have lost their data, or that were removed from
// the ring while they did not answer.
import type { Millis } from '@halley/basics'
import type { NodeId } from '@halley/model'
import { failuresSurvived } from '@halley/order'
import type { Violation } from '../check/story.ts'
import type { FaultStep, Plan } from '../plan/plan.ts'
import type { Faults } from '../run/faults.ts'

/** A change of members that a leader has begun. */
export interface MemberChange {
  readonly at: Millis
  readonly group: number
  readonly epoch: number
  readonly before: readonly NodeId[]
  readonly after: readonly NodeId[]
}

export function checkMargins(
  plan: Plan,
  changes: readonly MemberChange[],
  faults: Faults
): Violation[] {
  const change = changes.find(({ at, before, after }) => {
    // Changes after a forced recovery are not judged. It removes the earlier members one by one.
    if (faults.recoveries.some((recovery) => recovery.at <= at)) return false
    const needed = before.filter(
      (node) =>
        after.includes(node) || !(faults.harms.includes(node) || mayLeaveInSilence(plan, node))
    )
    return failuresSurvived(after.length) < failuresSurvived(needed.length)
  })
  if (change === undefined) return []
  const { at, group, before, after } = change
  return [{ check: 'margin', message: `group ${group} shrank from ${before} to ${after}`, at }]
}

/** How many failures the group could survive when it was largest. */
export function bestMargin(changes: readonly MemberChange[], group: number, epoch: number): number {
  const own = changes.filter((change) => change.group === group && change.epoch === epoch)
  // Only a change that another one has followed is known to be complete.
  return failuresSurvived(Math.max(1, ...own.map(({ before }) => before.length)))
}

/**
 * Whether the node leaves the ring, or is removed, in a plan whose faults may make it unreachable
 * meanwhile.
 */
export function mayLeaveInSilence({ faults, world }: Plan, node: NodeId): boolean {
  const leaves = (step: FaultStep): boolean => ['leave', 'remove'].includes(step.do)
  const hits = (step: FaultStep): boolean => 'node' in step && step.node === node
  // A lasting fault of the node itself, or any fault of links except a break, which ends at once.
  const silences = (step: FaultStep): boolean =>
    'node' in step ? hits(step) && 'forMs' in step : step.do !== 'break'
  const { links, disk } = world
  const isUnsteady =
    links.loss + links.latency.slowChance + disk.storeFails + disk.storing.slowChance > 0
  return faults.some((step) => leaves(step) && hits(step)) && (isUnsteady || faults.some(silences))
}
