// Starts the thread that lints larger programs (lint-thread.ts), and ends it when it is idle.
// linter.ts loads this module on demand, for the first such program.
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import type { Warning } from '@halley/aso/lint'

const IDLE_MS = 30_000

export class LintWorker {
  #worker: Worker | undefined
  #idle: NodeJS.Timeout | undefined

  /** The caller waits for one result before it asks for the next. @throws if the thread fails */
  async warningsOf(code: string): Promise<Warning[]> {
    clearTimeout(this.#idle)
    // The options of the process, such as an inline script, make no sense for a thread.
    const worker =
      this.#worker ?? new Worker(new URL('./lint-thread.ts', import.meta.url), { execArgv: [] })
    // A thread that fails has ended, and is not used again.
    this.#worker = undefined
    worker.ref()
    worker.postMessage(code)
    const [warnings] = await once(worker, 'message')
    worker.unref()
    this.#worker = worker
    this.#idle = setTimeout(() => {
      this.#worker = undefined
      void worker.terminate()
    }, IDLE_MS).unref()
    return warnings
  }
}
