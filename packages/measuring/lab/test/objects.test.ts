// Tests experiments with measuring objects: each row is collected once, failures are reported as
// results, and any column can be plotted.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { createPrng } from '@halley/basics'
import type { Value } from '@halley/model'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { readExperiment } from '../src/experiment/read.ts'
import { Collector } from '../src/objects/collector.ts'
import { runExperiment } from '../src/results/folder.ts'
import { metricFault } from '../src/results/metrics.ts'
import { cdfOf } from '../src/results/object-figures.ts'
import { shortfallOf, warningsOf } from '../src/results/warnings.ts'
import { runnerFor } from '../src/runners.ts'

const MEASURED = { at: 0, isMeasured: true }

/** Collects from one object. Each reading lists the answers of the object's siblings. */
function collect(...readings: Value[][]) {
  const collector = new Collector(1)
  for (const answers of readings) collector.take(0, MEASURED, { answers })
  const results = collector.results()
  return { ...results, values: results.rows.map(({ cells }) => cells.value) }
}

test('a growing list gives each row once, with equal rows, stale answers and siblings', () => {
  const prng = createPrng('rows')
  for (let round = 0; round < 200; round++) {
    const rows = Array.from({ length: prng.below(30) }, () => prng.below(4))
    const some = () => rows.slice(0, prng.below(rows.length + 1))
    const { values, withGaps } = collect([some()], [some(), some()], [rows, some()], [some()])
    assert.deepEqual([values, withGaps], [rows, 0])
  }
  assert.deepEqual(collect([[...'ab'], [...'ac']]).values, [...'abc'])
})

test('an object may drop old rows, and a possible gap is noticed', () => {
  const [whole, broken] = [collect([[1, 2]], [[2, 3]]), collect([[1, 2]], [[4, 5]])]
  assert.deepEqual([whole.values, whole.withGaps, broken.withGaps], [[1, 2, 3], 0, 1])
})

test('an answer that is no list is a row of each collection', () => {
  assert.deepEqual(collect([7], [7], [null]).values, [7, 7])
})

test('every sibling gives its rows, and what siblings share counts once', () => {
  assert.deepEqual(collect([6, 7, 7], [[1], 8], [8, [1, 2]]).values, [6, 7, 8, 1, 8, 2])
  const [west, east] = [[...'abw'], [...'abe']]
  const { values, withGaps } = collect([['a']], [west, east], [west.concat('t'), east.concat('t')])
  assert.deepEqual([values, withGaps], [[...'abwet'], 0])
  assert.equal(collect([['x']], [west, east]).withGaps, 1)
})

test('a CDF steps at each value', () => {
  const points = cdfOf(Float64Array.of(1, 1, 1, 5)).map(({ x, y }) => `${x} ${y}`)
  assert.deepEqual(points, ['1 0', '1 75', '5 75', '5 100'])
})

test('a running network is refused what it cannot do', () => {
  const read = (text: string) => () => readExperiment(text, 'a.yaml', metricFault, 'network')
  assert.throws(read('nodes: 10'), /runs measuring objects/)
  assert.throws(read('collect: end'), /needs a program/)
  assert.throws(
    read('collect: end\nprogram: a.js\nworkload.objects: 1\nsweep: { nodes: [4, 8] }'),
    /:4: nodes cannot be varied/
  )
})

/** Runs in this thread, which saves loading the nodes again for each test. */
async function run(t: TestContext, code: string, fields: string, on: 'sim' | 'local' = 'sim') {
  const room = temporaryFolder(t)
  writeFileSync(join(room, 'probe.aso.js'), code)
  const [folder, text] = [join(room, 'results'), `program: probe.aso.js\nseeds: 1\n${fields}`]
  const experiment = readExperiment(text, join(room, 'probe.yaml'), metricFault, on)
  const runner = await runnerFor(experiment.runs[0]!.settings, on)
  const options = { folder, text, runner, replace: false, signal: t.signal, progress: () => {} }
  const study = await runExperiment(experiment, { ...options, on: 'local' })
  const lines = (file: string) => readFileSync(join(folder, file), 'utf8').trimEnd().split('\n')
  return { study, folder, lines, ...study.variants[0]!.results[0]! }
}

const COUNTING = `export default {
  data: [],
  onPut() { comet.setTimer('look', { every: '20s' }) },
  onTimer() { if (this.data.length < 6) this.data.push({ tick: this.data.length, seed: true, '../text': '=1+1' }) },
  onGet() { return this.data }
}`

test('the rows of every object reach the CSV file and the plots once, although a node fails', async (t) => {
  const { lines, metrics, folder, study } = await run(
    t,
    COUNTING,
    'nodes: 5\nfailures: 20 %\nduration: 4 min\ncollect: 30 s\nworkload.objects: 10\nmeasure: [rows.tick.mean]'
  )
  assert.deepEqual(
    [metrics.rows, metrics.collected, metrics.errors, metrics['rows.tick.mean']],
    [60, 1, 0, 2.5]
  )
  assert.deepEqual([metrics.lookups, metrics.success, warningsOf(study)], [0, undefined, []])
  const [head = '', ...rows] = lines('rows.csv')
  assert.deepEqual(head.split(',').slice(4).sort(), ['../text', 'rows.seed', 'tick'])
  assert.equal(new Set(rows.filter((row) => row.includes(",'=1+1"))).size, 60)
  assert.ok(readdirSync(join(folder, 'plots')).includes('rows..._text.svg'))
  assert.match(lines('plots/rows.tick.csv').at(-1)!, /,5,100,/)
})

test('churn leaves siblings, and the rows of each are collected, the shared ones once', async (t) => {
  const code = `export default {
    rows: [],
    onPut() { comet.setTimer('look', { every: '1m' }) },
    onTimer() { this.rows.push({ index: this.rows.length, at: Date.now() }) },
    onGet() { return this.rows }
  }`
  const stays = '{ distribution: exponential, mean: 4 min }'
  const { objects } = await run(
    t,
    code,
    `nodes: 4\nquorum: { n: 2, r: 1, w: 1 }\nduration: 30 min\ncollect: end\nworkload.objects: 1
churn: { sessions: ${stays}, absences: ${stays}, identity: same }`
  )
  const rows = objects!.rows.map(({ cells }) => cells)
  assert.equal(new Set(rows.map(({ index, at }) => `${index} ${at}`)).size, rows.length)
  // Only different siblings have different rows at one index.
  const counts = Map.groupBy(rows, ({ index }) => index)
    .values()
    .map(({ length }) => length)
    .toArray()
  assert.ok(counts[0] === 1 && counts.some((count) => count > 1), counts.join())
})

test('the rows of the warm-up do not count, and a misspelt column is a shortfall', async (t) => {
  const { metrics, study } = await run(
    t,
    COUNTING,
    'nodes: 3\nwarmup: 50 s\nduration: 2 min\ncollect: end\nworkload.objects: 2\nplots: [rows.tick.min, rows.tock]'
  )
  assert.deepEqual([metrics.rows, metrics['rows.tick.min']], [8, 2])
  assert.match(shortfallOf(study)!, /^rows\.tock .*tick/)
})

test('handlers that throw or break a rule are counted, and so are objects that are gone', async (t) => {
  const code = `export default {
    n: 0,
    onPut() { for (const on of ['primary', 'replica']) comet.setTimer(on, { after: '5s', on }); comet.setTimer('end', { after: '40s' }) },
    onTimer({ name }) {
      if (name === 'primary') throw new Error('no luck in ' + comet.getASOKey())
      if (name === 'replica') this.n++
      else if (comet.getASOKey().endsWith('0')) comet.deleteSelf()
    },
    onGet: () => []
  }`
  const { objects, metrics, study, lines } = await run(
    t,
    code,
    'nodes: 3\nduration: 1 min\ncollect: end\nworkload.objects: 2'
  )
  const groups = objects!.failures.map(({ event, code, objects }) => `${event} ${code} ${objects}`)
  assert.deepEqual(groups.sort(), [
    'collect NOT_FOUND 1',
    'timer HANDLER_THREW 2',
    'timer STATE_NOT_REPLICAS 2'
  ])
  assert.deepEqual([metrics.collected, lines('failures.csv').length], [0.5, 4])
  assert.match(shortfallOf(study)!, /no rows/)
})

test('a program that cannot be put says why', async (t) => {
  const code = 'export default { onPut() { throw new Error("not today") } }'
  await assert.rejects(run(t, code, 'nodes: 3\ncollect: end\nworkload.objects: 1'), /not today/)
})

test('real local nodes give rows and failures too [release]', async (t) => {
  const code = `export default { async onGet() {
    if (comet.getASOKey().endsWith('0')) throw new Error('no')
    return (await comet.lookup(comet.getASOKey(), { unreachable: true })).slice(0, 2).map((node) => typeof node.unreachable)
  } }`
  const { objects } = await run(
    t,
    code,
    'nodes: 3\nduration: 2 s\ncollect: 1 s\nworkload.objects: 4',
    'local'
  )
  assert.deepEqual(
    objects!.rows.map(({ cells }) => cells.value),
    Array(6).fill('boolean')
  )
  assert.ok(
    objects!.failures.some(({ event, code }) => event === 'get' && code === 'HANDLER_THREW')
  )
})
