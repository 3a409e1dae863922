// Tests what a run says about its data files: one line for each, and a warning if much is missing.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { runExperiment } from '../src/library.ts'
import type { DataLog } from '../src/overlay/data-file.ts'
import { readMatrix } from '../src/overlay/matrix.ts'
import { readTrace } from '../src/overlay/trace.ts'

/** Returns a function that writes rows to a file, reads it, and returns its line and warnings. */
function told(t: TestContext, readFile: (path: string, log: DataLog) => unknown) {
  const path = join(temporaryFolder(t), 'data.csv')
  return (rows: readonly string[]) => {
    writeFileSync(path, rows.join('\n'))
    const said = { line: '', warnings: '' }
    readFile(path, {
      warn: (text) => {
        said.warnings += text
      },
      read: ({ text }) => {
        said.line += text
      }
    })
    return said
  }
}

/** The ten pairs of five hosts. */
const PAIRS = [...'abcde'].flatMap((from, at) =>
  [...'abcde'].slice(0, at).map((to) => `${from},${to},40`)
)

test('round trips: the line counts hosts and pairs, and over a tenth of unmeasured pairs is a warning', (t) => {
  const read = told(t, readMatrix)
  const line = (pairs: number) =>
    `a list of pairs with 5 hosts, round trips for ${pairs} of 10 pairs, mean 40 ms`
  assert.deepEqual(read(['# from, to, 2024', 'from,to,rtt', ...PAIRS, '# the end']), {
    line: line(10),
    warnings: ''
  })
  assert.deepEqual(read(PAIRS.slice(1)), { line: line(9), warnings: '' })
  assert.match(read(PAIRS.slice(2)).warnings, /data\.csv has round trips for only 8 of 10 pairs/)
  const matrix = read(['Round trips', '0,1 s,NA', '1 s,0,2 s', 'NA,2 s,0'])
  assert.equal(matrix.line, 'a matrix with 3 hosts, round trips for 2 of 3 pairs, mean 1500 ms')
  assert.match(matrix.warnings, /only 2 of 3 pairs/)
})

test('round trips: a failed formula in place of a host is refused, in any language', (t) => {
  const read = told(t, readMatrix)
  for (const row of ['#REF!,a,900', '"#REF!",a,900', '#N/A,a,900', '#BEZUG!,a,900', 'a,#NV,900'])
    assert.throws(
      () => read(['from,to,rtt', row, ...PAIRS]),
      /data\.csv:2: .* is a failed formula/,
      row
    )
})

test('round trips: the name of a host may begin with #', (t) => {
  const rows = ['day,from,to,rtt', 'Mon,#1,#2,10', 'Mon,#1,#FRA,20', 'Mon,#2,#FRA,30']
  assert.deepEqual(told(t, readMatrix)(rows), {
    line: 'a list of pairs with 3 hosts, round trips for 3 of 3 pairs, mean 20 ms',
    warnings: ''
  })
})

test('a trace: the line counts sessions, nodes and skipped rows, and many sessions of no length are a warning', (t) => {
  const read = told(t, (path, log) => readTrace(path, log.warn, log.read))
  const sessions = Array.from({ length: 9 }, (_, at) => `n${at % 3},${at},${at + 1}`)
  const rows = ['node,start (min),end (min)', ...sessions, 'x,1,1']
  const reading = 'the columns 1, 2 and 3'
  assert.deepEqual(read(rows), {
    line: `9 sessions of 3 nodes in 9 min, 1 row skipped; read from ${reading}`,
    warnings: ''
  })
  const { line, warnings } = read([...rows, 'y,2,2'])
  assert.match(line, /2 rows skipped/)
  assert.match(warnings, /2 of the 11 sessions are skipped/)
})

test('a trace: the line counts the sessions without an end', (t) => {
  const read = told(t, (path, log) => readTrace(path, log.warn, log.read))
  const rows = ['node,start,end', 'a,0,60', 'b,0,']
  assert.match(read(rows).line, /^2 sessions of 2 nodes in 60 s, 1 without an end;/)
  assert.equal(read(rows).warnings, '')
})

test('a matrix that has lost a row is refused with the name of that host', (t) => {
  const read = told(t, readMatrix)
  const rows = [',a,b,c,d', 'a,0,1,2,3', 'b,1,0,4,5', 'c,2,4,0,6']
  for (const last of ['', '#d,3,5,6,0', '#REF!,3,5,6,0'])
    assert.throws(() => read([...rows, last]), /and none for 'd'/, last)
})

test('the report of both simulators has one line for each file, whatever the number of runs', async (t) => {
  const folder = temporaryFolder(t)
  const [trace, file] = [join(folder, 'sessions.csv'), join(folder, 'trips.csv')]
  writeFileSync(trace, 'a,0,90\nb,0,90\nc,0,90')
  writeFileSync(file, PAIRS.slice(2).join('\n'))
  for (const [name, workload] of Object.entries({
    overlay: { lookups: 3 },
    nodes: { objects: 1 }
  })) {
    const experiment = {
      duration: '10 s',
      seeds: 2,
      churn: { trace },
      latency: { model: 'matrix', file },
      workload
    }
    const { warnings } = await runExperiment(experiment, { out: join(folder, name), threads: 1 })
    assert.match(
      warnings.map(({ text }) => text).join(),
      /trips\.csv has round trips for only 8/,
      name
    )
    const report = readFileSync(join(folder, name, 'report.html'), 'utf8')
    assert.deepEqual(report.match(/(?<=<p>)\w+\.csv: \w+ \w+/g)?.sort(), [
      'sessions.csv: 3 sessions',
      'trips.csv: a list'
    ])
  }
})

test('a trace: the line names the columns that were ignored', (t) => {
  const read = told(t, (path, log) => readTrace(path, log.warn, log.read))
  const { line } = read(['status,node,start,end,censored', 'open,a,0,60,false'])
  assert.match(line, /the columns 2, 3 and 4, ignoring 'status'$/)
})
