// `npm test`: runs the checks in parallel, and ends with a summary. CONTRIBUTING.md describes the
// tiers.
import { execFileSync } from 'node:child_process'
import { globSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { cpuSecondsOfChildren } from './runner/cpu.ts'
import { type Job, jobOfFiles, type Result, runJob, TIERS, type Tier } from './runner/job.ts'
import { shardOf, stepsAndTests } from './runner/plan.ts'
import { sideBySide } from './runner/schedule.ts'
import { STEPS } from './runner/steps.ts'
import { costsOf, summarize } from './runner/summary.ts'
import { LAUNCHER } from './support/program.ts'

const USAGE = `Usage: npm test -- [options] [tier | step | file | folder | 'pattern'] …
  quick         the default
  long          the rest of what a change has to pass
  release       what a release has to pass besides
  --shard 2/4   runs the second of four parts
  --list        prints what would run, and runs nothing
  --verbose     prints the output of checks that pass, too
  --costs       prints the CPU and wall time of each step and file
The files of a folder or a pattern share a process.`

/** A run prints its progress this often, so that a log shows where it was. */
const PROGRESS_MS = 60_000

/** Paths are relative to where npm was called. */
const CALLED_IN = process.env.INIT_CWD ?? process.cwd()
process.chdir(join(import.meta.dirname, '..'))

const { values: flags, positionals } = orUsage(readArguments)
const asked = positionals.length > 0 ? positionals : ['quick']
const jobs = orUsage(chooseJobs)
if (flags.list) {
  for (const { name, files = [name] } of jobs) console.log(files.join('\n'))
  // An exit drops the output that a full pipe has yet to take.
  await new Promise((resolve) => process.stdout.write('', resolve))
  process.exit(0)
}

const logs = mkdtempSync(join(tmpdir(), 'halley-checks-'))
// The launcher uses the same compile cache.
process.env.NODE_COMPILE_CACHE ??= join(process.cwd(), 'node_modules/.cache/halley')
process.env.HALLEY_SAVES = join(logs, 'saves')

// One build serves all tests that start `halley`. Each would otherwise make its own, if several
// began at once.
if (asked.includes('long') || asked.includes('release'))
  execFileSync(process.execPath, [LAUNCHER, '--version'])

const interruption = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.once(signal, () => interruption.abort())

const results: Result[] = []
const running = new Set<Job>()
const progress = setInterval(() => {
  const names = [...running].map(({ name }) => name).join(', ')
  const minutes = Math.round(process.uptime() / 60)
  console.log(
    `${minutes} min: ${results.length} of ${jobs.length} done; running ${names.slice(0, 160)}`
  )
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

const { text, hasPassed } = summarize(results, {
  notRun: jobs.length - results.length,
  isStrict: Boolean(process.env.CI),
  wallSeconds: process.uptime(),
  cpuSeconds: cpuSecondsOfChildren()
})
if (flags.costs) console.log(costsOf(results))
console.log(text)
if (results.every(({ failures }) => failures.length === 0))
  rmSync(logs, { recursive: true, force: true })
process.exitCode = hasPassed ? 0 : 1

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
    shard: { type: 'string' },
    list: { type: 'boolean' },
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
  const all = asked.flatMap((name) => (isTier(name) ? stepsAndTests(name) : jobsNamed(name)))
  return flags.shard === undefined ? all : shardOf(all, flags.shard)
}

function jobsNamed(name: string): Job[] {
  // The steps of the quick and long tiers can be named. Of the release tier only those of `nat`
  // can, because `npm run nat` runs its parts through this program. The others have their own
  // commands.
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
