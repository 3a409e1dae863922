// The one queue of the announcements that wait for their swarm's object. Each object's
// announcements are collected into batches, and each batch is written with one put. A popular swarm
// therefore costs at most ten puts per second, however many peers announce themselves.
//
//   add ──► batch ──► ready ──► put ──► the announcements resolve
//            ▲ │                 │ the DHT's announcements, in an outage
//   its turn │ ▼ nobody waits    │
//          deferred ◄────────────┘
//
// A batch is ready 100 ms after the last put, or with 250 announcements. At most 16 puts run at
// once. A batch is deferred if no client waits for the object.
//
// Deferred objects take turns at CALM_RATE. An announcement that a client waits for ends its
// object's deferral.

import { BittorrentError, isOutage } from '../errors.ts'
import { Backlog, FRESH_MS, type Load, OVERLOADED, UNHURRIED } from '../load/backlog.ts'
import {
  BATCH_PEERS,
  CALM_RATE,
  DEFERRED,
  GATHER_MS,
  MAX_CONCURRENT_PUTS,
  MAX_PENDING,
  OUTAGE_MS
} from './limits.ts'
import { inheritSeed } from './record.ts'

/** What an object is told about one peer. */
export interface Write {
  /** Undefined if the peer has gone. */
  readonly record: Uint8Array | undefined
  readonly hasCompleted?: boolean
  /**
   * Until when the write is retried in an outage. It is set for the DHT, which cannot ask a client
   * to come back soon.
   */
  readonly retryUntil?: number | undefined
  /**
   * If this is set, the write is deferred, and this is called after each put of it. A later write
   * of the same peer replaces the callback too, so repeated announcements take no more memory.
   */
  readonly onPut?: ((error?: unknown) => void) | undefined
}

/** The announcements of one put. */
export interface Batch {
  /** The latest write of each peer, by its name. */
  readonly peers: Map<string, Write>
  /** Resolved once the announcements are durable. */
  readonly done: PromiseWithResolvers<void>
  /** Since when a client has been waiting for the batch; undefined if no client waits. */
  awaitedSince: number | undefined
}

/** The batches for one object. */
export class Outbox {
  /** Only the last batch takes more announcements. Those before it are full. */
  readonly batches: Batch[] = []
  putting = false
  timer: NodeJS.Timeout | undefined
  lastPutAt = Number.NEGATIVE_INFINITY
}

/**
 * `To` is one object of a swarm. Its `level` is 0 for the first object, and one more for each split
 * into branches (swarm.ts).
 */
export class Writes<To extends { readonly outbox: Outbox; readonly level: number }> {
  readonly #put: (to: To, batch: Batch) => Promise<unknown>
  readonly #now: () => number
  /** Objects whose first batch is ready to be put. */
  readonly #ready: Backlog
  readonly #load: Load
  /** Objects that wait for their turn, the next first. */
  readonly #deferred = new Set<To>()
  #turnTimer: NodeJS.Timeout | undefined
  #turnMs: number = CALM_RATE.everyMs
  #pending = 0
  #isStopped = false
  /** The callers of `settle` that wait. */
  readonly #settling: (() => void)[] = []

  /**
   * @param put writes a batch or moves its announcements to other batches, and resolves its `done`.
   *   If it rejects, so does `done`.
   */
  constructor(
    put: (to: To, batch: Batch) => Promise<unknown>,
    now: () => number,
    load = UNHURRIED
  ) {
    this.#ready = new Backlog(MAX_CONCURRENT_PUTS, load)
    this.#load = load
    this.#put = put
    this.#now = now
  }

  get hasDeferred(): boolean {
    return this.#deferred.size > 0
  }

  /**
   * Whether another announcement for this object may be deferred.
   * @param to undefined for a swarm that is not cached
   */
  canDefer(to: To | undefined): boolean {
    const isWaiting = to !== undefined && this.#deferred.has(to)
    return this.#pending < DEFERRED.peers && (this.#deferred.size < DEFERRED.swarms || isWaiting)
  }

  /**
   * Resolves when the write is durable. A deferred one that is dropped never settles.
   * @throws BittorrentError SWARM_BUSY
   */
  add(to: To, name: string, write: Write, isDeferred = write.onPut !== undefined): Promise<void> {
    const { batches } = to.outbox
    const last = batches.at(-1)
    const isOpen = last !== undefined && last.peers.size < BATCH_PEERS
    if (!isOpen && !isDeferred && this.#isLate(batches[0])) throw OVERLOADED
    // A write replaces the same peer's earlier one in the open batch. It inherits from that whether
    // the peer is a seed, and whether it has completed its download.
    const before = isOpen ? last.peers.get(name) : undefined
    if (before === undefined) {
      if (this.#pending >= MAX_PENDING) throw busy()
      this.#pending++
    }
    const batch = isOpen ? last : newBatch()
    if (!isOpen) batches.push(batch)
    if (before?.record && write.record) inheritSeed(write.record, before.record)
    batch.peers.set(name, before?.hasCompleted ? { ...write, hasCompleted: true } : write)
    // A deferred write defers its object only if no batch was waiting. Otherwise it travels with
    // the batches that are there.
    if (!isDeferred) {
      batch.awaitedSince ??= this.#load.now()
      this.#deferred.delete(to)
    } else if (last === undefined) this.#defer(to)
    this.#schedule(to)
    return batch.done.promise
  }

  /** Drops the announcements of the deferred objects that `isDropped` selects. */
  dropDeferred(isDropped: (to: To) => boolean): void {
    for (const to of this.#deferred) {
      if (!isDropped(to)) continue
      this.#deferred.delete(to)
      for (const { peers } of to.outbox.batches.splice(0)) this.#release(peers.size)
    }
  }

  /**
   * Drops what is deferred, and resolves when no announcement is pending. Nothing is repeated
   * afterwards.
   */
  async settle(): Promise<void> {
    this.#isStopped = true
    this.dropDeferred(() => true)
    if (this.#pending > 0) await new Promise<void>((resolve) => this.#settling.push(resolve))
  }

  /**
   * Whether a client has waited too long for an object's first batch. A new batch for that object
   * is then refused: batches keep their order, so it would be late too.
   */
  #isLate(batch: Batch | undefined): boolean {
    return batch?.awaitedSince !== undefined && this.#load.now() - batch.awaitedSince > 2 * FRESH_MS
  }

  #defer(to: To): void {
    this.#deferred.add(to)
    this.#turnTimer ??= setTimeout(() => this.#nextTurn(), this.#turnMs).unref()
  }

  /** Ends the deferral of the object that has waited longest. */
  #nextTurn(): void {
    const [to, next] = this.#deferred
    this.#turnTimer = undefined
    if (to === undefined) return
    // A gateway under load skips the turn. A put costs as much as fifty answers, and the ledger's
    // table offers these peers meanwhile (write-behind.ts).
    if (this.#load.isBehind || this.#load.isOverloaded) return this.#defer(to)
    this.#deferred.delete(to)
    this.#schedule(to)
    if (next !== undefined) this.#defer(next)
  }

  #schedule(to: To): void {
    const { outbox } = to
    const first = outbox.batches[0]
    if (first === undefined || outbox.putting || this.#deferred.has(to)) return
    const waitMs = outbox.lastPutAt + GATHER_MS[to.level]! - this.#now()
    if (waitMs <= 0 || first.peers.size >= BATCH_PEERS) this.#begin(to)
    else outbox.timer ??= setTimeout(() => this.#begin(to), waitMs)
  }

  #begin(to: To): void {
    clearTimeout(to.outbox.timer)
    to.outbox.timer = undefined
    to.outbox.putting = true
    this.#ready.add({
      start: (ended) => this.#send(to, this.#put).finally(ended),
      refuse: (error) => this.#send(to, () => Promise.reject(error))
    })
  }

  async #send(to: To, put: (to: To, batch: Batch) => Promise<unknown>): Promise<void> {
    const { outbox } = to
    const batch = outbox.batches.shift() as Batch
    outbox.lastPutAt = this.#now()
    try {
      await put(to, batch)
      this.#turnMs = CALM_RATE.everyMs
    } catch (error) {
      batch.done.reject(error)
      if (isTransient(error)) this.#retry(to, batch)
    }
    this.#release(batch.peers.size)
    outbox.putting = false
    this.#schedule(to)
  }

  /**
   * Defers the writes of a failed batch again, unless they have expired or a later write of the
   * peer has replaced them.
   */
  #retry(to: To, { peers }: Batch): void {
    if (this.#isStopped) return
    const { batches } = to.outbox
    this.#turnMs = OUTAGE_MS
    for (const [name, write] of peers) {
      const isCurrent =
        this.#now() < (write.retryUntil ?? 0) && !batches.some((later) => later.peers.has(name))
      if (isCurrent && this.#pending < DEFERRED.peers) void this.add(to, name, write, true)
    }
    if (batches.length > 0 && !batches.some(isAwaited)) this.#defer(to)
  }

  #release(count: number): void {
    this.#pending -= count
    if (this.#pending === 0) for (const resolve of this.#settling.splice(0)) resolve()
  }
}

/**
 * Whether a put has failed because of the network or a lack of CPU, and so is retried. A put to an
 * object that is over its budget is not, because retries would keep the object over it.
 */
function isTransient(error: unknown): boolean {
  if (!isOutage(error)) return false
  return (
    error.code === 'SWARM_UNREACHABLE' || error === OVERLOADED || error.details.cause === 'BUSY'
  )
}

function isAwaited({ awaitedSince }: Batch): boolean {
  return awaitedSince !== undefined
}

function newBatch(): Batch {
  const batch: Batch = { peers: new Map(), done: Promise.withResolvers(), awaitedSince: undefined }
  const ended = (error?: unknown) => {
    for (const { onPut } of batch.peers.values()) onPut?.(error)
  }
  // This also keeps a failure that no client waits for from ending the process as an unhandled
  // rejection.
  batch.done.promise.then(ended, ended)
  return batch
}

function busy(): BittorrentError {
  return new BittorrentError(
    'SWARM_BUSY',
    `${MAX_PENDING} announcements are pending; try again later`,
    {
      allowed: MAX_PENDING
    }
  )
}
