// One slot of the sandbox's pool. It supervises one worker thread, and replaces it if it crashes or
// hangs. The slot keeps each job until it is answered.
//
// With `Probing`, a replacement first runs a trivial handler, the probe. If a worker fails that, or
// does not start, no job can be at fault. The slot is then dead, and tries another worker every
// RETRY_MS until one passes.

import { MessageChannel, Worker } from 'node:worker_threads'
import { hasWorkflowMarks } from '@halley/model'
import { INPUT, SANDBOX_LIMITS } from '../limits.ts'
import type { MachineReply, MachineRequest } from '../machine/outcome.ts'
import type { RowExchange } from '../rows.ts'
import { Fifo } from './fifo.ts'
import { type FromWorker, failed, type Job, type WorkerData, type WorkerId } from './job.ts'
import { JobSender, type SentCode } from './jobs.ts'
import { ReplyReceiver } from './replies.ts'
import { ringMemory } from './ring.ts'
import { type AnswerEnds, sendAnswer } from './row-channel.ts'
import { cpuTimes, Watchdog } from './watchdog.ts'

/**
 * Tells the pool that there may be room for more jobs. The pool must queue the given jobs again, in
 * order: the worker has not run them.
 */
type Requeue = (jobs: readonly Job[]) => void

interface DispatchedJob {
  readonly job: Job
  readonly code: SentCode
  /** The job's estimated duration when it was dispatched. */
  readonly microseconds: number
}

/**
 * `starting`: the worker cannot take jobs yet. `dead`: no worker runs here, because the last one
 * did not start, or failed the probe.
 */
type State = 'starting' | 'running' | 'dead' | 'closed'

export interface Probing {
  readonly request: MachineRequest
  /** A worker was lost during a job. */
  readonly onLost: () => void
}

const RETRY_MS = 5_000

/** How long a worker that is not blocked may take to start. */
const START_MS = 120_000

export class Slot {
  readonly ready: Promise<void>
  /** The worker that runs here now. */
  workerId: WorkerId = Symbol()
  /** The worker's backlog in microseconds, estimated from recent invocations. */
  ahead = 0
  readonly #module: Promise<WebAssembly.Module>
  readonly #requeue: Requeue
  readonly #isForLongRuns: boolean
  readonly #probing: Probing | undefined
  readonly #watch: Watchdog
  /** Whether the slot has died, and no worker has passed the probe since. */
  #hasDied = false
  #retry: NodeJS.Timeout | undefined
  // In the order in which the worker runs them: the first is the one that is running.
  readonly #dispatched = new Fifo<DispatchedJob>()
  /**
   * The progress that the watchdog sees: replies that were read, plus reads of rows that were
   * answered.
   */
  #read = 0
  /**
   * How many times the worker has returned its backlog: the jobs that it hands back unrun after one
   * took much longer than estimated.
   */
  #round = 0
  /** The part of the backlog that it has returned so far. */
  readonly #returned: Job[] = []
  #state: State = 'starting'
  /** Undefined if the system has refused every thread so far. */
  #worker: Worker | undefined
  #jobs!: JobSender
  #replies!: ReplyReceiver

  /** @param isForLongRuns gives the worker's thread a lower priority */
  constructor(
    module: Promise<WebAssembly.Module>,
    requeue: Requeue,
    isForLongRuns = false,
    probing?: Probing
  ) {
    const sample = () => {
      this.#receive()
      return { progress: this.#read, timeoutMs: this.#timeoutMs }
    }
    this.#watch = new Watchdog(sample, (afterMs) => this.#stuck(afterMs), probing && cpuTimes)
    this.#probing = probing
    this.#isForLongRuns = isForLongRuns
    this.#module = module
    this.#requeue = requeue
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.ready = promise
    this.#start(resolve, reject)
  }

  get dead(): boolean {
    return this.#hasDied
  }

  get isStarting(): boolean {
    return this.#state === 'starting'
  }

  get isIdle(): boolean {
    return this.#state === 'running' && this.#dispatched.length === 0
  }

  /** Whether the slot may be given another job. */
  get hasRoom(): boolean {
    const { aheadPerWorker, aheadMicroseconds } = SANDBOX_LIMITS
    return (
      this.#state === 'running' &&
      !this.#hasDied &&
      this.ahead < aheadMicroseconds &&
      this.#dispatched.length < aheadPerWorker &&
      this.#returned.length === 0
    )
  }

  knows(hash: string): boolean {
    return this.#worker !== undefined && this.#jobs.knows(hash)
  }

  give(job: Job): void {
    const code = this.#jobs.send(job.request, this.#round)
    const microseconds = code.microseconds * (1 + (job.request.following?.length ?? 0))
    if (this.#dispatched.length === 0) this.#worker?.ref()
    this.#dispatched.push({ job, code, microseconds })
    this.ahead += microseconds
    this.#watch.begin(job.request.limits.wallClockMs)
  }

  /** Has the worker run the probe, unless it has other jobs, which test it as well. */
  probe(): void {
    if (this.#probing === undefined || !this.isIdle) return
    const answer = (): void => {
      this.#hasDied = false
    }
    this.give({ request: this.#probing.request, fairness: '', workerId: this.workerId, answer })
  }

  async close(): Promise<void> {
    clearTimeout(this.#retry)
    this.#state = 'closed'
    this.#watch.end()
    await this.#worker?.terminate()
    this.#requeue(this.#takeAll())
  }

  #start(ready: () => void, failedToStart: (error: unknown) => void): void {
    try {
      this.#createWorker(ready, failedToStart)
    } catch (error) {
      // The system has refused a thread. The pool learns that later, like any other failed start,
      // because it may be in the middle of a dispatch.
      queueMicrotask(() => {
        if (this.#state === 'closed') return
        this.#die()
        failedToStart(error)
      })
    }
  }

  #createWorker(ready: () => void, failedToStart: (error: unknown) => void): void {
    const memory = { jobs: ringMemory(), replies: ringMemory() }
    const { port1: jobPort, port2: jobPortThere } = new MessageChannel()
    const { port1: replyPort, port2: replyPortThere } = new MessageChannel()
    const { port1: answerPort, port2: answerPortThere } = new MessageChannel()
    const count = new Int32Array(new SharedArrayBuffer(4))
    const workerData: WorkerData = {
      answers: { count, port: answerPortThere },
      isForLongRuns: this.#isForLongRuns,
      jobs: { memory: memory.jobs, port: jobPortThere },
      replies: { memory: memory.replies, port: replyPortThere }
    }
    this.#state = 'starting'
    this.workerId = Symbol()
    this.#round = 0
    const worker = new Worker(new URL('./worker.ts', import.meta.url), {
      workerData,
      transferList: [jobPortThere, replyPortThere, answerPortThere],
      // A worker inherits the process's options by default, and some, such as an inline script,
      // make no sense for it.
      execArgv: process.execArgv.filter((option) =>
        option.startsWith('--experimental-strip-types')
      ),
      resourceLimits: { stackSizeMb: SANDBOX_LIMITS.stackMegabytes }
    })
    this.#worker = worker
    this.#jobs = new JobSender({ memory: memory.jobs, port: jobPort })
    this.#replies = new ReplyReceiver({ memory: memory.replies, port: replyPort })
    this.#module.then((module) => {
      worker.postMessage(module)
      if (this.#probing !== undefined) this.#watch.begin(START_MS)
    }, failedToStart)
    worker.on('message', (message: FromWorker) => {
      if (worker !== this.#worker || this.#state === 'closed' || this.#state === 'dead') return
      if (message === 'replies') this.#receive()
      else if (message !== 'ready') this.#exchange({ count, port: answerPort }, message)
      else {
        this.#state = 'running'
        this.#watch.end()
        ready()
        this.#requeue([])
        if (this.#dispatched.length === 0) worker.unref()
      }
    })
    const lost = (why: string, error: unknown) => {
      if (worker !== this.#worker || this.#state === 'closed' || this.#state === 'dead') return
      if (this.#state === 'running') this.#replace(failed('SANDBOX_FAULT', why))
      else {
        this.#die()
        failedToStart(error)
      }
    }
    worker.on('error', (error) => lost(`the worker failed: ${(error as Error).message}`, error))
    worker.on('exit', () =>
      lost('the worker ended', new Error('the worker ended before it was ready'))
    )
  }

  /** Reads all replies that the worker has written, and answers their jobs. */
  #receive(): void {
    const replies = this.#replies
    replies.rearm()
    for (; replies.ready; replies.done()) {
      this.#read++
      const { job, code } = this.#dispatched.first!
      const reply = replies.read(code, job.request.cache)
      if (reply === undefined) this.#returned.push(job)
      else {
        code.microseconds += (reply.usage.microseconds - code.microseconds) / 2
        job.answer(reply, this.workerId)
      }
      this.#take()
    }
    // The worker returns its whole backlog, and that is queued again as a whole, so that no later
    // job overtakes an earlier one.
    const hasReturnedAll = this.#returned.length > 0 && this.#dispatched.length === 0
    if (hasReturnedAll) this.#round++
    this.#requeue(hasReturnedAll ? this.#takeAll() : [])
    // Only an idle worker lets the process exit. The watchdog also calls this method while the
    // worker is starting, and that worker must keep the process alive for the queued jobs.
    if (this.isIdle) this.#worker?.unref()
  }

  /** Serves a read of rows, for which the worker is waiting. */
  #exchange(ends: AnswerEnds, exchange: RowExchange): void {
    // The job that asks is the first one without a reply.
    this.#receive()
    this.#read++
    sendAnswer(ends, this.#dispatched.first!.job.request.rows!(exchange))
  }

  /** Removes the oldest job from the worker's backlog. */
  #take(): DispatchedJob | undefined {
    const given = this.#dispatched.shift()
    this.ahead = this.#dispatched.length === 0 ? 0 : this.ahead - (given?.microseconds ?? 0)
    return given
  }

  #takeAll(): Job[] {
    this.ahead = 0
    return [...this.#returned.splice(0), ...this.#dispatched.drain().map(({ job }) => job)]
  }

  /** Milliseconds that the start, or the running job, may take. */
  get #timeoutMs(): number | undefined {
    if (this.isStarting) return START_MS
    const request = this.#dispatched.first?.job.request
    if (request === undefined) return undefined
    const { limits, frame, code } = request
    // A large input and a large source each add whole multiples of the limit.
    const forInput = Math.floor(frame.length / INPUT.wallClockBytes)
    const forCode = Math.floor(code.length / INPUT.wallClockCharacters)
    // A workflow into which an earlier bundler has inserted calls may take many times the steps
    // (../old-data/marked-limits.ts).
    const forMarks = limits.isDeployed === true && hasWorkflowMarks(code) ? 4 : 0
    return limits.wallClockMs * (1 + forInput + forCode + forMarks)
  }

  /** Called by the watchdog when the worker has not started, or has not answered, in time. */
  #stuck(afterMs: number): void {
    if (this.isStarting) {
      this.#die()
      return this.#requeue([])
    }
    const message = `the worker did not answer within ${afterMs} ms and was replaced`
    this.#replace(failed('WALL_CLOCK_EXCEEDED', message))
  }

  // Fails the job that was running, hands the others back, and starts a successor.
  #replace(reply: MachineReply): void {
    this.#state = 'starting'
    this.#receive()
    const running = this.#take()?.job
    // A worker that is lost during the probe has failed it, so the slot dies.
    if (running !== undefined && running.request === this.#probing?.request) this.#die()
    else {
      this.#endWorker()
      this.#startSuccessor()
      running?.answer(reply)
      this.#probing?.onLost()
    }
    this.#requeue(this.#takeAll())
  }

  #die(): void {
    this.#state = 'dead'
    this.#hasDied = true
    this.#endWorker()
    if (this.#probing !== undefined)
      this.#retry = setTimeout(() => this.#startSuccessor(), RETRY_MS).unref()
  }

  #endWorker(): void {
    this.#watch.end()
    void this.#worker?.terminate()
  }

  #startSuccessor(): void {
    this.#start(
      () => this.probe(),
      () => this.#requeue([])
    )
  }
}
