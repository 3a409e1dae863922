// Tests the result folder: it is the same each time, can be continued after an interruption and
// extended, and is never overwritten by mistake.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import {
  compareFolders,
  explainLookup,
  type LabError,
  metricFault,
  type Progress,
  readExperiment,
  runExperiment,
  traceOf,
  warningsOf
} from '@halley/lab'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { nonEmpty } from '../../../../test/support/non-empty.ts'
import { figuresOf } from '../src/results/figures.ts'
import { dataOf, draw } from '../src/results/plot.ts'
import { COLOURS, stylesOf } from '../src/results/styles.ts'
import { variantsOf } from '../src/results/summary.ts'

const SMALL = `
title: Small <networks> & few lookups
nodes: 40
duration: 10 min
workload.lookups: 30
seeds: 2
`

async function temporary(t: TestContext): Promise<string> {
  const folder = temporaryFolder(t)
  return folder
}

interface More {
  readonly signal?: AbortSignal
  readonly replace?: boolean
  readonly progress?: (progress: Progress) => void
}

function run(text: string, folder: string, more: More = {}, file = join(folder, 'small.yaml')) {
  const experiment = readExperiment(text, file, metricFault)
  const usual = { folder, text, on: 'sim', threads: 1, replace: false, progress: () => {} } as const
  return runExperiment(experiment, { ...usual, signal: new AbortController().signal, ...more })
}

const failsWith = (code: LabError['code'], says: RegExp) => (error: unknown) => {
  assert.equal((error as LabError).code, code)
  assert.match((error as LabError).message, says)
  return true
}

async function manifestOf(folder: string) {
  return JSON.parse(await readFile(join(folder, 'manifest.json'), 'utf8'))
}

test('the same experiment gives the same files, and the manifest has their hashes', async (t) => {
  const folder = await temporary(t)
  const [one, other] = [join(folder, 'one'), join(folder, 'other')]
  await run(SMALL, one)
  await run(SMALL, other)
  assert.equal((await compareFolders(one, other)).isSame, true)
  assert.equal(
    await readFile(join(one, 'manifest.json'), 'utf8'),
    await readFile(join(other, 'manifest.json'), 'utf8')
  )
  const { results, notCompared } = await manifestOf(one)
  for (const [name, hash] of Object.entries(results))
    assert.equal(
      createHash('sha256')
        .update(await readFile(join(one, name)))
        .digest('hex'),
      hash,
      name
    )
  const named = new Set([...Object.keys(results), ...notCompared].map((name) => name.split('/')[0]))
  assert.deepEqual((await readdir(one)).filter((name) => !named.has(name)).sort(), [
    'experiment.yaml',
    'manifest.json'
  ])
  const lines = (await readFile(join(one, 'lookups.jsonl'), 'utf8')).trimEnd().split('\n')
  assert.equal(lines.length, 60)
  assert.equal(JSON.parse(lines[59] as string).seed, 2)
  assert.equal((await readFile(join(one, 'summary.csv'), 'utf8')).trimEnd().split('\n').length, 3)
})

test('after an interruption, only the runs that are missing are carried out', async (t) => {
  const folder = await temporary(t)
  const [whole, halved] = [join(folder, 'whole'), join(folder, 'halved')]
  const stop = new AbortController()
  const reason = new Error('interrupted')
  const stopped = run(SMALL, halved, {
    signal: stop.signal,
    progress: ({ finished }) => finished === 1 && stop.abort(reason)
  })
  await assert.rejects(stopped, reason)
  assert.equal(
    (await readdir(join(halved, 'runs'))).filter((name) => name.endsWith('.json')).length,
    1
  )
  await assert.rejects(
    compareFolders(halved, halved),
    failsWith('RESULTS_INVALID', /has not finished; run/)
  )
  const seen: number[] = []
  await run(SMALL, halved, { progress: ({ finished }) => seen.push(finished) })
  assert.equal(seen[0], 1)
  await run(SMALL, whole)
  assert.equal((await compareFolders(whole, halved)).isSame, true)
})

test('more seeds and other metrics extend results; other settings do not replace them unasked', async (t) => {
  const folder = join(await temporary(t), 'results')
  await run(SMALL, folder)
  const seen: number[] = []
  const longer = `${SMALL.replace('seeds: 2', 'seeds: 3')}measure: [wait.max]\n`
  const { variants } = await run(longer, folder, {
    progress: ({ finished }) => seen.push(finished)
  })
  assert.equal(seen[0], 2)
  assert.ok(variants[0]?.results.every(({ metrics }) => metrics['wait.max'] !== undefined))
  const changed = SMALL.replace('nodes: 40', 'nodes: 41')
  await assert.rejects(
    run(changed, folder),
    failsWith('RESULTS_TAKEN', /have changed since \(3 of 3 runs\)/)
  )
  await rm(join(folder, 'runs'), { recursive: true })
  await assert.rejects(run(SMALL, folder), failsWith('RESULTS_TAKEN', /because runs was deleted/))
  await run(changed, folder, { replace: true })
  assert.equal((await manifestOf(folder)).variants[0].settings.nodes, 41)
  const again: number[] = []
  await run(changed, folder, { replace: true, progress: ({ finished }) => again.push(finished) })
  assert.equal(
    again[0],
    0,
    'complete results are measured again, because real networks differ each time'
  )
})

/** The files that do not depend on the machine, with their contents. */
async function contentsOf(folder: string): Promise<Record<string, string>> {
  const names = (await readdir(folder, { recursive: true })).filter(
    (name) => !/^(?:runs|machine)/.test(name)
  )
  const read = (name: string) => (name.includes('.') ? readFile(join(folder, name), 'utf8') : '')
  return Object.fromEntries(await Promise.all(names.map(async (name) => [name, await read(name)])))
}

test('a result folder runs again elsewhere, and gives the same bytes', async (t) => {
  const root = temporaryFolder(t)
  const texts = [
    '# No title.\nnodes: 20\nworkload.lookups: 5\nlatency.model: matrix\nsweep: { latency.file: [trips.txt, far/trips.txt] }\n',
    '{"nodes": 20, "workload.lookups": 5, "latency": {"model": "matrix", "file": "trips.txt"}}',
    '  files:\n    x: far/trips.txt\n  nodes: 20\n  workload.lookups: 5\n  latency: { model: matrix, file: x }\n'
  ]
  for (const [at, text] of texts.entries()) {
    const [author = '', received = '', again = ''] = ['author', 'received', 'again'].map((name) =>
      join(root, name + at)
    )
    await mkdir(join(author, 'far'), { recursive: true })
    await writeFile(join(author, 'trips.txt'), '0 10\n10 0\n')
    await writeFile(join(author, 'far/trips.txt'), '0 90\n90 0\n')
    await run(text, join(author, 'results'), {}, join(author, 'paper.yaml'))
    await rename(join(author, 'results'), received)
    await rm(author, { recursive: true })
    const [file, sent] = [join(received, 'experiment.yaml'), await contentsOf(received)]
    for (const folder of [again, received]) {
      await run(await readFile(file, 'utf8'), folder, {}, file)
      assert.deepEqual(await contentsOf(folder), sent)
    }
    assert.ok(await traceOf(received, 1, () => {}))
  }
})

test('a folder has the same bytes, whatever results it had before', async (t) => {
  const root = temporaryFolder(t)
  const [used, fresh, file] = [join(root, 'used'), join(root, 'fresh'), join(root, 'small.yaml')]
  await writeFile(join(root, 'trips.txt'), '0 10\n10 0\n')
  await run(`${SMALL}latency: { model: matrix, file: trips.txt }\n`, used, {}, file)
  await run(`${SMALL}measure: [wait.max, hops.p90, lifetime.p50]\n`, used, { replace: true })
  for (const folder of [used, fresh]) await run(`${SMALL}measure: [hops.p90]\n`, folder)
  assert.deepEqual(await contentsOf(used), await contentsOf(fresh))
})

test('a network that has not settled and a percentile of few lookups are warned of, and a settled one is not', async (t) => {
  const folder = temporaryFolder(t)
  const text = `
nodes: 100
overlay.k: 4
workload.lookups: 600
churn.sessions.mean: 1 h
variants: { cold: {}, warm: { warmup: 4 h }, few: { warmup: 4 h, workload.lookups: 100 } }`
  const warnings = warningsOf(await run(text, folder))
  assert.deepEqual(
    warnings.map(({ kind, variants }) => [kind, ...variants]),
    [
      ['drift', 'cold'],
      ['samples', 'few']
    ]
  )
  assert.match(warnings[0]?.text ?? '', /^cold: latency.mean rises from .* warm-up/)
  assert.match(warnings[1]?.text ?? '', /^few: latency.p99 .* needs 500/)
  assert.deepEqual((await manifestOf(folder)).warnings, warnings)
  assert.match(await readFile(join(folder, 'report.html'), 'utf8'), /Warnings.*has not settled/s)
})

test('a folder with other files, and a file that is not there, are named', async (t) => {
  const folder = await temporary(t)
  await writeFile(join(folder, 'thesis.tex'), '')
  await mkdir(join(folder, 'runs'))
  await assert.rejects(
    run(SMALL, folder, { replace: true }),
    failsWith('RESULTS_TAKEN', /has other files/)
  )
  const text = `${SMALL}latency: { model: matrix, file: absent.tsv }\n`
  await assert.rejects(
    run(text, join(folder, 'new')),
    failsWith('DATA_UNREADABLE', /absent\.tsv: there is no such file/)
  )
})

test('the report and the plots are whole for one variant, for many, and if everything fails', async (t) => {
  const folder = await temporary(t)
  const kinds = {
    one: SMALL.replace('seeds: 2', 'seeds: 1'),
    many: `${SMALL}sweep: { overlay.k: [2, 4, 8], overlay.alpha: [1, 2, 3] }\nexpect: { success: above 1 % }\n`,
    failing: `${SMALL}workload.timeout: 1 ms\nvariants: { a: { nodes: 30 }, b: {} }\n`
  }
  for (const [kind, text] of Object.entries(kinds)) {
    await run(text, join(folder, kind))
    const plots = await readdir(join(folder, kind, 'plots'))
    assert.ok(plots.length > 0)
    const drawn = await Promise.all(
      plots.map((name) => readFile(join(folder, kind, 'plots', name), 'utf8'))
    )
    const report = await readFile(join(folder, kind, 'report.html'), 'utf8')
    for (const text of [...drawn, report])
      assert.doesNotMatch(text, /NaN|undefined|Infinity|∞/, kind)
    for (const svg of nonEmpty(drawn.filter((one) => one.startsWith('<svg'))))
      assert.ok(report.includes(svg), kind)
    assert.match(report, /Small &#60;networks&#62; &#38; few lookups/)
    assert.doesNotMatch(report, /<(?:script|link|img)[^>]*(?:src|href)|https?:\/\/(?!www\.w3\.org)/)
  }
})

/** The first of the `figures`. */
function firstFigure(more: string) {
  return figures(more)[0]
}

/**
 * The figures of an experiment with made-up results. Each run has a different share of successful
 * lookups, and the first variant has no latencies.
 */
function figures(more: string, latency = [10, 20, 30]) {
  const { runs, ...experiment } = readExperiment(`${SMALL}${more}`, 'small.yaml', metricFault)
  const scene = { nodes: [], lookups: [] }
  const curves = { latency: [], lifetime: [], load: [], hops: [], stale: [] }
  const variants = variantsOf(
    runs,
    runs.map((_, at) => ({
      metrics: { success: at / 100 },
      curves: { ...curves, latency: at < 2 ? [] : latency },
      scene,
      timeline: [],
      samples: {},
      warnings: []
    }))
  )
  return figuresOf({ experiment: { ...experiment, runs }, variants })
}

function latencyFigure(fromMs: number, toMs: number, more = '') {
  const curve = Array.from({ length: 101 }, (_, at) => fromMs * (toMs / fromMs) ** (at / 100))
  const all = figures(`sweep: { overlay.k: [1, 2, 3] }\n${more}`, curve)
  return all.find(({ name }) => name === 'latency') ?? assert.fail()
}

test('a logarithmic axis is drawn in the unit that suits its middle', () => {
  const labelOf = (fromMs: number, toMs: number) =>
    /Latency \(\w+\)/.exec(draw(latencyFigure(fromMs, toMs)))?.[0]
  assert.deepEqual(
    [labelOf(40, 100_000), labelOf(400, 100_000), labelOf(30_000, 100_000)],
    ['Latency (ms)', 'Latency (s)', 'Latency (min)']
  )
  assert.match(draw(latencyFigure(40, 100_000)), />100</)
})

test('the data of such a plot, and an axis with a label of its own, have the unit of the largest value', () => {
  assert.match(
    dataOf(latencyFigure(60, 100_000)),
    /^series,kind,Latency \(min\),.*\n.*,measured,0\.001,0,/
  )
  assert.match(
    draw(latencyFigure(60, 100_000, 'plots: [{ plot: latency, xLabel: Minutes }]')),
    />0\.01<.*>Minutes</
  )
})

test('no plot leaves a variant out', () => {
  for (const [count, names] of [
    [9, ['latency']],
    [13, ['latency', 'latency-2']]
  ] as const) {
    const sizes = Array.from({ length: count }, (_, at) => at + 1)
    const plots = figures(`sweep: { overlay.k: [${sizes}] }`).filter(({ name }) =>
      /^latency(-\d)?$/.test(name)
    )
    assert.deepEqual(
      plots.map(({ name }) => name),
      names
    )
    assert.deepEqual(
      plots.flatMap(({ series }) => series.map(({ name }) => name)),
      sizes.map((k) => (k === 1 ? 'k = 1 (no values)' : `k = ${k}`))
    )
  }
})

test('a swept field becomes the axis, and the other variants are its lines', () => {
  const figure = firstFigure(
    'variants: { a: {}, b: {} }\nsweep: { nat.share: [0 %, 20 %, 40 %], overlay.k: [4, 8] }\n'
  )
  assert.equal(figure?.x.label, 'Nodes behind NAT (%)')
  assert.deepEqual(
    figure?.series.map(({ name, points }) => [name, points.map(({ x }) => x)]),
    ['a, k = 4', 'a, k = 8', 'b, k = 4', 'b, k = 8'].map((name) => [name, [0, 20, 40]])
  )
})

test('a plot fits a column, and has published values beside ours, also in its data', () => {
  const figure = firstFigure(`source: a paper
sweep: { overlay.k: [4, 8] }
expect:
  - { success: 50 % within 1 %, variant: k=4 }
  - { success: above 20 %, variant: k=8, published: no }`)
  assert.ok(figure !== undefined)
  assert.match(
    draw(figure),
    /width="240pt".*font-size="8".*>published<.*>expected bound<.*>Bucket size k</
  )
  const [head, ...rows] = dataOf(figure).trimEnd().split('\n')
  assert.equal(head, 'series,kind,Bucket size k,Successful lookups (%),low,high')
  assert.deepEqual(rows, [
    ',measured,4,0.5,0,6.8531',
    ',measured,8,2.5,0,8.8531',
    ',published,4,50,,',
    ',expected,8,,20,'
  ])
})

const GRID =
  'variants: { a: {}, b: {} }\nsweep: { nat.share: [0 %, 20 %, 40 %], overlay.k: [4, 8] }\n'

test('the file chooses the plots, their axes, their series and their words', () => {
  const [first, second, third, ...rest] = figures(`${GRID}
labels: { a: Ours, overlay.k: Bucket, success: found in time, nat.share=0%: open }
plots:
  - { plot: success, x: overlay.k, series: [b nat.share=40%, a nat.share=0%], yScale: log }
  - { plot: latency, name: cdf, title: Delay, xLabel: Wait (ms), series: { b k=8 nat.share=0%: Theirs, a k=8: } }
  - success`)
  assert.deepEqual(
    [first?.name, second?.name, third?.name, rest],
    ['success', 'cdf', 'success-2', []]
  )
  assert.deepEqual(
    [first?.x.label, first?.y.label, first?.y.scale],
    ['Bucket', 'found in time (%)', 'log']
  )
  assert.deepEqual(
    first?.series.map(({ name }) => name),
    ['b, NAT = 40 %', 'Ours, open']
  )
  assert.deepEqual([second?.title, second?.x.label], ['Delay', 'Wait (ms)'])
  assert.deepEqual(
    second?.series.slice(0, 2).map(({ name }) => name),
    ['Theirs', 'Ours, open, Bucket = 8']
  )
  for (const figure of [first, second, third])
    assert.doesNotMatch(draw(figure ?? assert.fail()), /NaN|Infinity/)
})

test('a plotted metric is measured, and a plot without values is warned of', async (t) => {
  const folder = temporaryFolder(t)
  const sweep = 'sweep: { overlay.routing: [iterative, recursive] }\n'
  const study = await run(
    `${SMALL}${sweep}plots: [{ plot: wait.max, x: overlay.routing }, lifetimes]`,
    folder
  )
  assert.deepEqual((await readdir(join(folder, 'plots'))).sort(), ['wait.max.csv', 'wait.max.svg'])
  assert.match(
    await readFile(join(folder, 'plots/wait.max.csv'), 'utf8'),
    /^,measured,recursive,\d/m
  )
  assert.ok(warningsOf(study).some(({ text }) => text.includes('The plot lifetimes is left out')))
})

test('a wrong plot or label is refused, with what is allowed', () => {
  for (const [more, says] of [
    ['plots: [speed]', /no metric speed.*latency-over-time/],
    ['plots: [{ x: overlay.k }]', /needs to say what it shows/],
    ['plots: [{ plot: success, x: nodes }]', /allowed: nat.share, overlay.k or variant/],
    ['plots: [{ plot: latency, x: overlay.k }]', /has its own x axis/],
    ['plots: [{ plot: latency, series: [c] }]', /no variant 'c'/],
    ['plots: [{ plot: latency, name: ../up }]', /allowed: a file name/],
    ['plots: [{ plot: latency, colour: red }]', /no field 'colour'/],
    ['plots: [{ plot: latency, yScale: square }]', /linear or log/],
    ['labels: { k=5: five }', /no variant 'k=5'/],
    ['labels: { k: Bucket }', /can also be for nat.share, overlay.k or a metric/]
  ] as const)
    assert.throws(() => figures(GRID + more), says)
})

test('a logarithmic axis names the values of a geometric sweep, and a label keeps a value with its field', () => {
  const textsOf = (more: string) =>
    [...draw(figures(more)[0] ?? assert.fail()).matchAll(/>([^<>]+)<\/text>/g)].map(
      ([, text]) => text
    )
  const sweep = 'sweep: { overlay.k: [3, 9, 27] }\n'
  assert.match(`${textsOf(`${sweep}plots: [{ plot: success, xScale: log }]`)}`, /,3,9,27,/)
  for (let length = 1; length < 30; length++) {
    const rows = `labels: { overlay.k: ${'x'.repeat(length)} size }\nplots: [{ plot: success, x: variant }]`
    assert.doesNotMatch(textsOf(sweep + rows).join('\n'), /=$/m)
  }
})

test('twelve series have twelve styles, and their legend leaves most of the plot to them', () => {
  const twelve = Array.from({ length: 12 }, (_, at) => at + 1)
  const long = twelve.map((at) => `recursive-with-proximity-and-more-${at}: {}`)
  for (const [more, most] of [
    [`${GRID}`, 0.2],
    [`sweep: { overlay.k: [${twelve}] }`, 0.2],
    [`variants: { ${long.join(', ')} }`, 0.34]
  ] as const) {
    const figure = figures(more).find(({ name }) => name === 'latency') ?? assert.fail()
    const [first, second] = figure.series
    // The first variant has no values.
    const parts = first?.name.replace(' (no values)', '').split(', ') ?? []
    const series = figure.series.with(0, {
      name: parts.join(', '),
      parts,
      points: second?.points ?? []
    })
    const svg = draw({ ...figure, series })
    const [, height, top] = /height="([\d.]+)pt".*?"M[\d.]+ ([\d.]+)V/s.exec(svg) ?? []
    assert.ok(Number(top) / Number(height) < most, `${top} of ${height}`)
    assert.equal(
      new Set(stylesOf(series).styles.map(({ colour, dashes }) => colour + dashes)).size,
      12
    )
  }
})

test('the colours of plots differ in grey print', () => {
  const lightness = COLOURS.map((colour) => {
    const linear = [...Buffer.from(colour.slice(1), 'hex')].map((byte) => (byte / 255) ** 2.2)
    return (
      116 *
        Math.cbrt(
          [0.2126, 0.7152, 0.0722].reduce((sum, weight, at) => sum + weight * (linear[at] ?? 0), 0)
        ) -
      16
    )
  })
  const ladder = [...lightness.sort((a, b) => a - b), 100]
  assert.ok(
    ladder.slice(1).every((one, at) => one - (ladder[at] ?? 0) > 15),
    ladder.join()
  )
})

test('an axis has one unit, whatever the values are written in', () => {
  const figure = firstFigure('sweep: { churn.sessions.mean: [1 h, 5 min, 0.5 d] }\n')
  assert.equal(figure?.x.label, 'Mean session length (min)')
  assert.deepEqual(
    figure?.series[0]?.points.map(({ x }) => x),
    [5, 60, 720]
  )
})

test('compare pairs seeds, and says what is more than chance', async (t) => {
  const folder = await temporary(t)
  const [near, far] = [join(folder, 'near'), join(folder, 'far')]
  const text = (ms: number, seeds: string) =>
    `${SMALL.replace('seeds: 2', `seeds: ${seeds}`)}latency: { model: constant, roundTrip: ${ms} ms }\n`
  await run(text(10, '1..4'), near)
  await run(text(100, '2..5'), far)
  const { variants, isSame } = await compareFolders(near, far)
  assert.equal(isSame, false)
  assert.equal(variants[0]?.seeds, 3)
  assert.deepEqual(variants[0]?.changed, [
    { setting: 'latency.roundTrip', before: '10', after: '100' }
  ])
  const of = (name: string) => variants[0]?.metrics.find(({ metric }) => metric === name)
  assert.equal(of('latency.p50')?.isBeyondChance, true)
  assert.ok((of('latency.p50')?.difference.mean ?? 0) > 50)
  assert.equal(of('hops.mean')?.difference.mean, 0)
})

test('why repeats a lookup, and lists its requests and what it should have found', async (t) => {
  const folder = await temporary(t)
  await run(SMALL, folder)
  assert.equal(await traceOf(folder, undefined, () => {}), undefined)
  const story = await traceOf(folder, 42, () => {})
  assert.ok(story !== undefined)
  assert.equal(story.row.seed, 2)
  assert.equal(story.steps.length, story.row.requests)
  assert.equal(story.wanted.length, story.row.wanted)
  assert.match(
    explainLookup(story),
    /^Lookup 42 \(all, seed 2\): .* after the start, node \d+ looked for/
  )
  assert.match(explainLookup(story), /Truly nearest to the key: 20 nodes\. It found/)
  await assert.rejects(
    traceOf(folder, 61, () => {}),
    failsWith('RESULTS_INVALID', /no lookup 61: .* has 60/)
  )
})

test('why names the adversaries that have captured a lookup', async (t) => {
  const folder = temporaryFolder(t)
  const text = `
nodes: 200
duration: 1 min
overlay: { k: 10, replicas: 10, answers: 3, returned: 2, returnedToPuts: 4 }
workload: { objects: 5, lookups: 50 }
adversaries.beside: 8`
  await run(text, folder)
  const story = explainLookup(
    (await traceOf(folder, undefined, () => {})) ?? assert.fail('no lookup failed')
  )
  assert.match(story, /Node \d+ \(\w+\), an adversary, answered/)
  assert.match(story, /^Adversaries: \d+ of the \d+ nodes that it asked/m)
})

test('why names the cause of a failure in Chord, who passed the lookup on, and a holder that newcomers hide', async (t) => {
  const firstFailure = async (more: string) => {
    const folder = temporaryFolder(t)
    await run(
      `nodes: 40\nworkload.lookups: 200\nphases: [{ duration: 1 min, joins: 100 % }]\n${more}`,
      folder
    )
    return explainLookup(
      (await traceOf(folder, undefined, () => {})) ?? assert.fail('no lookup failed')
    )
  }
  const chord = await firstFailure('overlay: { protocol: chord, routing: recursive }')
  assert.match(chord, /Node \d+ passed it to node \d+/)
  assert.match(
    chord,
    /It found 0\.\n {2}Missed, the nearest node that it reached had an outdated list/
  )
  const ring = await firstFailure('overlay.protocol: ring\nworkload.objects: 20')
  assert.match(
    ring,
    /Online with the object: 1 node\. It found 0\.\n {2}Missed, not responsible for the key/
  )
})

test('the warning of lost objects advises to republish them, which helps', async (t) => {
  const text = `
nodes: 40
duration: 30 min
overlay.protocol: ring
churn.sessions.mean: 30 min
workload: { objects: 50, lookups: 900 }
variants: { once: {}, again: { workload.republish: 1 min } }`
  const study = await run(text, temporaryFolder(t))
  const drifts = warningsOf(study).filter(({ kind }) => kind === 'drift')
  assert.match(
    drifts[0]?.text ?? '',
    /^once: success falls .* Store them again \(workload.republish\)/
  )
  assert.ok((study.variants[1]?.results[0]?.metrics.success ?? 0) > 0.9)
})

test('a file for both depths is warned of whatever they do not share', () => {
  const warned = (more: string) => {
    const experiment = readExperiment(
      `nodes: 9\nworkload.objects: 5\nsweep: { depth: [overlay, nodes] }\n${more}`,
      '/both.yaml'
    )
    const variants = experiment.runs.map(({ variant, settings, swept }) => ({
      name: variant,
      settings,
      swept,
      results: []
    }))
    return warningsOf({ experiment, variants, on: 'sim', version: '' })
      .map(({ text }) => text)
      .join('\n')
  }
  assert.equal(warned('overlay: { replicas: 5, handshake: 3, timeout: 5 s }\nquorum.n: 5'), '')
  assert.match(
    warned(''),
    /^depth=overlay: Copies of an object: 20 in the model .* but 3 in whole nodes/
  )
  assert.match(warned('quorum.n: 5'), /ignores quorum.n,.*20 in the model .* but 5/s)
  assert.match(warned('overlay.replicas: 1'), /depth=nodes: Whole nodes ignore overlay.replicas,/)
  assert.match(
    warned(
      'overlay: { replicas: 3, end: reached }\nworkload.puts: 50 %\nworkload.sizes.mean: 1 kB'
    ),
    /^depth=overlay: .* ignores workload.puts, workload.sizes.mean, .*\ndepth=nodes: .* ignore overlay.end, [^\n]*$/
  )
})
