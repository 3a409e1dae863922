// The console states each problem once, also for an older node, whose report has only sentences.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { problemsOf } from '../src/page/problems.ts'

const EVE = '12D3KooWeve'
const GROUPS = '10 of the 16 groups of ordered objects'
const LACKING = `${GROUPS} lack a member (down or behind: ${EVE})`
const SHORT = { copies: { objects: 5, short: [2], unknown: 0 } as never, summary: LACKING }

test('a sentence that an older node repeats is shown once', () => {
  const beforeStop = [`${GROUPS} would lose their majority if a member stopped (down or behind: ${EVE})`]
  assert.deepEqual(problemsOf({ ...SHORT, beforeStop, warnings: [`${EVE} is down`, LACKING] }), {
    isWell: false,
    headline: LACKING,
    remedies: [],
    warnings: [`${EVE} is down`],
    againstStop: []
  })
})

test('a member that is only behind is named in the headline', () => {
  const { headline, warnings } = problemsOf({ ...SHORT, beforeStop: [], warnings: [LACKING] })
  assert.deepEqual([headline, warnings], [LACKING, []])
})

test('the list of problems replaces the sentences, whatever its kinds', () => {
  const common = { kind: 'of-a-later-version', level: 'warn', nodes: [EVE], remedy: 'Start it' } as const
  const problems = [
    { ...common, message: 'down', effects: [] },
    { ...common, message: 'short', effects: ['degraded'] },
    { ...common, message: 'lost', effects: ['failing', 'degraded'] },
    { ...common, message: 'no spare', effects: ['stop-unsafe'], level: 'info', remedy: 'Add one' }
  ] as const
  assert.deepEqual(problemsOf({ ...SHORT, beforeStop: [LACKING], warnings: [LACKING], problems }), {
    isWell: false,
    headline: 'requests fail: lost',
    warnings: ['short', 'down'],
    remedies: ['Start it'],
    againstStop: []
  })
})

test('a node that is down is the headline, although no copy is missing', () => {
  const copies = { objects: 1, short: [0], unknown: 0 } as never
  const { headline, warnings } = problemsOf({
    summary: '',
    copies,
    warnings: [`${EVE} is down`],
    beforeStop: []
  })
  assert.deepEqual([headline, warnings], [`${EVE} is down`, ['all copies are where they belong']])
})

test('a healthy cluster says why no node may be stopped', () => {
  const copies = { objects: 1, short: [0], unknown: 0 } as never
  assert.deepEqual(problemsOf({ summary: '', copies, warnings: [], beforeStop: ['it is the only node'] }), {
    isWell: true,
    remedies: [],
    headline: 'all copies are where they belong',
    warnings: [],
    againstStop: ['it is the only node']
  })
})
