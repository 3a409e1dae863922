// Runs the linter of `halley try` on the code that a node's clients store, so that the library, HTTP and the commands warn alike.
//
// The code may be a stranger's, and the linter's cost grows faster than its input. So it runs only after a successful write, for a limited time, and
// within a share of the node's time. Beyond these limits, only the names of handlers are checked.
import { runInNewContext } from 'node:vm'
import { steadyMs, threadMicros } from '@halley/clock'
import { type PutOptions, type WriteResult, warnAuthor } from '@halley/local-client'
import { isBundle, isLargeCode, LruMap, TokenBucket } from '@halley/model'
import { codeWarnings } from '@halley/model/spelling'
import type { ObjectStore } from './api.ts'

type Warnings = NonNullable<WriteResult['warnings']>
type Writes = Pick<ObjectStore, 'put' | 'deploy'>

/** The wall time of one attempt, and the CPU time after which no further one begins. */
const ATTEMPT_MS = 150
const CPU_MS = 100
/** In milliseconds: 1 % of the time. */
const SHARE = { size: 500, gain: 10, everyMs: 1_000 }
const CACHED_SOURCES = 16
const MAX_WARNINGS = 20

/** It is no fault of the code, which may be Halley's own, so the library does not print it. */
const CUT_SHORT = {
  message: 'the node had time to check only the names of handlers: "halley try" checks the rest'
}

export class Linter {
  readonly #time = new TokenBucket(SHARE)
  readonly #cache = new LruMap<string, Warnings>(CACHED_SOURCES)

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
      warnings.flatMap((warning) => (warning === CUT_SHORT ? [] : warning.message))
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
    const found = this.#inTime(() => warningsOf(code, []))
    if (found === undefined) return [...misspelt, CUT_SHORT]
    const placed = sandbox === undefined ? found : inOwnFiles(code, found, sandbox.originOf)
    const others = misspelt.filter(({ message }) => !placed.some((one) => one.message === message))
    const warnings = [...others, ...placed]
    const omitted = warnings.splice(MAX_WARNINGS).length
    if (omitted > 0) warnings.push({ message: `"halley try" shows ${omitted} more of these warnings` })
    this.#cache.set(code, warnings)
    return warnings
  }

  /**
   * Undefined if the work takes too long. Only `node:vm` can interrupt a function, and its timeout also runs while the process waits for a
   * core. So the work is tried again until it has had its CPU time.
   */
  #inTime<T>(work: () => T): T | undefined {
    if (this.#time.refill(steadyMs()) <= 0) return undefined
    const begun = cpuMs()
    try {
      while (cpuMs() - begun < CPU_MS) {
        try {
          return runInNewContext('work()', { work }, { timeout: ATTEMPT_MS })
        } catch (error) {
          if ((error as NodeJS.ErrnoException).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error
        }
      }
      return undefined
    } finally {
      this.#time.charge(cpuMs() - begun)
    }
  }
}

function cpuMs(): number {
  const micros = threadMicros()
  return micros === undefined ? steadyMs() : micros / 1_000
}
