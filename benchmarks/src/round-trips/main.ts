// The program of the suite `round-trips`. It runs in a simulated Internet (test/nat/internet.ts), and prints its result as JSON.
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import { enterInternet, Internet, isInside, type Machine } from '../../../test/nat/internet.ts'
import { type Plan, ROUND_TRIP_MS, ROWS, type RoundTripsResult, type Row } from '../suites/round-trips.ts'
import type { Calls, Verb } from './machine.ts'

/** Each system has its own range of ports. */
const PORTS = { halley: 4_000, hyperdht: 5_000, 'kad-dht': 6_000 }
const ipOf = (server: number): string => `203.0.113.${11 + server}`

if (!isInside()) process.exit(enterInternet())
const plan = JSON.parse(process.argv[2]!) as Plan
const internet = new Internet()
const servers: Machine[] = []
for (let at = 0; at < plan.machines; at++) servers.push(await internet.server(`server ${at}`, 11 + at))
const [author, client] = [await internet.server('author', 21), await internet.server('client', 22)]
const rowsOfPlan = plan.rows.map((row): [string, Row] => [row, ROWS[row]])
const samples = [...Array(plan.samples).keys()]
const keyOf = (row: string, loss: number, sample: number): string => `${row}, ${loss}, ${sample}`

function startAt(machine: Machine, system: keyof typeof PORTS) {
  const settings = JSON.stringify([system, { host: ipOf(0), port: PORTS[system] }, plan.from])
  const child = internet.start(machine, [`${import.meta.dirname}/machine.ts`, settings])
  const lines = createInterface({ input: child.stdout! })[Symbol.asyncIterator]()
  return async <Name extends keyof Calls>(
    name: Name,
    ...args: Parameters<Calls[Name]>
  ): Promise<Awaited<ReturnType<Calls[Name]>>> => {
    child.stdin!.write(`${JSON.stringify([name, ...args])}\n`)
    const { value, done } = await lines.next()
    if (done) throw new Error(`${system} has ended at ${machine.name}`)
    return JSON.parse(value)
  }
}

async function startNetwork(system: keyof typeof PORTS) {
  const processes = servers.map((server) => startAt(server, system))
  for (let node = 0; node < plan.nodesEach; node++)
    for (const [at, call] of processes.entries())
      await call('serve', { host: ipOf(at), port: PORTS[system] + node }, node + at === 0)
  await setTimeout(plan.settleMs)
  // These objects start the sandboxes, as in a network that has run for a while.
  const requests = Array.from({ length: plan.objects }, (_, at): [Verb, string] => [
    'putObject',
    `object ${at}`
  ])
  for (const [row, { needs }] of rowsOfPlan)
    for (const loss of plan.losses)
      if (needs !== undefined) for (const sample of samples) requests.push([needs, keyOf(row, loss, sample)])
  await startAt(author, system)('write', requests)
  return { system, call: startAt(client, system) }
}

const networks = await Promise.all(plan.systems.map(startNetwork))
internet.delay(ROUND_TRIP_MS)
const columns: RoundTripsResult['columns'][number][] = []
for (const loss of plan.losses) {
  internet.filter(`numgen random mod 100 < ${loss} drop`)
  // The systems are measured at the same time. Both mostly wait.
  const measured = networks.map(async ({ system, call }) => {
    const rows: Record<string, (number | null)[]> = {}
    for (const [row, { verb, withJoin = false }] of rowsOfPlan) {
      rows[row] = []
      for (const sample of samples) {
        const ms = await call('time', verb, keyOf(row, loss, sample), withJoin)
        rows[row].push(ms && Number((ms / ROUND_TRIP_MS).toFixed(1)))
      }
      process.stderr.write(`${system}, ${loss} % of loss, ${row}: ${rows[row].join(' ')}\n`)
    }
    return { system, loss, rows }
  })
  columns.push(...(await Promise.all(measured)))
}
await internet.close()
console.log(JSON.stringify(columns))
process.exit(0)
