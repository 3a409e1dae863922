// `npm run bench`: runs suites, prints their results, keeps them in benchmarks/results, and
// regenerates the pages on performance.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpus, totalmem } from 'node:os'
import { setTimeout } from 'node:timers/promises'
import { percent, sum } from './figures.ts'
import { renewPage } from './page.ts'
import { BUSY, writeResult } from './results.ts'
import { SUITES } from './suites.ts'

const BUSY_SECONDS = 3

/** What runs if no suite is named. */
const USUAL = ['dht', 'peers']

const args = process.argv.slice(2).map((word) => word.trim())
const isShort = args.includes('--short')
const named = args.filter((word) => word !== '--short')
const words = named.length === 0 ? USUAL : named
const wanted = words.map((word) => {
  const [name = '', ...input] = word.split('=')
  return { name: name.toLowerCase(), input: input.length === 0 ? undefined : input.join('=') }
})
const isHelp = wanted.some(({ name }) => name === '--help' || name === '-h' || name === 'help')
const isPage = wanted.length === 1 && wanted[0]?.name === 'page'
const unknown = wanted.filter(({ name }) => !Object.hasOwn(SUITES, name))
const needless = wanted.filter(
  ({ name, input }) => input !== undefined && SUITES[name]?.input === undefined
)

// An orderly exit resumes the paused networks. Their workers then notice that the parent is gone,
// and exit.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

if (isHelp) process.stdout.write(help())
else if (isPage) await renewPage()
else if (unknown.length > 0) {
  const names = unknown.map(({ name }) => name).join(', ')
  refuse(`There is no suite ${names}. The suites are ${Object.keys(SUITES).join(', ')}.`)
} else if (needless.length > 0)
  refuse(`${needless.map(({ name }) => name).join(', ')} takes no input.`)
else if (wanted.length === 1) await run(wanted[0]!.name, wanted[0]!.input)
else for (const word of words) await runApart(word)

/**
 * Runs a suite in a process of its own, so that neither its failure nor its heap affects the next
 * suite.
 */
async function runApart(word: string): Promise<void> {
  const child = spawn(
    process.execPath,
    [import.meta.filename, word, ...(isShort ? ['--short'] : [])],
    {
      stdio: 'inherit'
    }
  )
  const stop = () => child.kill()
  process.once('exit', stop)
  const [status] = await once(child, 'exit')
  process.off('exit', stop)
  if (status === 0) return
  process.stderr.write(`The suite ${word} has failed.\n`)
  process.exitCode = status ?? 1
}

function refuse(why: string): void {
  process.stderr.write(`${why}\n`)
  process.exitCode = 2
}

async function run(name: string, input: string | undefined): Promise<void> {
  const { load, isPart } = SUITES[name]!
  const suite = await load()
  const busyBefore = isShort ? 0 : await busy()
  if (busyBefore > BUSY)
    process.stderr.write(
      `Other programs use ${percent(busyBefore)} of the cores: results will be unreliable.\n`
    )
  let result: unknown
  try {
    result = await suite.bench(input, isShort)
  } catch (error) {
    // Suites throw these errors for invalid input. Other errors end the program with a stack trace.
    if (!(error instanceof RangeError) && (error as NodeJS.ErrnoException).code !== 'ENOENT')
      throw error
    return refuse((error as Error).message)
  }
  const isKept = !isShort && !isPart?.(input)
  const machine = {
    node: process.version,
    cores: cpus().length,
    model: cpus()[0]?.model ?? 'unknown',
    memoryBytes: totalmem(),
    busyBefore
  }
  if (isKept) writeResult(name, { at: new Date().toISOString(), input, machine, result })
  process.stdout.write(`\n${suite.show(result)}\n`)
  if (isKept) await renewPage()
}

/** Share of all cores that are busy, over a few seconds in which this process does nothing. */
async function busy(): Promise<number> {
  const times = () => {
    const all = cpus().map(({ times }) => times)
    return {
      all: sum(all.flatMap((one) => Object.values(one))),
      idle: sum(all.map(({ idle }) => idle))
    }
  }
  const before = times()
  await setTimeout(1_000 * BUSY_SECONDS)
  const after = times()
  return Number((1 - (after.idle - before.idle) / (after.all - before.all)).toFixed(3))
}

function help(): string {
  const suites = Object.entries(SUITES).map(
    ([name, { what, takes }]) => `  ${name.padEnd(14)}${takes.padStart(6)}  ${what}`
  )
  const inputs = Object.entries(SUITES).flatMap(([name, { input }]) =>
    input === undefined ? [] : [`  ${`${name}=…`.padEnd(14)}  ${input}`]
  )
  return `npm run bench                                compares Halley with other systems: the suites ${USUAL.join(' and ')}
npm run bench -- SUITE[=INPUT]… [--short]    runs these suites in order, even if one fails
npm run bench -- page                        only regenerates the pages on performance

Each result is kept in benchmarks/results, and the pages on performance are regenerated from it. --short runs a suite for seconds only, to see that it
works, and keeps no result. Measure on a machine that does nothing else.

${suites.join('\n')}

Some suites take an input:
${inputs.join('\n')}
`
}
