// The command line of the simulator. Only this file and those in cli/ use the real clock, files and threads.
//
//   node packages/measuring/simulator/src/main.ts --seed 7 [--trace]      one run, with its trace
//   node packages/measuring/simulator/src/main.ts --plan FILE [--trace]   one run of a plan from a file
//   node packages/measuring/simulator/src/main.ts --shrink 7              the smallest plan that fails as the seed does
//   node packages/measuring/simulator/src/main.ts --seeds 1..200          many runs; the exit code is 1 if any failed
//   … --seeds 1..200 --digest                                   also a hash of each run, to compare before and after a refactoring
//   … --ordered                                                 the same for worlds with ordered objects, which have seeds of their own
//   … --dishonest                                               the same for worlds with owned keys and nodes that lie
//   … --odd                                                     the same for worlds with odd participants
//   node packages/measuring/simulator/src/main.ts --minutes 10            new seeds until the time is up; failures are kept as tests
//   node packages/measuring/simulator/src/main.ts --measure NAME          a measurement, as JSON (see measure/)
import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { type Command, readCommand, USAGE } from './cli/arguments.ts'
import { runAll } from './cli/pool.ts'
import { summary, Tally } from './cli/report.ts'
import { savePlan, shrunkPlan } from './cli/save-plan.ts'
import type { Results } from './measure/large-world.ts'
import { measure } from './measure/measure.ts'
import { readPlan } from './plan/plan-text.ts'
import { planOf, type RunResult, runPlan, runSeed } from './run/run.ts'
import { line } from './world/trace-text.ts'

/** How many failures of one search are shrunk and kept. The others most likely have the same cause. */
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
  if (trace) process.stdout.write(`${result.trace.events.map(line).join('\n')}\n`)
  console.log(summary(result))
  return result.violations.length === 0 ? 0 : 1
}

function figures({ name, rest }: Command & { what: 'measure' }): number {
  const startedAt = performance.now()
  let found: Results
  try {
    found = measure(name, rest)
  } catch (error) {
    console.error((error as Error).message)
    return 2
  }
  const seconds = Math.round((performance.now() - startedAt) / 100) / 10
  console.log(JSON.stringify({ ...found, seconds }, undefined, 2))
  return 0
}

async function seeds({
  family,
  from,
  to,
  digest,
  fair,
  workers
}: Command & { what: 'seeds' }): Promise<number> {
  let at = from
  const next = (): string | undefined => (at <= to ? family + at++ : undefined)
  const tally = new Tally({ fair, family, from })
  await runAll(next, { fair, digest, workers, about: to - from + 1 }, (run) => tally.note(run))
  return tally.conclude()
}

async function hunt({ minutes, family, fair, workers }: Command & { what: 'hunt' }): Promise<number> {
  const until = Date.now() + minutes * 60_000
  let at = Math.floor(Math.random() * 1_000_000_000)
  const next = (): string | undefined => (Date.now() < until ? family + at++ : undefined)
  const tally = new Tally({ fair, family, from: at })
  await runAll(next, { fair, digest: false, workers, about: Number.POSITIVE_INFINITY }, (run) =>
    tally.note(run)
  )
  for (const seed of tally.failed.slice(0, KEPT))
    console.log(`seed ${seed} is kept in ${savePlan(planOf(seed, { fair }))}`)
  return tally.conclude()
}
