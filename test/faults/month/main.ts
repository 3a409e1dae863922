// Simulates a month in the life of a cluster, and fails if it ages badly.
//
//   npm run month -- [private] [ring] [open] [--every 12h] [--seed 7]
import { parseArgs } from 'node:util'
import { durationMs } from '@halley/model'
import { STAGE } from './calendar.ts'
import { liveMonth, NETWORKS, SHIFT_MS } from './month.ts'

const options = {
  every: { type: 'string', default: '12h' },
  seed: { type: 'string', default: '1' }
} as const
const { values, positionals } = parseArgs({ options, allowPositionals: true })
const { every, seed } = values
const everyMs = durationMs(every)
if (everyMs < SHIFT_MS || STAGE % everyMs !== 0)
  throw new Error(
    `--every takes a duration from 6m that divides two days, such as 2h, not "${every}"`
  )
const kinds = Object.keys(NETWORKS) as (keyof typeof NETWORKS)[]
const unknown = positionals.find((name) => !Object.hasOwn(NETWORKS, name))
if (unknown !== undefined)
  throw new Error(`there is no network "${unknown}"; choose from ${kinds.join(', ')}`)

const findings: string[] = []
for (const network of kinds.filter(
  (kind) => positionals.length === 0 || positionals.includes(kind)
)) {
  const log = (line: string) => console.log(`${network}, ${line}`)
  const report = (finding: string): void => {
    findings.push(finding)
    log(`WRONG on ${finding}`)
  }
  await liveMonth({ network, everyMs, seed, log, report })
}
console.log(`${findings.length} findings with --every ${every} --seed ${seed}`)
process.exitCode = findings.length === 0 ? 0 : 1
