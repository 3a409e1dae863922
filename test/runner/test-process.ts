// node test-process.ts FILE …: runs test files one after the other in this process, and tells the
// runner (job.ts) what happens.
//
// A file is imported only after the last hook of the file before it, and without that file's mocks,
// environment variables and current folder. The files still share the modules that they import.
// Their results go through reporter.ts.
//
// The order rests on two rules of node:test: top-level tests and suites run one at a time, and the
// promise of a top-level test is fulfilled when it has ended.
import { subscribe } from 'node:diagnostics_channel'
import { flushCompileCache, syncBuiltinESMExports } from 'node:module'
import { mock, test } from 'node:test'
import { cpuSecondsOfChildren } from './cpu.ts'
import { loadAsSuite } from './file-suite.ts'
import { LOADING, tell } from './news.ts'

/** How long the process may take to end after its last test. */
const GRACE_MS = Number(process.env.TEST_SILENCE_SECONDS ?? 600) * 50

// The modules that tests import must not take these for their own arguments.
const files = process.argv.splice(2)

/**
 * Tells the runner which tests are running. A reporter would never learn of a test that blocks the
 * thread.
 */
function tellProgress(): void {
  type Traced = { readonly name: string; readonly type: 'test' | 'suite' }
  const running: string[] = []
  subscribe('tracing:node.test:start', (message) => {
    const { name, type } = message as Traced
    if (type !== 'test') return
    running.push(name)
    tell({ running })
  })
  subscribe('tracing:node.test:end', (message) => {
    const { name, type } = message as Traced
    if (type === 'test' && running.includes(name)) running.splice(running.lastIndexOf(name), 1)
    tell({ running })
  })
}

/**
 * Reports the wall and CPU time of each file to the runner. Returns the function to call when the
 * next file begins. The first file also pays for the start of the process.
 */
function tellCosts(): (next: string) => void {
  let since = { file: files[0] as string, wall: 0, cpu: 0 }
  const turnTo = (file: string): void => {
    if (file === since.file) return
    const { user, system } = process.cpuUsage()
    const now = {
      file,
      wall: process.uptime(),
      cpu: (user + system) / 1e6 + (cpuSecondsOfChildren() ?? 0)
    }
    tell({
      cost: {
        name: since.file,
        wallSeconds: now.wall - since.wall,
        cpuSeconds: now.cpu - since.cpu
      }
    })
    since = now
  }
  process.once('exit', () => turnTo(''))
  return turnTo
}

/**
 * Returns a function that removes all mocks, and restores the environment and the current folder as
 * they are now.
 */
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

tellProgress()
const turnTo = tellCosts()
const restoreProcessState = saveProcessState()
// A test may wait for what keeps no process alive, such as `AbortSignal.timeout`.
const keepAlive = setInterval(() => {}, 60_000)

for (const file of files) {
  let declareSuite = () => {}
  await test(`${LOADING}${file}`, async () => {
    tell({
      starting: `${file} has not finished loading. Its top level, an import or the function of a suite does not end`
    })
    restoreProcessState()
    turnTo(file)
    declareSuite = await loadAsSuite(file, () => tell({ started: true }))
    // Node would save the compiled code only at the exit, too late for the jobs that start
    // meanwhile.
    flushCompileCache()
  })
  tell({ starting: `${file} is loaded, but node:test does not run its suite` })
  declareSuite()
}
await test(`finishing ${files.at(-1)}`, () => {
  tell({ started: true })
  restoreProcessState()
})

clearInterval(keepAlive)
setTimeout(() => tell({ open: [...new Set(process.getActiveResourcesInfo())] }), GRACE_MS).unref()
