// The sandbox's entry point. It runs the handlers of objects under exact limits, in worker threads
// or in the caller's own thread. This file encodes requests, tracks suspended handlers ("chains"),
// and decodes replies into outcomes.
//
// A machine runs requests in QuickJS (machine/). The `executor` passes them to the machines of the
// workers. `attempts` has a machine in the caller's thread, with lower limits. A suspended handler
// with `inline` (batch.ts) may also resume in the caller's thread. The results of its calls are
// kept, so that a worker can repeat the handler if it exceeds the lower limits.

import { availableParallelism } from 'node:os'
import { type OptionNames, unknownOption } from '@halley/basics/spelling'
import { type BatchParts, BatchRun, type SuspendedHandler } from './batch.ts'
import { Caches } from './cache/caches.ts'
import type { Batch, CallResult, Failed, Invocation, Outcome, Waiting } from './contract.ts'
import { ATTEMPT, LimitSets, type Limits, SANDBOX_LIMITS } from './limits.ts'
import { chainLost } from './machine/failures.ts'
import { NO_BYTES } from './machine/frame.ts'
import { workOf } from './machine/in-turn.ts'
import {
  type EventRequest,
  isWaiting,
  type MachineReply,
  type MachineRequest
} from './machine/outcome.ts'
import { OpenChains } from './open-chains.ts'
import { Attempts } from './pool/attempts.ts'
import type { Executor, WorkerId } from './pool/job.ts'
import { Lanes } from './pool/lanes.ts'
import { OwnThread } from './pool/own-thread.ts'
import { Pool } from './pool/pool.ts'
import { calls, outcomeOf, rejected, undecodable } from './reply.ts'
import { encodeResults, Hashes, requestOf } from './request.ts'
import { TranslationCache } from './translation/cache.ts'
import { SizeError, ValueError } from './values/value.ts'
import { meteredInterpreter } from './wasm/interpreter-binary.ts'

export interface SandboxOptions {
  /** Overrides of the default limits, for all invocations. */
  readonly limits?: Partial<Limits>
  /** The limits of invocations with `isDeployed`. Default: `limits`. */
  readonly deployedLimits?: Partial<Limits>
  /**
   * Worker threads. With 0 handlers run in the caller's own thread, and block it: outcomes and
   * counts are the same, but nothing queues, and `wallClockMs` does not count. For tests, and for
   * trusted code. Default: one fewer than the cores, at least 1. Long runs of deployed code get
   * further threads (pool/lanes.ts).
   */
  readonly workers?: number
  /**
   * Whether `attempt` runs short invocations in the caller's own thread. Worker threads are started
   * when one is needed. Default: false.
   */
  readonly attempts?: boolean
  /**
   * With `attempts`: called when no worker thread starts or answers any more, and again when one
   * does, or the sandbox is closed.
   */
  readonly onStalled?: (isStalled: boolean) => void
}

export interface Sandbox {
  /**
   * Runs one event of one object. If the handler awaits a host call, the outcome names a chain: a
   * suspended handler to pass to `resume`. Never rejects because of the object's code or values.
   *
   * @throws RangeError for invalid limits or events
   */
  invoke(invocation: Invocation): Promise<Outcome>
  /**
   * Runs a short event synchronously in the caller's thread (ATTEMPT, in limits.ts), with the same
   * outcome and counts as `invoke`. Returns undefined if the event is not short, if its code
   * recently was not, or if attempts are off. Nothing has happened then, and the caller must use
   * `invoke`.
   *
   * @throws RangeError for invalid limits or events
   */
  attempt(invocation: Invocation): Outcome | undefined
  /**
   * Runs several events of one object, or a single one, on a state in CBOR. Returns undefined if
   * that was done synchronously.
   *
   * @throws RangeError for invalid limits or events
   */
  run(batch: Batch): undefined | Promise<void>
  /**
   * Resumes a suspended handler with the results of some or all of its pending calls. It runs as
   * far as these allow. Fails with CHAIN_LOST if the chain failed, was dropped, expired, was lost
   * with its worker, or never existed.
   *
   * @throws RangeError for results that the chain does not wait for, or that are not values
   */
  resume(chain: string, results: readonly CallResult[]): Promise<Outcome>
  /** Discards a suspended handler and all its effects. */
  drop(chain: string): void
  /** Stops all workers. Pending invocations fail with CLOSED. */
  close(): Promise<void>
}

const OPTION_NAMES: OptionNames<SandboxOptions> = {
  limits: true,
  deployedLimits: true,
  workers: true,
  attempts: true,
  onStalled: true
}

/**
 * Creates a sandbox, which runs handlers under exact limits.
 * @throws RewriteError when the installed interpreter is not the pinned one; RangeError for invalid
 *   limits
 */
export async function createSandbox(options: SandboxOptions = {}): Promise<Sandbox> {
  const fault = unknownOption('createSandbox', options, OPTION_NAMES)
  if (fault !== undefined) throw new TypeError(fault)
  const limits = new LimitSets(options.limits, options.deployedLimits)
  const workers = options.workers ?? Math.max(1, availableParallelism() - 1)
  const module = meteredInterpreter()
  const withLanes = (pool: Pool): Executor => new Lanes(pool, module, workers)
  if (options.attempts === true) {
    const { onStalled } = options
    const supervision = onStalled && { probe: probeRequest(), onStalled }
    const executor = withLanes(new Pool(module, Math.max(1, workers), supervision))
    return new MeteredSandbox(executor, limits, await Attempts.start(module))
  }
  const executor =
    workers === 0 ? new OwnThread(await module) : withLanes(await Pool.start(module, workers))
  return new MeteredSandbox(executor, limits)
}

/** A request that takes a worker a few milliseconds, whatever limits the sandbox has. */
function probeRequest(): MachineRequest {
  const code = 'export default { onGet() {} }'
  const limits = new LimitSets({ wallClockMs: 4_000 }).of(undefined)
  return requestOf(
    { code, event: { type: 'get', time: 0, seed: '' } },
    new Hashes().of(code),
    limits,
    0
  )
}

/**
 * The last id of a chain. All sandboxes of a thread share it, so that the chain of a closed sandbox
 * is not mistaken for one of its successor.
 */
let lastChain = 0

class MeteredSandbox implements Sandbox, BatchParts {
  readonly translations = new TranslationCache()
  readonly executor: Executor
  readonly #limits: LimitSets
  readonly #hashes = new Hashes()
  readonly #caches = new Caches()
  readonly #chains = new OpenChains<SuspendedHandler>(SANDBOX_LIMITS.chainMs, (handler) =>
    this.giveUp(handler)
  )
  attempts: Attempts | undefined

  constructor(executor: Executor, limits: LimitSets, attempts?: Attempts) {
    this.executor = executor
    this.#limits = limits
    this.attempts = attempts
  }

  attempt(invocation: Invocation): Outcome | undefined {
    const hash = this.#hashes.of(invocation.code)
    if (this.attempts?.takesCode(hash, invocation.code) !== true) return undefined
    // Encoding stops early if the input is too large for an attempt.
    const request = this.#request(invocation, hash, ATTEMPT.limits.stateBytes)
    if ('error' in request) return undefined
    const reply = this.attempts.run(request)
    return reply && outcomeOf(reply, invocation, request)
  }

  invoke(invocation: Invocation): Promise<Outcome> {
    return new Promise((resolve, reject) => {
      const hash = this.#hashes.of(invocation.code)
      const request = this.#request(invocation, hash)
      if ('error' in request) return resolve(request)
      const fairness = invocation.fairness ?? hash
      this.executor.run(request, fairness, (reply, workerId) => {
        try {
          resolve(this.#outcome(reply, { invocation, request, fairness, workerId }))
        } catch (error) {
          reject(error)
        }
      })
    })
  }

  run(batch: Batch): undefined | Promise<void> {
    const limits = this.#limits.of(batch.limits, batch.isDeployed)
    const hash = this.#hashes.of(batch.code)
    if (!(batch.cache && batch.isDeployed)) return new BatchRun(batch, this, hash, limits).run()
    return new BatchRun(...this.#caches.prepare(batch, this), hash, limits).run()
  }

  resume(name: string, results: readonly CallResult[]): Promise<Outcome> {
    return new Promise((resolve, reject) => {
      const open = this.#chains.get(name)
      if (open === undefined) return resolve(chainLost())
      const { handler, outstanding } = open
      const { inline } = handler
      const frame = checkedResults(results, outstanding, handler.request.limits)
      for (const { id } of results) outstanding.delete(id)
      const request: MachineRequest = { ...handler.request, type: 'resume', frame }
      const answer = (reply: MachineReply) => {
        // The work of the whole handler decides which thread runs the object's next event.
        if (inline !== undefined && !isWaiting(reply))
          this.attempts?.measured(inline.object, workOf(reply.usage, frame.length))
        try {
          resolve(this.#outcome(reply, handler))
        } catch (error) {
          reject(error)
        }
      }
      if (inline === undefined || handler.workerId !== undefined)
        return this.executor.run(request, handler.fairness, answer, handler.workerId)
      inline.results.push(frame.slice())
      // There is no reply if the handler has outgrown the caller's thread.
      const reply = this.attempts?.resume(request, inline.object)
      if (reply === undefined) this.#repeatOnWorker(handler, answer)
      else answer(reply)
    })
  }

  // Replays a handler that has outgrown the caller's thread. A run depends only on its request and
  // its calls' results, so the worker reaches the same point.
  #repeatOnWorker(handler: SuspendedHandler, answer: (reply: MachineReply) => void): void {
    const { request, fairness, inline } = handler
    const next = (reply: MachineReply, workerId?: WorkerId): void => {
      handler.workerId = workerId
      const frame = inline?.results.shift()
      if (frame === undefined || !isWaiting(reply)) answer(reply)
      else this.executor.run({ ...request, type: 'resume', frame }, fairness, next, workerId)
    }
    this.executor.run(request, fairness, next)
  }

  drop(name: string): void {
    const open = this.#chains.end(name)
    if (open !== undefined) this.giveUp(open)
  }

  async close(): Promise<void> {
    this.attempts = undefined
    this.#chains.clear()
    await this.executor.close()
  }

  // The machine request, or the failure that prevents it.
  #request(invocation: Invocation, hash: string, attemptBytes?: number): EventRequest | Failed {
    const limits = this.#limits.of(invocation.limits, invocation.isDeployed)
    try {
      return requestOf(invocation, hash, limits, this.nextChain(), attemptBytes)
    } catch (error) {
      return rejected(error)
    }
  }

  nextChain(): number {
    return ++lastChain
  }

  suspend(reply: MachineReply & { ok: true }, handler: SuspendedHandler): Waiting | Failed {
    const { chain, limits } = handler.request
    const name = String(chain)
    try {
      const actions = calls(reply.frame!, limits)
      this.#chains.waits(name, handler, actions)
      return { ok: true, chain: name, actions, usage: reply.usage }
    } catch (error) {
      // The calls cannot be decoded, so the handler fails. On its first wait it is not in `#chains`
      // yet, but the machine already holds it, and has to drop it.
      this.#chains.end(name)
      this.giveUp(handler)
      return undecodable(error, reply, handler.invocation)
    }
  }

  giveUp({ request, fairness, workerId }: SuspendedHandler): void {
    const drop: MachineRequest = { ...request, type: 'drop', frame: NO_BYTES }
    if (workerId === undefined) this.attempts?.drop(drop)
    else this.executor.run(drop, fairness, () => undefined, workerId)
  }

  // Converts a reply into an outcome. Most handlers finish without being suspended, and are never
  // registered as open chains.
  #outcome(reply: MachineReply, handler: SuspendedHandler): Outcome {
    if (reply.ok && reply.decision === 'wait') return this.suspend(reply, handler)
    this.#chains.end(String(handler.request.chain))
    return outcomeOf(reply, handler.invocation, handler.request)
  }
}

/**
 * Encodes the results with which a handler is resumed.
 * @throws RangeError unless each is a valid value, and answers a different pending call
 */
function checkedResults(
  results: readonly CallResult[],
  outstanding: ReadonlySet<number>,
  limits: Limits
): Uint8Array {
  const ids = new Set(results.map(({ id }) => id))
  if (ids.size < results.length) throw new RangeError('a call has two results')
  for (const id of ids) {
    if (!outstanding.has(id))
      throw new RangeError(`the chain does not wait for a call with the id ${id}`)
  }
  if (results.length === 0) throw new RangeError('there are no results to resume with')
  try {
    return encodeResults(results, limits)
  } catch (error) {
    if (error instanceof ValueError || error instanceof SizeError)
      throw new RangeError(error.message)
    throw error
  }
}
