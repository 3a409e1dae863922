// Which home acts? Some things are to be done once for an object without any request: versions that met are merged, a timer runs.
// All homes notice at about the same time. They do not elect one of them, which would cost messages. There is an order instead:
//
//   The first home that is up acts at once. Each other home gives every home before it some time, then looks at its own copy again, and
//   steps in if there is still something to do.
//
// Two homes may act nevertheless, for example during a partition. They make concurrent versions then, as two clients would.
import { type Key, type Millis, type NodeId, type ObjectRecord, ownQuorum } from '@halley/model'
import type { PreferenceLists } from '../preference-lists.ts'

export interface PrecedenceInit {
  readonly self: NodeId
  readonly preferences: PreferenceLists
  /** The N of objects that do not choose their own. */
  readonly n: number
  readonly isDown: (node: NodeId) => boolean
  readonly now: () => Millis
}

/** Counts the homes that are up and come before this node. Undefined if this node is no home of the object. */
export function countHomesBefore(
  { self, preferences, n, isDown, now }: PrecedenceInit,
  key: Key,
  record: ObjectRecord,
  counted: (before: number | undefined) => void
): void {
  preferences.find(key, now(), (list) => {
    const homes = list.slice(0, ownQuorum(record)?.n ?? n)
    const before = homes.filter((home) => home === self || !isDown(home)).indexOf(self)
    counted(before < 0 ? undefined : before)
  })
}
