// The program behind the suites `counters` and `setups`. It runs all contenders in a network
// namespace with loopback only, and prints its results as JSON. Its arguments are `--short`,
// `--setups`, and the names of cases. With names it measures only those.
//
// `counters` uses the result's `costs`, with an entry for each case (loads.ts). `setups` uses its
// `rows`: each system's rates under COLUMNS.
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { figure, mediansOf, sum } from '../figures.ts'
import { printIsolated } from '../isolated.ts'
import { temporaryFolder } from '../nodes.ts'
import {
  COLD_SECONDS,
  type Cost,
  type Figures,
  MEASURED,
  ROUNDS,
  type Row,
  WARM_SECONDS,
  WORK
} from '../suites/counters.ts'
import { type Contender, FIRST_COUNTER, type Layout, raise, untilServing } from './contender.ts'
import { startEtcd } from './etcd.ts'
import { startHalley } from './halley.ts'
import { CASES, type Case, COLUMNS, type Load } from './loads.ts'
import { measure } from './measure.ts'
import { startWorkerd } from './workerd.ts'

const isShort = process.argv.includes('--short')
const isSetups = process.argv.includes('--setups')
const chosen = process.argv.filter((word) => Object.hasOwn(CASES, word))
const isFull = chosen.length === 0

const NEAR: Layout = { nodes: 3, rttMs: 0 }
const LAYOUTS: readonly Layout[] = isSetups
  ? [NEAR, { nodes: 3, rttMs: 20 }]
  : [{ nodes: 1, rttMs: 0 }, NEAR]

/**
 * After the leader is killed, a new request starts at this interval, because an earlier one may be
 * waiting for the dead node.
 */
const ATTEMPT_MS = 50
const GIVE_UP_MS = 30_000

/** One system under one load. */
interface Trial {
  readonly contender: Contender
  readonly load: Load
  /** Whether it belongs to a row of `CASES`. Its rounds are then longer. */
  readonly isCase: boolean
  readonly rounds: Figures[]
  /** The first seconds of the system, if it began with this load. */
  cold?: Figures
}

async function compare(layout: Layout, folder: string): Promise<{ rows: Row[]; costs: Cost[] }> {
  const cases = Object.entries(CASES).filter(
    ([name, { nodes }]) => !isSetups && nodes === layout.nodes && (isFull || chosen.includes(name))
  )
  if (!isFull && cases.length === 0) return { rows: [], costs: [] }
  const systems = await startSystems(layout, folder, cases)
  const trials: Trial[] = []
  // A load that several cases need is measured once.
  const trial = (system: Row['system'], load: Load, isCase = false): Trial => {
    const contender = systems.get(system) as Contender
    const known = trials.find((one) => one.contender === contender && one.load === load)
    return known ?? (trials[trials.push({ contender, load, isCase, rounds: [] }) - 1] as Trial)
  }
  const peer = layout.nodes === 1 ? 'workerd' : 'etcd'
  const pairs = cases.map(([name, one]) => ({
    name,
    ours: trial('ordered', one.load, true),
    theirs: one.peer && trial(peer, one.peer, true)
  }))
  const lines = [...(isSetups ? systems : [])].map(([system, contender]) => {
    // The suite `counters` has these rates already.
    const isInCounters = layout === NEAR && system !== 'always-writable'
    return {
      system,
      contender,
      columns: isInCounters ? [] : COLUMNS.map((load) => trial(system, load))
    }
  })
  const script = join(folder, 'wrk.lua')
  await run(trials, layout, script)
  const rows: Row[] = []
  for (const { system, contender, columns } of lines) {
    const rates = columns.map(summary)
    const failed = sum(rates.map((one) => one.failed))
    rows.push({ system, ...layout, rates, failed, pauseMs: await timePause(contender) })
  }
  for (const contender of systems.values()) await contender.stop()
  const costs = pairs.map(({ name, ours, theirs }) => ({
    name,
    halley: summary(ours),
    ...(theirs && { peer: summary(theirs) })
  }))
  return { rows, costs }
}

async function startSystems(
  layout: Layout,
  folder: string,
  cases: readonly [string, Case][]
): Promise<Map<Row['system'], Contender>> {
  const classes = cases.flatMap(([, { load }]) => load.className ?? [])
  const systems = new Map<Row['system'], Contender>()
  systems.set('ordered', await startHalley(layout, ['counter', ...classes]))
  if (isSetups) systems.set('always-writable', await startHalley(layout, ['merging']))
  if (!isFull && cases.every(([, { peer }]) => peer === undefined)) return systems
  if (layout.nodes === 1) return systems.set('workerd', await startWorkerd(folder))
  return systems.set('etcd', await startEtcd(layout, folder))
}

/** The trials take turns in each round, so that noise hits all alike. */
async function run(trials: readonly Trial[], { rttMs }: Layout, script: string): Promise<void> {
  for (const { contender, load } of trials) await untilServing(contender, load.className)
  // With distant nodes, the round trip dominates, so a short warm-up is enough.
  const isBrief = isShort || rttMs > 0
  for (const own of Map.groupBy(trials, (trial) => trial.contender).values()) {
    // The heaviest load warms the system up.
    const [first, ...rest] = own.toSorted(
      (a, b) => b.load.counters - a.load.counters || b.load.clients - a.load.clients
    ) as [Trial, ...Trial[]]
    const isHalley = first.contender.counts !== undefined
    if (first.isCase) first.cold = await measure(first, COLD_SECONDS, script)
    if (isBrief || !isHalley) await measure(first, isShort ? 1 : WARM_SECONDS.peer, script)
    else await warm(first, rest, script)
  }
  const rounds = isShort ? 1 : ROUNDS
  for (let round = 0; round < rounds; round++)
    for (const trial of trials)
      trial.rounds.push(await measure(trial, trial.isCase || rttMs > 0 ? 2 : 1, script))
}

/**
 * Warms Halley up, because a call costs much more until V8 has compiled its path. A single client
 * takes another path, and needs more time to make enough calls.
 */
async function warm(first: Trial, rest: readonly Trial[], script: string): Promise<void> {
  await measure(first, WARM_SECONDS.heaviest, script)
  const loneSeconds = WARM_SECONDS.lone * first.contender.urls.length
  for (const trial of rest)
    if (trial.isCase) await measure(trial, trial.load.clients === 1 ? loneSeconds : 2, script)
}

function summary({ rounds, cold }: Trial): Figures {
  const work = rounds[0]?.commits === undefined ? [] : WORK
  return {
    ...mediansOf(rounds as Required<Figures>[], ...MEASURED, ...work),
    ...(cold && { coldPerSecond: figure(cold.perSecond) }),
    failed: sum(rounds.map((round) => round.failed))
  }
}

/** Kills the leader, and returns the milliseconds until a change succeeds. */
async function timePause(contender: Contender): Promise<number> {
  const { killLeader, change } = contender as Required<Contender>
  await untilServing(contender)
  const url = await killLeader(FIRST_COUNTER)
  const begun = performance.now()
  const done = new AbortController()
  const attempts = Array.from({ length: GIVE_UP_MS / ATTEMPT_MS }, async (_, at) => {
    await setTimeout(at * ATTEMPT_MS, undefined, { signal: done.signal })
    await raise(url, change(), FIRST_COUNTER)
  })
  await Promise.any(attempts).finally(() => done.abort())
  return figure(performance.now() - begun)
}

await printIsolated(async () => {
  const parts = []
  for (const layout of LAYOUTS) {
    await using folder = await temporaryFolder()
    parts.push(await compare(layout, folder.path))
  }
  return { rows: parts.flatMap(({ rows }) => rows), costs: parts.flatMap(({ costs }) => costs) }
})
