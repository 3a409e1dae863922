// The command line of the simulator (`npm run sim`), which test/README.md describes. Only this file
// and those in cli/ use the real clock, files and threads.
import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { type Command, readCommand, USAGE } from './cli/arguments.ts'
import { runAll } from './cli/pool.ts'
import { summary, Tally } from './cli/report.ts'
import { savePlan, shrunkPlan } from './cli/save-plan.ts'
import { measure } from './measure/measure.ts'
import { readPlan } from './plan/plan-text.ts'
import { planOf, type RunResult, runPlan, runSeed } from './run/run.ts'
import { line } from './world/trace-text.ts'

/**
 * How many failures of one search are shrunk and kept. The others most likely have the same cause.
 */
const KEPT = 5

process.exitCode = await main()

async function main(): Promise<number> {
  let command: Command
  try {
    command = readCommand(process.argv.slice(2), availableParallelism())
  } catch (error) {
    console.error(`${(error as Error).message.split('\n')[0]}; ${USAGE}`)
    return 2
  }
  switch (command.what) {
    case 'seed':
      return show(runSeed(command.seed, { fair: command.fair }), command.trace)
    case 'plan':
      return show(runPlan(readPlan(readFileSync(command.file, 'utf8'))), command.trace)
    case 'shrink':
      process.stdout.write(shrunkPlan(planOf(command.seed, { fair: command.fair })).text)
      return 0
    case 'seeds':
      return seeds(command)
    case 'hunt':
      return hunt(command)
    case 'measure':
      return figures(command)
  }
}

function show(result: RunResult, trace: boolean): number {
  if (trace)
    process.stdout.write(
      `${result.trace.events.map((event) => abridged(line(event))).join('\n')}\n`
    )
  console.log(summary(result))
  return result.violations.length === 0 ? 0 : 1
}

/**
 * Shortens long values in a line of the trace. Some worlds store values of 100 kB and more, which
 * would make a trace too long for a string, and for its reader.
 */
function abridged(text: string): string {
  return text.replace(/[\w+/]{1000,}/g, (run) => `${run.slice(0, 16)}… (${run.length} characters)`)
}

function figures({ name, rest }: Command & { what: 'measure' }): number {
  const startedAt = performance.now()
  try {
    const found = measure(name, rest)
    const seconds = Math.round((performance.now() - startedAt) / 100) / 10
    console.log(JSON.stringify({ ...found, seconds }, undefined, 2))
    return 0
  } catch (error) {
    console.error((error as Error).message)
    return 2
  }
}

async function seeds(command: Command & { what: 'seeds' }): Promise<number> {
  const { family, from, to, digest, fair, workers } = command
  let at = from
  const next = (): string | undefined => (at <= to ? family + at++ : undefined)
  const tally = new Tally({ fair, family, from })
  await runAll(next, { fair, digest, workers, about: to - from + 1 }, (run) => tally.note(run))
  return tally.conclude()
}

/**
 * Runs consecutive seeds from a random one on until the time is over, and saves the plans of the
 * first failures.
 */
async function hunt({
  minutes,
  family,
  fair,
  workers
}: Command & { what: 'hunt' }): Promise<number> {
  const until = Date.now() + minutes * 60_000
  let at = Math.floor(Math.random() * 1_000_000_000)
  const next = (): string | undefined => (Date.now() < until ? family + at++ : undefined)
  const tally = new Tally({ fair, family, from: at })
  await runAll(next, { fair, digest: false, workers, about: Infinity }, (run) => tally.note(run))
  for (const seed of tally.failed.slice(0, KEPT))
    console.log(`seed ${seed} is kept in ${savePlan(planOf(seed, { fair }))}`)
  return tally.conclude()
}
