// Decides which concurrent versions of an object an event sees.
//
//   1. A version whose code a deploy has replaced is passed over, until it has been upgraded (events/catch-up.ts).
//   2. If the owner has replaced its code and the object was then deleted, the version counts as deleted.
//   3. A request that names an owner does not see the versions of others, if that owner has any. This holds in a private cluster too.
import {
  claimOf,
  demandedOwner,
  holderOf,
  type ObjectRecord,
  type Sibling,
  successorsAmong,
  withoutReplaced
} from '@halley/model'
import { hasOwner } from './owners.ts'
import { hasSay, type Selection } from './rivals.ts'
import type { TurnRequest } from './turn-request.ts'

/** @param selected by rivals.ts, with their owners verified */
export function selectCurrent(request: TurnRequest, record: ObjectRecord, selected: Selection): Selection {
  if (record.siblings.length < 2) return selected
  const { live, rivalry } = selected
  const current = namedBy(request, withoutReplaced(live, record))
  if (current.length === live.length) return selected
  // The key of a deleted object is free.
  if (!current.some((version) => hasSay(selected, version))) return { live: [] }
  const replaced = [...successorsAmong(live)]
    .filter(([, successor]) => current.includes(successor) && hasSay(selected, successor))
    .map(([version, successor]) => ({ version, successor }))
  const passedOver = live.filter((version) => !current.includes(version))
  return {
    live: current,
    rivalry: {
      outranked: rivalry?.outranked ?? new Set(),
      passedOver: [...(rivalry?.passedOver ?? []), ...passedOver],
      replaced
    }
  }
}

/** The versions of the owner that the request names. All of them if it names none, or if that owner has none, so that the request fails. */
function namedBy(request: TurnRequest, versions: readonly Sibling[]): readonly Sibling[] {
  const [owner, claim] = [demandedOwner(request), claimOf(request)]
  const isHeld = ({ ownership }: Sibling): boolean =>
    ownership !== undefined && holderOf(ownership) === claim?.key
  const named = versions.filter(
    (version) =>
      (owner === undefined || version.ownership?.key === owner) &&
      (claim === undefined || isHeld(version) || (claim.adopt && !hasOwner(version)))
  )
  return named.some(hasOwner) ? named : versions
}
