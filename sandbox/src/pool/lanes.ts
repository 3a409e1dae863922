// Keeps long runs of deployed code away from the workers that everything else needs. A run cannot
// be interrupted, and its length is not known in advance. So it begins with a small allowance, and
// starts again on a worker for long runs if it outgrows that.
//
//   job ──► short lane (pool.ts), within SHORT_RUN ──► reply
//    │            └── outgrown ──┐
//    └── known to be long ───────┴──► long lane (long-pool.ts), within the code's limits ──► reply
//
// Starting again is safe, because a run is a pure function of its request, and its counts do not
// depend on its limits. Strangers' code uses only the short lane: its own limits keep it short.
//
// `fairness` is a job's key in the queue, by which this file recognizes an object. A handler that
// waits for its host is suspended under the number `chain`, and a job with a `workerId` resumes it
// there. `following` are the replies of further events of the object that ran in the same job.
import { sourceOf } from '@halley/model'
import { LRUCache } from 'lru-cache'
import { capped, LONG_RUNS, type RunLimits, SHORT_RUN } from '../limits.ts'
import { isExceeded } from '../machine/in-turn.ts'
import { isWaiting, type MachineReply, type MachineRequest } from '../machine/outcome.ts'
import type { Executor, Job, WorkerId } from './job.ts'
import { LongPool } from './long-pool.ts'

/** A handler that waits for its host. */
interface Suspended {
  workerId: WorkerId
  /**
   * Set in the short lane: the handler's requests so far, with which the long lane can repeat it.
   */
  history: MachineRequest[] | undefined
}

/** How long an object's last run was. `endless`: it has used up even the code's own limits. */
type Length = 'short' | 'long' | 'endless'

export class Lanes implements Executor {
  readonly #short: Executor
  readonly #long: LongPool
  readonly #lengths = new LRUCache<string, Length>({ max: LONG_RUNS.remembered })
  readonly #suspended = new Map<number, Suspended>()

  /** @param workers of the short lane */
  constructor(short: Executor, module: Promise<WebAssembly.Module>, workers: number) {
    this.#short = short
    this.#long = new LongPool(module, Math.max(LONG_RUNS.workers, workers + 2))
  }

  run(request: MachineRequest, fairness: string, answer: Job['answer'], workerId?: WorkerId): void {
    if (request.limits.isDeployed !== true)
      return this.#short.run(request, fairness, answer, workerId)
    const job = { request, fairness, answer, workerId }
    if (workerId !== undefined) return this.#resume(job)
    // An object whose last run was long skips the short lane only if a long worker is idle. This
    // call may be a short one, and must not wait in the long lane's queue.
    const wasLong = this.#lengths.get(fairness) === 'long' && this.#long.hasIdleWorker
    if (wasLong || isLarge(request)) this.#runLong(job)
    else this.#runShort(job, [request])
  }

  async close(): Promise<void> {
    await Promise.all([this.#short.close(), this.#long.close()])
  }

  /** Resumes or drops a suspended handler, in the lane that holds it. */
  #resume(job: Job): void {
    const { request } = job
    // The caller's `workerId` is outdated if the handler has been repeated in the long lane since.
    const { workerId = job.workerId, history } = this.#suspended.get(request.chain) ?? {}
    this.#suspended.delete(request.chain)
    if (history === undefined) this.#runLong({ ...job, workerId })
    else this.#runShort({ ...job, workerId }, [...history, request])
  }

  /**
   * Runs a job within the short lane's limits, and repeats it in the long lane if it exceeds them.
   * @param history all requests of the handler so far, including this one
   */
  #runShort(job: Job, history: MachineRequest[]): void {
    const { request, fairness, answer } = job
    const onReply: Job['answer'] = (reply, workerId) => {
      if (isExceeded(reply)) return this.#repeat(job, history)
      if (this.#lengths.has(fairness)) this.#lengths.set(fairness, 'short')
      if (isWaiting(reply)) this.#suspended.set(request.chain, { workerId: workerId!, history })
      // A later event of the job that has outgrown the allowance counts as not run, so the caller
      // sends it again.
      const end = reply.following?.findIndex(isExceeded) ?? -1
      const following = end < 0 ? reply.following : reply.following?.slice(0, end)
      if (following?.some(isWaiting))
        this.#suspended.set(request.chain, { workerId: workerId!, history })
      answer(end < 0 ? reply : { ...reply, following: following! }, workerId)
    }
    this.#short.run(
      { ...request, limits: shortLimitsOf(request.limits) },
      fairness,
      onReply,
      job.workerId
    )
  }

  // Runs a handler's requests again in the long lane. Only the last reply is passed on: the caller
  // already has the earlier ones.
  #repeat(job: Job, [request, ...later]: readonly MachineRequest[], workerId?: WorkerId): void {
    const next: Job['answer'] = (reply, id) =>
      isWaiting(reply) ? this.#repeat(job, later, id) : job.answer(reply, id)
    this.#runLong({
      ...job,
      request: request!,
      answer: later.length === 0 ? job.answer : next,
      workerId
    })
  }

  #runLong(job: Job): void {
    const { request, fairness } = job
    const answer: Job['answer'] = (reply, workerId) => {
      // A job that was refused has not run, and so says nothing about its length.
      if (reply.usage.steps > 0) this.#lengths.set(fairness, lengthOf(reply))
      if (isWaiting(reply) || reply.following?.some(isWaiting))
        this.#suspended.set(request.chain, { workerId: workerId!, history: undefined })
      job.answer(reply, workerId)
    }
    // The long lane is fair between groups of jobs. All objects that have run into their limits
    // share one group, and any other job belongs to that of its code and its caller's address.
    const isEndless = this.#lengths.get(fairness) === 'endless'
    this.#long.run(
      { ...job, answer },
      isEndless ? 'endless' : `${request.hash} ${sourceOf(request.address)}`
    )
  }
}

/** Whether reading the input, or loading the code, alone takes too long for the short lane. */
function isLarge({ frame, code, cache }: MachineRequest): boolean {
  if ((cache?.heap?.buffer.byteLength ?? 0) > SHORT_RUN.heapBytes) return true
  return frame.length > SHORT_RUN.frameBytes || code.length > SHORT_RUN.codeCharacters
}

function lengthOf(reply: MachineReply): Length {
  const { instructions, steps } = reply.usage
  if (instructions <= SHORT_RUN.limits.instructions && steps <= SHORT_RUN.limits.steps)
    return 'short'
  return isExceeded(reply) ? 'endless' : 'long'
}

// Memoised, because a worker is sent each distinct object of limits once.
const SHORT_LIMITS = new WeakMap<RunLimits, RunLimits>()

function shortLimitsOf(limits: RunLimits): RunLimits {
  return SHORT_LIMITS.getOrInsertComputed(limits, () => ({
    ...capped(limits, SHORT_RUN.limits),
    isShort: true
  }))
}
