// `npm run fuzz:tables`: damages data files, and gives them to all users of the reader of tables: churn
// traces, matrices of round trips, and `halley call --each`. Each has to return valid values, or an error
// that names the file. A seed repeats a run exactly.
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { createPrng } from '@halley/model'
import { readMatrix } from '../../packages/measuring/lab/src/overlay/matrix.ts'
import { readTrace } from '../../packages/measuring/lab/src/overlay/trace.ts'
import type { ColumnTypes } from '../../packages/tools/cli/src/load/record.ts'
import { readRecords } from '../../packages/tools/cli/src/load/records.ts'

const SAMPLES = [
  'node,start,end,state,seconds,start_known\na,2024-03-13T12:00:00.5Z,2024-03-13T13:15+01:00,lost,900,false\na,2024-03-14,,open,1.5,false',
  'sep=;\r\nNode;Start;End;Seconds;Note\r\na;13/03/24 1:00 PM;14-Mar-2024;"1,234.5";"two\n""lines"" of it"\r\n',
  '# in seconds\na 0 1,5\nb 2min inf',
  'Round trips (ms)\n\ta\tb\na\t0\t40,5\nb\t1.200\t0\n',
  'from,to,rtt\n"Bonn, DE",b,40.5 ms\nb,c,95'
]
const PIECES = [...'019,;|:-+./ \t\r\n"\'#(e\0\u2028\ufeff９', '', '', '""', 'Mar', 'PM', 'e999', '__proto__']
const TYPES: ColumnTypes = new Map([
  ['start', 'date'],
  ['seconds', 'number']
])

const TARGETS: Readonly<Record<string, (file: string) => void | Promise<void>>> = {
  trace: (file) => {
    for (const sessions of readTrace(file))
      assert.ok(sessions.every(({ from, to }, at) => to > from && from >= (sessions[at - 1]?.to ?? 0)))
  },
  matrix: (file) => assert.ok(readMatrix(file).rtt.every((ms) => ms > 0 && Number.isFinite(ms))),
  records: async (file) => {
    for await (const { fields } of readRecords(file, ['node'], TYPES))
      for (const name of TYPES.keys()) assert.ok(Number.isFinite(Number(fields[name] ?? 0)))
  }
}

const { values: options } = parseArgs({
  options: {
    seed: { type: 'string', default: String(randomInt(1e9)) },
    rounds: { type: 'string', default: '10000' }
  }
})
const random = createPrng(options.seed)

/** Now and then a piece is repeated many times, so that a pattern that backtracks makes the run hang. */
function damaged(sample: string): string {
  const at = random.below(sample.length + 1)
  const piece = random.pick(PIECES).repeat(random.chance(0.02) ? 500 : 1)
  const text = sample.slice(0, at) + piece + sample.slice(at + random.below(4))
  return random.chance(0.5) ? damaged(text) : text
}

const folder = mkdtempSync(join(tmpdir(), 'halley-fuzz-'))
process.once('exit', () => rmSync(folder, { recursive: true }))
const file = join(folder, 'table.csv')
const accepted = new Map<string, number>()
console.log(`seed ${options.seed}`)
for (let round = 0; round < Number(options.rounds); round++) {
  const text = damaged(random.pick(SAMPLES))
  writeFileSync(file, text)
  for (const [name, check] of Object.entries(TARGETS)) {
    try {
      await check(file)
      accepted.set(name, (accepted.get(name) ?? 0) + 1)
    } catch (cause) {
      const isRefusal = cause instanceof Error && cause.message.includes(file)
      if (!isRefusal) throw new Error(`${name} fails in round ${round} on ${JSON.stringify(text)}`, { cause })
    }
  }
}
console.log(
  `passed, and accepted: ${Array.from(accepted, ([name, count]) => `${name} ×${count}`).join(', ')}`
)
