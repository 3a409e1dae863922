// The rules by which a quorum read (../quorum-read.ts) concludes that an object does not exist. An
// empty answer proves little, because a fallback or a new home knows nothing of most objects. What
// the read needs depends on the request:
//
//   a get   R homes must confirm that the object is absent, and so must R former homes. The same
//           holds for any request without `maybeNew`.
//   a put   With a context it needs no confirmation, because its version becomes a sibling of any
//           that the read has missed (`maybeNew`).
//   a set   It must replace the existing value, so it searches as far as a get. It fails if a node
//           withholds its copy (`replaces`). So does a put without a context.

import { someOf } from '@halley/basics'
import type { NodeId, Quorum } from '@halley/model'
import type { ReadAnswers } from './answers.ts'
import type { ReadPlan } from './plan.ts'

/** What a read has learnt when all its answers are empty. */
export interface Evidence {
  readonly quorum: Quorum
  readonly answers: ReadAnswers
  readonly homes: readonly NodeId[]
  /** Undefined if fewer than N are known. The homes then decide alone. */
  readonly formerHomes: readonly NodeId[] | undefined
  /** A node withholds its copy, or says that the object may exist at nodes that are down. */
  readonly mayBeHidden: boolean
}

/** Whether the search for former homes has to continue after its first round. */
export function mustFindObject({ maybeNew, replaces = false }: ReadPlan): boolean {
  return !maybeNew || replaces
}

/** Whether the read must fail unless R homes confirm that the object is absent. */
export function needsConfirmation(
  { maybeNew, replaces = false }: ReadPlan,
  isWithheld: boolean
): boolean {
  return !maybeNew || (replaces && isWithheld)
}

/**
 * How many homes have confirmed that there is no object, or how many former homes if that is fewer.
 * It is 0 if the object may be where the read cannot see it: at a node that this one has yet to
 * meet, that withholds it or that is down, or in transit from W leaving nodes.
 */
export function confirmations({ leaving, isJoining }: ReadPlan, evidence: Evidence): number {
  const { quorum, answers, homes, formerHomes, mayBeHidden } = evidence
  if (isJoining || mayBeHidden || leaving.length >= quorum.w) return 0
  const byHomes = answers.countAmong(homes)
  return formerHomes === undefined ? byHomes : Math.min(byHomes, answers.countAmong(formerHomes))
}

/** For the error message: why the absence is not confirmed, and what the read needs. */
export function whyUnconfirmed(plan: ReadPlan, evidence: Evidence): string {
  const { leaving, isJoining } = plan
  const { quorum, answers, homes, formerHomes = [] } = evidence
  if (isJoining)
    return 'the coordinator has just joined, and waits until it has reached its neighbours'
  if (leaving.length >= quorum.w)
    return `it may be on its way from ${someOf(leaving)}. The wait ends with their handover`
  const shortfall = `${quorum.r} of its homes have to confirm that it does not exist, and ${confirmations(plan, evidence)} answered`
  const silent = [...new Set([...homes, ...formerHomes])].filter((node) => !answers.has(node))
  if (silent.length === 0) return shortfall
  return `${shortfall}. The read needs answers from ${someOf(silent)}, or from nodes that replace them`
}
