// The reporter of node:test in a process of tests (test-process.ts). It tells the runner (job.ts)
// the result of each test.
import { join, relative } from 'node:path'
import type { TestEvent } from 'node:test/reporters'
import { LOADING, tell } from './news.ts'

/** Tests may change the current folder. */
const ROOT = process.cwd()

/** These files declare the runner's own tests and suites. */
const RUNNER = ['test-process.ts', 'file-suite.ts'].map((name) => join(import.meta.dirname, name))

export default async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  /** The files for which no test has been reported. */
  const empty = new Set<string>()
  /**
   * The nesting levels at which a test has failed, and whose enclosing suite is not yet reported.
   * Node reports a suite after its tests.
   */
  const failedLevels = new Set<number>()
  let current = ''
  for await (const { type, data } of events) {
    if (type !== 'test:pass' && type !== 'test:fail') continue
    const isOfRunner = RUNNER.includes(data.file ?? '')
    if (isOfRunner && data.name.startsWith(LOADING)) {
      current = data.name.slice(LOADING.length)
      empty.add(current)
    }
    const hasFailedInside = failedLevels.delete(data.nesting + 1)
    const where = isOfRunner
      ? `${current}: outside of its tests`
      : `${relative(ROOT, data.file ?? current)}:${data.line} ${data.name}`
    if (type === 'test:fail' && !data.todo) {
      failedLevels.add(data.nesting)
      const { error } = data.details
      const thrown = error.cause instanceof Error ? error.cause : undefined
      // A suite that fails without throwing is not reported. Either a test in it has failed, or it
      // was cancelled with the suite around it, and that failure is reported instead.
      const isPlaceholder = isOfRunner && data.nesting > 0
      if (data.details.type === 'suite' && !thrown && (hasFailedInside || isPlaceholder)) continue
      tell({ failed: { where, message: (thrown ?? error).message } })
    } else if (data.skip || data.todo) {
      const reason = data.skip || data.todo
      tell({
        skipped: { where, reason: typeof reason === 'string' ? reason : 'no reason is given' }
      })
    } else if (isOfRunner || data.details.type === 'suite') continue
    else tell({ passed: true })
    empty.delete(current)
  }
  for (const where of empty) tell({ failed: { where, message: 'ran no test' } })
  tell({ finished: true })
  yield ''
}
