// The program behind the suites `workflows` and `sleeping`. It runs in a network namespace with
// loopback only, and prints its results as JSON. Its arguments are `--short`, and `sleeping` for
// that suite.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { figure, median } from '../figures.ts'
import { printIsolated } from '../isolated.ts'
import { memoryOf, usageOf, watch } from '../network/usage.ts'
import { startNodes } from '../nodes.ts'
import { repeat } from '../requests.ts'
import type { SleepingResult } from '../suites/sleeping.ts'
import { LOAD, type Rate, type WorkflowsResult } from '../suites/workflows.ts'
import { startTemporal } from './temporal.ts'

const isShort = process.argv.includes('--short')

interface Contender {
  readonly pids: readonly number[]
  run(url: string, rounds: number, width: number): Promise<unknown>
}

/**
 * The server `service` is the destination of the workflows' requests, and answers each with 1. For
 * each path under /timed, this has the times at which its requests arrived.
 */
const arrivals = new Map<string, number[]>()
let requests = 0
const service = createServer(({ url = '' }, response) => {
  requests++
  arrivals.get(url)?.push(performance.now())
  response.end('1')
})

const WORKFLOWS = {
  steps: `export default async function steps(url: string, rounds: number, width: number) {
    let sum = 0
    const step = async () => Number(await (await fetch(url, { method: 'POST' })).text())
    for (let round = 0; round < rounds; round++)
      for (const one of await Promise.all(Array.from({ length: width }, step))) sum += one
    return sum
  }`,
  sleeper: `import { comet } from 'halley-dht/object'
  export default async function sleeper() {
    await comet.sleep('3d')
  }`
}

/**
 * Starts nodes with default flags.
 * @param url the destination of the workflows' requests
 */
async function startHalley(count: number, url: string) {
  const files = { '--webhooks': JSON.stringify({ service: { url, classes: ['steps'] } }) }
  const nodes = await startNodes(count, { files, classes: WORKFLOWS })
  let runs = 0
  const next = (name: keyof typeof WORKFLOWS) => nodes.client(++runs).workflow(name, String(runs))
  return {
    ...nodes,
    run: (to: string, rounds: number, width: number) => next('steps').run(to, rounds, width),
    startSleeper: () => next('sleeper').start()
  }
}

async function runChecked(
  { run }: Contender,
  to: string,
  rounds: number,
  width: number
): Promise<void> {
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
    const pauses = Array.from(
      { length: 99 },
      (_, round) => times[3 * round + 3]! - times[3 * round]!
    )
    first.push(...pauses.slice(0, 10))
    last.push(...pauses.slice(-10))
  }
  return { firstMs: figure(median(first)), lastMs: figure(median(last)) }
}

async function measureSleepers(url: string): Promise<SleepingResult> {
  await using halley = await startHalley(3, url)
  const { pids, startSleeper } = halley
  const total = Number(process.argv[process.argv.indexOf('sleeping') + 1])
  const rows = []
  let runs = 0
  for (const until of [total / 4, total / 2, total]) {
    await repeat(until - runs, 192, startSleeper)
    runs = until
    rows.push({ runs, megabytes: memoryOf(pids).anonymousMb })
  }
  // The nodes first write their logs to their databases.
  await setTimeout(isShort ? 1_000 : 12_000)
  const { cpuSeconds } = await watch(pids, () => setTimeout(3_000))
  return { rows, idleShare: figure(cpuSeconds / 3 / pids.length) }
}

async function measureSteps(url: string): Promise<WorkflowsResult> {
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

await printIsolated(async () => {
  await once(service.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(service.address() as AddressInfo).port}/`
  return process.argv.includes('sleeping') ? measureSleepers(url) : measureSteps(url)
})
