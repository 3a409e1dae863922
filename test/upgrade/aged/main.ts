// Upgrades a cluster that the last release has run for more than a week, and takes it back, as docs/operate/upgrading.md describes.
//
//   node test/upgrade/aged/main.ts [--keys 5000] [--placement xor|ring]
//
// After each shift (calendar.ts), an export must have every acknowledged write and nothing that has ended, and all due timers must have run.
// Between two days, the cluster must become healthy, and stop moving copies, whichever releases it has.
import assert from 'node:assert/strict'
import { createReadStream } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import type { HealthView, HintsView, Status } from 'halley'
import { Processes } from '../../force/processes.ts'
import { LAUNCHER, Program } from '../../support/program.ts'
import { LIMIT_MS, until } from '../../support/wait.ts'
import { checkOut, launcherIn } from '../checkout.ts'
import { Clients } from '../clients.ts'
import { Ledger } from '../ledger.ts'
import { Network } from '../network.ts'
import { Pace } from '../pace.ts'
import { RELEASES } from '../releases.ts'
import { Alarms } from './alarms.ts'
import { Calendar, DAY_MS } from './calendar.ts'
import { type State, Stock } from './stock.ts'

const GRACE_MS = 7 * DAY_MS

/** The share of the keys that changes on each day of the first week. */
const DAILY_CHURN = 0.02

/** Exchanges of each node in which no copy may move. A round with four peers has fewer. */
const QUIET_EXCHANGES = 8

/** Exchanges of each node while one is down. They take long enough for stand-ins to replace it. */
const DOWN_EXCHANGES = 20

const { values } = parseArgs({
  options: { keys: { type: 'string', default: '5000' }, placement: { type: 'string', default: 'xor' } }
})
const keys = Number(values.keys)
const limitMs = 3 * LIMIT_MS + 10 * keys

// An exit ends the nodes, and removes their folders.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

const processes = await Processes.create()
process.env.NODE_COMPILE_CACHE = processes.folderOf('compiled')
await checkOut(RELEASES.at(-1) as string, processes.folderOf('release'))
const RELEASED = launcherIn(processes.folderOf('release'))

const calendar = new Calendar(processes.folderOf('clock'))
const network = await Network.start(processes, values.placement, RELEASED, (launcher) => ({
  launcher: join(import.meta.dirname, 'node.ts'),
  within: ['env', `CLOCK_FILE=${calendar.file}`, `HALLEY_LAUNCHER=${launcher}`]
}))
const clients = new Clients(network.urls)
const stock = new Stock(clients, calendar, keys)
const alarms = new Alarms(network, calendar)
const ledger = new Ledger(network)

try {
  await run()
} finally {
  for (const [failure, times] of clients.remarks)
    console.log(`${times} requests were retried after ${failure}`)
  for (const { requests, longestMs } of clients.tallies)
    console.log(`the slowest of ${requests} requests took ${Math.round(longestMs)} ms`)
  await processes.close()
}

async function run(): Promise<void> {
  clients.begin('all')
  await stock.fill()
  await alarms.set(7, 11)
  say(`the release has stored ${keys} keys`)
  for (let day = 1; day <= 7; day++) {
    await skipTo(day)
    await stock.churn(DAILY_CHURN)
  }
  await rest(7.5)

  await shift(8, async () => {
    await poll(isShort, 'the release to report old tombstones as missing copies')
    await replace(['n1', 'n2'], LAUNCHER)
  })
  await rest(8.5)

  await network.stop('n5', 'kill')
  // Repair yields to clients, so on a busy machine a single exchange may outlast their shift.
  await shift(9, () => exchanges(DOWN_EXCHANGES, 'transfers'))
  await exchanges(DOWN_EXCHANGES)
  await grows('copiesShrunk', () => skipTo(9.5))
  await network.restart('n5', RELEASED)
  await shift(10, () => replace(['n3', 'n4', 'n5'], LAUNCHER))
  await grows('copiesShrunk', () => rest(10.5))

  await shift(11, async () => {
    // Unlike the release, the current version is healthy while it purges.
    await grows('reclaimed', healthy)
    await healthy()
    await replace(network.names, RELEASED)
  })
  await rest(11.5)

  // The release purges what the current version has shrunk.
  for (let day = 12; day <= 18; day++) await skipTo(day)
  await rest(18.5)
}

/** Acts while clients work, and then checks everything. */
async function shift(day: number, act: () => Promise<void>): Promise<void> {
  await skipTo(day)
  const pace = new Pace()
  await Promise.all([stock.work(pace), ledger.work(pace), act().finally(() => pace.end())])
  await check()
}

/** Steps 2 and 3 of the manual. */
async function replace(names: readonly string[], launcher: string): Promise<void> {
  for (const name of names) {
    await poll(() => maySpare(name), `the cluster to spare ${name}`)
    await network.replace(name, launcher, 'stop')
    say(`${name} runs ${launcher === RELEASED ? 'the release' : 'the current version'}`)
  }
}

/** The manual's rule for an aged cluster: nothing but missing copies speaks against a stop, and no node has hints. */
async function maySpare(name: string): Promise<boolean> {
  const { problems = [] } = await read<HealthView>(name, 'health')
  if (problems.some(({ kind, effects }) => effects.includes('stop-unsafe') && kind !== 'copies-missing'))
    return false
  return (await readAll<HintsView>('hints')).every(({ copies }) => copies === 0)
}

async function isShort(): Promise<boolean> {
  return (await read<HealthView>('n1', 'health')).copies.short.length > 0
}

/** Waits until the cluster is healthy, has purged what is due, and moves no more copies. Then checks everything. */
async function rest(day: number): Promise<void> {
  await skipTo(day)
  let kept = 0
  const due = stock.outlasting(calendar.now - GRACE_MS) + alarms.alwaysWritable
  const isPurged = async (): Promise<boolean> => {
    kept = (await healthy()).copies.objects
    return kept <= due
  }
  await poll(isPurged, () => `${due} objects and tombstones; the cluster has ${kept}`)
  await poll(isQuiet, 'the nodes to stop moving copies')
  say(`the cluster is healthy and at rest, with ${kept} objects and tombstones (${due})`)
  await check()
}

async function healthy(): Promise<HealthView> {
  let reports: HealthView[] = []
  const complaints = () => reports.flatMap(({ beforeStop, warnings }) => [...beforeStop, ...warnings])
  const isHealthy = async (): Promise<boolean> => {
    reports = await readAll<HealthView>('health')
    return complaints().length === 0
  }
  await poll(isHealthy, () => `health; the nodes say: ${complaints().join('; ')}`)
  return reports[0] as HealthView
}

async function isQuiet(): Promise<boolean> {
  const before = await counted('transfers', 'transfersFailed')
  await exchanges(QUIET_EXCHANGES)
  return (await counted('transfers', 'transfersFailed')) === before
}

/** Waits until the nodes have begun so many further exchanges, on average. @param alike counters that count as well */
async function exchanges(count: number, ...alike: string[]): Promise<void> {
  const wanted = (await counted('exchanges', ...alike)) + count * network.up.length
  await poll(async () => (await counted('exchanges', ...alike)) >= wanted, 'further exchanges')
}

/** Acts, and waits until the counter is higher than before. */
async function grows(counter: string, act: () => Promise<unknown>): Promise<void> {
  const before = await counted(counter)
  await act()
  await poll(async () => (await counted(counter)) > before, `the counter ${counter} to grow`)
}

/** The sum of these counters over the nodes that are up. */
async function counted(...names: string[]): Promise<number> {
  const statuses = await readAll<Status>('status')
  return statuses.flatMap(({ counters }) => names.map((name) => counters[name] ?? 0)).reduce((a, b) => a + b)
}

async function check(): Promise<void> {
  const rung = await alarms.check()
  const since = calendar.now
  const states = await exported()
  stock.check(states, since)
  await network.expectAllUnderstood()
  assert.deepEqual([...stock.faults, ...network.faults].slice(0, 20), [])
  say(`an export has the right ${states.size} objects, and ${rung} one-shot timers have run`)
}

async function exported(): Promise<Map<string, State[]>> {
  const file = processes.folderOf('export.jsonl')
  const command = [RELEASED, 'export', file, '--no-ordered', '--node', network.urls[0] as string]
  await new Program(process.execPath, command).succeeds()
  const states = new Map<string, State[]>()
  for await (const line of createInterface(createReadStream(file))) {
    const { key, value, versions = [{ value }] } = JSON.parse(line)
    states.set(
      key,
      versions.map(({ value }: { value: State }) => value)
    )
  }
  return states
}

/** Sets all clocks forward, and waits until each node's peers have confirmed its time. */
async function skipTo(day: number): Promise<void> {
  await calendar.skipTo(day, () => network.signal('SIGUSR2'))
  const isAgreed = async () => (await readAll<Status>('status')).every(({ clockAheadMs }) => !clockAheadMs)
  await until(isAgreed, 'the clocks to agree')
}

/** Waits for a condition. It asks seldom, because a question about health keeps the whole cluster busy. */
async function poll(isMet: () => Promise<boolean>, what: string | (() => string)): Promise<void> {
  await until(async () => (await isMet()) || setTimeout(1_000, false), what, limitMs)
}

async function read<T>(name: string, path: string): Promise<T> {
  return (await network.succeed(network.names.indexOf(name), 'GET', path)) as T
}

function readAll<T>(path: string): Promise<T[]> {
  return Promise.all(network.up.map((name) => read<T>(name, path)))
}

function say(text: string): void {
  console.log(`${process.uptime().toFixed(0).padStart(4)} s  day ${calendar.day}: ${text}`)
}
