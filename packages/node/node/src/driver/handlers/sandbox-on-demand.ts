// Lazy sandbox. It is created for the first handler, and closed when no handler has run for a
// while, because it would add 50 % to the memory of an idle node (docs/operate/resources.md).
//
//   none ──invoke──▶ starting ──▶ ready ──idle for SANDBOX_IDLE_MS──▶ none
//
// If creating it fails, all handlers that wait for it fail with SANDBOX_FAULT, and the sandbox
// counts as stalled until a later attempt succeeds. A chain (a suspended handler) is lost with its
// sandbox.
import type { Batch, CallResult, Failed, Invocation, Outcome, Sandbox } from '@halley/sandbox'

/**
 * A sandbox is closed after it has been idle for between one and two times this many milliseconds.
 */
export const SANDBOX_IDLE_MS = 300_000

/**
 * A stalled node may get no further handlers, so it repeats a failed creation by itself after this
 * time.
 */
const RETRY_MS = 5_000

type OnStalled = (isStalled: boolean) => void

export class SandboxOnDemand implements Sandbox {
  readonly #create: (onStalled: OnStalled) => Promise<Sandbox>
  readonly #onStalled: OnStalled
  #isStalled = false
  #retry: NodeJS.Timeout | undefined
  #sandbox: Sandbox | undefined
  #starting: Promise<Sandbox> | undefined
  /** Invocations and resumptions in progress. */
  #inFlight = 0
  /** Whether the sandbox was used since the last check. */
  #wasUsed = false
  #idleTimer: NodeJS.Timeout | undefined
  #closed = false

  /** @param create is called when a sandbox is needed and there is none */
  constructor(create: (onStalled: OnStalled) => Promise<Sandbox>, onStalled?: OnStalled) {
    this.#create = create
    this.#onStalled = (isStalled) => {
      this.#isStalled = isStalled
      onStalled?.(isStalled)
    }
  }

  /**
   * Creates the sandbox ahead of the first handler. If that fails, the handler tries again and
   * reports it.
   */
  warmUp(): void {
    if (!this.#closed && this.#sandbox === undefined) void this.#start()
  }

  async invoke(invocation: Invocation): Promise<Outcome> {
    if (this.#closed) return failed('CLOSED', 'the sandbox is closed')
    const wasRunning = this.#sandbox !== undefined
    return this.#using(async () => {
      const sandbox = this.#sandbox ?? (await this.#start())
      if (isFailure(sandbox)) return sandbox
      // If the sandbox was running, the caller has tried `attempt` already.
      const attempted = wasRunning ? undefined : sandbox.attempt(invocation)
      return attempted ?? sandbox.invoke(invocation)
    })
  }

  attempt(invocation: Invocation): Outcome | undefined {
    this.#wasUsed = true
    return this.#sandbox?.attempt(invocation)
  }

  run(batch: Batch): undefined | Promise<void> {
    this.#wasUsed = true
    const sandbox = this.#sandbox
    const running = sandbox === undefined ? this.#startFor(batch) : sandbox.run(batch)
    return running && this.#using(() => running)
  }

  async resume(chain: string, results: readonly CallResult[]): Promise<Outcome> {
    const sandbox = this.#sandbox
    if (sandbox === undefined)
      return failed('CHAIN_LOST', 'the sandbox that held the chain has ended')
    return this.#using(() => sandbox.resume(chain, results))
  }

  /** Keeps the sandbox from being closed as idle while `work` lasts. */
  async #using<T>(work: () => Promise<T>): Promise<T> {
    this.#wasUsed = true
    this.#inFlight++
    try {
      return await work()
    } finally {
      this.#inFlight--
    }
  }

  drop(chain: string): void {
    this.#sandbox?.drop(chain)
  }

  async close(): Promise<void> {
    this.#closed = true
    clearTimeout(this.#retry)
    await this.#starting?.catch(() => undefined)
    await this.#end()
  }

  async #startFor(batch: Batch): Promise<void> {
    const sandbox = this.#closed ? failed('CLOSED', 'the sandbox is closed') : await this.#start()
    if (isFailure(sandbox)) batch.take(sandbox, 0)
    else await sandbox.run(batch)
  }

  /** The sandbox, once it is created, or a failure. */
  async #start(): Promise<Sandbox | Failed> {
    this.#starting ??= this.#createSandbox().finally(() => {
      this.#starting = undefined
    })
    try {
      return await this.#starting
    } catch (error) {
      clearTimeout(this.#retry)
      if (!this.#closed) this.#retry = setTimeout(() => this.warmUp(), RETRY_MS).unref()
      this.#onStalled(true)
      return failed('SANDBOX_FAULT', `the sandbox could not begin: ${String(error)}`)
    }
  }

  async #createSandbox(): Promise<Sandbox> {
    this.#sandbox = await this.#create(this.#onStalled)
    if (this.#isStalled) this.#onStalled(false)
    this.#idleTimer = setInterval(() => this.#closeIfIdle(), SANDBOX_IDLE_MS).unref()
    return this.#sandbox
  }

  #closeIfIdle(): void {
    // A stalled sandbox stays open. It is idle only because other nodes run the handlers meanwhile,
    // and only the sandbox can tell when its workers run again.
    if (!this.#wasUsed && this.#inFlight === 0 && !this.#isStalled) void this.#end()
    this.#wasUsed = false
  }

  async #end(): Promise<void> {
    clearInterval(this.#idleTimer)
    const ended = this.#sandbox
    this.#sandbox = undefined
    await ended?.close()
  }
}

function isFailure(started: Sandbox | Failed): started is Failed {
  return 'ok' in started
}

function failed(code: Failed['error']['code'], message: string): Failed {
  return { ok: false, error: { code, message }, usage: NO_USAGE }
}

const NO_USAGE = { instructions: 0, steps: 0, memory: 0, microseconds: 0 }
