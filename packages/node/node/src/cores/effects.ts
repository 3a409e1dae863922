// The effects of a node. A node is a state machine without I/O: it takes inputs (inputs.ts), and
// returns effects, which ask its driver to send, store or run something. The order of effects
// carries no meaning: an effect that must follow a durable write is emitted only after the input
// `storage.written`.
import type { ClosestOptions, MembershipEffect, StandingEffect } from '@halley/membership'
import type { ClientResponse, Failure, Key } from '@halley/model'
import type { Debt, ObjectsEffect } from '@halley/objects'
import type { AnswerTo, GroupView, OrderEffect, Question } from '@halley/order'
import type { ReplicationEffect } from '@halley/replication'
import type { WatchCursor } from '@halley/request-path'

/**
 * A core's effects for the driver: those with a dot in their names. The node passes them on
 * unchanged.
 */
type ForWorld<CoreEffect> = Extract<CoreEffect, { readonly type: `${string}.${string}` }>

export type Effect =
  /** Messages, the disk, repairs (packages/dht/replication/src/effects.ts). */
  | ForWorld<ReplicationEffect>
  /** The sandbox (packages/dht/objects/src/effects.ts). */
  | ForWorld<ObjectsEffect>
  /**
   * Storing the membership, departures, addresses of peers
   * (packages/dht/membership/src/ring/membership.ts).
   */
  | ForWorld<MembershipEffect>
  /** This node's role in the overlay (packages/dht/membership/src/overlay/standing.ts). */
  | ForWorld<StandingEffect>
  /**
   * The disk of ordered objects, and what the log should say about them
   * (packages/ordered/order/src/order.ts).
   */
  | OrderEffect
  /** Answers `order.survey` and `order.recover`. */
  | {
      readonly type: 'operator.surveyed'
      readonly id: number
      readonly groups: readonly GroupView[]
    }
  /**
   * Answers `order.stop`: the node may stop. `left` groups still needed it when the time ran out.
   */
  | { readonly type: 'operator.excused'; readonly id: number; readonly left: number }
  /** Answers `order.ask`. */
  | {
      readonly type: 'operator.answered'
      readonly id: number
      readonly answer: AnswerTo<Question> | Failure
    }
  /** Answers `client.request`, once. */
  | { readonly type: 'client.respond'; readonly id: number; readonly response: ClientResponse }
  /**
   * The object has taken a `client.request`, whose client now waits for a later reply
   * (`comet.reply`).
   */
  | { readonly type: 'client.waits'; readonly id: number }
  /** Answers `client.watch`, once. */
  | { readonly type: 'client.changed'; readonly id: number; readonly seen: WatchCursor }
  /** Answered by `placement.found`. */
  | ({ readonly type: 'placement.find'; readonly key: Key } & ClosestOptions)
  /**
   * Stores the changed debts (overdrawn budgets, dht/objects/src/budgets/debts.ts). Best effort.
   * The next start gets them back by `storage.owed`.
   */
  | { readonly type: 'storage.owe'; readonly debts: readonly Debt[] }
