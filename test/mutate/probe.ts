// Loaded into every process and thread of a run without mutants. It appends to a file which test is
// running, and which mutants are reached.
import { subscribe } from 'node:diagnostics_channel'
import { appendFileSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'
import { INSTRUMENTER_CONSTANTS } from '@stryker-mutator/api/core'

export interface Entry {
  /** The mutants that were reached since the previous entry. */
  readonly ids: readonly string[]
  /**
   * The tests that were running. Only the main thread of the test process sets this. Other threads
   * and processes report each mutant once, when they first reach it.
   */
  readonly tests?: readonly string[]
  /** A test that has ended, with its duration. */
  readonly ended?: readonly [name: string, ms: number]
}

const log = process.env.HALLEY_REACHED!
const write = (entry: Entry) => appendFileSync(log, `${JSON.stringify(entry)}\n`)

const coverage = { static: {} as Record<string, number>, perTest: {} }
const { NAMESPACE, MUTATION_COVERAGE_OBJECT } = INSTRUMENTER_CONSTANTS
Object.assign(globalThis, { [NAMESPACE]: { [MUTATION_COVERAGE_OBJECT]: coverage } })

if (isMainThread && String(process.ppid) === process.env.HALLEY_MUTATOR) {
  // Tests may mock the clock.
  const { uptime } = process
  const running = new Map<{ name: string }, number>()
  const flush = (ended?: Entry['ended']) => {
    const tests = [...running.keys()].map(({ name }) => name)
    write({ ids: Object.keys(coverage.static), tests, ...(ended && { ended }) })
    coverage.static = {}
  }
  subscribe('tracing:node.test:start', (one) => {
    if ((one as { type: string }).type !== 'test') return
    flush()
    running.set(one as { name: string }, uptime())
  })
  subscribe('tracing:node.test:end', (one) => {
    const test = one as { name: string }
    const since = running.get(test)
    flush(since === undefined ? undefined : [test.name, 1_000 * (uptime() - since)])
    running.delete(test)
  })
} else {
  // A worker or a child process may be killed at any moment, so it reports at once.
  coverage.static = new Proxy(coverage.static, {
    set(counts, id: string, count) {
      if (count === 1) write({ ids: [id] })
      return Reflect.set(counts, id, count)
    }
  })
}
