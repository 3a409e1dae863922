// Decides which of an object's replicas (its homes) runs a background event. Merges and timers
// should run once for an object, but all homes notice them at about the same time. An election
// would cost messages, so there is a fixed order of precedence, that of the key's preference list:
//
//   The first home that is up acts at once. Each other home waits a while for every home before it,
//   then checks its own copy again, and takes over if there is still something to do. Homes whose
//   disk or sandbox is stalled come last.
//
// Two homes may still both act, for example during a partition. They then write concurrent
// versions, as two clients would.
import { type Key, type ObjectRecord, ownQuorum } from '@halley/model'
import type { Parts } from '../parts.ts'

export type PrecedenceInit = Pick<
  Parts,
  'self' | 'preferences' | 'n' | 'isDown' | 'isStalled' | 'now'
>

/**
 * Counts the homes that are up and come before this node. Undefined if this node is not a home of
 * the object.
 */
export function countHomesBefore(
  { self, preferences, n, isDown, isStalled, now }: PrecedenceInit,
  key: Key,
  record: ObjectRecord,
  counted: (before: number | undefined) => void
): void {
  preferences.find(key, now(), (list) => {
    const homes = list.slice(0, ownQuorum(record)?.n ?? n)
    const up = homes.filter((home) => home === self || !isDown(home))
    if (isStalled !== undefined) up.sort((a, b) => Number(isStalled(a)) - Number(isStalled(b)))
    const before = up.indexOf(self)
    counted(before < 0 ? undefined : before)
  })
}
