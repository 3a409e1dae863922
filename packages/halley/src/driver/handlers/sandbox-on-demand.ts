// Lazy sandbox. It is created for the first handler, and closed when no handler has run for a while, because it would add 50 % to the
// memory of an idle node (docs/operate/operating.md).
//
//   none ──invoke──▶ starting ──▶ ready ──idle for SANDBOX_IDLE_MS──▶ none
//
// If creating it fails, all handlers that wait for it fail with SANDBOX_FAULT, and the next handler tries again. The name of a chain (a
// suspended handler) contains the number of its sandbox. So a chain of a closed sandbox is reported as lost, and not mistaken for one of
// the next sandbox.
import type { Batch, CallResult, Failed, Invocation, Outcome, Sandbox, StoredOutcome } from '@halley/sandbox'

/** A sandbox is closed after it has been idle for between one and two times this many milliseconds. */
export const SANDBOX_IDLE_MS = 300_000

interface Instance {
  readonly sandbox: Sandbox
  readonly number: number
}

export class SandboxOnDemand implements Sandbox {
  readonly #create: () => Promise<Sandbox>
  #instance: Instance | undefined
  #starting: Promise<Instance> | undefined
  #number = 0
  /** Invocations and resumptions in progress. */
  #inFlight = 0
  /** Whether the sandbox was used since the last check. */
  #wasUsed = false
  #idleTimer: NodeJS.Timeout | undefined
  #closed = false

  /** @param create is called when a sandbox is needed and there is none */
  constructor(create: () => Promise<Sandbox>) {
    this.#create = create
  }

  /** Creates the sandbox ahead of the first handler. If that fails, the handler tries again and reports it. */
  warmUp(): void {
    if (!this.#closed && this.#instance === undefined) void this.#start()
  }

  async invoke(invocation: Invocation): Promise<Outcome> {
    if (this.#closed) return failed('CLOSED', 'the sandbox is closed')
    this.#wasUsed = true
    this.#inFlight++
    try {
      const wasRunning = this.#instance !== undefined
      const instance = this.#instance ?? (await this.#start())
      if ('ok' in instance) return instance
      // If the sandbox already existed, the caller has attempted the invocation already.
      const attempted = wasRunning ? undefined : instance.sandbox.attempt(invocation)
      return attempted ?? withChainPrefix(await instance.sandbox.invoke(invocation), instance)
    } finally {
      this.#inFlight--
    }
  }

  attempt(invocation: Invocation): Outcome | undefined {
    this.#wasUsed = true
    return this.#instance?.sandbox.attempt(invocation)
  }

  run(batch: Batch): undefined | Promise<void> {
    this.#wasUsed = true
    const instance = this.#instance
    const running = instance === undefined ? this.#startFor(batch) : runIn(instance, batch)
    if (running === undefined) return undefined
    this.#inFlight++
    return running.finally(() => {
      this.#inFlight--
    })
  }

  async resume(chain: string, results: readonly CallResult[]): Promise<Outcome> {
    const instance = this.#holderOf(chain)
    if (instance === undefined) return failed('CHAIN_LOST', 'the sandbox that held the chain has ended')
    this.#wasUsed = true
    this.#inFlight++
    try {
      return withChainPrefix(await instance.sandbox.resume(chainInSandbox(chain), results), instance)
    } finally {
      this.#inFlight--
    }
  }

  drop(chain: string): void {
    this.#holderOf(chain)?.sandbox.drop(chainInSandbox(chain))
  }

  async close(): Promise<void> {
    this.#closed = true
    await this.#starting?.catch(() => undefined)
    await this.#end()
  }

  async #startFor(batch: Batch): Promise<void> {
    const instance = this.#closed ? failed('CLOSED', 'the sandbox is closed') : await this.#start()
    if ('ok' in instance) batch.take(instance, 0)
    else await runIn(instance, batch)
  }

  /** The sandbox, once it is created, or a failure. */
  async #start(): Promise<Instance | Failed> {
    this.#starting ??= this.#createInstance().finally(() => {
      this.#starting = undefined
    })
    try {
      return await this.#starting
    } catch (error) {
      return failed('SANDBOX_FAULT', `the sandbox could not begin: ${String(error)}`)
    }
  }

  async #createInstance(): Promise<Instance> {
    const sandbox = await this.#create()
    this.#instance = { sandbox, number: ++this.#number }
    this.#idleTimer = setInterval(() => this.#closeIfIdle(), SANDBOX_IDLE_MS).unref()
    return this.#instance
  }

  #closeIfIdle(): void {
    if (!this.#wasUsed && this.#inFlight === 0) void this.#end()
    this.#wasUsed = false
  }

  async #end(): Promise<void> {
    clearInterval(this.#idleTimer)
    const ended = this.#instance
    this.#instance = undefined
    await ended?.sandbox.close()
  }

  #holderOf(chain: string): Instance | undefined {
    return this.#instance?.number === Number(chain.split(':', 1)[0]) ? this.#instance : undefined
  }
}

function runIn(instance: Instance, batch: Batch): undefined | Promise<void> {
  return instance.sandbox.run({
    ...batch,
    take: (outcome, index) => batch.take(withChainPrefix(outcome, instance), index)
  })
}

/** `3:17`: chain 17 of the third sandbox. */
function withChainPrefix<T extends Outcome | StoredOutcome>(outcome: T, { number }: Instance): T {
  return outcome.ok && outcome.chain !== undefined
    ? { ...outcome, chain: `${number}:${outcome.chain}` }
    : outcome
}

function chainInSandbox(chain: string): string {
  return chain.slice(chain.indexOf(':') + 1)
}

function failed(code: Failed['error']['code'], message: string): Failed {
  return { ok: false, error: { code, message }, usage: NO_USAGE }
}

const NO_USAGE = { instructions: 0, steps: 0, memory: 0, microseconds: 0 }
