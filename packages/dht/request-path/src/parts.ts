// What the parts of the request path share. node/node/src/cores/node.ts builds it, and each part's
// `…Init` type picks what it uses.

import type { Millis } from '@halley/basics'
import type { Coordinate, Failure, Message, NodeId } from '@halley/model'
import type { Objects } from '@halley/objects'
import type { Replication, Standings } from '@halley/replication'
import type { KeyTraits } from './request/key-traits.ts'
import type { Way } from './request/plan.ts'
import type { Proofs } from './request/proofs.ts'
import type { Stalls } from './stalls.ts'

export interface Parts {
  readonly self: NodeId
  readonly objects: Objects
  readonly replication: Replication
  readonly standings: Standings
  /** What earlier requests have shown about the handlers of each key. */
  readonly traits: KeyTraits
  readonly proofs: Proofs
  /** The monotonic clock, for durations and deadlines. */
  readonly now: () => Millis
  /** The time of day, which may jump. */
  readonly wall: () => Millis
  /** This node's network coordinates, which the requests of its clients carry. */
  readonly coordinates: () => Coordinate | undefined
  /** A new id for a turn, which is one execution of an event in the objects core. */
  readonly nextTurn: () => number
  /**
   * The reason why this node may not coordinate now, or undefined.
   * @param storesNothing the request leaves no copy here
   */
  readonly declines: (storesNothing?: boolean) => Failure | undefined
  readonly stalls: Stalls
  /** The digest of this node's limits (request/declining.ts). */
  readonly limits: string
  readonly isDown: (node: NodeId) => boolean
  /** Reports a failed assertion. */
  readonly broken: (message: string) => void
  /** Reports which way (request/plan.ts) a request has taken. */
  readonly took: (way: Way) => void
  readonly send: (to: NodeId, message: Message) => void
}
