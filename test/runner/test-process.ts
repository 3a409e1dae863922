// node test-process.ts FILE …: runs test files one after the other in this process, and tells the runner (job.ts) what happens.
//
// A file is imported only after the last hook of the file before it, and without that file's mocks and environment variables. The files
// still share the modules that they import. This module is also the reporter of node:test for the process.
import { subscribe } from 'node:diagnostics_channel'
import { writeSync } from 'node:fs'
import { flushCompileCache, syncBuiltinESMExports } from 'node:module'
import { relative, resolve } from 'node:path'
import { mock, test } from 'node:test'
import type { TestEvent } from 'node:test/reporters'
import { cpuSecondsOfChildren } from './cpu.ts'
import { FILE_SUITE, importAsSuite } from './file-suite.ts'
import { LOADING, NEWS_DESCRIPTOR, type News } from './news.ts'

const HERE = import.meta.filename

/** How long the process may take to end after its last test. */
const GRACE_MS = Number(process.env.TEST_SILENCE_SECONDS ?? 600) * 50

const files = process.argv.slice(2)
// Node reads the name of the test file from here.
process.argv.splice(1, Number.POSITIVE_INFINITY, resolve(files[0] as string))

/** Writes synchronously, because the next test may block the thread. */
function tell(news: News): void {
  writeSync(NEWS_DESCRIPTOR, `${JSON.stringify(news)}\n`)
}

export default async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  /** The files for which no test has been reported. */
  const empty = new Set(files)
  let current = ''
  for await (const { type, data } of events) {
    if (type !== 'test:pass' && type !== 'test:fail') continue
    if (data.file === HERE) current = data.name.slice(LOADING.length)
    const isOfRunner = data.file === HERE || data.file === FILE_SUITE
    const where = isOfRunner
      ? `${current}: outside of its tests`
      : `${relative('', data.file ?? current)}:${data.line} ${data.name}`
    if (type === 'test:fail' && !data.todo) {
      const { error } = data.details
      const kind = 'failureType' in error ? error.failureType : undefined
      // The cause is reported by itself: a test of this suite, or the suite of the file.
      if (kind === 'subtestsFailed' || (isOfRunner && kind === 'cancelledByParent')) continue
      const { message } = error.cause instanceof Error ? error.cause : error
      tell({ failed: { where, message } })
    } else if (data.skip || data.todo) {
      const reason = data.skip || data.todo
      tell({ skipped: { where, reason: typeof reason === 'string' ? reason : 'no reason is given' } })
    } else if (isOfRunner || data.details.type === 'suite') continue
    else tell({ passed: true })
    empty.delete(current)
  }
  for (const where of empty) tell({ failed: { where, message: 'ran no test' } })
  tell({ finished: true })
  yield ''
}

/** Tells which tests are running, and what keeps the process alive after the last one. */
function tellProgress(): void {
  const running = new Set<unknown>()
  let look: NodeJS.Timeout | undefined
  const tellRunning = () => tell({ running: [...running].map((one) => (one as { name: string }).name) })
  subscribe('tracing:node.test:start', (one) => {
    clearTimeout(look)
    if ((one as { type: string }).type === 'test') running.add(one)
    tellRunning()
  })
  subscribe('tracing:node.test:end', (one) => {
    running.delete(one)
    tellRunning()
    if ((one as { name: string }).name !== '<root>') return
    look = setTimeout(() => tell({ open: [...new Set(process.getActiveResourcesInfo())] }), GRACE_MS).unref()
  })
}

/** Returns a function that charges everything from then on to another file. The first file also pays for the start of the process. */
function tellCosts(): (next: string) => void {
  let since = { file: files[0] as string, wall: 0, cpu: 0 }
  const turnTo = (file: string): void => {
    if (file === since.file) return
    const { user, system } = process.cpuUsage()
    const now = { file, wall: process.uptime(), cpu: (user + system) / 1e6 + (cpuSecondsOfChildren() ?? 0) }
    tell({ cost: { name: since.file, wallSeconds: now.wall - since.wall, cpuSeconds: now.cpu - since.cpu } })
    since = now
  }
  process.once('exit', () => turnTo(''))
  return turnTo
}

/** Returns a function that removes all mocks, and restores the environment and the current folder as they are now. */
function saveProcessState(): () => void {
  const env = { ...process.env }
  const folder = process.cwd()
  return () => {
    mock.reset()
    syncBuiltinESMExports()
    for (const name of Object.keys(process.env)) if (!(name in env)) delete process.env[name]
    Object.assign(process.env, env)
    process.chdir(folder)
  }
}

/** Returns a function that waits until the function of every suite has ended. Until then, a selection by name would miss its tests. */
function watchSuites(): () => Promise<void> {
  const unfinished = new Map<unknown, PromiseWithResolvers<void>>()
  subscribe('tracing:node.test:start', (one) => {
    if ((one as { type: string }).type === 'suite') unfinished.set(one, Promise.withResolvers())
  })
  subscribe('tracing:node.test:end', (one) => {
    unfinished.get(one)?.resolve()
    unfinished.delete(one)
  })
  return async () => {
    for (const { promise } of unfinished.values()) await promise
  }
}

async function runFiles(): Promise<void> {
  const turnTo = tellCosts()
  const restoreProcessState = saveProcessState()
  const untilSuitesAreDefined = watchSuites()
  for (const file of files) {
    const turn = Promise.withResolvers<void>()
    const loaded = Promise.withResolvers<void>()
    // This test queues behind the suite of the previous file. So Node's queue is never empty, which Node would take for the end of the run.
    test(`${LOADING}${file}`, () => {
      turn.resolve()
      return loaded.promise
    })
    await turn.promise
    restoreProcessState()
    turnTo(file)
    await importAsSuite(file)
    await untilSuitesAreDefined()
    // Node would save the compiled code only at the exit, too late for the jobs that start meanwhile.
    flushCompileCache()
    loaded.resolve()
  }
}

tellProgress()
// The run is not awaited, because Node imports this module as its reporter before it starts a test.
void runFiles()
