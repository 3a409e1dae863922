// Checks strict quorums in a simulated run. With this option of ring placement, only a key's own
// replicas (homes) count towards a quorum, and no fallback nodes. A get then sees every write that
// was acknowledged before it began, whatever fails and however the network is partitioned.
//
// This holds once all members know each other, until they change or a copy of the key is lost, and
// if quorums overlap.

import type { Millis } from '@halley/basics'
import type { Dot, Key, ObjectRecord } from '@halley/model'
import { FOUNDING_MS, type Plan, quorumOf } from '../plan/plan.ts'
import { type Checker, endOf, successOf, type Violation } from './story.ts'
import { EVER_MS, forgetsWithin, isPurgeable, knows, nameOf, remembered } from './versions.ts'

/**
 * Steps of a plan that change which nodes are homes. A dead node stays a home until it is removed.
 */
const CHANGES_OF_MEMBERS: ReadonlySet<string> = new Set(['join', 'leave', 'remove'])

export const strict: Checker = (story, plan) => {
  if (!plan.world.node.strict) return []
  const changes = plan.faults
    .filter((step) => CHANGES_OF_MEMBERS.has(step.do))
    .map(({ atMs }) => FOUNDING_MS + atMs)
  // The members also change when the faults have ended, because an operator then removes dead
  // nodes.
  const healed = story.only('phase').filter(({ name }) => name === 'healed' && story.gone.size > 0)
  const changedAt = Math.min(...changes, ...healed.map(({ at }) => at))
  const damages = story.only('damaged')
  // A deleted object leaves nothing after the grace time.
  const mayBePurged = (key: Key, dot: Dot, at: Millis): boolean => {
    const now = story.clocks.latest(at)
    // The tombstone's vector may have dropped the write's entry.
    const mayCover = ({ context }: ObjectRecord): boolean =>
      knows(context, dot) || (context[dot.actor] === undefined && forgetsWithin(EVER_MS, plan))
    return story.stores.some(
      (one) => one.key === key && mayCover(one.record) && isPurgeable(one.record, plan, now)
    )
  }
  // The versions of all acknowledged writes that began after the ring had formed.
  const writes = story.operations.flatMap((operation) => {
    const success = successOf(operation)
    const at = operation.answers[0]?.at
    if (success === undefined || at === undefined || !('dots' in success)) return []
    if (operation.askedAt < story.formedAt) return []
    return success.dots.map((dot) => ({
      key: operation.request.key,
      dot,
      at,
      begunAt: operation.askedAt
    }))
  })
  return story.operations.flatMap((operation): Violation[] => {
    const success = successOf(operation)
    const { request, call, askedAt } = operation
    if (success?.op !== 'get' || !overlaps(plan, request.key)) return []
    const endedAt = endOf(operation)
    if (endedAt > changedAt) return []
    // A write from before the last damage to a copy of the key is not required, because it may have
    // lost one of its W copies.
    const damagedAt =
      damages.findLast(({ key, at }) => key === request.key && at <= endedAt)?.at ?? 0
    // False if the write's entry may have been pruned from the vector of the answer.
    const mustBeRemembered = (dot: Dot): boolean =>
      knows(remembered({ [dot.actor]: dot.counter }, success.context, plan), dot)
    const missed = writes.find(
      ({ key, dot, at, begunAt }) =>
        key === request.key &&
        begunAt > damagedAt &&
        at < askedAt &&
        !knows(success.context, dot) &&
        mustBeRemembered(dot) &&
        !mayBePurged(key, dot, endedAt)
    )
    if (missed === undefined) return []
    const message = `call ${call}, a get, does not know ${nameOf(request.key, missed.dot)}, which was acknowledged before`
    return [{ check: 'strict', message, at: askedAt }]
  })
}

/**
 * Whether the key's read and write quorums overlap. A read begins with the default N and R, and
 * learns the object's only from a node that has it.
 */
function overlaps(plan: Plan, key: string): boolean {
  const { n, r, w } = quorumOf(plan, key)
  const usual = plan.world.node.quorum
  return r + w > n && usual.r + w > Math.max(n, usual.n)
}
