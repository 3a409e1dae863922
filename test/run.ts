// Runs the checks, side by side, and ends with a summary. CONTRIBUTING.md describes the tiers.
import { execFileSync } from 'node:child_process'
import { globSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { affectedBy, EVERYTHING } from './runner/affected.ts'
import { cpuSecondsOfChildren, measureSlowness } from './runner/cpu.ts'
import { changedFiles, rangeOf } from './runner/git.ts'
import { type Job, jobOfFiles, type Result, runJob, TIERS, type Tier } from './runner/job.ts'
import { forecast, missingTimes, shardOf, stepsAndTests } from './runner/plan.ts'
import { sideBySide } from './runner/schedule.ts'
import { STEPS } from './runner/steps.ts'
import { costsOf, summarize } from './runner/summary.ts'
import { Timings, unmeasured } from './runner/timings.ts'
import { LAUNCHER } from './support/program.ts'

const USAGE = `Usage: npm test -- [options] [tier | step | file | folder | 'pattern'] …
  quick         the default
  long          the rest of what a change has to pass
  release       what a release has to pass besides
  --changed     runs only what the branch and the working tree can affect, in the quick and the long tier unless you name tiers
  --range A..B  does the same for these commits; A.. includes the working tree
  --shard 2/4   runs the second of four parts, which take about equally long
  --list        prints what would run and how long that would take, and runs nothing
  --record      stores how long the files and steps of the tiers took, in test/runner/timings.txt
  --verbose     prints the output of checks that pass, too
  --costs       prints the CPU and wall time of each step and file
The files of a folder or a pattern share a process.`

/** Two cores have this much CPU time in the two and a half minutes of the quick tier. A slower machine gets more (runner/cpu.ts). */
const QUICK_CPU_S = 300

/** A run prints its progress this often, so that a log shows where it was. */
const PROGRESS_MS = 60_000

/** Paths are relative to where npm was called. */
const CALLED_IN = process.env.INIT_CWD ?? process.cwd()
process.chdir(join(import.meta.dirname, '..'))

const { values: flags, positionals } = orUsage(readArguments)
const isChange = flags.changed || flags.range !== undefined
const asked = positionals.length > 0 ? positionals : isChange ? ['quick', 'long'] : ['quick']
const timings = new Timings()
const jobs = orUsage(chooseJobs)
if (flags.list) for (const { name, files = [name] } of jobs) console.log(files.join('\n'))
if (flags.list || jobs.some(({ tier }) => tier)) console.log(forecast(jobs, timings))
if (isChange && jobs.length === 0) console.log('The change affects no check.')
if (flags.list || (isChange && jobs.length === 0)) {
  // An exit drops the output that a full pipe has yet to take.
  await new Promise((resolve) => process.stdout.write('', resolve))
  process.exit(0)
}

const logs = mkdtempSync(join(tmpdir(), 'halley-checks-'))
// The launcher uses the same compile cache.
process.env.NODE_COMPILE_CACHE ??= join(process.cwd(), 'node_modules/.cache/halley')
process.env.HALLEY_SAVES = join(logs, 'saves')

// One build serves all tests that start `halley`. Each would otherwise make its own, if several began at once.
if (jobs.some(({ tier }) => tier === 'long' || tier === 'release'))
  execFileSync(process.execPath, [LAUNCHER, '--version'])

const interruption = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => interruption.abort())

const slowness = measureSlowness()
const results: Result[] = []
const running = new Set<Job>()
const progress = setInterval(() => {
  const names = [...running].map(({ name }) => name).join(', ')
  const minutes = Math.round(process.uptime() / 60)
  console.log(`${minutes} min: ${results.length} of ${jobs.length} done; running ${names.slice(0, 160)}`)
}, PROGRESS_MS)

await sideBySide(jobs, interruption.signal, async (job) => {
  running.add(job)
  const result = await runJob(job, join(logs, `${jobs.indexOf(job)}.log`), interruption.signal)
  running.delete(job)
  results.push(result)
  if (flags.verbose) console.log(`── ${job.name}\n${result.output()}`)
  for (const { where } of result.failures) console.log(`FAILED ${where}`)
})
clearInterval(progress)

// Coverage slows everything down.
const hasBudget = asked.join() === 'quick' && !isChange && !flags.shard && !process.env.NODE_V8_COVERAGE
const { text, hasPassed } = summarize(results, {
  notRun: jobs.length - results.length,
  isStrict: Boolean(process.env.CI),
  wallSeconds: process.uptime(),
  cpuSeconds: cpuSecondsOfChildren(),
  slowness: slowness(),
  cpuBudget: hasBudget ? QUICK_CPU_S * Math.max(1, slowness()) : undefined
})
if (flags.record) recordTimings()
else for (const line of missingTimes(jobs, timings)) console.log(line)
if (flags.costs) console.log(costsOf(results))
console.log(text)
if (results.every(({ failures }) => failures.length === 0)) rmSync(logs, { recursive: true, force: true })
process.exitCode = hasPassed ? 0 : 1

function recordTimings(): void {
  const all = TIERS.flatMap((tier) => stepsAndTests(tier))
  // The file is read again, because another run may have recorded its tier meanwhile.
  new Timings().record(results, all)
  for (const key of unmeasured(jobs, results))
    console.log(`not recorded, because it did not run to its end: ${key}`)
}

function orUsage<T>(read: () => T): T {
  try {
    return read()
  } catch (error) {
    console.error(`${(error as Error).message.split('. ')[0]}\n${USAGE}`)
    process.exit(2)
  }
}

function readArguments() {
  const options = {
    changed: { type: 'boolean' },
    range: { type: 'string' },
    shard: { type: 'string' },
    list: { type: 'boolean' },
    record: { type: 'boolean' },
    verbose: { type: 'boolean' },
    costs: { type: 'boolean' },
    help: { type: 'boolean' }
  } as const
  const parsed = parseArgs({ allowPositionals: true, options })
  if (!parsed.values.help) return parsed
  console.log(USAGE)
  process.exit(0)
}

function chooseJobs(): Job[] {
  const isTier = (name: string): name is Tier => TIERS.includes(name as Tier)
  if ((isChange || flags.record) && !asked.every(isTier))
    throw new Error('--changed, --range and --record work on tiers, not on single steps or files')
  const selection = isChange ? affectedBy(changedFiles(rangeOf(flags.range))) : EVERYTHING
  const all = asked.flatMap((name) =>
    isTier(name) ? timings.longestFirst(stepsAndTests(name, selection)) : jobsNamed(name)
  )
  return flags.shard === undefined ? all : shardOf(all, flags.shard, timings)
}

function jobsNamed(name: string): Job[] {
  // The other steps of a release have commands of their own, but `npm run nat` runs its parts through this one.
  const ofChanges = [
    ...STEPS.quick,
    ...STEPS.long,
    ...STEPS.release.filter(({ name }) => name.startsWith('nat '))
  ]
  const steps = ofChanges.filter((step) => `${step.name} `.startsWith(`${name} `))
  if (steps.length > 0) return steps
  const found = globSync(name.endsWith('.ts') ? name : `${name}/**/*.test.ts`, { cwd: CALLED_IN })
  const files = found.map((file) => relative('', resolve(CALLED_IN, file))).sort()
  if (files.length > 0) return [jobOfFiles(files)]
  const known = new Set([...TIERS, ...ofChanges.map((step) => step.name.split(' ')[0])])
  console.error(`${name} has no test file, and is none of these: ${[...known].join(', ')}`)
  process.exit(2)
}
