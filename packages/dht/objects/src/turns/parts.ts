// What the parts in this folder share. ../objects.ts builds it. Each part does the work of one
// phase of a turn, which is one execution of an event, and then hands the turn back through
// `advance`, `fail` or `end`.

import type { Millis, TransitMap } from '@halley/basics'
import type { ClientResponse, Failure, Key, NodeId } from '@halley/model'
import type { Owners } from '../access/owners.ts'
import type { ObjectsCounts } from '../counts.ts'
import type { ObjectsEffect } from '../effects.ts'
import type { Chains } from '../handlers/chains.ts'
import type { Seeds } from '../handlers/seeds.ts'
import type { ObjectsOptions } from '../options.ts'
import type { CacheStamps } from '../ordered/cache-stamps.ts'
import type { OrderedRules } from '../ordered/port.ts'
import type { Accounting } from './accounting.ts'
import type { Mailboxes } from './mailbox.ts'
import type { Turn } from './turn.ts'

/**
 * The pauses of this node's process. During a pause, clients may give up on their requests and
 * write through other nodes. So a permission to write or a shared commit from before the latest
 * pause is void.
 */
interface Pauses {
  count: number
  resumedAt: Millis
}

export interface TurnParts {
  readonly self: NodeId
  readonly options: ObjectsOptions
  readonly counts: ObjectsCounts
  readonly emit: (effect: ObjectsEffect) => void
  /** The monotonic clock. */
  readonly now: () => Millis
  /**
   * How far the cluster's clock is ahead of the turn's. It is 0 for an ordered object, whose group
   * corrects the time itself.
   */
  readonly clockAhead: (turn: Turn) => Millis
  readonly pauses: Pauses
  /** The turns in progress, by id. */
  readonly turns: TransitMap<number, Turn>
  /** Each object's lock, called its gate, with the turns that queue for it. */
  readonly mailboxes: Mailboxes
  readonly accounting: Accounting
  /** The handlers that wait for network calls. */
  readonly chains: Chains
  /**
   * Tracks whether the heap that the sandbox keeps for `comet.cached` still matches the stored
   * version.
   */
  readonly cacheStamps: CacheStamps
  /** The seeds of the handlers' randomness. */
  readonly seeds: Seeds
  /** Verifies which public key an object belongs to. */
  readonly owners: Owners
  readonly orderedRules: OrderedRules

  /** Takes the turn's next step: runs a handler, commits, or fails. */
  readonly advance: (turn: Turn) => void
  /** Gives the object's gate to the next turn, if `holder` has it. */
  readonly passGate: (key: Key, holder: number) => void
  /** Ends a turn that has changed nothing. */
  readonly fail: (turn: Turn, failure: Failure) => void
  /**
   * Ends a turn.
   * @param response undefined if the event has succeeded and has no client
   * @param hasChanged whether the turn may have changed the object, so that waiting turns must read
   *   it again
   */
  readonly end: (turn: Turn, response: ClientResponse | undefined, hasChanged: boolean) => void
}
