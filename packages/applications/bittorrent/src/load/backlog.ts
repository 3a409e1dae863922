// The queue in front of each kind of costly work: runs of a tracker object, and gets and puts of
// objects. It limits how many jobs run at a time, and how long the others wait.
//
//   fresh ──(FRESH_MS)──► late ──(MAX_WAIT_MS, or OVERLOADED_WAIT_MS)──► refused
//
// A job is fresh at first, and late once it has waited for FRESH_MS. A late job starts only if no
// fresh one can. So a burst is served in full, while under lasting overload all effort goes into
// answers that are still prompt. A job may belong to a group, such as a swarm or a client's
// address. Groups take turns, so that a burst of one group does not delay the others.
import { type Holder, Shares } from '@halley/membership'
import { BittorrentError } from '../errors.ts'

/**
 * How long a waiting job counts as fresh. A request may pass two queues, and should still be
 * answered within two seconds.
 */
export const FRESH_MS = 500
/**
 * The longest wait during a burst. A refused client may not return for minutes, whereas one that
 * waits retries only after 15 s (BEP 15).
 */
export const MAX_WAIT_MS = 10_000
/** The longest wait under lasting overload. Some clients of the DHT give up after two seconds. */
export const OVERLOADED_WAIT_MS = 1_500
/** The interval at which waiting jobs are aged. */
const TICK_MS = 20

/**
 * The error for a refused job. It is created once, because a stack trace would be most of a
 * refusal's cost.
 */
export const OVERLOADED = new BittorrentError(
  'SWARM_BUSY',
  'requests arrive faster than they can be served'
)

/** What a queue knows of the gateway's load, and reports to it (gateway-load.ts). */
export interface Load {
  /**
   * Whether requests have lain unread in the kernel for a while. Optional work is left out then.
   */
  readonly isBehind: boolean
  /** Whether requests have lately been refused for lack of CPU. */
  readonly isOverloaded?: boolean
  now(): number
  /**
   * Adds a queue to the measure of load. Returns a function that removes it.
   * @param waitMs how long the queue's oldest job has waited
   */
  include(waitMs: () => number): () => void
  /** Reports that a request was refused for lack of CPU. */
  refused(): void
}

/** For work that no client waits for. Its clock stands still, so no job is ever late. */
export const UNHURRIED: Load = {
  isBehind: false,
  now: () => 0,
  include: () => () => {},
  refused() {}
}

type QueueLoad = Pick<Load, 'now' | 'include' | 'refused'>

export interface Job {
  readonly group?: string | undefined
  /**
   * Who is charged for the job's place among the running jobs (`Shares`). All jobs of a group have
   * the same holders.
   */
  readonly holders?: readonly Holder[]
  /**
   * @param ended must be called once when the job has ended, and not before `start` has returned
   */
  start(ended: () => void): void
  refuse(error: BittorrentError): void
}

interface Waiting {
  readonly job: Job
  readonly since: number
}

export class Backlog {
  readonly #running: Shares
  readonly #load: QueueLoad
  readonly #fresh = new Groups()
  readonly #late = new Groups()
  /** Set while jobs wait. */
  #stopTicking: (() => void) | undefined
  #maxWaitMs = MAX_WAIT_MS
  #startedAt = Number.NEGATIVE_INFINITY

  constructor(maxRunning: number, load: QueueLoad = UNHURRIED) {
    this.#running = new Shares(maxRunning)
    this.#load = load
  }

  add(job: Job): void {
    this.#fresh.add({ job, since: this.#load.now() })
    this.#advance()
  }

  /** @throws BittorrentError SWARM_BUSY, and what `work` throws */
  run<T>(work: () => Promise<T>, whose: Pick<Job, 'group' | 'holders'> = {}): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    this.add({
      ...whose,
      start: (ended) => work().then(resolve, reject).finally(ended),
      refuse: reject
    })
    return promise
  }

  #advance(): void {
    this.#age()
    this.#startFrom(this.#fresh)
    this.#startFrom(this.#late)
    if (this.#oldest !== undefined) this.#stopTicking ??= this.#tick()
    else {
      this.#stopTicking?.()
      this.#stopTicking = undefined
    }
  }

  get #oldest(): Waiting | undefined {
    return this.#late.oldest ?? this.#fresh.oldest
  }

  /**
   * Whether a job has started recently. Waits and refusals are reported to `#load` only then. A
   * queue that stands still waits for a node that does not answer, which is no sign of a lack of
   * CPU.
   */
  get #isMoving(): boolean {
    return this.#load.now() - this.#startedAt < FRESH_MS
  }

  #tick(): () => void {
    // The timer is unreferenced, so that jobs behind one that never ends do not keep a stopped
    // gateway's process alive.
    const timer = setInterval(() => this.#advance(), TICK_MS).unref()
    const exclude = this.#load.include(() =>
      this.#isMoving ? this.#load.now() - this.#oldest!.since : 0
    )
    return () => {
      clearInterval(timer)
      exclude()
    }
  }

  /** Moves jobs from fresh to late, and refuses those that have waited too long. */
  #age(): void {
    const now = this.#load.now()
    const lateSince = this.#late.oldest?.since
    if (lateSince === undefined) this.#maxWaitMs = MAX_WAIT_MS
    for (const waiting of this.#fresh.takeBefore(now - FRESH_MS)) {
      this.#late.add(waiting)
      // Jobs are still becoming late, long after the oldest late job arrived. So the overload
      // lasts, and late jobs would wait in vain.
      if (this.#isMoving && now - (lateSince ?? now) > OVERLOADED_WAIT_MS)
        this.#maxWaitMs = OVERLOADED_WAIT_MS
    }
    for (const { job } of this.#late.takeBefore(now - this.#maxWaitMs)) {
      if (this.#isMoving) this.#load.refused()
      job.refuse(OVERLOADED)
    }
  }

  #startFrom(groups: Groups): void {
    for (const waiting of groups.heads()) {
      if (!this.#running.hasRoomFor([])) return
      const { job } = waiting
      const release = this.#running.tryTake(job.holders ?? [])
      if (release === undefined) continue
      groups.remove(waiting)
      groups.sendBack(job.group)
      this.#startedAt = this.#load.now()
      job.start(() => {
        release()
        groups.sendBack(job.group)
        this.#advance()
      })
    }
  }
}

/** Waiting jobs, both by age and by group. */
class Groups {
  readonly #byAge = new Set<Waiting>()
  /** The next group comes first. No list is empty. */
  readonly #byGroup = new Map<Job['group'], Waiting[]>()

  get oldest(): Waiting | undefined {
    return this.#byAge.values().next().value
  }

  add(waiting: Waiting): void {
    this.#byAge.add(waiting)
    this.#byGroup.getOrInsertComputed(waiting.job.group, () => []).push(waiting)
  }

  /**
   * The oldest job of each group. A group that `sendBack` moves during the iteration is visited
   * again.
   */
  *heads(): Iterable<Waiting> {
    for (const list of this.#byGroup.values()) yield list[0]!
  }

  /** @param head the oldest of its group */
  remove(head: Waiting): void {
    const list = this.#byGroup.get(head.job.group)!
    list.shift()
    if (list.length === 0) this.#byGroup.delete(head.job.group)
    this.#byAge.delete(head)
  }

  /** Moves a group to the end of the line. */
  sendBack(group: Job['group']): void {
    const list = this.#byGroup.get(group)
    if (list === undefined) return
    this.#byGroup.delete(group)
    this.#byGroup.set(group, list)
  }

  takeBefore(time: number): Waiting[] {
    const taken: Waiting[] = []
    for (const waiting of this.#byAge) {
      if (waiting.since >= time) break
      this.remove(waiting)
      taken.push(waiting)
    }
    return taken
  }
}
