// Checks docs/lab.md: its experiments parse, and its table lists exactly the existing metrics.
import assert from 'node:assert/strict'
import test from 'node:test'
import { metricFault, readExperiment } from '@halley/lab'
import { METRICS } from '../../packages/lab/src/results/metrics.ts'
import { pageOf } from './blocks.ts'

const { text, blocks } = pageOf('docs/lab.md')

test('the experiments of the page are valid', () => {
  const experiments = blocks.filter(({ language }) => language === 'yaml')
  assert.ok(experiments.length > 0)
  for (const block of experiments)
    assert.ok(readExperiment(block.text, 'experiment.yaml', metricFault).runs.length > 0)
})

test('the table of metrics is that of the code', () => {
  const rows = METRICS.map(([name, unit, meaning]) => `| \`${name}\` | ${unit} | ${meaning} |\n`)
  assert.ok(text.includes(`| --- | --- | --- |\n${rows.join('')}`), `it should have\n${rows.join('')}`)
})
