// Answers the check for a unique key (claims.ts): whether an instance has the key, or another group claims it, in the groups that one node leads.
import { EMPTY_ANSWER, type PartialAnswer, type RivalsQuestion } from './format.ts'
import type { Source } from './reads.ts'

/** A group counts as ready only if it enforces the index itself. Otherwise it could take the key right after its answer. */
export function rivalsIn(
  sources: readonly Source[],
  { id, keys, group: claimant }: RivalsQuestion
): PartialAnswer {
  let [ready, count] = [0, 0]
  const rivals: number[] = []
  for (const { group, indexes, slot } of sources) {
    if (slot?.head.state !== 'ready' || !slot.head.definition.unique) continue
    ready++
    if (count === 0 && keys.some((key) => indexes.isTaken(slot, key))) count++
    if (group !== claimant && keys.some((key) => indexes.claims.isAnnounced(id, key))) rivals.push(group)
  }
  return { ...EMPTY_ANSWER, ready, count, ...lowestRival(rivals) }
}

export function lowestRival(groups: readonly number[]): Pick<PartialAnswer, 'rival'> {
  return groups.length === 0 ? {} : { rival: Math.min(...groups) }
}
