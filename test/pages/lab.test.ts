// Checks docs/more/lab.md: its experiments parse, the first one has settled, and its tables and those of the reference agree with the code.
import assert from 'node:assert/strict'
import test from 'node:test'
import { listExperiments, metricFault, readExperiment, runExperiment, warningsOf } from '@halley/lab'
import { METRICS } from '../../packages/lab/src/results/metrics.ts'
import { temporaryFolder } from '../support/folder.ts'
import { pageOf } from './blocks.ts'

const { text, blocks } = pageOf('docs/more/lab.md')

test('the experiments of the page are valid', () => {
  const experiments = blocks.filter(({ language }) => language === 'yaml')
  assert.ok(experiments.length > 0)
  for (const block of experiments)
    assert.ok(readExperiment(block.text, 'experiment.yaml', metricFault).runs.length > 0)
})

test('the table of metrics is that of the code', () => {
  const rows = METRICS.map(([name, unit, meaning]) => `| \`${name}\` | ${unit} | ${meaning} |\n`)
  const reference = pageOf('docs/reference/lab.md').text
  assert.ok(reference.includes(`| --- | --- | --- |\n${rows.join('')}`), `it should have\n${rows.join('')}`)
})

test('the first experiment measures a network that has settled', async (t) => {
  const { text = '' } = blocks.find(({ language }) => language === 'yaml') ?? {}
  const experiment = readExperiment(text, 'experiment.yaml', metricFault)
  const study = await runExperiment(
    { ...experiment, runs: experiment.runs.slice(0, 1) },
    { folder: temporaryFolder(t), text, on: 'sim', replace: false, signal: t.signal, progress: () => {} }
  )
  assert.deepEqual(warningsOf(study), [])
})

test('the table of bundled experiments says which published results are met', async () => {
  for (const { name, published } of await listExperiments()) {
    const verdict = published.some(({ missed }) => missed !== undefined) ? '**not met**' : 'met'
    const row = text.split('\n').find((line) => line.startsWith(`| \`${name}\` |`)) ?? ''
    if (published.length > 0) assert.ok(row.endsWith(`| ${verdict} |`), `${name}: ${verdict}`)
  }
})
