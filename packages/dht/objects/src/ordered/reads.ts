// Suspends methods that await reads of other instances (ordered/order/src/events/reads.ts). The
// reading method keeps its place in its instance's mailbox, so its call stays a transaction. While
// it waits, it releases the instance's lock (the gate, mailbox.ts) to reads by other instances,
// which see the state before its call. A method that is being read cannot read further, so no cycle
// of waiting instances can form.
//
//   deciding  ──wait───────────────────────────────────► calling
//   calling   ──every read is answered, or one is not──► returning
//   returning ──it has the gate again──────────────────► deciding
//
// What the other method throws rejects the reader's promise. An outage fails the reader's event, as
// does waiting for `chainMs` in all. A turn is one execution of an event (turn.ts), and the diagram
// shows its phases. A chain is its suspended handler in the sandbox. A turn may wait several times:
// a `Wait` has the unanswered reads (`open`) and the results of one wait, and `turn.reading` adds
// up the time and the usage of all.

import { type Cancel, type Deadline, Deadlines, LruMap, type Millis } from '@halley/basics'
import {
  bareKey,
  type ClientResponse,
  type Failure,
  isOrdered,
  type Key,
  NO_USAGE,
  parseStub,
  type SeenRead,
  type Usage
} from '@halley/model'
import { retryOf } from '@halley/model/retries'
import { MIGRATION_TIMER } from '../classes/migration-progress.ts'
import type { ObjectsCounts } from '../counts.ts'
import type { ObjectsEffect } from '../effects.ts'
import type { CallResult, ReadCall, Waiting } from '../handlers/calls.ts'
import { NO_CALLS } from '../handlers/chains.ts'
import type { Failed, Invocation } from '../handlers/invocation.ts'
import { addUsage, type Reading, type Turn } from '../turns/turn.ts'
import { isForWatcher, isRead } from '../turns/turn-request.ts'

export interface ReadsInit {
  readonly options: { readonly chainMs: Millis }
  readonly counts: ObjectsCounts
  readonly emit: (effect: ObjectsEffect) => void
  /** The turn waits no longer. `resume` has to follow when it has its gate again. */
  readonly ready: (turn: Turn) => void
}

export interface ReadAnswer {
  /**
   * What settles the reader's promise, or the reader's failure if the instance could not answer.
   */
  readonly result: CallResult | Failure
  /** What the read adds to the usage of its reader, so that a visitor pays for it. */
  readonly usage: Usage
  /**
   * A summary of the result, for a watcher or a room's connection that follows its changes. It
   * takes a hash, so it is made on demand.
   */
  readonly seen: () => SeenRead
}

interface Wait {
  readonly turn: Turn
  readonly waiting: Waiting
  readonly since: Millis
  readonly open: Map<number, ReadCall>
  readonly results: CallResult[]
  readonly cancel: Cancel
  outage?: Failure
}

/** How many timed-out reads are remembered (`#silentAt`). */
const SILENT = 1_024

/**
 * Retries of a call wait outside the mailbox until the call has ended. They enter it within this
 * time, and then count as having queued behind it.
 */
const ATTEMPTS_MS = 500

export class Reads {
  readonly #init: ReadsInit
  /** By their turns. */
  readonly #waits = new Map<number, Wait>()
  readonly #deadlines = new Deadlines<Wait>()
  /** When a read has last timed out, by the reader and what it has read. */
  readonly #silentAt = new LruMap<string, Millis>(SILENT)

  constructor(init: ReadsInit) {
    this.#init = init
  }

  /** The turn's handler waits for reads. Returns a failure if it may not. */
  wait(turn: Turn, waiting: Waiting, now: Millis): Failed | undefined {
    const { options, counts, emit } = this.#init
    const { reads = [], begun } = waiting
    const failure = refusalOf(turn, waiting) ?? this.#sharedOutage(turn, reads)
    if (failure !== undefined) return this.#fail(turn, waiting, failure)
    turn.reading ??= { waitedMs: 0, begun, seen: [], usage: NO_USAGE }
    turn.phase = 'calling'
    const wait: Wait = {
      turn,
      waiting,
      since: now,
      open: new Map(reads.map((read) => [read.id, read])),
      results: [],
      cancel: () => cancel()
    }
    const until = now + options.chainMs - turn.reading.waitedMs
    const cancel = this.#deadlines.set(until, 'a read takes too long', wait)
    this.#waits.set(turn.id, wait)
    counts.add('instanceReads', reads.length)
    for (const read of reads)
      emit({ type: 'readInstance', turn: turn.id, key: turn.request.key, read })
    return undefined
  }

  /** The answer to a read. It is ignored if the reader has given up. */
  answered(turn: number, id: number, { result, usage, seen }: ReadAnswer, now: Millis): void {
    const wait = this.#waits.get(turn)
    if (wait === undefined || !wait.open.has(id)) return
    if ('code' in result) return this.#end(wait, result)
    const reading = wait.turn.reading as Reading
    const { request, caller } = wait.turn
    // A watcher, and a room's connection, follow what the handler has read. A connection's event is
    // a plain 'call', its 'join', or an 'emit', which is how its access is checked again
    // (ordered/classes/src/rooms/access.ts).
    const { event = 'call' } = caller.connection ?? {}
    if (isForWatcher(request) || event !== 'call') reading.seen.push(seen())
    reading.usage = addUsage(reading.usage, usage)
    wait.results.push(result)
    wait.open.delete(id)
    if (wait.open.size > 0) return
    reading.waitedMs += now - wait.since
    this.#end(wait)
  }

  /** Continues the handler, or returns the failure of its event. */
  resume(turn: Turn): Failed | undefined {
    const { waiting, results, outage } = this.#waits.get(turn.id) as Wait
    this.#waits.delete(turn.id)
    turn.phase = 'deciding'
    if (outage !== undefined) return this.#fail(turn, waiting, outage)
    const resumption = {
      chain: waiting.chain,
      results: results.sort((a, b) => a.id - b.id),
      invocation: turn.invocation as Invocation,
      begun: turn.reading?.begun
    }
    this.#init.emit({ type: 'sandbox.resume', turn: turn.id, resumption })
    return undefined
  }

  deadline(): Deadline | undefined {
    return this.#deadlines.next()
  }

  tick(now: Millis): void {
    for (const wait of this.#deadlines.due(now)) {
      const keys = Array.from(wait.open.values(), ({ key }) => key)
      for (const key of keys) this.#silentAt.set(pairOf(wait.turn, key), now)
      this.#end(wait, this.#silence(keys[0] as Key))
    }
  }

  /**
   * Calls that have queued behind a read which timed out share its failure. Each would otherwise
   * block their instance for as long again.
   */
  #sharedOutage(turn: Turn, reads: readonly ReadCall[]): Failure | undefined {
    const since = turn.startedAt - ATTEMPTS_MS
    const silent = reads.find(
      ({ key }) => (this.#silentAt.peek(pairOf(turn, key)) ?? since) > since
    )
    return silent && this.#silence(silent.key)
  }

  #silence(key: Key): Failure {
    const { chainMs } = this.#init.options
    return unreachable(
      key,
      `it did not answer within the ${chainMs} ms that a call may wait for its reads`
    )
  }

  #end(wait: Wait, outage?: Failure): void {
    wait.cancel()
    wait.open.clear()
    if (outage !== undefined) wait.outage = outage
    this.#init.ready(wait.turn)
  }

  #fail(
    { id: turn, request, invocation }: Turn,
    { chain, usage }: Waiting,
    failure: Failure
  ): Failed {
    const { emit, counts } = this.#init
    const [{ key }, given] = [request, invocation as Invocation]
    if (failure.code === 'INSTANCE_UNREACHABLE') counts.add('instanceReadsUnanswered')
    emit({ type: 'sandbox.drop', turn, key, chain })
    // A timer or a message has no client who would see the failure.
    emit({ type: 'sandbox.rejected', turn, key, event: given.event, failure, invocation: given })
    return { ok: false, failure, usage }
  }
}

function pairOf({ request }: Turn, key: Key): string {
  return `${request.key}\n${key}`
}

function refusalOf(
  { request, invocation }: Turn,
  { calls, reads = [] }: Waiting
): Failure | undefined {
  const { source, event, timer, isDeployed } = invocation as Invocation
  if (isRead(request)) return nestedRead(bareKey(request.key))
  if (!isOrdered(request.key) || parseStub(source) === undefined) return UNORDERED_READER
  if (!isDeployed) return OPEN_NETWORK
  if (event === 'put' || event === 'upgrade' || timer?.name === MIGRATION_TIMER) return EARLY_READ
  if (reads.some(({ type }) => type === 'queries')) return METHOD_QUERIES
  return calls.length > 0 ? NO_CALLS : undefined
}

/**
 * From this many steps on, a handler's failure reports them in its details, as the failure of a
 * long run does.
 */
const NAMED_STEPS = 2 ** 20

/**
 * The response of a turn that has read other instances: with their usage, and for a watcher with
 * the reads themselves.
 */
export function withReads(response: ClientResponse, { seen, usage }: Reading): ClientResponse {
  // The reads are left out of a failure that may pass on a retry.
  const reads =
    seen.length === 0 || (!response.ok && retryOf(response.failure) !== 'no') ? {} : { reads: seen }
  if (response.ok) return { ...response, ...reads, usage: addUsage(response.usage, usage) }
  const { failure } = response
  const steps = stepsOfFailure(failure) + usage.steps
  if (failure.code !== 'HANDLER_THREW' || steps < NAMED_STEPS) return { ...response, ...reads }
  return { ok: false, failure: { ...failure, details: { ...failure.details, steps } }, ...reads }
}

export function stepsOfFailure({ details }: Failure): number {
  return typeof details?.steps === 'number' ? details.steps : 0
}

/**
 * The failure for an instance that could not be read. It fails the reader's whole event, and the
 * method cannot catch it. Otherwise a short outage could be taken for a result, or fail a message
 * for good.
 */
export function unreachable(key: Key, why: string): Failure {
  return {
    code: 'INSTANCE_UNREACHABLE',
    message: `${key} could not be read, so nothing was done: ${why}`
  }
}

/** @param name of the instance or the query function that was read */
export function nestedRead(name: string): Failure {
  const message = `${name} is being read, so it cannot read further. Let its reader make both reads`
  return { code: 'CALLS_NESTED', message }
}

function unsupported(message: string): Failure {
  return { code: 'READ_UNSUPPORTED', message }
}

const UNORDERED_READER = unsupported(
  'only the instances of an ordered class can read other instances'
)

export const OPEN_NETWORK = unsupported(
  'reading other instances needs a private cluster; give its nodes a secret'
)

export const EARLY_READ = unsupported(
  'a constructor, onPut, onUpgrade and a migration cannot read other instances; read in a method, or in a timer that they set'
)

const METHOD_QUERIES: Failure = {
  code: 'QUERY_MISPLACED',
  message:
    'comet.queries() works only in a query function or a workflow. A method can read instances with comet.object(), or be passed the result of a query'
}
