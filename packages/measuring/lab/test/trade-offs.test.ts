// Tests the plot of one metric against another (../src/results/trade-offs.ts), with made-up
// results.
import assert from 'node:assert/strict'
import test from 'node:test'
import { readExperiment } from '../src/experiment/read.ts'
import { figuresOf } from '../src/results/figures.ts'
import { metricFault } from '../src/results/metrics.ts'
import { dataOf, draw } from '../src/results/plot.ts'
import { variantsOf } from '../src/results/summary.ts'
import { placeTags } from '../src/results/tags.ts'

const SWEEP = 'sweep: { overlay.protocol: [kademlia, pastry], overlay.k: [2, 4, 8] }'
/** The bandwidth and the latency of each variant. */
const RESULTS = [
  [30, 100],
  [10, 300],
  [30, 200],
  [20, 200],
  [40, 150],
  [50, 150]
] as const

function figureOf(plot: string, variants = SWEEP, successOf = (_latency: number) => 1) {
  const experiment = readExperiment(
    `${variants}\nseeds: 2\nplots: [${plot}]`,
    'one.yaml',
    metricFault
  )
  const results = experiment.runs.map(({ seed }, at) => {
    const [bandwidth, latency] = RESULTS[at >> 1]!
    const noise = seed - 1.5
    return {
      metrics: {
        'bandwidth.mean': bandwidth + noise,
        'latency.p50': latency + noise,
        'wait.mean': latency + noise,
        'load.max': latency ** 2.1,
        success: successOf(latency)
      },
      curves: { latency: [], lifetime: [], load: [], hops: [], stale: [] },
      ...{ scene: { nodes: [], lookups: [] }, timeline: [], samples: {}, warnings: [] }
    }
  })
  const [figure] = figuresOf({ experiment, variants: variantsOf(experiment.runs, results) })
  return figure
}

const LATENCY = '{ plot: latency.p50, x: bandwidth.mean }'

const ranks = (
  plot: string,
  variants = SWEEP,
  successOf = (latency: number) => (plot === LATENCY ? 1 : latency / 1_000)
) =>
  figureOf(plot, variants, successOf)?.series.map(
    ({ name, points }) => `${name}: ${points.map(({ x, rank }) => `${x} ${rank}`)}`
  )

test('the best trade-offs of each series and of all are found, in the direction of each metric', () => {
  assert.deepEqual(ranks(LATENCY), [
    'protocol = kademlia: 10 best of all,30 best of all,30 beaten',
    'protocol = pastry: 20 best of all,40 best of its series,50 beaten'
  ])
  assert.deepEqual(ranks('{ plot: success, x: bandwidth.mean }'), [
    'protocol = kademlia: 10 best of all,30 beaten,30 beaten',
    'protocol = pastry: 20 best of its series,40 beaten,50 beaten'
  ])
  assert.deepEqual(ranks('{ plot: bandwidth.mean, x: success, series: [protocol=pastry] }'), [
    'protocol = pastry: 15 beaten,15 beaten,20 best of all'
  ])
})

test('numbers and groups of values are the points of a series, and variants are the series', () => {
  for (const sweep of [
    'overlay.refresh: [never, 1 h]',
    'overlay.timeout: [2 rtt, 3 rtt]',
    'overlay: [{ k: 2 }, { b: 2 }]'
  ]) {
    const { series = [] } =
      figureOf(LATENCY, `variants: { a: null, b: null }\nsweep: { ${sweep} }`) ?? {}
    assert.deepEqual(
      series.map(({ name, points }) => `${name} ${points.length}`),
      ['a 2', 'b 2'],
      sweep
    )
  }
})

test('the picture joins and rings the best points, and the table says which variants they are', () => {
  const figure = figureOf(LATENCY)!
  assert.equal(figure.name, 'latency.p50-against-bandwidth.mean')
  assert.equal(figure.title, 'Median latency against mean bandwidth per node')
  assert.match(figure.note, /with lower latency.p50 and lower bandwidth.mean/)
  const svg = draw(figure)
  assert.equal(svg.match(/m-4.2 0a/g)?.length, 3 + 1)
  assert.equal(svg.match(/d="M[\d. ]+L[\d. ]+"[^>]*stroke-linejoin/g)?.length, 2)
  assert.equal(svg.match(/fill="none" stroke="[#\w]+" stroke-width="0.5"/g)?.length, 2)
  for (const entry of ['best of all', 'beaten']) assert.ok(svg.includes(`>${entry}<`), entry)
  assert.doesNotMatch(svg, /fails more/)
  const [header, first] = dataOf(figure).split(/\r?\n/)
  assert.match(
    `${header}`,
    /\(bytes\/s\),Median latency \(ms\),low,high,x low,x high,success,variant,trade-off$/
  )
  assert.match(
    `${first}`,
    /,10,300,293.6\d+,306.3\d+,3.6\d+,16.3\d+,1,protocol=kademlia k=4,best of all$/
  )
})

test('both metrics are measured, and a wrong x is refused', () => {
  const read = (plot: string) => readExperiment(`plots: [${plot}]`, 'one.yaml', metricFault)
  assert.deepEqual(read(LATENCY).measure, ['latency.p50', 'bandwidth.mean'])
  for (const x of ['bandwidth', 'rows.at'])
    assert.throws(
      () => read(`{ plot: success, x: ${x} }`),
      /allowed: variant, or a metric such as bandwidth.mean/
    )
  assert.throws(() => read('{ plot: success, x: success }'), /name another metric/)
  assert.equal(figureOf('{ plot: success, x: hops.mean }'), undefined)
})

test('a variant that fails more does not compete, unless an axis charges for failures', () => {
  const fastestHas = (success: number) => (latency: number) => (latency === 100 ? success : 1)
  assert.deepEqual(ranks(LATENCY, SWEEP, fastestHas(0.97)), [
    'protocol = kademlia: 10 best of all,30 fails more,30 best of its series',
    'protocol = pastry: 20 best of all,40 best of all,50 beaten'
  ])
  assert.deepEqual(ranks(LATENCY, SWEEP, fastestHas(0.99)), ranks(LATENCY))
  const figure = figureOf(LATENCY, SWEEP, fastestHas(0.73))!
  assert.match(figure.note, /fewer than 98.0 % of its lookups succeed/)
  assert.match(draw(figure), />fails more</)
  assert.equal(draw(figure).match(/m-2-2l4 4/g)?.length, 1 + 1)
  const wait = '{ plot: wait.mean, x: bandwidth.mean }'
  assert.match(`${ranks(wait, SWEEP, fastestHas(0.73))}`, /fails more/)
  assert.deepEqual(ranks(wait, `${SWEEP}\nworkload.failed: 4 s`, fastestHas(0.73)), ranks(LATENCY))
  assert.match(
    `${ranks(LATENCY, `${SWEEP}\nworkload.failed: 4 s`, fastestHas(0.73))}`,
    /fails more/
  )
})

test('each point has the number of its setting, and a wide axis is logarithmic', () => {
  const svg = draw(figureOf(LATENCY)!)
  const texts = (part: string) =>
    Array.from(part.matchAll(/>([^<>]+)<\/text>/g), ([, text]) => text)
  const [tags = '', key = ''] = svg.split('<g font-size="6">')[1]!.split('</g>')
  assert.deepEqual(texts(tags), ['2', '1', '3', '1', '2', '3'])
  assert.deepEqual(texts(key), ['1: k = 2', '2: k = 4', '3: k = 8'])
  const named = 'variants: { a: null, b: null }\nsweep: { overlay.k: [2, 4] }'
  assert.deepEqual(figureOf(LATENCY, named)?.settings, ['k = 2', 'k = 4'])
  const scales = (more: string) => {
    const { x, y } = figureOf(`{ plot: load.max, x: bandwidth.mean${more} }`)!
    return [x.scale, y.scale]
  }
  assert.deepEqual(scales(''), ['linear', 'log'])
  assert.deepEqual(scales(', yScale: linear'), ['linear', 'linear'])
})

test('the numbers of points at the same place do not cover each other', () => {
  const tags = ['1', '2', '3'].map((text) => ({ at: [0, 0] as const, text }))
  assert.equal(new Set(placeTags(tags, [[0, 0]], 6).map(({ at }) => `${at}`)).size, 3)
})
