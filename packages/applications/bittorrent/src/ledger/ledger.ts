// The ledger replicates the trackers' tables between the gateways, which are the nodes that serve
// BitTorrent clients. Every gateway has all tables in memory. It appends its changes to its own
// log, which is stored in Halley (log.ts), and merges the logs of all others into its tables
// (table.ts). So the tables survive the loss of any gateway.
//
// An object for each swarm would cost a put and a get for each announcement of a small swarm. Here
// all requests that arrive within 20 ms share one round:
//
//   read the other logs ─► make the changes ─► write this log ─► answer
//
// How soon a change is durable depends on the method:
//
// - `commit`: the change is on W disks (the write quorum) before it resolves, and every later round
//   of any gateway sees it.
// - `commitLazily`: beyond WRITE_RATE, the round leaves its write to a later round. A write costs a
//   disk some tens of KB, however little has changed, and peers announce themselves again anyway.
// - `commitSoft`: the same, but if the round fails, the change is still made in memory. A
//   compaction logs it once the network is back.
// - `commitBehind`: the change is made in memory at once, and logged later.
//
// Each start of a gateway begins a new log, called a run. A gateway takes over the earlier runs of
// its node, and the runs of gateways that are gone. That means that its next compaction copies
// their records into its own log, and then deletes those runs.
import { hash, randomBytes } from 'node:crypto'
import { TokenBucket } from '@halley/basics'
import { every, steadyMs } from '@halley/clock'
import { distance, type HalleyNode } from 'halley'
import { within } from '../busy.ts'
import type { BittorrentCounts } from '../counts.ts'
import { swarmError } from '../errors.ts'
import { inParallel, ownCopy, SharedMap, valuesOf } from '../shared-map.ts'
import * as limits from './limits.ts'
import { type LogNode, LogReader, LogWriter, type OnRecord } from './log.ts'
import type { Table } from './table.ts'

export type LedgerNode = LogNode & Pick<HalleyNode, 'id'>

/**
 * The type of a record that carries a message to the other gateways (`send`), and belongs to no
 * table.
 */
const MESSAGE = 0

/**
 * The runs that are still being written, by node. A program may start several gateways on one node,
 * which must not take over each other.
 */
const RUNNING = new WeakMap<LedgerNode, Set<string>>()

/** The log of another run. */
interface ForeignLog {
  readonly reader: LogReader
  readonly gateway: number
  /** Nobody writes the log any more, and this gateway has to keep its records. */
  readonly isTakenOver: boolean
  readAt: number
}

export class Ledger {
  /** Names this gateway in records. */
  readonly gateway: number
  /** Milliseconds since 1970, at the start of the round. */
  now: number
  /** Estimated round-trip times to the other gateways that are writing, in milliseconds. */
  readonly distances = new Map<number, number>()
  /** The greatest of `distances`. */
  farthestMs = 0
  readonly #node: LedgerNode
  readonly #clock: () => number
  readonly #counts: BittorrentCounts
  readonly #run = randomBytes(8).toString('hex')
  /**
   * The list of runs, which tells the gateways what logs to read. It maps each run to its gateway.
   */
  readonly #runs: SharedMap
  readonly #log: LogWriter
  readonly #foreign = new Map<string, ForeignLog>()
  readonly #tables = new Map<number, Table>()
  #listener: ((message: Buffer) => void) | undefined
  #stopListening: (() => void) | undefined
  readonly #stopTicking: () => void

  /** The changes that wait for the next round. */
  #next: { readonly changes: (() => void)[]; readonly done: PromiseWithResolvers<void> } | undefined
  /**
   * Set while the changes of a round are being applied: the promise that resolves when the round
   * has ended.
   */
  #changing: Promise<void> | undefined
  /** The changes of `commitSoft` that wait for the next round. */
  #soft: { readonly changes: (() => void)[]; readonly done: Promise<void> } | undefined
  /**
   * Set while the changes of `commitSoft` are applied after their round has failed or timed out:
   * their promise, which rejects.
   */
  #changingInMemory: Promise<void> | undefined
  /** Whether the log has to be written before this round ends. */
  #mustWrite = false
  readonly #lazyWrites = new TokenBucket(limits.WRITE_RATE)
  /** Whether the tables have records of this gateway that its log lacks. */
  #hasUnlogged = false
  /** Whether the last round has failed, or a round has taken too long for `commitSoft`. */
  #isFailing = false
  #hasReadOwnCopies = false
  /** Set while a round runs or is scheduled. */
  #isBusy = false
  #roundAt = Number.NEGATIVE_INFINITY
  /** When this run's entry in the list of runs was last written. */
  #renewedAt = Number.NEGATIVE_INFINITY
  /** Whether the other logs have been read once. */
  #isLoaded = false
  #isStopped = false
  /**
   * Whether this run's entry in the list of runs has to be written, so that other gateways read its
   * log.
   */
  #isUnlisted = false

  /** The compaction in progress, of which each round takes one step. */
  #compaction: Generator<void, void> | undefined
  #compactedAt: number
  /** The runs whose records a compaction has copied, and which are now to be deleted. */
  #copied: string[] = []
  #deleting: Promise<void> = Promise.resolve()

  /** @param clock milliseconds since 1970 */
  constructor(node: LedgerNode, clock: () => number, counts: BittorrentCounts) {
    this.#node = node
    this.#clock = clock
    this.#counts = counts
    this.now = clock()
    this.#compactedAt = this.now
    this.gateway = hash('sha256', node.id, 'buffer').readUInt32BE()
    RUNNING.set(node, (RUNNING.get(node) ?? new Set<string>()).add(this.#run))
    this.#runs = new SharedMap(node, 'logs', clock)
    this.#log = new LogWriter(node, this.#run)
    this.#stopTicking = every(limits.TICK_MS, () => {
      this.expire()
      // An idle gateway starts polling only after it has read the logs once. Otherwise the first
      // node of a network would log failed requests until the others have started.
      if (this.#isLoaded || this.#hasUnwritten) this.#poll()
    })
  }

  get seconds(): number {
    return Math.floor(this.now / 1_000)
  }

  /** Whether no other gateway has a log. */
  get isAlone(): boolean {
    return this.#foreign.values().every((log) => log.isTakenOver)
  }

  /** Adds a table, before the first round. */
  add<T extends Table>(table: T): T {
    this.#tables.set(table.layout.type, table)
    return table
  }

  /**
   * Calls `change` when the tables are up to date, and resolves when its writes are durable. After
   * a failure, they may still take effect. A change may call this too: the inner change then runs
   * at once, as part of the same round.
   * @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE
   */
  commit(change?: () => void): Promise<void> {
    return this.commitLazily(() => {
      this.#mustWrite = true
      change?.()
    })
  }

  /** Like `commit`, but a busy gateway may resolve some seconds before the writes are durable. */
  commitLazily(change?: () => void): Promise<void> {
    if (this.#changing !== undefined) {
      change?.()
      return this.#changing
    }
    this.#next ??= { changes: [], done: Promise.withResolvers() }
    if (change !== undefined) this.#next.changes.push(change)
    this.#schedule()
    return this.#next.done.promise
  }

  /**
   * Like `commitLazily`, for soft state. If the round fails or is late, `change` still runs before
   * the promise rejects, on the tables as they are.
   * @throws BittorrentError SWARM_BUSY, SWARM_UNREACHABLE
   */
  commitSoft(change?: () => void): Promise<void> {
    const running = this.#changing ?? this.#changingInMemory
    if (running !== undefined) {
      change?.()
      return running
    }
    this.#soft ??= this.#softBatch()
    if (change !== undefined) this.#soft.changes.push(change)
    return this.#soft.done
  }

  /**
   * Calls `change` at once, on the tables as they are. A later round logs its writes, or else a
   * compaction after the outage.
   */
  commitBehind(change: () => void): void {
    this.#apply([change])
  }

  /**
   * Begins a batch for `commitSoft`. Its changes run in the next round, or in memory if that round
   * fails or is late.
   */
  #softBatch() {
    const changes: (() => void)[] = []
    const apply = () => this.#apply(changes.splice(0))
    const patienceMs = limits.PATIENCE_MS[this.#isFailing ? 'failing' : 'healthy']
    const done: Promise<void> = within(patienceMs, this.commitLazily(apply)).catch(
      (error: unknown) => {
        if (this.#soft?.done === done) this.#soft = undefined
        this.#isFailing = true
        this.#changingInMemory = done
        apply()
        this.#changingInMemory = undefined
        throw error
      }
    )
    return { changes, done }
  }

  #apply(changes: readonly (() => void)[]): void {
    this.now = this.#clock()
    for (const change of changes) {
      try {
        change()
      } catch (error) {
        this.#counts.fault(error)
      }
    }
  }

  /**
   * Merges the record in `table.draft` into the table, and appends it to this gateway's log. Call
   * this only within a commit.
   */
  write(table: Table): void {
    const { draft, layout } = table
    table.merge(draft, 0, true, this.seconds)
    // In an outage, the log would grow in memory with every announcement.
    if (this.#isFailing && this.#changing === undefined) this.#hasUnlogged = true
    else this.#log.append(layout.type, draft, 0, layout.recordBytes)
  }

  /**
   * Sends up to 65,535 bytes, through the log, to the gateways that listen. Call this only within
   * `commit`.
   */
  send(message: Uint8Array): void {
    this.#log.append(MESSAGE, message, 0, message.length)
  }

  /** Sets who gets the messages of other gateways. */
  listen(listener: ((message: Buffer) => void) | undefined): void {
    this.#stopListening?.()
    this.#listener = listener
    this.#stopListening = listener && every(limits.LISTENING_MS, () => this.#poll())
  }

  /** Removes some of the records that have expired; in a small table, all. */
  expire(): void {
    const seconds = Math.floor(this.#clock() / 1_000)
    for (const table of this.#tables.values()) table.expire(seconds, limits.EXPIRY_ROWS)
  }

  /** Resolves when all changes are durable or have failed. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#stopTicking()
    this.listen(undefined)
    // A failure of this last round is ignored here, because `#begin` counts it and rejects the
    // requests that wait. Lazy changes are then lost, as in a crash.
    if (this.#isBusy || this.#hasUnwritten) await this.commit().catch(() => {})
    await this.#deleting
    RUNNING.get(this.#node)?.delete(this.#run)
  }

  get #hasUnwritten(): boolean {
    return this.#log.isDirty || this.#hasUnlogged
  }

  /** Schedules a round without changes, which reads the other logs and writes what is due. */
  #poll(): void {
    // `#begin` counts a failure of this round, and the next tick tries again.
    if (this.#next === undefined && !this.#isStopped) void this.commitLazily()
  }

  #schedule(): void {
    if (this.#isBusy) return
    this.#isBusy = true
    const waitMs = this.#roundAt + limits.ROUND_MS - steadyMs()
    if (waitMs > 0) setTimeout(() => this.#begin(), waitMs)
    else setImmediate(() => this.#begin())
  }

  /** Runs the next round, and schedules another if changes have arrived meanwhile. */
  async #begin(): Promise<void> {
    const { changes, done } = this.#next!
    this.#next = undefined
    this.#soft = undefined
    // A failure reaches everybody who waits for the round. If nobody does, it must not end the
    // process.
    done.promise.catch(() => {})
    this.#roundAt = steadyMs()
    try {
      await this.#round(changes, done.promise)
      this.#isFailing = false
      done.resolve()
      if (this.#compaction !== undefined) this.#poll()
    } catch (error) {
      this.#counts.add('logFailures')
      this.#isFailing = true
      done.reject(swarmError(this.#runs.key, error))
    }
    this.#isBusy = false
    if (this.#next !== undefined) this.#schedule()
  }

  /**
   * One round, as drawn above. After a failed round, the log is flushed before new changes are
   * applied, so that changes do not pile up in memory while the network refuses them.
   */
  async #round(changes: readonly (() => void)[], done: Promise<void>): Promise<void> {
    this.now = this.#clock()
    await this.#read()
    if (this.#isFailing) await this.#flush()
    this.#mustWrite = false
    this.#changing = done
    this.#apply(changes)
    this.#changing = undefined
    if (this.#isCompactionDue()) this.#compaction = this.#compact()
    const isCompacting = this.#compaction !== undefined
    if (this.#compaction?.next().done) this.#compaction = undefined
    if (isCompacting || this.#isWriteDue()) await this.#flush()
    if (this.#copied.length > 0) await this.#deleteCopied()
  }

  #isWriteDue(): boolean {
    if (this.#mustWrite || this.#log.hasFullPage) return true
    return this.#log.isDirty && this.#lazyWrites.take(this.now)
  }

  /**
   * Reads the other logs for a round. Once they have been loaded, a failure or a delay is only
   * counted, and the round continues with the tables as they are.
   */
  async #read(): Promise<void> {
    if (this.#isLoaded)
      return within(limits.READ_MS, this.#readLogs()).catch(() => this.#counts.add('logFailures'))
    // No round succeeds before the logs were read once, or counts would begin again at zero.
    try {
      await this.#readLogs()
      this.#isLoaded = true
    } catch (error) {
      if (!this.#hasReadOwnCopies) await this.#readOwnCopies()
      throw error
    }
  }

  /**
   * Reads the logs from the node's own disk, so that a gateway that starts without a quorum still
   * has peers. These copies may be stale, so no log is taken over.
   */
  async #readOwnCopies(): Promise<void> {
    const node = { get: (key: string) => ownCopy(this.#node, key) }
    for (const value of valuesOf(await node.get(this.#runs.key))) this.#runs.merge(value)
    await inParallel(this.#runs.entries(), ({ name }) =>
      new LogReader(node, name, this.#merger(false)).read()
    )
    this.#hasReadOwnCopies = true
  }

  /** Reads the list of runs and the logs that are due, and updates `distances`. */
  async #readLogs(): Promise<void> {
    await this.#runs.read()
    const now = this.#clock()
    for (const run of this.#foreign.keys())
      if (this.#runs.get(run) === undefined) this.#foreign.delete(run)
    const due: ForeignLog[] = []
    const active: ForeignLog[] = []
    for (const { name: run, at, value } of this.#runs.entries()) {
      if (run === this.#run) continue
      const log = this.#foreignLog(run, Number(value), now - at > limits.ABANDONED_MS)
      const isActive = now - at < limits.ACTIVE_MS
      if (isActive && !log.isTakenOver) active.push(log)
      if (isActive || Math.abs(now - log.readAt) > limits.DORMANT_MS) due.push(log)
    }
    await inParallel(due, async (log) => {
      try {
        await log.reader.read()
        log.readAt = now
      } catch (error) {
        if (!this.#isLoaded) throw error
        this.#counts.add('logFailures')
      }
    })
    const here = this.#node.coordinates()
    this.distances.clear()
    for (const { gateway, reader } of active)
      if (here && reader.head?.place) this.distances.set(gateway, distance(here, reader.head.place))
    this.farthestMs = Math.max(0, ...this.distances.values())
  }

  #foreignLog(run: string, gateway: number, isAbandoned: boolean): ForeignLog {
    const isTakenOver =
      isAbandoned || (gateway === this.gateway && !RUNNING.get(this.#node)?.has(run))
    const known = this.#foreign.get(run)
    // A log that is now taken over is read again from its start, so that all its records are marked
    // as ours.
    if (known?.isTakenOver === isTakenOver) return known
    const reader = new LogReader(this.#node, run, this.#merger(isTakenOver))
    const log = { reader, gateway, isTakenOver, readAt: Number.NEGATIVE_INFINITY }
    this.#foreign.set(run, log)
    return log
  }

  #merger(isOurs: boolean): OnRecord {
    return (type, source, at, length) => {
      if (type === MESSAGE) return this.#listener?.(source.subarray(at, at + length))
      // Later versions may log other types.
      const table = this.#tables.get(type)
      if (table?.layout.recordBytes === length) table.merge(source, at, isOurs, this.seconds)
    }
  }

  async #flush(): Promise<void> {
    if (this.#log.isDirty) {
      this.#counts.add('logWrites')
      await this.#log.flush()
      this.#isUnlisted ||= Math.abs(this.now - this.#renewedAt) > limits.RENEW_MS
    }
    if (!this.#isUnlisted) return
    await this.#runs.write({ [this.#run]: this.gateway })
    this.#renewedAt = this.now
    this.#isUnlisted = false
  }

  /** The runs that this gateway takes over, and has read to their end. */
  #takenOver(): string[] {
    return [...this.#foreign].flatMap(([run, log]) =>
      log.isTakenOver && log.reader.isComplete ? run : []
    )
  }

  /**
   * A compaction is due if records are missing from the log, if the log is too large or too old, or
   * if a run was taken over.
   */
  #isCompactionDue(): boolean {
    if (this.#compaction !== undefined || this.#copied.length > 0 || this.#isStopped) return false
    const { bytes } = this.#log
    const needed = this.#tables
      .values()
      .reduce((sum, { ours, layout }) => sum + ours * layout.recordBytes, 0)
    if (this.#hasUnlogged || bytes > 2 * needed + limits.SLACK_BYTES) return true
    return (
      (bytes > 0 && this.now - this.#compactedAt > limits.COMPACT_MS) ||
      this.#takenOver().length > 0
    )
  }

  /** Logs all records again that this gateway has to keep. Each round takes one step. */
  *#compact(): Generator<void, void> {
    const runs = this.#takenOver()
    this.#hasUnlogged = false
    this.#log.beginCompaction()
    let visited = 0
    for (const table of this.#tables.values()) {
      const { type, recordBytes } = table.layout
      for (let row = table.after(0); row !== 0; row = table.after(row)) {
        if (table.isOurs(row) && table.expiryOf(row) > this.seconds) {
          table.renew(row, this.seconds)
          this.#log.append(type, table.bytes, row, recordBytes)
        }
        if (++visited % limits.COMPACT_ROWS === 0) yield
      }
    }
    this.#log.endCompaction()
    this.#compactedAt = this.now
    this.#copied = runs
  }

  async #deleteCopied(): Promise<void> {
    const readers = this.#copied.flatMap((run) => this.#foreign.get(run)?.reader ?? [])
    await this.#runs.write(Object.fromEntries(this.#copied.map((run) => [run, null])))
    for (const run of this.#copied.splice(0)) this.#foreign.delete(run)
    // Nothing refers to the pages any more, so rounds need not wait for this, and a failure only
    // wastes space.
    for (const reader of readers)
      this.#deleting = this.#deleting
        .then(() => reader.delete(this.#node))
        .catch(() => this.#counts.add('logFailures'))
  }
}
