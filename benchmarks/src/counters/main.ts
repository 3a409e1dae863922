// The program behind the suite `counters`. It runs all contenders in a network namespace with loopback only, and prints its rows as JSON.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { enterNamespace, isolated } from '../../../test/interop/namespace.ts'
import { eventually } from '../../../test/support/wait.ts'
import { figure, median, sum } from '../figures.ts'
import type { Row } from '../suites/counters.ts'
import { type Contender, type Layout, raise } from './contender.ts'
import { startEtcd } from './etcd.ts'
import { startHalley } from './halley.ts'
import { startWorkerd } from './workerd.ts'
import { type Load, measure, type Rate } from './wrk.ts'

const LAYOUTS: readonly Layout[] = [
  { nodes: 1, rttMs: 0 },
  { nodes: 3, rttMs: 0 },
  { nodes: 3, rttMs: 20 }
]

/** In the order of the table's columns. */
const LOADS: readonly Load[] = [
  { counters: 1, clients: 1 },
  { counters: 1, clients: 64 },
  { counters: 1_000, clients: 64 }
]

const [ROUNDS, SECONDS] = process.argv.includes('--short') ? [1, 1] : [3, 3]
const FIRST_COUNTER = '0000'

/** After a kill, a new attempt starts this often, because an earlier one may wait for the dead node. */
const ATTEMPT_MS = 50
const GIVE_UP_MS = 30_000

/** The systems of one layout take turns in each round, so that noise hits all alike. */
async function compare(layout: Layout, folder: string): Promise<Row[]> {
  const isAlone = layout.nodes === 1
  const entries: [Row['system'], Contender][] = [
    ['ordered', await startHalley(layout, 'ordered')],
    ['always-writable', await startHalley(layout, 'always-writable')],
    isAlone ? ['workerd', await startWorkerd(folder)] : ['etcd', await startEtcd(layout, folder)]
  ]
  const runs = entries.map(([system, contender]) => ({
    system,
    contender,
    rates: LOADS.map((): Rate[] => [])
  }))
  const script = join(folder, 'wrk.lua')
  for (const { contender } of runs) {
    for (const url of contender.urls) await eventually(() => raise(url, contender.change, FIRST_COUNTER))
    await measure(contender, LOADS.at(-1) as Load, ROUNDS * SECONDS, script)
  }
  for (let round = 0; round < ROUNDS; round++)
    for (const [at, load] of LOADS.entries())
      for (const { contender, rates } of runs)
        rates[at]?.push(await measure(contender, load, SECONDS, script))
  const rows: Row[] = []
  for (const { system, contender, rates } of runs) {
    const perSecond = rates.map((rounds) => figure(median(rounds.map((rate) => rate.perSecond))))
    const failed = sum(rates.flat().map((rate) => rate.failed))
    rows.push({ system, ...layout, perSecond, failed, pauseMs: await timePause(contender) })
    await contender.stop()
  }
  return rows
}

/** From the leader's death until a change succeeds. */
async function timePause({ killLeader, change }: Contender): Promise<number | null> {
  if (killLeader === undefined) return null
  const url = await killLeader(FIRST_COUNTER)
  const begun = performance.now()
  const done = new AbortController()
  const attempts = Array.from({ length: GIVE_UP_MS / ATTEMPT_MS }, async (_, at) => {
    await setTimeout(at * ATTEMPT_MS, undefined, { signal: done.signal })
    await raise(url, change, FIRST_COUNTER)
  })
  await Promise.any(attempts).finally(() => done.abort())
  return figure(performance.now() - begun)
}

if (!isolated()) process.exit(enterNamespace())
const folder = await mkdtemp(join(tmpdir(), 'halley-counters-'))
try {
  const rows: Row[] = []
  for (const layout of LAYOUTS) rows.push(...(await compare(layout, await mkdtemp(join(folder, 'run-')))))
  process.stdout.write(`${JSON.stringify(rows)}\n`)
} finally {
  await rm(folder, { recursive: true, force: true, maxRetries: 5 })
}
// Attempts may still wait for a node that was killed.
process.exit(0)
