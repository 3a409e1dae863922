// Tests the metrics that are computed from the rows of a run, and the statistics over several runs.
// The expected figures are from statistical tables and from numpy.
import assert from 'node:assert/strict'
import test from 'node:test'
import { createPrng } from '@halley/basics'
import { busyWarning } from '../src/local/delays.ts'
import { fieldLabel, metricLabel } from '../src/results/labels.ts'
import {
  METRICS,
  metricFault,
  shown,
  shownDifference,
  Tally,
  unitOf
} from '../src/results/metrics.ts'
import { estimate, pairedDifference, significant } from '../src/results/statistics.ts'
import { driftOf } from '../src/results/warnings.ts'
import { lookupRow, nodeRow } from './rows.ts'

const near = (found: number | undefined, expected: number) =>
  assert.ok(Math.abs((found ?? Number.NaN) - expected) < 1e-3, `${found} instead of ${expected}`)

test('the interval of a mean has the bounds of Student’s distribution', () => {
  near(estimate([1, 2, 3]).within, 4.3027 / Math.sqrt(3))
  near(estimate([1, 2, 3, 4]).within, (3.1824 * Math.sqrt(5 / 3)) / 2)
  near(
    estimate(Array.from({ length: 30 }, (_, at) => at % 2)).within,
    (2.0452 * 0.508548) / Math.sqrt(30)
  )
  assert.deepEqual(estimate([5]), { mean: 5 })
})

test('a paired difference knows how likely chance would make it', () => {
  // scipy.stats.ttest_rel([1, 2, 3, 4], [1, 1, 1, 1])
  const { mean, chance } = pairedDifference([1, 2, 3, 4], [1, 1, 1, 1])
  near(mean, 1.5)
  near(chance, 0.10273)
  assert.equal(pairedDifference([1, 2], [1, 2]).chance, 1)
  assert.equal(pairedDifference([2, 3], [1, 2]).chance, 0)
  assert.equal(pairedDifference([2], [1]).chance, undefined)
})

test('of many differences, those that one expects by chance do not count', () => {
  const judged = (...chances: (number | undefined)[]) => {
    const differences = chances.map((chance) =>
      chance === undefined ? { mean: 1 } : { mean: 1, chance }
    )
    return differences.map((one) => significant(differences).has(one))
  }
  assert.deepEqual(judged(0.04), [true])
  assert.deepEqual(judged(0.04, 0.5, 0.6), [false, false, false])
  assert.deepEqual(judged(0.03, undefined, 0.001), [true, false, true])
})

test('metrics count the lookups and nodes that they are about', () => {
  const tally = new Tally()
  for (const ms of [10, 20, 30, 40]) tally.lookup(lookupRow({ ms }))
  tally.lookup(lookupRow({ ok: false, ms: 10_000, found: 1, wanted: 2 }))
  tally.node(
    nodeRow({ served: 3, sentBytes: 100, receivedBytes: 50, entries: [4, 0, 2], stale: [1, 0, 1] })
  )
  tally.node(nodeRow({ served: 1, entries: [4], stale: [0] }))
  const { metrics, curves } = tally.digest([
    ...[
      'wait.max',
      'stale.bucket2',
      'found.all',
      'latency.sd',
      'failed',
      'hops.share1',
      'entries.share4'
    ]
  ])
  assert.equal(metrics.lookups, 5)
  assert.equal(metrics.success, 0.8)
  near(metrics.failed, 0.2)
  assert.equal(metrics['hops.share1'], 1)
  assert.equal(metrics['entries.share4'], 0.5)
  assert.equal(metrics['latency.p50'], 25)
  near(metrics['latency.p90'], 37)
  near(metrics['latency.sd'], 12.9099)
  assert.equal(metrics['wait.max'], 10_000)
  near(metrics.found, 0.9)
  assert.equal(metrics['found.all'], 0.8)
  assert.equal(metrics.stale, 0.2)
  assert.equal(metrics['stale.bucket2'], 0.5)
  assert.equal(metrics['load.max'], 3)
  assert.equal(metrics['bytes.mean'], 75)
  assert.deepEqual(curves.stale, [0.125, null, 0.5])
  assert.deepEqual(curves.hops, [0, 1])
})

test('several kinds of requests are also counted apart, and what nobody measured is no metric', () => {
  const tally = new Tally()
  tally.lookup(lookupRow({ kind: 'get', ms: 1 }))
  tally.lookup(lookupRow({ kind: 'put', ms: 5 }))
  const { metrics } = tally.digest(['put.hops.max'])
  assert.equal(metrics['get.latency.p50'], 1)
  assert.equal(metrics['put.latency.p50'], 5)
  assert.equal(metrics['put.hops.max'], 1)
  assert.equal('load.mean' in metrics, false)
  assert.equal('lookup.success' in metrics, false)
})

test('gets that missed a put are a share of those of which it is known', () => {
  const tally = new Tally()
  for (const missed of [0, 0, 0, 2])
    tally.lookup(lookupRow({ kind: 'get', missed, named: [10, 20] }))
  tally.lookup(lookupRow({ kind: 'get', ok: false }))
  const { metrics } = tally.digest(['stale.gets', 'missed.max', 'named.p50'])
  assert.deepEqual(
    [metrics['stale.gets'], metrics['missed.max'], metrics['named.p50']],
    [0.25, 2, 15]
  )
})

test('a wrong name of a metric is answered with the right ones', () => {
  for (const name of [
    'lookups',
    'success',
    'hops.share3',
    'latency.p99.9',
    'get.latency.mean',
    'stale.bucket0',
    'load.max'
  ])
    assert.equal(metricFault(name), undefined, name)
  assert.match(metricFault('latency') ?? '', /latency\.mean, \.min/)
  assert.match(metricFault('latency.best of 3') ?? '', /latency\.mean, \.min/)
  assert.match(metricFault('hops.sum') ?? '', /or the share with a number such as hops\.share3/)
  assert.match(metricFault('speed') ?? '', /there is no metric speed; there are lookups, success/)
  assert.match(metricFault('get.load.max') ?? '', /there is no metric/)
  assert.match(metricFault('constructor') ?? '', /there is no metric/)
  assert.ok(METRICS.every(([name, , text]) => name !== '' && text.endsWith('.')))
})

test('values are shown with their unit', () => {
  assert.equal(shown('latency.p50', 622.4), '622 ms')
  assert.equal(shown('success', 0.98765), '98.77 %')
  assert.equal(shown('bytes.mean', 12_345), '12.3 kB')
  assert.equal(shown('hops.mean', 1.9264), '1.926')
  assert.equal(shown('latency.p50', 622.4, 12.34), '622 ± 12 ms')
  assert.equal(shown('hops.mean', 1.9264, 0.0041), '1.926 ± 0.004')
  assert.equal(shown('success', 0.9, 0.035), '90 ± 3.5 %')
  assert.equal(shown('success', 0.963, 0.063), '96.3 % (90 to 100)')
  assert.equal(shown('success', 0.997, 0.12), '99.7 % (88 to 100)')
  assert.equal(shown('failed', 0.003, 0.035), '0.3 % (0 to 3.8)')
  assert.equal(shown('latency.p50', 20, 35), '20 ms (0 to 55)')
  assert.equal(shown('own.drift.mean', 20, 35), '20 ± 35')
  assert.equal(shownDifference('success', { mean: 0.021, within: 0.034 }), '+2.1 ± 3.4 points')
  assert.equal(shownDifference('success', { mean: -0.5, within: 1.2 }), '-50 points (-100 to 70)')
  assert.equal(shownDifference('latency.p50', { mean: 20, within: 35 }), '+20 ± 35 ms')
  assert.equal(shown('success', 0.99998), '99.998 %')
  assert.equal(shown('failed', 0.00002), '0.002 %')
  assert.equal(shown('rows.skew.mean', -0.0000512), '-0.000051')
  assert.equal(shown('rows.skew.mean', 0.00005, 0.000012), '0.00005 ± 0.000012')
  assert.equal(shown('rows.skew.mean', 0.1 + 0.2 - 0.3), '0')
  assert.equal(unitOf('get.latency.p50'), 'ms')
})

test('a trend is a drift, and noise, an outlier or a slight slope is none', () => {
  const prng = createPrng('drift')
  const drifts = (mean: (part: number) => number, noise: number) =>
    Array.from({ length: 1_000 }).filter(() =>
      driftOf(
        'latency.mean',
        Array.from({ length: 30 }, (_, part) => mean(part) + noise * (prng.next() - 0.5))
      )
    ).length
  assert.equal(
    drifts((part) => 100 + 2 * part, 20),
    1_000
  )
  assert.equal(
    drifts((part) => 100 + 200 * Math.exp(-part / 3), 20),
    1_000
  )
  assert.ok(drifts(() => 100, 100) < 5)
  assert.equal(
    drifts((part) => (part === 3 ? 5_000 : 100), 20),
    0
  )
  assert.equal(
    drifts((part) => 100 + part / 10, 1),
    0
  )
})

test('a machine is busy if it delays packets by more than timers explain', () => {
  assert.equal(busyWarning({ packets: 0, delayMs: 0, lateMs: 0 }), undefined)
  assert.equal(busyWarning({ packets: 100, delayMs: 0, lateMs: 150 }), undefined)
  assert.equal(busyWarning({ packets: 100, delayMs: 5_000, lateMs: 400 }), undefined)
  assert.match(
    busyWarning({ packets: 100, delayMs: 5_000, lateMs: 2_000 }) ?? '',
    /too busy: it added 20 ms .* 50 ms/
  )
})

test('plots name metrics and fields in words, with their units', () => {
  assert.equal(metricLabel('get.latency.p99', 'ms'), 'p99 latency of gets (ms)')
  assert.equal(metricLabel('put.hops.mean', ''), 'Mean hops per put')
  assert.equal(metricLabel('hops.share3', '%'), 'Lookups with 3 hops (%)')
  assert.equal(metricLabel('traffic.max', '/s'), 'Maximum request rate per node (1/s)')
  assert.equal(metricLabel('stale.bucket9', '%'), 'Stale entries in bucket 9 (%)')
  assert.equal(fieldLabel('overlay.returnedToPuts', ''), 'Returned to puts')
})

test('nodes that do not report their requests have no traffic, rather than none a second', () => {
  const row = nodeRow({ ms: 1_000, served: Number.NaN })
  for (const one of [row, JSON.parse(JSON.stringify(row))]) {
    const tally = new Tally()
    tally.node(one)
    const { metrics } = tally.digest(['traffic.mean', 'traffic.max'])
    assert.deepEqual([metrics['traffic.mean'], metrics['traffic.max']], [undefined, undefined])
  }
})
