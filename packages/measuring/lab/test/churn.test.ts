// Tests the churn models. With a steady start, nodes have to leave at the rate that the mean
// session length implies, from the first moment on.
import assert from 'node:assert/strict'
import test from 'node:test'
import { createPrng } from '@halley/basics'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { readExperiment } from '../src/experiment/read.ts'
import { runExperiment } from '../src/library.ts'
import { createChurn } from '../src/overlay/churn.ts'
import { runnerFor } from '../src/runners.ts'
import { Script } from '../src/script.ts'

const HOUR = 3_600_000
const NODES = 20_000

function settingsOf(text: string) {
  return readExperiment(text, '/one.yaml').runs[0]!.settings
}

/**
 * The departures per node in each of four half hours, and the share of `NODES` online after them.
 */
function course(fields: string): { readonly departures: number[]; readonly online: number } {
  const churn = createChurn(settingsOf(`churn: { ${fields} }`).churn, NODES, createPrng('steady'))
  const departures = [0, 0, 0, 0]
  let online = 0
  for (let { isOnline, left: at } of churn.firstNodes()) {
    for (; at < 2 * HOUR; at += isOnline ? churn.session() : churn.absence()) {
      if (isOnline) departures[Math.floor((2 * at) / HOUR)]! += 1 / NODES
      isOnline = !isOnline
    }
    if (isOnline) online += 1 / NODES
  }
  return { departures, online }
}

for (const kind of [
  'constant',
  'exponential',
  'weibull, shape: 0.4',
  'weibull, shape: 3',
  'pareto, shape: 1.1',
  'pareto, shape: 3',
  'lognormal, shape: 0.5',
  'lognormal, shape: 2'
])
  test(`a steady start is steady with the distribution ${kind}`, () => {
    const times = (mean: string) => `{ distribution: ${kind}, mean: ${mean} }`
    for (const absences of ['', `, absences: ${times('2 h')}`]) {
      const { departures, online } = course(`sessions: ${times('1 h')}${absences}`)
      for (const share of departures)
        assert.ok(Math.abs(share - 0.5) < 0.035, `${departures}${absences}`)
      assert.ok(Math.abs(online - 1) < 0.025, `${online}${absences}`)
    }
  })

test('with a fresh start, all sessions begin together', () => {
  const { departures } = course('start: fresh, sessions: { distribution: constant, mean: 1 h }')
  assert.deepEqual(departures.map(Math.round), [0, 0, 1, 0])
})

test('a phase with other churn starts as it says, in both simulators', async () => {
  const departures = async (start: string) => {
    const churn = `{ start: ${start}, sessions: { distribution: constant, mean: 1 h } }`
    const phases = `phases: [{ duration: 1 s }, { duration: 30 min, churn: ${churn} }]`
    const settings = settingsOf(
      `nodes: 200\noverlay.protocol: ring\nworkload.lookups: 1\n${phases}`
    )
    let sessions = 0
    const recorder = { lookup: () => {}, node: () => void sessions++, progress: () => {} }
    await (await runnerFor(settings, 'sim'))(settings, 1, recorder, new AbortController().signal)
    const scripted = [...new Script(settings, 1).acts()].filter(({ type }) => type === 'leave')
    return [sessions - 200, scripted.length]
  }
  assert.deepEqual(await departures('fresh'), [0, 0])
  for (const count of await departures('steady')) assert.ok(Math.abs(count - 100) < 25, `${count}`)
})

test('churn without a finite mean starts fresh, and a steady start warns of that', async (t) => {
  const heavy = { distribution: 'pareto', shape: 1, median: '1 h' } as const
  const written = `sessions: ${JSON.stringify(heavy)}`
  assert.deepEqual(course(written), course(`start: fresh, ${written}`))
  const variants = {
    sessions: { churn: { sessions: heavy } },
    absences: { churn: { sessions: { mean: '1 h' }, absences: heavy } },
    fresh: { churn: { sessions: heavy, start: 'fresh' } },
    none: { churn: { absences: heavy } }
  } as const
  const experiment = { nodes: 4, duration: '1 s', seeds: 1, variants }
  const { warnings } = await runExperiment(experiment, { out: temporaryFolder(t), threads: 1 })
  const warning = warnings.find(({ text }) => text.includes('no steady state'))
  assert.deepEqual(warning?.variants, ['sessions', 'absences'])
})
