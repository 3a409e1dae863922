// Runs the linter of `halley try` on the code that a node's clients store, so that the library, HTTP and the commands warn alike.
//
// The code may be a stranger's, and the linter's cost grows faster than its input. So it runs only after a successful write, for a limited time, and
// within a share of the node's time. Beyond these limits, only the names of handlers are checked.
import { type Context, createContext, runInContext } from 'node:vm'
import { steadyMs } from '@halley/clock'
import { type PutOptions, type WriteResult, warnAuthor } from '@halley/local-client'
import { isBundle, isLargeCode, LruMap, TokenBucket } from '@halley/model'
import { codeWarnings } from '@halley/model/spelling'
import type { ObjectStore } from './api.ts'

type Warnings = NonNullable<WriteResult['warnings']>
type Writes = Pick<ObjectStore, 'put' | 'deploy'>

/** Less than what the driver takes for a stall (driver/clock.ts). */
const LINT_MS = 150
/** In milliseconds: 1 % of the time. */
const SHARE = { size: 500, gain: 10, everyMs: 1_000 }
const CACHED_SOURCES = 16
const MAX_WARNINGS = 20

export class Linter {
  readonly #time = new TokenBucket(SHARE)
  readonly #cache = new LruMap<string, Warnings>(CACHED_SOURCES)
  #context: Context | undefined

  /** The store's `put` and `deploy`, with the warnings in their results. */
  around(store: Writes): Writes {
    const checked = (writing: Promise<WriteResult>, options: PutOptions | undefined) =>
      options?.code === undefined ? writing : this.#addWarnings(writing, options.code, options)
    return {
      put: (key, options) => checked(store.put(key, options), options),
      deploy: (key, options) => checked(store.deploy(key, options), options)
    }
  }

  async #addWarnings(writing: Promise<WriteResult>, code: string, options: PutOptions): Promise<WriteResult> {
    const written = await writing
    if (isLargeCode(code)) return written
    // The write has taken effect, so a fault of the linter must not fail it.
    const warnings =
      this.#cache.get(code) ??
      (await this.#check(code).catch((error) => [{ message: `the code could not be checked: ${error}` }]))
    warnAuthor(
      options,
      warnings.map(({ message }) => message)
    )
    return warnings.length === 0 ? written : { ...written, warnings: structuredClone(warnings) }
  }

  async #check(code: string): Promise<Warnings> {
    // A node that is given no code loads no parser.
    const { inOwnFiles, warningsOf } = await import('@halley/aso/lint')
    const sandbox = isBundle(code) ? await import('@halley/sandbox') : undefined
    // A concurrent put may have brought the same code.
    const cached = this.#cache.get(code)
    if (cached !== undefined) return cached
    // The text also shows handlers that the syntax hides, such as those of an object that a function returns.
    const misspelt = codeWarnings(code).map((message) => ({ message }))
    if (this.#time.refill(steadyMs()) <= 0) return misspelt
    const found = this.#inTime(() => warningsOf(code, [])) ?? []
    const placed = sandbox === undefined ? found : inOwnFiles(code, found, sandbox.originOf)
    const others = misspelt.filter(({ message }) => !placed.some((one) => one.message === message))
    const warnings = [...others, ...placed].slice(0, MAX_WARNINGS)
    this.#cache.set(code, warnings)
    return warnings
  }

  /** Undefined if the work takes too long. Only `node:vm` can interrupt a function. */
  #inTime<T>(work: () => T): T | undefined {
    this.#context ??= createContext()
    const begun = steadyMs()
    try {
      return runInContext('work()', Object.assign(this.#context, { work }), { timeout: LINT_MS })
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ERR_SCRIPT_EXECUTION_TIMEOUT') return undefined
      throw error
    } finally {
      this.#time.charge(steadyMs() - begun)
    }
  }
}
