// The program of the suite `round-trips`. It runs in a simulated Internet
// (test/support/internet.ts), and prints its result as JSON.
import { setTimeout } from 'node:timers/promises'
import { enterInternet, Internet, isInside, type Machine } from '../../../test/support/internet.ts'
import {
  type Plan,
  ROUND_TRIP_MS,
  ROWS,
  type RoundTripsResult,
  type Row
} from '../suites/round-trips.ts'
import type { Verb } from './machine.ts'
import { addServer, ipOf, PORTS, startAt } from './processes.ts'

if (!isInside()) process.exit(enterInternet())
const plan = JSON.parse(process.argv[2]!) as Plan
const internet = new Internet()
const servers: Machine[] = []
for (let at = 0; at < plan.machines; at++) servers.push(await addServer(internet, at))
const [author, client] = [await internet.server('author', 21), await internet.server('client', 22)]
const rowsOfPlan = plan.rows.map((row): [string, Row] => [row, ROWS[row]])
const samples = [...Array(plan.samples).keys()]
const keyOf = (row: string, loss: number, sample: number): string => `${row}, ${loss}, ${sample}`

async function startNetwork(system: keyof typeof PORTS) {
  const processes = servers.map((server) => startAt(internet, server, system, plan.from))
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
      if (needs !== undefined)
        for (const sample of samples) requests.push([needs, keyOf(row, loss, sample)])
  await startAt(internet, author, system, plan.from)('write', requests)
  return { system, call: startAt(internet, client, system, plan.from) }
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
