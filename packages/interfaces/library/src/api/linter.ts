// Runs the linter of `halley try` on the code that a node's clients store, so that the library,
// HTTP and the commands warn alike.
//
// The findings depend only on the code, so they are cached. The code may be a stranger's, and the
// linter's cost grows with its size, so large programs are not checked (warnings.ts). Checks run
// after a successful write, and one at a time, so that the node serves other requests in between.
import { setImmediate } from 'node:timers/promises'
import type { Warning } from '@halley/aso/lint'
import { LruMap } from '@halley/basics'
import type { PutOptions } from '@halley/local-client'
import { isBundle, sourceOf } from '@halley/model'
import type { LintWorker } from './lint-worker.ts'
import { type Findings, findingsOf, programIn, type Writes, withWarnings } from './warnings.ts'

/**
 * A program of this size takes about 10 ms. Larger ones go to a thread (lint-worker.ts). Smaller
 * ones do not, because starting the thread takes far longer than checking them.
 */
const INLINE_CHARACTERS = 4 * 1024
const CACHED_SOURCES = 16

export class Linter {
  readonly #cache = new LruMap<string, Findings>(CACHED_SOURCES)
  /**
   * The last check that each client is waiting for, by its address. Only a client's first one is in
   * the queue, so the clients take turns.
   */
  readonly #lastOfClient = new Map<string, Promise<unknown>>()
  #queue: Promise<unknown> = Promise.resolve()
  #worker: LintWorker | undefined

  /** The store's `put` and `deploy`, with this linter's warnings in their results. */
  around(store: Writes, kind?: { readonly isOrdered: boolean }): Writes {
    return withWarnings(
      store,
      (code, options) => this.#cache.get(code) ?? this.#inTurn(code, options),
      kind
    )
  }

  /** Checks the code once the client's earlier checks have ended. */
  async #inTurn(code: string, { address, signal }: PutOptions): Promise<Findings> {
    const client = sourceOf(address)
    const enqueue = () => this.#enqueue(code, signal)
    const checking = this.#lastOfClient.get(client)?.then(enqueue) ?? enqueue()
    this.#lastOfClient.set(client, checking)
    const warnings = await checking
    if (this.#lastOfClient.get(client) === checking) this.#lastOfClient.delete(client)
    return warnings
  }

  #enqueue(code: string, signal: AbortSignal | undefined): Promise<Findings> {
    const { promise, resolve } = Promise.withResolvers<Findings>()
    this.#queue = this.#queue.then(async () => {
      // A concurrent put may have brought the same code. Clients that hang up must not be able to
      // fill the queue.
      const known = this.#cache.get(code) ?? (signal?.aborted ? [] : undefined)
      if (known !== undefined) return resolve(known)
      // The write has taken effect, so a fault of the linter must not fail it.
      const warnings = await this.#check(code).catch((error) => [
        { message: `the code could not be checked: ${error}` }
      ])
      this.#cache.set(code, warnings)
      resolve(warnings)
      await setImmediate()
    })
    return promise
  }

  async #check(code: string): Promise<Findings> {
    // A node that is given no code loads no parser.
    const { inOwnFiles, warningsOf } = await import('@halley/aso/lint')
    const sandbox = isBundle(code) ? await import('@halley/sandbox/source-map') : undefined
    const program = programIn(code)
    const found =
      program.length <= INLINE_CHARACTERS
        ? warningsOf(program, [], { withSiblings: true })
        : await this.#inThread(program)
    return findingsOf(sandbox === undefined ? found : inOwnFiles(code, found, sandbox.originOf))
  }

  async #inThread(program: string): Promise<Warning[]> {
    const { LintWorker } = await import('./lint-worker.ts')
    this.#worker ??= new LintWorker()
    return this.#worker.warningsOf(program)
  }
}
