// Tests the verdicts on expectations. One is met or missed only if the whole confidence interval
// says so.
import assert from 'node:assert/strict'
import test from 'node:test'
import { metricFault, readExperiment, seedsAdvice, verdictsOf } from '@halley/lab'
import { reportOf } from '../src/results/report.ts'
import { variantsOf } from '../src/results/summary.ts'

/** A study with one expectation, in which each seed has measured one of the values. */
function studyOf(metric: string, expected: string, values: readonly (number | undefined)[]) {
  const text = `seeds: ${values.length}\nexpect: { ${metric}: ${expected} }`
  const experiment = readExperiment(text, 'bounded.yaml', metricFault)
  const finished = values.map((value) => ({
    metrics: value === undefined ? {} : { [metric]: value },
    curves: { latency: [], lifetime: [], load: [], hops: [], stale: [] },
    scene: { nodes: [], lookups: [] },
    timeline: [],
    samples: {},
    warnings: []
  }))
  return {
    experiment,
    variants: variantsOf(experiment.runs, finished),
    on: 'sim',
    version: ''
  } as const
}

const verdictOf = (...given: Parameters<typeof studyOf>) =>
  verdictsOf(studyOf(...given))[0] ?? assert.fail()

test('a bound inside the interval is undecided, on either side of the mean', () => {
  // The interval is 2 ± 2.48.
  const outcomes = [
    'below 5',
    'below 3',
    'above 3',
    'above 5',
    '2 within 1',
    'between 0 and 5'
  ].map((expected) => {
    const { outcome, isMet } = verdictOf('hops.mean', expected, [1, 2, 3])
    assert.equal(isMet, outcome === 'met')
    return outcome
  })
  assert.deepEqual(outcomes, ['met', 'undecided', 'undecided', 'missed', 'undecided', 'met'])
  assert.match(
    reportOf(studyOf('hops.mean', 'below 3', [1, 2, 3]), []),
    /undecided<\/b>: about 7 seeds/
  )
})

test('the seeds that would decide it follow from Student’s distribution', () => {
  // With a deviation of 1, six seeds give ± 2.571 / √6 = 1.05, and seven give ± 2.447 / √7 = 0.92.
  assert.equal(verdictOf('hops.mean', 'below 3', [1, 2, 3]).seedsNeeded, 7)
  assert.equal(verdictOf('hops.mean', 'above 3', [1, 2, 3]).seedsNeeded, 7)
  assert.equal(
    verdictOf('hops.mean', 'below 3', [1, undefined, 2, undefined, 3, undefined]).seedsNeeded,
    14
  )
  assert.match(seedsAdvice(verdictOf('hops.mean', 'below 2', [1, 2, 3])), /too near to the bound/)
})

test('one seed decides nothing, and seeds that agree decide exactly', () => {
  const alone = verdictOf('hops.mean', 'below 3', [1])
  assert.deepEqual([alone.outcome, alone.isMet, alone.seedsNeeded], ['undecided', true, 2])
  assert.equal(verdictOf('failed', 'below 10 %', [0.1, 0.1, 0.1]).outcome, 'met')
  assert.equal(verdictOf('success', '100 % within 0 %', [1, 1, 0.99]).outcome, 'missed')
  assert.equal(verdictOf('success', 'between 90 % and 100 %', [1, 1, 0.99]).outcome, 'met')
  assert.equal(verdictOf('hops.mean', 'below 3', [undefined, undefined]).outcome, 'missed')
})

test('the report escapes the names of settings', () => {
  const study = studyOf('lookups', 'below 9', [1])
  const variants = study.variants.map((one) => ({
    ...one,
    settings: { ...one.settings, '<img>': 1 }
  }))
  assert.match(reportOf({ ...study, variants }, []), /<td>&#60;img&#62;<\/td>/)
})

test('the report says if a run has measured nothing', () => {
  const reportFor = (lookups: number[]) => reportOf(studyOf('lookups', 'below 9', lookups), [])
  assert.match(reportFor([5, 0]), /no node was online/)
  assert.doesNotMatch(reportFor([5, 1]), /no node was online/)
})
