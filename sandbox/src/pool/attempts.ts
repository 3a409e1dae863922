// Runs short handler invocations in the caller's own thread. Dispatching one to a worker costs
// several times what a short handler takes.
//
// Whether an invocation is short is not known in advance. So it is attempted within small limits
// (ATTEMPT, in limits.ts). If it does not finish within them, the attempt is discarded, and a
// worker runs it from the start.
//
//   attempt ──► reply
//      └──────► took too much, or waits for its host ──► undefined: a worker runs it. Its code is
//                                                        not attempted for 1 s, then 2 s, … 64 s
//
// This backoff is for strangers' code, which no operator has deployed. For deployed code, measured
// work chooses the thread (thread-choice.ts).
//
// Attempts of strangers' code may use 5 % of the thread's time, enforced by a token bucket of
// steps. While the bucket is empty, workers run everything.

import { setImmediate } from 'node:timers/promises'
import { TokenBucket } from '@halley/basics'
import { steadyMs } from '@halley/clock'
import { BUCKET_PIN } from '@halley/model'
import { LRUCache } from 'lru-cache'
import { ATTEMPT } from '../limits.ts'
import { type Bounds, BUCKET_BOUNDS, DEPLOYED_BOUNDS, STRANGERS_BOUNDS } from '../machine/bounds.ts'
import { Machine } from '../machine/machine.ts'
import type { EventRequest, MachineReply, MachineRequest } from '../machine/outcome.ts'
import { selfCheck } from '../machine/self-check.ts'
import { ATTEMPT_RATE, type PlannedJob, ThreadChoice } from './thread-choice.ts'

/**
 * The hash of the built-in code that stores the announcements of topics, which gets higher bounds.
 */
const BUCKET_HASH = Buffer.from(BUCKET_PIN, 'hex').toString('base64url')

interface Backoff {
  readonly ms: number
  readonly until: number
}

export class Attempts {
  readonly #machine: Machine
  readonly #now: () => number
  readonly #backoffs = new LRUCache<string, Backoff>({ max: ATTEMPT.resting })
  readonly #choice: ThreadChoice
  readonly #steps: TokenBucket

  private constructor(machine: Machine, now: () => number) {
    this.#machine = machine
    this.#now = now
    this.#choice = new ThreadChoice(now)
    this.#steps = new TokenBucket(ATTEMPT_RATE, now())
  }

  /**
   * @param now a monotonic clock in milliseconds
   * @throws if the machine fails its self-check
   */
  static async start(
    module: Promise<WebAssembly.Module>,
    now: () => number = steadyMs
  ): Promise<Attempts> {
    const compiled = await module
    // These two steps and the first handlers are slow, so each gets an iteration of the event loop.
    // The first wait only reaches the end of this one.
    await setImmediate()
    const machine = new Machine(compiled, ATTEMPT.imageBytes, ATTEMPT.imageBytes)
    await setImmediate()
    selfCheck(machine)
    await setImmediate()
    return new Attempts(machine, now)
  }

  /** Whether the job's first event is attempted. */
  takes(job: PlannedJob): boolean {
    return job.limits.isDeployed ? this.#choice.isHere(job) : this.takesCode(job.hash, job.code)
  }

  /** Whether the job's next event is attempted too. */
  continues(job: PlannedJob): boolean {
    return job.limits.isDeployed
      ? this.#choice.isShort(job.object)
      : this.takesCode(job.hash, job.code)
  }

  boundsOf({ limits, hash }: PlannedJob): Bounds {
    if (limits.isDeployed) return DEPLOYED_BOUNDS
    return hash === BUCKET_HASH ? BUCKET_BOUNDS : STRANGERS_BOUNDS
  }

  /** Notes the steps of an event of deployed code, in whichever thread it has run. */
  measured(object: string, steps: number): void {
    this.#choice.measured(object, steps)
  }

  /** Whether an invocation of a stranger's code may be attempted now. */
  takesCode(hash: string, source: string): boolean {
    if (source.length > ATTEMPT.limits.sourceBytes) return false
    const now = this.#now()
    return this.#steps.refill(now) > 0 && now >= (this.#backoffs.get(hash)?.until ?? 0)
  }

  /**
   * Attempts an invocation, and returns its reply if it stayed within the limits. The reply's frame
   * is valid only until the next call.
   */
  run(
    request: EventRequest,
    bounds = STRANGERS_BOUNDS,
    object = request.hash,
    mayWait = false
  ): MachineReply | undefined {
    if (request.frame.length > bounds.frameBytes) return undefined
    const { reply, steps, isUnloaded = false } = this.#machine.attempt(request, bounds, mayWait)
    if (bounds !== DEPLOYED_BOUNDS) {
      this.#steps.charge(Math.max(0, steps - ATTEMPT.freeSteps))
      if (reply === undefined) this.#backOff(request.hash)
    } else if (reply === undefined) this.#choice.discarded(request.hash, object, steps, isUnloaded)
    return reply && withCappedTime(reply)
  }

  /**
   * Resumes a handler of deployed code that is suspended in this thread. If there is no reply, it
   * has exceeded the limits and was discarded.
   */
  resume(request: MachineRequest, object: string): MachineReply | undefined {
    const { reply, steps } = this.#machine.attemptAgain(request, DEPLOYED_BOUNDS)
    if (reply === undefined) this.#choice.discarded(request.hash, object, steps, false)
    return reply && withCappedTime(reply)
  }

  /**
   * Discards a handler that is suspended in this thread. The request has the type `drop`, for which
   * the machine runs no code.
   */
  drop(request: MachineRequest): void {
    this.#machine.run(request)
  }

  /**
   * Suspends attempts of this code for a while. The time doubles if the last pause ended recently.
   */
  #backOff(hash: string): void {
    const now = this.#now()
    const before = this.#backoffs.get(hash)
    const isAgain = before !== undefined && now < before.until + before.ms
    const ms = isAgain ? Math.min(2 * before.ms, ATTEMPT.maxRestMs) : ATTEMPT.restMs
    this.#backoffs.set(hash, { ms, until: now + ms })
  }
}

/**
 * Caps the time that an attempt is charged. An attempt is short, so any more on the clock is
 * assumed to be another process's time.
 */
function withCappedTime(reply: MachineReply): MachineReply {
  if (reply.usage.microseconds <= ATTEMPT.microseconds) return reply
  return { ...reply, usage: { ...reply.usage, microseconds: ATTEMPT.microseconds } }
}
