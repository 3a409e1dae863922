// A worker thread of the sandbox: its interpreters (../machine/machines.ts), and a loop that runs
// the jobs in its ring buffer (ring.ts). Between jobs the thread sleeps without returning to its
// event loop.
import { getPriority, setPriority } from 'node:os'
import { parentPort, workerData } from 'node:worker_threads'
import { steadyMs, threadMicros } from '@halley/clock'
import { LONG_RUNS, SANDBOX_LIMITS } from '../limits.ts'
import { runInTurn } from '../machine/in-turn.ts'
import { Machines } from '../machine/machines.ts'
import type { MachineReply, MachineRequest } from '../machine/outcome.ts'
import type { RowAnswer, RowExchange } from '../rows.ts'
import type { FromWorker, WorkerData } from './job.ts'
import { JobReceiver, type ReceivedJob } from './jobs.ts'
import { ReplySender } from './replies.ts'
import { awaitAnswer } from './row-channel.ts'

/**
 * Microseconds for which replies are batched before the caller's thread is notified. Long enough to
 * amortise the notification, and short enough that both threads work in parallel.
 */
const BATCH_MICROSECONDS = 300

const { isForLongRuns, jobs: jobEnds, replies: replyEnds, answers } = workerData as WorkerData
const port = parentPort!
const jobs = new JobReceiver(jobEnds)
const replies = new ReplySender(replyEnds)

// The thread loads its code while the caller's thread still rewrites the interpreter. The compiled
// interpreter then arrives as the only message.
port.once('message', (module: WebAssembly.Module) => {
  const machines = new Machines(module)
  if (isForLongRuns) lowerPriority()
  post('ready')
  work(machines)
})

// Only on Linux is the priority that of the calling thread. Elsewhere it would be that of the whole
// process.
function lowerPriority(): void {
  if (process.platform !== 'linux') return
  try {
    setPriority(Math.min(19, getPriority() + LONG_RUNS.niceness))
  } catch (error) {
    // A filter of system calls may forbid it. The operating system still shares the cores among the
    // threads.
    if ((error as { code?: string }).code !== 'ERR_SYSTEM_ERROR') throw error
  }
}

function work(machines: Machines): never {
  // The duration of the jobs whose replies the caller's thread has not been notified of. Each adds
  // at least 1, so 0 means that there are none.
  let unreportedMicros = 0
  // How often the backlog was returned. A job that was sent in an earlier round is handed back
  // without running.
  let round = 0
  for (;;) {
    if (!jobs.ready) {
      if (unreportedMicros > 0) notify()
      unreportedMicros = 0
      jobs.sleep()
    }
    const job = jobs.read()
    if (unreportedMicros > 0 && unreportedMicros + job.expected > BATCH_MICROSECONDS) {
      notify()
      unreportedMicros = 0
    }
    if (job.round < round) {
      replies.notRun(job.request.cache?.heap)
      unreportedMicros += 1
    } else {
      const microseconds = run(machines, job)
      unreportedMicros += microseconds + 1
      // The job took far longer than estimated, so the backlog may be underestimated too. Return it
      // to the fair queue, where other keys get their share. All of it is returned, to preserve the
      // order.
      if (microseconds - job.expected > SANDBOX_LIMITS.aheadMicroseconds && jobs.waiting) round++
    }
    jobs.done()
  }
}

// Runs a job, and returns its duration in microseconds.
function run(machines: Machines, { code, request, hasRows }: ReceivedJob): number {
  let duration = 0
  let waitedMs = 0
  const rows = (exchange: RowExchange): RowAnswer => {
    const since = steadyMs()
    const answer = awaitAnswer(answers, () => post(exchange))
    waitedMs += steadyMs() - since
    return answer
  }
  const cpuBefore = threadMicros()
  const runEvent = (event: MachineRequest): MachineReply => {
    waitedMs = 0
    const reply = machines.run(event)
    duration += reply.usage.microseconds
    // The handler's time excludes its waits for rows from the caller's thread. It is also capped by
    // this thread's CPU time, which excludes the time that other processes took.
    const elapsed = Math.max(0, reply.usage.microseconds - Math.round(1_000 * waitedMs))
    const microseconds = elapsed > TICK_MICROS ? Math.min(elapsed, cpuSince(cpuBefore)) : elapsed
    return microseconds === reply.usage.microseconds
      ? reply
      : { ...reply, usage: { ...reply.usage, microseconds } }
  }
  const reply = runInTurn(runEvent, hasRows ? { ...request, rows } : request)
  const hasSent = replies.send(reply, !code.hasSentHandlers, request.cache?.heap)
  code.hasSentHandlers ||= hasSent
  return duration
}

/** The CPU time of a thread is exact only to one tick of the kernel. */
const TICK_MICROS = 4_000

function cpuSince(before: number | undefined): number {
  return before === undefined
    ? Number.POSITIVE_INFINITY
    : Math.max(TICK_MICROS, (threadMicros() as number) - before)
}

function notify(): void {
  if (replies.needsNotify()) post('replies')
}

function post(message: FromWorker): void {
  port.postMessage(message)
}
