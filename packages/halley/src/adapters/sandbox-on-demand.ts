// Lazy sandbox. It is created for the first handler, and closed when no handler has run for a while, because it would add 50 % to the
// memory of an idle node (docs/operating.md).
//
//   none ──invoke──▶ starting ──▶ ready ──idle for SANDBOX_IDLE_MS──▶ none
//
// If creating it fails, all handlers that wait for it fail with SANDBOX_FAULT, and the next handler tries again. The name of a chain (a
// suspended handler) contains the number of its sandbox. So a chain of a closed sandbox is reported as lost, and not mistaken for one of
// the next sandbox.
import type { CallResult, Failed, Invocation, Outcome, Sandbox } from '@halley/sandbox'

/** A sandbox is closed after it has been idle for between one and two times this many milliseconds. */
export const SANDBOX_IDLE_MS = 300_000

interface Begun {
  readonly sandbox: Sandbox
  readonly number: number
}

export class SandboxOnDemand implements Sandbox {
  readonly #create: () => Promise<Sandbox>
  #begun: Begun | undefined
  #beginning: Promise<Begun> | undefined
  #number = 0
  /** Invocations and resumptions in progress. */
  #open = 0
  /** Whether the sandbox was used since the last check. */
  #asked = false
  #looking: NodeJS.Timeout | undefined
  #closed = false

  /** @param create is called when a sandbox is needed and there is none */
  constructor(create: () => Promise<Sandbox>) {
    this.#create = create
  }

  async invoke(invocation: Invocation): Promise<Outcome> {
    if (this.#closed) return failed('CLOSED', 'the sandbox is closed')
    this.#asked = true
    this.#open++
    try {
      const isThere = this.#begun !== undefined
      const begun = this.#begun ?? (await this.#begin())
      if ('ok' in begun) return begun
      // If the sandbox already existed, the caller has attempted the invocation already.
      const attempted = isThere ? undefined : begun.sandbox.attempt(invocation)
      return attempted ?? named(await begun.sandbox.invoke(invocation), begun)
    } finally {
      this.#open--
    }
  }

  attempt(invocation: Invocation): Outcome | undefined {
    this.#asked = true
    return this.#begun?.sandbox.attempt(invocation)
  }

  async resume(chain: string, results: readonly CallResult[]): Promise<Outcome> {
    const begun = this.#holderOf(chain)
    if (begun === undefined) return failed('CHAIN_LOST', 'the sandbox that held the chain has ended')
    this.#asked = true
    this.#open++
    try {
      return named(await begun.sandbox.resume(nameThere(chain), results), begun)
    } finally {
      this.#open--
    }
  }

  drop(chain: string): void {
    this.#holderOf(chain)?.sandbox.drop(nameThere(chain))
  }

  async close(): Promise<void> {
    this.#closed = true
    await this.#beginning?.catch(() => undefined)
    await this.#end()
  }

  /** The sandbox, once it is created, or a failure. */
  async #begin(): Promise<Begun | Failed> {
    this.#beginning ??= this.#created().finally(() => {
      this.#beginning = undefined
    })
    try {
      return await this.#beginning
    } catch (error) {
      return failed('SANDBOX_FAULT', `the sandbox could not begin: ${String(error)}`)
    }
  }

  async #created(): Promise<Begun> {
    const sandbox = await this.#create()
    this.#begun = { sandbox, number: ++this.#number }
    this.#looking = setInterval(() => this.#look(), SANDBOX_IDLE_MS).unref()
    return this.#begun
  }

  #look(): void {
    if (!this.#asked && this.#open === 0) void this.#end()
    this.#asked = false
  }

  async #end(): Promise<void> {
    clearInterval(this.#looking)
    const ended = this.#begun
    this.#begun = undefined
    await ended?.sandbox.close()
  }

  #holderOf(chain: string): Begun | undefined {
    return this.#begun?.number === Number(chain.split(':', 1)[0]) ? this.#begun : undefined
  }
}

/** `3:17`: chain 17 of the third sandbox. */
function named(outcome: Outcome, { number }: Begun): Outcome {
  return outcome.ok && outcome.chain !== undefined
    ? { ...outcome, chain: `${number}:${outcome.chain}` }
    : outcome
}

function nameThere(chain: string): string {
  return chain.slice(chain.indexOf(':') + 1)
}

function failed(code: Failed['error']['code'], message: string): Failed {
  return { ok: false, error: { code, message }, usage: NO_USAGE }
}

const NO_USAGE = { instructions: 0, steps: 0, memory: 0, microseconds: 0 }
