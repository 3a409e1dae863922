// `npm run fuzz:tables`: damages data files, and gives them to the readers of churn traces and of
// round trips, in every format, and of `halley call --each`. Each has to return valid values, or an
// error that names the file. A seed repeats a run exactly.
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { gzipSync } from 'node:zlib'
import { createPrng } from '@halley/basics'
import { readMatrix } from '../../../packages/measuring/lab/src/overlay/matrix.ts'
import { readTrace } from '../../../packages/measuring/lab/src/overlay/trace.ts'
import type { ColumnTypes } from '../../../packages/tools/cli/src/load/record.ts'
import { readRecords } from '../../../packages/tools/cli/src/load/records.ts'

const SAMPLES = [
  'node,start,end,state,seconds,start_known\na,2024-03-13T12:00:00.5Z,2024-03-13T13:15+01:00,lost,900,false\na,2024-03-14,,open,1.5,false',
  'sep=;\r\nNode;Start;End;Seconds;Note\r\na;13/03/24 1:00 PM;14-Mar-2024;"1,234.5";"two\n""lines"" of it"\r\n',
  '# in seconds\na 0 1,5\nb 2min inf',
  'Round trips (ms)\n\ta\tb\na\t0\t40,5\nb\t1.200\t0\n',
  'from,to,rtt\n"Bonn, DE",b,40.5 ms\nb,c,95',
  '# avt\na\t2\t 0 5.5 9 12\nb 0\nc 1 1100000000 1100000900',
  '0.000000 a up\n0 b down\n4. b up from home\n9 a down',
  'event_id component_id node_id platform_id node_name event_type event_start_time event_stop_time event_end_reason\n 0\t0\t7\t3\t a\t1\t0\t50\tNULL\n1,0,7,3,a,0,20,NULL,8',
  'topology E2EGraph 3\nnode 1\nnode 2\nnode 3\n1,2 20.5\n1,3 -1\n2,3 45000',
  '0 40500 -1 \n41000 0 95000 \n-7 95000 0 '
]
const PIECES = [
  ...'019,;|:-+./ \t\r\n"\'#(e\0\u2028\ufeff９',
  '',
  '',
  '""',
  'Mar',
  'PM',
  'e999',
  '__proto__'
]
const TYPES: ColumnTypes = new Map([
  ['start', 'date'],
  ['seconds', 'number']
])

const traceIn = (format: Parameters<typeof readTrace>[3]) => (file: string) => {
  for (const sessions of readTrace(file, undefined, undefined, format))
    assert.ok(
      sessions.every(({ from, to }, at) => to > from && from >= (sessions[at - 1]?.to ?? 0))
    )
}

const matrixIn = (format: Parameters<typeof readMatrix>[2]) => (file: string) =>
  assert.ok(readMatrix(file, {}, format).rtt.every((ms) => ms > 0 && Number.isFinite(ms)))

const TARGETS: Readonly<Record<string, (file: string) => void | Promise<void>>> = {
  trace: traceIn('table'),
  avt: traceIn('avt'),
  evt: traceIn('evt'),
  fta: traceIn('fta'),
  matrix: matrixIn('table'),
  king: matrixIn('king'),
  mking: matrixIn('mking'),
  uking: matrixIn('uking'),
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

/**
 * Now and then a piece is repeated many times, so that a pattern that backtracks makes the run
 * hang.
 */
function damaged(sample: string): string {
  const at = random.below(sample.length + 1)
  const piece = random.pick(PIECES).repeat(random.chance(0.02) ? 500 : 1)
  const text = sample.slice(0, at) + piece + sample.slice(at + random.below(4))
  return random.chance(0.5) ? damaged(text) : text
}

/** Some files are gzipped, and half of those have a damaged byte. */
function saved(text: string): string | Buffer {
  if (!random.chance(0.1)) return text
  const bytes = gzipSync(text)
  if (random.chance(0.5)) bytes[random.below(bytes.length)] = random.below(256)
  return bytes
}

const folder = mkdtempSync(join(tmpdir(), 'halley-fuzz-'))
process.once('exit', () => rmSync(folder, { recursive: true }))
const file = join(folder, 'table.csv')
const accepted = new Map<string, number>()
console.log(`seed ${options.seed}`)
for (let round = 0; round < Number(options.rounds); round++) {
  const text = damaged(random.pick(SAMPLES))
  writeFileSync(file, saved(text))
  for (const [name, check] of Object.entries(TARGETS)) {
    try {
      await check(file)
      accepted.set(name, (accepted.get(name) ?? 0) + 1)
    } catch (cause) {
      const isRefusal = cause instanceof Error && cause.message.includes(file)
      if (!isRefusal)
        throw new Error(`${name} fails in round ${round} on ${JSON.stringify(text)}`, { cause })
    }
  }
}
console.log(
  `passed, and accepted: ${Array.from(accepted, ([name, count]) => `${name} ×${count}`).join(', ')}`
)
