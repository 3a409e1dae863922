// Decides which concurrent versions of an object an event sees. It adds these rules to those for
// rivals (rivals.ts), when a turn builds its facts:
//
//   1. A version whose code a deploy has replaced is passed over, until it has been upgraded
//      (../events/catch-up.ts).
//   2. If the new code is only in a version that was deleted or has expired, the object has no live
//      version until that upgrade.
//   3. A request that names an owner does not see the versions of others, if that owner has any.
//      This holds in a private cluster too.

import type { Millis } from '@halley/basics'
import {
  claimOf,
  correctForClockRollback,
  demandedOwner,
  divideByCode,
  endedSiblings,
  holderOf,
  liveSiblings,
  type ObjectRecord,
  outrankedIn,
  type Sibling
} from '@halley/model'
import { hasOwner, type Owners } from '../access/owners.ts'
import type { TurnRequest } from '../turns/turn-request.ts'
import { type Selection, select } from './rivals.ts'

/** The live versions that the event sees and, if it passes over any, which (`rivalry`). */
export function selectCurrent(
  event: Parameters<typeof select>[0],
  record: ObjectRecord,
  owners: Owners,
  now: Millis
): Selection {
  const { request } = event
  const unverified = correctForClockRollback(liveSiblings(record, now), now)
  if (record.siblings.length < 2) return { live: owners.verified(request.key, unverified) }
  // Live and ended versions are verified together, because one may get its ownership from another.
  const verified = owners.verified(request.key, [...unverified, ...endedSiblings(record, now)])
  const alive = verified.slice(0, unverified.length)
  const ended = verified.slice(alive.length)
  const byCode = divideByCode(record, alive, ended)

  // A request must not select a version that cannot run, or it would find the key free although
  // another object has it.
  const selected = select(event, record, byCode.current)
  const live = namedBy(request, selected.live)
  if (byCode.current.length === alive.length && live.length === selected.live.length)
    return selected

  // `losers` are the outranked incarnations of the record. If the request has selected one of them
  // (`isForRival`), that one decides, and `outranked` is empty for this event.
  const losers = event.options.isOpenNetwork ? outrankedIn(record) : new Set<string>()
  const outranked = selected.rivalry?.outranked ?? losers
  const deciding = live.filter(({ born }) => !outranked.has(born))
  const isForRival = deciding.some(({ born }) => losers.has(born))
  // Of the versions with replaced code, keep those that this event is to upgrade. If the new code
  // is only in an ended version (rule 2), that is any but a rival's, unless the event is for a
  // rival.
  const replaced = byCode.replaced.filter(({ version, successor }) => {
    if (ended.includes(successor)) return !isForRival && !losers.has(version.born)
    // An outranked predecessor takes no part in most events, so only a merge upgrades it.
    return deciding.includes(successor) && (!outranked.has(version.born) || request.op === 'merge')
  })
  // The key of a deleted object is free.
  if (deciding.length === 0 && replaced.length === 0) return { live: [] }
  const passedOver = new Set(selected.rivalry?.passedOver)
  for (const version of alive) if (!live.includes(version)) passedOver.add(version)
  return { live, rivalry: { outranked, passedOver: [...passedOver], replaced } }
}

/**
 * The versions of the owner that the request names. All of them if it names none, or if that owner
 * has none, so that the request fails.
 */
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
