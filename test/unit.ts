// Runs test files, several at a time, and prints the CPU and wall time of each. Each has a time limit (limits/each-file.ts).
//
//   node test/unit.ts            all files
//   node test/unit.ts --quick    only the quick tier (tiers.ts); or --long
//   node test/unit.ts FILE …     only these files; the files of a pattern share a process
//
// A test that fails makes the run fail. Only the files of second-try.ts run once more, alone; their first failure is reported anyway.
import { globSync, mkdtempSync, rmSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join, matchesGlob, relative } from 'node:path'
import { run } from 'node:test'
import { spec } from 'node:test/reporters'
import { parseArgs } from 'node:util'
import { type Cost, readCosts } from './limits/costs.ts'
import { SECOND_TRY } from './second-try.ts'
import { tierOf } from './tiers.ts'

/**
 * The files of each pattern share a process and run in sequence, because loading the common code takes longer than most tests. Files that
 * are slow, start processes, or change or measure their own process are left out. The slowest patterns come first, so that all cores are
 * busy until the end.
 */
const TOGETHER = [
  'sandbox/test/{attacks/{attacks,sweep},attempts,determinism,fuzz/fuzz}.test.ts',
  'packages/{model,membership,objects,order,node,replication,simulator}/test/**/!(mutations).test.ts',
  '{packages/testing/test/*,packages/servers/test/*/simulated,test/differential/few,examples/*/{simulated,trackerless,cart}}.test.ts',
  'packages/storage/test/*.test.ts',
  'sandbox/test/{chains,contract,coordinates,departures,digests,hot,isolation,limits,readme,repeatable,timers,values}.test.ts',
  'packages/{cli,exports,project,shell}/test/!(demo|launcher).test.ts',
  'benchmarks/test/*.test.ts',
  'packages/bittorrent/test/**/*.test.ts',
  'packages/{classes,halley,requests}/test/!(budgets-attacks|node|ring).test.ts',
  'packages/network/test/!(memory|resilience).test.ts',
  'sandbox/test/{pool,pool-lost,pool-parts,wasm/*}.test.ts',
  'packages/gateway/test/*.test.ts',
  'test/comet/*.test.ts',
  '{test/architecture,test/paper,packages/aso/test}/*.test.ts'
]

/** All test files. Those that mostly wait come first, so that the run does not end with them alone. */
const ALL = [
  'test/**/*.test.ts',
  'packages/*/test/**/*.test.ts',
  'sandbox/test/**/*.test.ts',
  'examples/**/*.test.ts',
  'benchmarks/test/**/*.test.ts'
]

/** The limit of a single test. That of a file is longer, because the message of a test says more. */
const TEST_MS = 9 * 60_000

/** The limit of the whole run. */
const RUN_MS = 52 * 60_000

/** Two cores have 600 s of CPU in the five minutes of `npm test`. Its other steps take about 130 s, and the cores are not always busy. */
const QUICK_CPU_S = 380

/** How many lines of each failed test's message are repeated at the end. */
const MESSAGE_LINES = 12

// The launcher uses the same compile cache.
process.env.NODE_COMPILE_CACHE ??= join(import.meta.dirname, '../node_modules/.cache/halley')

const { values, positionals: asked } = parseArgs({
  allowPositionals: true,
  options: { quick: { type: 'boolean' }, long: { type: 'boolean' } }
})
const tier = values.quick === values.long ? undefined : values.quick ? 'quick' : 'long'
const alone = ALL.flatMap((pattern) => globSync(pattern).sort()).filter(
  (path) => !TOGETHER.some((pattern) => matchesGlob(path, pattern))
)
const files = (asked.length > 0 ? asked : [...alone, ...TOGETHER]).filter(
  (pattern) => tier === undefined || globSync(pattern).some((file) => tierOf(file) === tier)
)

const folder = mkdtempSync(join(tmpdir(), 'halley-costs-'))
process.once('exit', () => rmSync(folder, { recursive: true, force: true }))
const log = join(folder, 'costs')
Object.assign(process.env, { TEST_TIER: tier ?? '', TEST_COSTS: log, HALLEY_SAVES: join(folder, 'saves') })

const signal = AbortSignal.timeout(RUN_MS)

const failed = await runFiles(files, availableParallelism())
const costs = readCosts(log).sort((a, b) => a.cpuSeconds - b.cpuSeconds)
printCosts(costs)
if (tier === 'quick') guardQuickTier(costs)
// The failures come last, because a log is often read from its end, or cut.
if (failed.size > 0) {
  say('the failed tests', failed)
  if ([...failed.keys()].some((file) => SECOND_TRY[file] === undefined)) process.exitCode = 1
  else {
    for (const file of failed.keys())
      process.stdout.write(`\n${file} gets a second try: ${SECOND_TRY[file]}\n`)
    const still = await runFiles([...failed.keys()], 1)
    if (still.size === 0)
      process.stdout.write('the tests above failed at first, and passed when they ran alone\n')
    else {
      process.exitCode = 1
      say('the tests that failed again', still)
    }
  }
}

/** Runs the files. Returns the messages of the failed tests by file or pattern. */
async function runFiles(files: readonly string[], concurrency: number): Promise<Map<string, string[]>> {
  const failed = new Map<string, string[]>()
  // If files share a process, Node names the first one.
  const nameOf = (file = ''): string => {
    const path = relative('', file)
    return files.find((pattern) => matchesGlob(path, pattern)) ?? path
  }
  const note = (file: string | undefined, ...messages: string[]): void => {
    const name = nameOf(file)
    failed.set(name, [...(failed.get(name) ?? []), ...messages])
  }
  const output = run({
    files,
    concurrency,
    timeout: TEST_MS,
    signal,
    execArgv: ['--import', new URL('./limits/each-file.ts', import.meta.url).href]
  })
    .on('test:summary', ({ success, file }) => {
      if (file === undefined) {
        if (!success && failed.size === 0) process.exitCode = 1
        return
      }
      if (!success) note(file)
    })
    .on('test:fail', ({ name, file, line, details: { error } }) => {
      // A suite fails because of its tests, which are listed.
      if ('failureType' in error && error.failureType === 'subtestsFailed') return
      const { message } = error.cause instanceof Error ? error.cause : error
      const lines = message.trimEnd().split('\n').slice(0, MESSAGE_LINES)
      note(file, `${relative('', file ?? '')}:${line} ${name}\n    ${lines.join('\n    ')}\n`)
    })
    .compose(spec)
  for await (const text of output) process.stdout.write(text)
  return failed
}

function say(title: string, failed: ReadonlyMap<string, readonly string[]>): void {
  process.stdout.write(`${title}\n${[...failed.values()].flat().join('')}`)
}

/** The most expensive files come last, where a log is read. */
function printCosts(costs: readonly Cost[]): void {
  const row = (cpu: number, wall: number, name: string) =>
    `${cpu.toFixed(1).padStart(7)}${wall.toFixed(1).padStart(8)}  ${name}\n`
  const rows = costs.map(({ cpuSeconds, wallSeconds, file }) => row(cpuSeconds, wallSeconds, file))
  const total = row(sum(costs, 'cpuSeconds'), sum(costs, 'wallSeconds'), 'in all')
  process.stdout.write(`  CPU s  wall s\n${rows.join('')}${total}`)
}

/** Fails the run if a file broke the rule of the tier. Time only gives a warning, because it depends on the machine. */
function guardQuickTier(costs: readonly Cost[]): void {
  for (const { file, real } of costs.filter(({ real }) => real.length > 0)) {
    process.stdout.write(`${file} ${real.join(' and ')}, so it is not quick: name it in test/tiers.ts\n`)
    process.exitCode = 1
  }
  if (sum(costs, 'cpuSeconds') > QUICK_CPU_S)
    process.stdout.write(
      `WARNING: the quick tier took over ${QUICK_CPU_S} s of CPU. Speed up the last files above, or name them in test/tiers.ts\n`
    )
}

function sum(costs: readonly Cost[], field: 'cpuSeconds' | 'wallSeconds'): number {
  return costs.reduce((total, cost) => total + cost[field], 0)
}
