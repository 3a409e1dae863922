// Retries for long-running commands such as export and import, so that they survive a busy node, a
// restart, and a proxy that has lost its node for a moment. Other commands retry only method calls,
// and requests for ordered objects (objects.ts).

import { setTimeout } from 'node:timers/promises'
import { retry, steadyMs } from '@halley/clock'
import { backoffMs, causeOf, effectOf, retryOf } from '@halley/model/retries'
import { CliError, reworded } from '../errors.ts'
import { printableLine } from '../output/print.ts'
import type { Terminal } from '../output/terminal.ts'
import {
  type ApiRequest,
  ask,
  contextOfAbsent,
  isMisaddressed,
  type Reply,
  type Target
} from './ask.ts'

/** Whether an idempotent request that failed like this may succeed later. */
export function isTransient(error: unknown): error is CliError {
  return error instanceof CliError && retryOf(error) === 'now'
}

/**
 * Whether the node has turned the request away without running a handler, because it is overloaded
 * or lacks replicas. A retry is then safe. A missing leader does not count: the node has waited for
 * one already.
 */
function isRefused(error: CliError): boolean {
  const cause = causeOf(error)
  return (cause === 'load' || cause === 'replicas') && effectOf(error) !== 'unknown'
}

/** A request is retried for this long after its first failure. */
const RETRY_PERIOD_MS = 30_000
const FIRST_PAUSE_MS = 100
const LONGEST_PAUSE_MS = 2_000

/**
 * Sends the requests of one command, and retries transient failures with exponential backoff. Until
 * the node has answered once, an error that suggests a wrong address is not retried.
 */
export class Retries {
  readonly #target: Target
  readonly #terminal: Pick<Terminal, 'err'>
  readonly #retryPeriodMs: number
  #hasAnswered = false
  #warnedAt = Number.NEGATIVE_INFINITY

  constructor(
    target: Target & { readonly json?: boolean },
    terminal: Pick<Terminal, 'err'>,
    retryPeriodMs = RETRY_PERIOD_MS
  ) {
    this.#target = target
    // With --json, programs read the standard error as JSON.
    this.#terminal = target.json ? { err: () => {} } : terminal
    this.#retryPeriodMs = retryPeriodMs
  }

  /**
   * Records that the node has answered a request that did not go through this class. So its address
   * is right, and failures are worth a retry.
   */
  answered(): void {
    this.#hasAnswered = true
  }

  /** Sends an idempotent request. @throws CliError as `ask` */
  ask<Body = Reply['body']>(apiRequest: ApiRequest): Promise<Reply<Body>> {
    return this.run(() => ask<Body>(this.#target, { ...apiRequest, isOneOfMany: true }))
  }

  /** The body of the answer to a GET. @throws CliError as `ask` */
  async get<Body = Reply['body']>(path: string, silenceMs?: number): Promise<Body> {
    return (await this.ask<Body>({ method: 'GET', path, silenceMs })).body
  }

  /** The body of the answer to an idempotent POST. @throws CliError as `ask` */
  async post<Body = Reply['body']>(path: string, body?: unknown): Promise<Body> {
    return (await this.ask<Body>({ method: 'POST', path, body })).body
  }

  /** @throws CliError as `contextOfAbsent` */
  contextOfAbsent(path: string): Promise<string | undefined> {
    return this.run(() => contextOfAbsent(this.#target, path))
  }

  /**
   * Sends a request that may run a handler, so it is retried only if it was refused.
   * @throws CliError as `ask`
   */
  askAtMostOnce<Body = Reply['body']>(apiRequest: ApiRequest): Promise<Reply<Body>> {
    return this.run(() => ask<Body>(this.#target, apiRequest), isRefused)
  }

  /**
   * Repeats the attempt until it succeeds, fails permanently, or the retry period ends.
   * @param isSafe whether the attempt may be repeated after this transient error
   */
  async run<T>(
    attempt: () => Promise<T>,
    isSafe: (error: CliError) => boolean = () => true
  ): Promise<T> {
    let deadline: number | undefined
    const result = await retry(attempt, {
      sleep: setTimeout,
      pauseAfter: (error, retries) => {
        this.#hasAnswered ||= !isMisaddressed(error)
        if (!this.#hasAnswered || !isTransient(error) || !isSafe(error)) return 'give up'
        deadline ??= steadyMs() + this.#retryPeriodMs
        if (steadyMs() >= deadline) return 'give up'
        const pauseMs = backoffMs(retries, FIRST_PAUSE_MS, LONGEST_PAUSE_MS)
        if (pauseMs === LONGEST_PAUSE_MS) this.#warn(error)
        return pauseMs
      }
    })
    this.#hasAnswered = true
    return result
  }

  /** Says why the command is slow: once, however many requests are in flight. */
  #warn({ message }: CliError): void {
    if (steadyMs() - this.#warnedAt < this.#retryPeriodMs) return
    this.#warnedAt = steadyMs()
    this.#terminal.err(`halley: ${printableLine(message)}; trying again`)
  }
}

/** The same error, with advice on how to continue the command. */
export function resumable(error: unknown, advice: string, details: object = {}): unknown {
  return error instanceof CliError ? reworded(error, `${error.message}; ${advice}`, details) : error
}
