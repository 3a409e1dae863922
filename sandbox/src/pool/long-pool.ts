// The workers for long runs (lanes.ts). Each runs one job at a time, and there may be more of them
// than cores: the operating system then shares the cores among them, so one long run does not have
// to wait for the end of another.
//
// Jobs belong to groups, such as the calls of one class from one address. Two rules keep the pool
// fair:
//
// 1. No group may occupy all workers.
// 2. A free worker takes the oldest job of the group that occupies the fewest workers.
//
// Workers start when they are needed, and end when they have been idle for a while.
import { LONG_RUNS } from '../limits.ts'
import { failed, type Job } from './job.ts'
import { Slot } from './slot.ts'

interface Queued {
  readonly job: Job
  readonly group: string
  readonly timer: NodeJS.Timeout
}

export class LongPool {
  readonly #module: Promise<WebAssembly.Module>
  readonly #max: number
  /**
   * Each slot, which supervises one worker (slot.ts), with the timer that ends it when it is idle.
   */
  readonly #slots = new Map<Slot, NodeJS.Timeout>()
  /** Oldest first. */
  readonly #queue = new Set<Queued>()
  /** The group of each job that a worker has. */
  readonly #running = new Map<Job, string>()
  #closed = false

  constructor(module: Promise<WebAssembly.Module>, max: number) {
    this.#module = module
    this.#max = max
  }

  get hasIdleWorker(): boolean {
    return this.#queue.size === 0 && [...this.#slots.keys()].some((slot) => slot.isIdle)
  }

  run(job: Job, group: string): void {
    if (this.#closed) return job.answer(failed('CLOSED', 'the sandbox is closed'))
    if (job.workerId !== undefined) return this.#runPinned(job, group)
    const waiting = [...this.#queue].filter((other) => other.group === group).length
    if (waiting >= LONG_RUNS.queuedPerGroup || this.#queue.size >= LONG_RUNS.queued)
      return job.answer(BUSY)
    // After this time the caller has nearly given up, and would not get the result.
    const timer = setTimeout(() => this.#refuse(queued, BUSY), LONG_RUNS.queuedMs)
    const queued = { job, group, timer }
    this.#queue.add(queued)
    this.#dispatch()
  }

  async close(): Promise<void> {
    this.#closed = true
    for (const queued of this.#queue)
      this.#refuse(queued, failed('CLOSED', 'the sandbox was closed before the invocation ran'))
    await Promise.all([...this.#slots.keys()].map((slot) => this.#end(slot)))
  }

  /** Runs a job on the worker that holds its suspended handler. */
  #runPinned(job: Job, group: string): void {
    const slot = [...this.#slots.keys()].find(({ workerId }) => workerId === job.workerId)
    if (slot === undefined || slot.dead)
      job.answer(failed('CHAIN_LOST', 'the worker that held the chain was lost'))
    else this.#give(slot, job, group)
  }

  /**
   * Gives idle workers to queued jobs, and starts a worker for each further job that may run. Such
   * a job stays queued until a worker is ready.
   */
  #dispatch(): void {
    const served = [...this.#running.values()]
    const slots = [...this.#slots.keys()]
    const idle = new Set(slots.filter((slot) => slot.isIdle))
    let starting = slots.filter((slot) => slot.isStarting).length
    const unserved = new Set(this.#queue)
    // Each round assigns the fairest job to an idle worker, or else to one that is starting, or
    // else starts one for it. `served` counts the job in all three cases.
    while (idle.size + starting > 0 || this.#slots.size < this.#max) {
      const next = this.#fairest(unserved, served)
      if (next === undefined) return
      unserved.delete(next)
      served.push(next.group)
      const { hash } = next.job.request
      const slot = [...idle].find((one) => one.knows(hash)) ?? [...idle][0]
      if (slot !== undefined) {
        idle.delete(slot)
        this.#remove(next)
        this.#give(slot, next.job, next.group)
      } else if (starting > 0) starting--
      else this.#start()
    }
  }

  /**
   * The job that gets the next worker, by the two rules above.
   * @param served lists each group once for each worker that it occupies
   */
  #fairest(jobs: ReadonlySet<Queued>, served: readonly string[]): Queued | undefined {
    let fairest: Queued | undefined
    let fewest = Number.POSITIVE_INFINITY
    for (const queued of jobs) {
      const workers = served.filter((group) => group === queued.group).length
      const wouldTakeAll = workers + 1 >= this.#max
      if (!wouldTakeAll && workers < fewest) [fairest, fewest] = [queued, workers]
    }
    return fairest
  }

  #give(slot: Slot, job: Job, group: string): void {
    const given: Job = {
      ...job,
      answer: (reply, workerId) => {
        this.#running.delete(given)
        this.#slots.get(slot)?.refresh()
        job.answer(reply, workerId)
      }
    }
    this.#running.set(given, group)
    slot.give(given)
  }

  #start(): void {
    const slot = new Slot(this.#module, (jobs) => this.#requeue(jobs), true)
    const timer = setTimeout(
      () => (slot.isIdle || slot.dead ? void this.#end(slot) : timer.refresh()),
      LONG_RUNS.idleMs
    )
    this.#slots.set(slot, timer.unref())
    slot.ready.catch((error: Error) => {
      void this.#end(slot)
      for (const queued of this.#queue)
        this.#refuse(
          queued,
          failed('SANDBOX_FAULT', `no worker could be started: ${error.message}`)
        )
    })
  }

  /** Called by a slot when it may have room again, with the jobs that its worker has not run. */
  #requeue(jobs: readonly Job[]): void {
    for (const job of jobs) {
      const group = this.#running.get(job) as string
      this.#running.delete(job)
      this.run(job, group)
    }
    if (this.#queue.size > 0) this.#dispatch()
  }

  #end(slot: Slot): Promise<void> {
    clearTimeout(this.#slots.get(slot))
    this.#slots.delete(slot)
    return slot.close()
  }

  #refuse(queued: Queued, reply: typeof BUSY): void {
    this.#remove(queued)
    queued.job.answer(reply)
  }

  #remove(queued: Queued): void {
    clearTimeout(queued.timer)
    this.#queue.delete(queued)
  }
}

const BUSY = failed(
  'BUSY',
  'all workers for long calls are taken; nothing was done, so try again later'
)
