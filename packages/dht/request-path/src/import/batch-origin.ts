// The imports of always-writable objects at their origin, the node that the client has asked. Plain
// values that arrive together travel in one batch to each coordinator, which stores those whose
// keys are free (batch-coordinator.ts). All others become ordinary requests, a window at a time.
//
//   arrived ──► in a batch ──► stored, or failed ──► answered
//      │            └──► left alone ──┐
//      └──────────────────────────────┴──► waiting ──► ../request/intake.ts
//
// Invariant: a batch that is not answered becomes ordinary requests only if its coordinator has had
// no permission to write (../request/permission.ts). So no import is stored twice.

import type { Millis } from '@halley/basics'
import {
  type Caller,
  type ClientRequest,
  type ClientResponse,
  type Failure,
  type ImportResult,
  isOrdered,
  type Key,
  type Message,
  NO_USAGE,
  type NodeId,
  type ObjectRecord,
  type PutRequest,
  withUnknownOutcome
} from '@halley/model'
import { isPlainImport } from '@halley/objects'
import { inBatches, type ReplicationOptions } from '@halley/replication'
import type { Parts } from '../parts.ts'
import type { BatchCoordinator } from './batch-coordinator.ts'

export interface BatchOriginInit
  extends Pick<Parts, 'self' | 'replication' | 'now' | 'isDown' | 'declines'> {
  readonly options: Pick<ReplicationOptions, 'quorum' | 'requestTimeoutMs'>
  readonly coordinator: BatchCoordinator
  /** Begins an ordinary request. `ended` has to follow. */
  readonly request: (id: number, request: ClientRequest, caller: Caller) => void
  readonly answer: (id: number, response: ClientResponse) => void
}

type ImportRequest = PutRequest & { readonly restored: ObjectRecord }

interface Import {
  readonly id: number
  readonly key: Key
  readonly record: ObjectRecord
  readonly request: ImportRequest
  readonly caller: Caller
  /** It does not begin after this time, because its client may have given up. */
  readonly until: Millis
}

/** The most imports that are in batches at a time. */
const IN_BATCHES = 1_024

/**
 * The most imports that are ordinary requests at a time. That is below the admission limit with
 * which a node starts by default (../request/admission.ts).
 */
const ALONE = 128

const WAITED_TOO_LONG: Failure = {
  code: 'BUSY',
  message: 'the import has waited too long behind others. Nothing was written'
}

const UNANSWERED: Failure = withUnknownOutcome({
  code: 'TIMEOUT',
  message: 'the coordinator has not answered after it began to write'
})

export function isImport(request: ClientRequest): request is ImportRequest {
  return request.op === 'put' && request.restored !== undefined && !isOrdered(request.key)
}

export class BatchOrigin {
  readonly #init: BatchOriginInit
  readonly #arrived: Import[] = []
  readonly #waiting: Import[] = []
  /** The ids of the imports that are ordinary requests. */
  readonly #alone = new Set<number>()
  #inBatches = 0

  constructor(init: BatchOriginInit) {
    this.#init = init
  }

  /** The import begins at the next `flush`. */
  add(id: number, request: ImportRequest, caller: Caller): void {
    const { key, restored: record, conditions } = request
    const until = this.#init.now() + this.#init.options.requestTimeoutMs
    // A batch stores only under free keys, whereas `match` demands an existing object.
    const mayCreate = conditions?.match === undefined && isPlainImport(key, record)
    const queue = mayCreate ? this.#arrived : this.#waiting
    queue.push({ id, key, record, request, caller, until })
  }

  /** An ordinary request has been answered. */
  ended(id: number): void {
    if (this.#alone.size > 0) this.#alone.delete(id)
  }

  /** Begins as many imports as there is room for. */
  flush(): void {
    while (this.#arrived.length > 0 && this.#inBatches < IN_BATCHES) {
      const imports = this.#take(this.#arrived, IN_BATCHES - this.#inBatches)
      // A single import gains nothing, and would lose a round trip if its key is taken.
      if (imports.length > 1 && this.#init.declines() === undefined) this.#locate(imports)
      else this.#waiting.push(...imports)
    }
    while (this.#waiting.length > 0 && this.#alone.size < ALONE)
      for (const { id, request, caller } of this.#take(this.#waiting, ALONE - this.#alone.size)) {
        this.#alone.add(id)
        this.#init.request(id, request, caller)
      }
  }

  /** Removes the first imports from the queue. Refuses those whose time is up. */
  #take(queue: Import[], count: number): Import[] {
    const now = this.#init.now()
    const taken = queue.splice(0, count)
    for (const { id, until } of taken)
      if (until <= now) this.#init.answer(id, { ok: false, failure: WAITED_TOO_LONG })
    return taken.filter(({ until }) => until > now)
  }

  #locate(imports: readonly Import[]): void {
    const { replication, isDown, now } = this.#init
    const byCoordinator = new Map<NodeId | undefined, Import[]>()
    let pending = imports.length
    this.#inBatches += imports.length
    for (const one of imports)
      replication.nodesOf(one.key, now(), (list) => {
        const first = list.find((node) => !isDown(node))
        byCoordinator.getOrInsert(first, []).push(one)
        if (--pending > 0) return
        for (const [node, share] of byCoordinator) this.#deliver(node, share)
      })
  }

  /** If there is no coordinator, or it takes no batches, the imports become ordinary requests. */
  #deliver(node: NodeId | undefined, imports: readonly Import[]): void {
    const { self, replication, coordinator } = this.#init
    if (node === self) coordinator.fromClient(imports, (all) => this.#settle(node, imports, all))
    else if (node === undefined || !replication.takesBatches(node)) this.#settle(self, imports, [])
    else for (const batch of inBatches(imports)) this.#forward(node, batch)
  }

  #forward(node: NodeId, batch: readonly Import[]): void {
    const { replication, options, now } = this.#init
    const { quorum, requestTimeoutMs } = options
    const copies = batch.map(({ key, record }) => ({ key, record }))
    let isPermitted = false
    const ended = (answer?: Message): void => {
      if (answer?.type === 'imported') return this.#settle(node, batch, answer.results)
      this.#settle(node, batch, isPermitted ? batch.map(() => ({ failure: UNANSWERED })) : [])
    }
    // Half of the imports' time is left for the ordinary requests that follow a silence.
    const until = now() + requestTimeoutMs / 2
    replication.shared.rpcs.ask(
      node,
      until,
      (id) => ({ type: 'import-many', id, quorum, copies }),
      {
        confirm: () => {
          isPermitted = true
          return now() + requestTimeoutMs
        },
        answered: ended,
        unanswered: ended
      }
    )
  }

  /** An import without a result was left alone. */
  #settle(coordinator: NodeId, batch: readonly Import[], results: readonly ImportResult[]): void {
    const { answer } = this.#init
    this.#inBatches -= batch.length
    for (const [at, one] of batch.entries()) {
      const { dot, failure } = results[at] ?? {}
      if (dot !== undefined) {
        const context = { [dot.actor]: dot.counter }
        answer(one.id, { ok: true, coordinator, context, usage: NO_USAGE, op: 'put', dots: [dot] })
      } else if (failure !== undefined) answer(one.id, { ok: false, failure })
      else this.#waiting.push(one)
    }
  }
}
