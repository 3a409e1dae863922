// The console states each problem once, although a node's report repeats it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { problemsOf } from '../src/page/problems.ts'

const [BEN, EVE] = ['12D3KooWben', '12D3KooWeve']
const GROUPS = '10 of the 16 groups of ordered objects'
const LACKING = `${GROUPS} lack a member (down or behind: ${EVE})`
const SHORT = { copies: { objects: 5, short: [2], unknown: 0 } as never, summary: LACKING }

test('a node that is down is named once, and so is its effect', () => {
  const beforeStop = [`${GROUPS} would lose their majority if a member stopped (down or behind: ${EVE})`]
  assert.deepEqual(problemsOf({ ...SHORT, beforeStop, warnings: [`${EVE} is down`, LACKING] }), {
    isWell: false,
    headline: `${GROUPS} lack a member`,
    warnings: [`${EVE} is down`],
    againstStop: []
  })
})

test('a member that is only behind is named in the headline', () => {
  const { headline, warnings } = problemsOf({ ...SHORT, beforeStop: [], warnings: [LACKING] })
  assert.deepEqual([headline, warnings], [LACKING, []])
})

test('a lost majority is stated once, and keeps its advice', () => {
  const lost = `${GROUPS} have no majority`
  const warning = `${lost} (down or behind: ${BEN} and ${EVE}). Bring the missing nodes back. Or recover`
  const down = [`${BEN} is down`, `${EVE} is down`]
  const { headline, warnings } = problemsOf({
    ...SHORT,
    failing: [lost],
    beforeStop: [warning],
    warnings: [...down, warning]
  })
  assert.equal(headline, `requests fail: ${lost}`)
  assert.deepEqual(warnings, [...down, 'Bring the missing nodes back. Or recover'])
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
    headline: 'all copies are where they belong',
    warnings: [],
    againstStop: ['it is the only node']
  })
})
