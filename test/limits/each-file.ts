// Gives each test file a time limit, and ends all processes that it leaves behind. test/unit.ts uses this module.
//
// Node has a limit for single tests, but none for files. Its runner waits forever if a file loops, leaves something open, or starts a
// process that holds its output. So the process that the runner starts for a file is only a guard, which runs the file in a process group
// of its own:
//
//   runner ── this module, as a preload: the guard ── this module, as the program: runs the file
//
// The guard passes on the output of the file. It ends the whole group when the file has ended, or when its time is up. The second is
// reported as a failed test, with the names of the tests that were running. Instead of a file there may be a pattern, whose files share a
// process.
import { subscribe } from 'node:diagnostics_channel'
import { globSync, writeSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { relative, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { test } from 'node:test'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { tierOf } from '../tiers.ts'
import { measureCosts } from './costs.ts'
import { endGroup, startGroup } from './group.ts'

/** The file is ended if no test begins or ends for this time. */
const LIMIT_S = Number(process.env.TEST_FILE_SECONDS ?? 600)
/** How long a file may take to end after its last test, and its child processes after the file. */
const GRACE_MS = LIMIT_S * 50

/** A message from the file to its guard. */
interface Told {
  /** The tests that are running. */
  readonly running?: readonly string[]
  /** The resources that keep the process alive after its last test. */
  readonly open?: readonly string[]
}

/** The file descriptor for these messages. */
const TO_GUARD = 3

if (import.meta.main) {
  const pattern = process.argv[2] as string
  const { TEST_TIER: tier, TEST_COSTS: log } = process.env
  const files = globSync(pattern)
    .sort()
    .filter((file) => !tier || tierOf(file) === tier)
  if (files.length === 0) throw new Error(`no file is called ${pattern}`)
  // Node reads the name of the test file from here.
  process.argv.splice(1, 2, resolve(files[0] as string))
  tellGuard()
  const turnTo = measureCosts(log as string, files.length === 1 ? (files[0] as string) : `loading ${pattern}`)
  if (files.length === 1) await import(pathToFileURL(files[0] as string).href)
  else {
    // Node starts tests as soon as it finds them, and runs global hooks after the last test that it knows. This test makes all others wait
    // until every file is loaded.
    const loaded = Promise.withResolvers<void>()
    test(`${pattern}: ${files.length} files`, () => loaded.promise)
    const load = async () => {
      for (const file of files) {
        // Tests run in the order in which they were found, so this one marks where those of the file begin.
        test(file, () => turnTo(file))
        await import(pathToFileURL(file).href)
      }
    }
    await load().then(loaded.resolve, loaded.reject)
  }
} else {
  // An absolute path.
  const file = process.argv[1] as string
  const name = relative('', file)
  const fault = await guard(name)
  if (fault !== undefined) {
    const error = new Error(`${name} ${fault}`)
    // The stack would only show this file.
    error.stack = error.message
    test(name, () => Promise.reject(error))
  }
  // The file has already run, so this process loads an empty module in its place.
  const url = pathToFileURL(file).href
  registerHooks({
    resolve: (asked, context, next) => next(asked === url ? 'data:text/javascript,' : asked, context)
  })
}

/** Runs the file in a process group of its own. Returns what went wrong, apart from failed tests. */
async function guard(file: string): Promise<string | undefined> {
  const flags = process.execArgv.filter((flag) => flag.startsWith('--test-'))
  const child = startGroup(process.execPath, [...flags, fileURLToPath(import.meta.url), file], {
    stdio: ['pipe', 'pipe', 'pipe', 'pipe']
  })
  const { promise: over, resolve: end } = Promise.withResolvers<string | undefined>()
  let running: readonly string[] = []
  const told = createInterface({ input: child.stdio[TO_GUARD] as Readable })
  told.on('line', (line) => {
    limit.refresh()
    const news = JSON.parse(line) as Told
    running = news.running ?? running
    if (news.open !== undefined)
      end(`went on after its last test. What it left open: ${news.open.join(', ')}`)
  })
  const limit = setTimeout(() => {
    const where = running.length === 0 ? 'outside of a test' : `in the test "${running.join('" > "')}"`
    end(`was ended: nothing came of it for ${LIMIT_S} s, ${where}`)
  }, LIMIT_S * 1_000)
  child.once('error', (error) => end(`could not be started: ${error.message}`))
  child.once('exit', (code, signal) => {
    process.exitCode = code ?? 1
    if (signal !== null) end(`was ended by ${signal}`)
    setTimeout(() => end('has ended, but a process that it started holds its output'), GRACE_MS).unref()
  })
  child.once('close', () => end(undefined))
  child.stdout?.pipe(process.stdout)
  child.stderr?.pipe(process.stderr)
  // The runner was interrupted, or has ended.
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => end('was interrupted'))
  process.stdin.once('end', () => end('was interrupted')).resume()

  const fault = await over
  clearTimeout(limit)
  endGroup(child)
  if (fault !== undefined) process.exitCode = 1
  for (const stream of [process.stdin, ...child.stdio]) stream?.destroy()
  return fault
}

function tellGuard(): void {
  const running = new Set<unknown>()
  let look: NodeJS.Timeout | undefined
  const tell = (told: Told) => writeSync(TO_GUARD, `${JSON.stringify(told)}\n`)
  const names = () => [...running].map((one) => (one as { name: string }).name)
  subscribe('tracing:node.test:start', (one) => {
    clearTimeout(look)
    if ((one as { type: string }).type === 'test') running.add(one)
    tell({ running: names() })
  })
  subscribe('tracing:node.test:end', (one) => {
    running.delete(one)
    tell({ running: names() })
    if ((one as { name: string }).name !== '<root>') return
    look = setTimeout(() => tell({ open: [...new Set(process.getActiveResourcesInfo())] }), GRACE_MS).unref()
  })
}
