// The sandbox's pool: worker threads that run handlers, with a fair queue in front of them.
//
// A job goes to the worker that has its code loaded, unless another one has much less to do. If a
// worker is lost, the job that it was running fails, and its other jobs run again elsewhere. That
// is safe because an invocation is a pure function of its request.
//
// A slot supervises one worker, and `ahead` is its backlog in microseconds. `fairness` is the key
// by which jobs take turns in the queue. An image is a snapshot of the heap with the code loaded. A
// chain is a suspended handler: only its worker can resume or drop it, so such a job is "pinned"
// there.
import { SANDBOX_LIMITS } from '../limits.ts'
import type { MachineRequest } from '../machine/outcome.ts'
import { FairQueue } from './fair-queue.ts'
import { type Executor, failed, type Job, type WorkerId } from './job.ts'
import { Slot } from './slot.ts'

/**
 * A job leaves the worker that has its code's image if that worker has this many more microseconds
 * of work than another.
 */
const AFFINITY = 500

/**
 * With this, a pool tests its workers with the request `probe` whenever one was lost (slot.ts). It
 * calls `onStalled(true)` when none of them works, and `onStalled(false)` when one does again.
 */
export interface Supervision {
  readonly probe: MachineRequest
  readonly onStalled: (isStalled: boolean) => void
}

export class Pool implements Executor {
  readonly #queue = new FairQueue<Job>(SANDBOX_LIMITS.queued, SANDBOX_LIMITS.queuedPerKey)
  readonly #createSlots: () => readonly Slot[]
  #slots: readonly Slot[] = []
  /** Why the first workers could not be started, as the end of a message. Empty if they could. */
  #failure = ''
  #closed = false
  readonly #supervision: Supervision | undefined
  #isStalled = false

  /**
   * A pool whose workers start with the first job. So a process whose handlers are all short has no
   * worker threads.
   *
   * @param module the interpreter; it must not reject
   */
  constructor(module: Promise<WebAssembly.Module>, workers: number, supervision?: Supervision) {
    this.#supervision = supervision
    const onLost = (): void => {
      for (const slot of this.#slots) slot.probe()
    }
    const probing = supervision && { request: supervision.probe, onLost }
    const requeue = (jobs: readonly Job[]) => this.#requeue(jobs)
    this.#createSlots = () =>
      Array.from({ length: workers }, () => new Slot(module, requeue, false, probing))
  }

  /**
   * A pool whose workers are ready.
   * @throws if a worker fails to start
   */
  static async start(module: Promise<WebAssembly.Module>, workers: number): Promise<Pool> {
    const pool = new Pool(module, workers)
    pool.#startWorkers()
    try {
      await Promise.all(pool.#slots.map((slot) => slot.ready))
      return pool
    } catch (error) {
      await pool.close()
      throw error
    }
  }

  /**
   * @param workerId pins the job to a worker. Pinned jobs are few, so they are exempt from the
   *   queue's bounds.
   */
  run(request: MachineRequest, fairness: string, answer: Job['answer'], workerId?: WorkerId): void {
    if (this.#slots.length === 0 && !this.#closed) this.#startWorkers()
    const job = { request, fairness, answer, workerId }
    const idlest = this.#queue.size === 0 && workerId === undefined ? this.#idlest() : undefined
    if (this.#closed) answer(failed('CLOSED', 'the sandbox is closed'))
    else if (idlest !== undefined) this.#slotFor(job, idlest).give(job)
    else if (this.#queue.push(fairness, job, workerId !== undefined)) this.#dispatch()
    else
      answer(failed('BUSY', `${this.#queue.size} invocations are waiting already; try again later`))
  }

  async close(): Promise<void> {
    this.#closed = true
    for (const job of this.#queue.drain())
      job.answer(failed('CLOSED', 'the sandbox was closed before the invocation ran'))
    await Promise.all(this.#slots.map((slot) => slot.close()))
  }

  #startWorkers(): void {
    this.#slots = this.#createSlots()
    for (const slot of this.#slots)
      slot.ready.catch((error: Error) => {
        this.#failure = `: ${error.message}`
        this.#dispatch()
      })
  }

  #requeue(jobs: readonly Job[]): void {
    for (const job of jobs.toReversed()) {
      if (this.#closed)
        job.answer(failed('CLOSED', 'the sandbox was closed before the invocation ended'))
      else this.#queue.unshift(job.fairness, job)
    }
    this.#dispatch()
  }

  #dispatch(): void {
    while (this.#queue.size > 0) {
      const idlest = this.#idlest()
      if (idlest === undefined) break
      const job = this.#queue.shift()!
      if (job.workerId === undefined) this.#slotFor(job, idlest).give(job)
      else if (!this.#dispatchPinned(job.workerId, job)) break
    }
    const isStalled = !this.#closed && this.#slots.every((slot) => slot.dead)
    if (isStalled !== this.#isStalled) {
      this.#isStalled = isStalled
      this.#supervision?.onStalled(isStalled)
    }
    if (isStalled)
      for (const job of this.#queue.drain())
        job.answer(failed('SANDBOX_FAULT', `no worker could be started${this.#failure}`))
  }

  // Dispatches a pinned job. If its worker has no room, the whole queue waits, which is always
  // brief.
  #dispatchPinned(workerId: WorkerId, job: Job): boolean {
    const slot = this.#slots.find((candidate) => candidate.workerId === workerId)
    if (slot === undefined || slot.dead)
      job.answer(failed('CHAIN_LOST', 'the worker that held the chain was lost'))
    else if (slot.hasRoom) slot.give(job)
    else {
      this.#queue.unshift(job.fairness, job)
      return false
    }
    return true
  }

  // The slot with room that has the least to do.
  #idlest(): Slot | undefined {
    let idlest: Slot | undefined
    for (const slot of this.#slots)
      if (slot.hasRoom && (idlest === undefined || slot.ahead < idlest.ahead)) idlest = slot
    return idlest
  }

  /**
   * Prefers a worker that has the job's code, unless it has much more to do than the idlest one.
   */
  #slotFor(job: Job, idlest: Slot): Slot {
    if (idlest.knows(job.request.hash)) return idlest
    const home = this.#slots.find((slot) => slot.hasRoom && slot.knows(job.request.hash))
    return home !== undefined && home.ahead <= idlest.ahead + AFFINITY ? home : idlest
  }
}
