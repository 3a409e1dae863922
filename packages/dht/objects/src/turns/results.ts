// Emits the result of a turn, which is one execution of an event: the response to its client, and
// the actions that its handlers have deferred until the commit.
//
// Invariant: deferred actions are emitted only for a turn that has succeeded, and never for a
// watcher's get or a dry run.

import { defined } from '@halley/basics'
import {
  type ClientResponse,
  explainStuck,
  type Failure,
  type Key,
  type NodeId,
  type ObjectRecord,
  type ReadObject,
  reconciledSiblings,
  type Stuck,
  TIMERS
} from '@halley/model'
import type { ObjectsEffect } from '../effects.ts'
import { IN_CONFLICT } from '../events/conflict.ts'
import { countTick } from '../events/tick.ts'
import { allOf, type Invocation } from '../handlers/invocation.ts'
import {
  budgetUsageOf,
  inspection,
  maySeeNames,
  type OwnerStorage,
  summaries,
  visibleStuck
} from '../inspection/inspect.ts'
import { ReplicaFailures } from '../inspection/replica-failures.ts'
import { withReads } from '../ordered/reads.ts'
import type { TurnParts } from './parts.ts'
import type { Turn } from './turn.ts'
import { isBackground, isDryRun, isForWatcher, type TurnRequest } from './turn-request.ts'

/** What an inspection learns from the replication core. */
export interface InspectionSources {
  /**
   * Storage that the objects of an owning node (through which they were put) use at this node.
   * Default: none.
   */
  readonly room?: (owner: NodeId) => OwnerStorage
  /** How an object with this record is stuck. Default: in no way. */
  readonly stuckOf?: (key: Key, record: ObjectRecord) => readonly Stuck[]
}

export class Results {
  readonly #parts: TurnParts
  readonly #sources: InspectionSources
  /** The timers that have failed at this replica. Inspections report them. */
  readonly #replicaFailures = new ReplicaFailures()

  constructor(parts: TurnParts, sources: InspectionSources) {
    this.#parts = parts
    this.#sources = sources
  }

  /** Answers an event that was not admitted. */
  refuse(id: number, request: TurnRequest, failure: Failure): void {
    this.#respond(id, request, { ok: false, failure })
  }

  /** @param response undefined if the event has succeeded and has no client */
  release(turn: Turn, response: ClientResponse | undefined): void {
    const { counts, emit } = this.#parts
    const { id, request, reading } = turn
    if (request.op === 'tick') countTick(counts, turn.outcomes)
    if (response === undefined || response.ok) this.#emitDeferredActions(turn)
    if (request.op === 'select')
      counts.add(response === undefined ? 'selections' : 'selectionsFailed')
    if (response === undefined)
      return emit({
        type: 'ended',
        turn: id,
        done: true,
        ...defined({ failure: mergeFailureOf(turn) })
      })

    this.#respond(id, request, reading === undefined ? response : withReads(response, reading))
  }

  #respond(turn: number, request: TurnRequest, response: ClientResponse): void {
    // A background event, such as a tick, has a response only if it has failed.
    if (isBackground(request))
      this.#parts.emit({
        type: 'ended',
        turn,
        done: false,
        response,
        ...(!response.ok && { failure: causeOf(response.failure) })
      })
    else this.#parts.emit({ type: 'respond', turn, response })
  }

  /**
   * Replies to earlier callers, and sends extra copies to the nodes that the object has chosen.
   * ../effects.ts describes each effect.
   */
  #emitDeferredActions({ id, request, outcomes, copies, afterwards }: Turn): void {
    const { chains, now, emit } = this.#parts
    if (isForWatcher(request) || isDryRun(request)) return
    const { key } = request
    const replies = allOf(outcomes, 'replies')
    const chosen = afterwards?.chosen
    const mayPlace = chosen !== undefined && chains.affords(key, chosen.length, now())
    if (replies.length > 0) emit({ type: 'reply', turn: id, key, replies })
    if (copies !== undefined) emit({ type: 'spread', turn: id, key, nodes: copies })
    if (afterwards?.selects) emit({ type: 'select', turn: id, key })
    if (afterwards?.ticked) this.#replicaFailures.note(key, afterwards.ticked)
    if (mayPlace) emit({ type: 'place', turn: id, key, nodes: chosen })
  }

  /** The response to an inspection, which runs no handler. */
  inspect(turn: Turn, object: ReadObject): ClientResponse {
    const { self, accounting, chains, options, owners, now } = this.#parts
    const { key } = turn.request
    const accounts = { spending: accounting.spending, chains, options, room: this.#sources.room }
    const spent = budgetUsageOf(accounts, object, turn, now())
    const siblings = reconciledSiblings(object.record).map((version) =>
      this.#replicaFailures.addTo(key, version)
    )
    const verified = owners.verified(key, siblings)
    const stuck = visibleStuck(turn, verified, this.#sources.stuckOf?.(key, object.record) ?? [])
    const inspected = inspection(object, summaries(turn, verified), self, spent)
    const latest = verified.at(-1)
    const hidesSends = !maySeeNames(turn, latest, verified)
    return { ...inspected, ...(stuck.length > 0 && { stuck }), ...(hidesSends && { hidesSends }) }
  }
}

/**
 * The failure, with the code of the exceeded limit in place of NO_REPLICA. A node leaves an event
 * to the next home if it exceeds a lowered limit (../handlers/own-settings.ts). If the object stays
 * stuck, that limit is the cause to report.
 */
function causeOf(failure: Failure): Failure {
  const exceeded = failure.code === 'NO_REPLICA' ? failure.details?.exceeded : undefined
  return typeof exceeded === 'string' ? { ...failure, code: exceeded } : failure
}

/**
 * Why a merge in the background has run handlers, but written nothing. If all of them have
 * succeeded, the only possible reason is too many timers (../events/merge.ts).
 */
function mergeFailureOf({ request, outcomes, commit }: Turn): Failure | undefined {
  if (request.op !== 'merge' || outcomes.length === 0 || commit !== undefined) return undefined
  if (outcomes.some((outcome) => outcome.ok && outcome.isConflict)) return IN_CONFLICT
  return outcomes.findLast((outcome) => !outcome.ok)?.failure ?? TOO_MANY_TIMERS
}

const TOO_MANY_TIMERS: Failure = {
  code: 'TIMER_INVALID',
  message: `the merged object would have more than ${TIMERS} timers`
}

/**
 * Reports in the object's log that it is stuck. The message of its error is left to an inspection.
 * It belongs to no turn.
 */
export function stuckLine(key: Key, stuck: Stuck): ObjectsEffect & { type: 'sandbox.rejected' } {
  const { code, cause, remedy } = explainStuck(stuck)
  const failure = { code, message: `${cause}. ${remedy}` }
  return {
    type: 'sandbox.rejected',
    turn: 0,
    key,
    event: 'stuck',
    failure
  }
}

/** Reports in the object's log that a handler has broken a rule. */
export function violationEffect(
  turn: number,
  invocation: Invocation,
  failure: Failure
): ObjectsEffect {
  const { key, event } = invocation
  return { type: 'sandbox.rejected', turn, key, event, failure, invocation }
}
