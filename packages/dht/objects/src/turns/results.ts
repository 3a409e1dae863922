// Emits the result of a turn, which is one execution of an event: the response to its client, and the actions that its handlers have
// deferred until the commit.
//
// Invariant: deferred actions are emitted only for a turn that has succeeded, and never for a watcher's get or a dry run.
import {
  type ClientResponse,
  type Failure,
  type NodeId,
  type ReadObject,
  reconciledSiblings
} from '@halley/model'
import type { ObjectsEffect } from '../effects.ts'
import { countTick } from '../events/tick.ts'
import { budgetUsageOf, inspection, type OwnerStorage, summaries } from '../inspect.ts'
import { allOf, type Invocation } from '../invocation.ts'
import { withReads } from '../reads.ts'
import { ReplicaFailures } from '../replica-failures.ts'
import type { Turn } from '../turn.ts'
import { isBackground, isDryRun, isForWatcher, type TurnRequest } from '../turn-request.ts'
import { withWriteWarnings } from '../write-warnings.ts'
import type { TurnParts } from './parts.ts'

type StorageOf = (owner: NodeId) => OwnerStorage

export class Results {
  readonly #parts: TurnParts
  readonly #storageOf: StorageOf | undefined
  /** The timers that have failed at this replica. Inspections and the responses to writes report them. */
  readonly #replicaFailures = new ReplicaFailures()

  constructor(parts: TurnParts, storageOf: StorageOf | undefined) {
    this.#parts = parts
    this.#storageOf = storageOf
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
    if (request.op === 'select') counts.add(response === undefined ? 'selections' : 'selectionsFailed')
    if (response === undefined) return emit({ type: 'ended', turn: id, done: true })

    const withWarnings = withWriteWarnings(response, turn, this.#replicaFailures)
    this.#respond(id, request, reading === undefined ? withWarnings : withReads(withWarnings, reading))
  }

  #respond(turn: number, request: TurnRequest, response: ClientResponse): void {
    // A background event, such as a tick, has a response only if it has failed.
    if (isBackground(request)) this.#parts.emit({ type: 'ended', turn, done: false, response })
    else this.#parts.emit({ type: 'respond', turn, response })
  }

  /** Replies to earlier callers, and sends extra copies to the nodes that the object has chosen. ../effects.ts describes each effect. */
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
    const accounts = { spending: accounting.spending, chains, options, room: this.#storageOf }
    const spent = budgetUsageOf(accounts, object, turn, now())
    const siblings = reconciledSiblings(object.record).map((version) =>
      this.#replicaFailures.addTo(key, version)
    )
    const versions = summaries(turn, owners.verified(key, siblings))
    return inspection(object, versions, self, spent)
  }
}

/** Reports in the object's log that a handler has broken a rule. */
export function violationEffect(turn: number, invocation: Invocation, failure: Failure): ObjectsEffect {
  const { key, event } = invocation
  return { type: 'sandbox.rejected', turn, key, event, failure, invocation }
}
