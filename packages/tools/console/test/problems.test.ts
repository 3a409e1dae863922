// Tests that the console's Network section states each problem of the cluster once.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { problemsOf } from '../src/page/problems.ts'

const EVE = '12D3KooWeve'
const HEALTH = {
  copies: { objects: 1, short: [0], unknown: 0 },
  summary: '',
  beforeStop: [],
  warnings: []
}
const common = {
  kind: 'of-a-later-version',
  level: 'warn',
  nodes: [EVE],
  remedy: 'Start it'
} as const

test('the worst problem is the headline, whatever its kind', () => {
  const problems = [
    { ...common, message: 'down', effects: [] },
    { ...common, message: 'short', effects: ['degraded'] },
    { ...common, message: 'lost', effects: ['failing', 'degraded'] },
    { ...common, message: 'no spare', effects: ['stop-unsafe'], level: 'info', remedy: 'Add one' }
  ] as const
  assert.deepEqual(problemsOf({ ...HEALTH, problems }), {
    isWell: false,
    headline: 'requests fail: lost',
    warnings: ['short', 'down'],
    remedies: ['Start it'],
    againstStop: []
  })
})

test('a node that is down is the headline, although no copy is missing', () => {
  const problems = [{ ...common, message: `${EVE} is down`, effects: [] }]
  const { headline, warnings } = problemsOf({ ...HEALTH, problems })
  assert.deepEqual([headline, warnings], [`${EVE} is down`, ['all copies are where they belong']])
})

test('a healthy cluster says why no node may be stopped', () => {
  const problem = {
    ...common,
    level: 'info',
    message: 'it is the only node',
    effects: ['stop-unsafe']
  } as const
  assert.deepEqual(problemsOf({ ...HEALTH, problems: [problem] }), {
    isWell: true,
    remedies: [],
    headline: 'all copies are where they belong',
    warnings: [],
    againstStop: ['it is the only node']
  })
})
