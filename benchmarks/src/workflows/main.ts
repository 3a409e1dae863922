// The program behind the suites `workflows` and `sleeping`. It runs in a network namespace with loopback only, and prints its results as JSON. Its
// arguments are `--short`, and `sleeping` for that suite.

import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { enterNamespace, isolated } from '../../../test/interop/namespace.ts'
import { figure, median } from '../figures.ts'
import { usageOf, watch } from '../network/usage.ts'
import { repeat } from '../requests.ts'
import type { SleepingResult } from '../suites/sleeping.ts'
import { LOAD, type Rate, type WorkflowsResult } from '../suites/workflows.ts'
import { startHalley } from './halley.ts'
import { startTemporal } from './temporal.ts'

const isShort = process.argv.includes('--short')

interface Contender {
  readonly pids: readonly number[]
  run(url: string, rounds: number, width: number): Promise<unknown>
}

/** The destination. It answers 1, and notes when the requests for a path under /timed arrive. */
const arrivals = new Map<string, number[]>()
let requests = 0
const service = createServer(({ url = '' }, response) => {
  requests++
  arrivals.get(url)?.push(performance.now())
  response.end('1')
})

async function runChecked({ run }: Contender, to: string, rounds: number, width: number): Promise<void> {
  const sum = await run(to, rounds, width)
  if (sum !== rounds * width) throw new Error(`a run of ${rounds * width} steps has counted ${sum}`)
}

async function rateOf(system: string, contender: Contender, url: string): Promise<Rate> {
  let isOver = false
  const keepRunning = async (): Promise<void> => {
    while (!isOver) await runChecked(contender, url, LOAD.steps, 1)
  }
  const running = Promise.all(Array.from({ length: LOAD.runs }, keepRunning))
  const after = async (seconds: number) => {
    await Promise.race([running, setTimeout(1_000 * seconds)])
    return { at: performance.now(), steps: requests, cpu: usageOf(contender.pids).cpuSeconds }
  }
  const [from, to] = [await after(isShort ? 3 : 10), await after(isShort ? 3 : 10)]
  isOver = true
  await running
  const steps = to.steps - from.steps
  return {
    system,
    perSecond: figure((1_000 * steps) / (to.at - from.at)),
    cpuUs: figure((1e6 * (to.cpu - from.cpu)) / steps)
  }
}

/** The time from one round of requests to the next, in the first ten rounds and in the last ten. */
async function roundsOf(halley: Contender, url: string): Promise<WorkflowsResult['rounds']> {
  const [first, last]: [number[], number[]] = [[], []]
  for (let run = 0; run < (isShort ? 2 : 10); run++) {
    const times: number[] = []
    arrivals.set(`/timed/${run}`, times)
    await runChecked(halley, `${url}timed/${run}`, 100, 3)
    // A round has three requests, so every third arrival begins one.
    const pauses = Array.from({ length: 99 }, (_, round) => times[3 * round + 3]! - times[3 * round]!)
    first.push(...pauses.slice(0, 10))
    last.push(...pauses.slice(-10))
  }
  return { firstMs: figure(median(first)), lastMs: figure(median(last)) }
}

async function measureSleepers(): Promise<SleepingResult> {
  await using halley = await startHalley(3, url)
  const { pids, startSleeper } = halley
  const total = isShort ? 4_000 : 100_000
  const rows = []
  let runs = 0
  for (const until of [total / 4, total / 2, total]) {
    const { seconds } = await watch([], () => repeat(until - runs, 192, startSleeper))
    const perSecond = figure((until - runs) / seconds)
    runs = until
    rows.push({ runs, perSecond, megabytes: figure(usageOf(pids).anonymousBytes / pids.length / 1e6) })
  }
  // The nodes first write their logs to their databases.
  await setTimeout(isShort ? 1_000 : 12_000)
  const { cpuSeconds } = usageOf(pids)
  await setTimeout(3_000)
  return { rows, idleShare: figure((usageOf(pids).cpuSeconds - cpuSeconds) / 3 / pids.length) }
}

if (!isolated()) process.exit(enterNamespace())
// The namespace has process ids of its own, and CPU times are read by these.
execFileSync('mount', ['-t', 'proc', 'proc', '/proc'])
await once(service.listen(0, '127.0.0.1'), 'listening')
const url = `http://127.0.0.1:${(service.address() as AddressInfo).port}/`

async function measureSteps(): Promise<WorkflowsResult> {
  const rates: Rate[] = []
  let rounds: WorkflowsResult['rounds']
  {
    await using halley = await startHalley(1, url)
    rates.push(await rateOf('Halley, one node', halley, url))
  }
  {
    await using halley = await startHalley(3, url)
    rates.push(await rateOf('Halley, three nodes', halley, url))
    rounds = await roundsOf(halley, url)
  }
  await using temporal = await startTemporal()
  return { rates: [...rates, await rateOf('Temporal', temporal, url)], rounds }
}

const result = await (process.argv.includes('sleeping') ? measureSleepers() : measureSteps())
process.stdout.write(`${JSON.stringify(result)}\n`)
process.exit(0)
