// Checks docs/more/lab.md: its experiments parse, the first one has settled, and its table of
// results agrees with the code.

import assert from 'node:assert/strict'
import test from 'node:test'
import {
  listExperiments,
  metricFault,
  readExperiment,
  runExperiment,
  warningsOf
} from '@halley/lab'
import { temporaryFolder } from '../../support/folder.ts'
import { nonEmpty } from '../../support/non-empty.ts'
import { pageOf } from './blocks.ts'

const { text, blocks } = pageOf('docs/more/lab.md')

test('the experiments of the page are valid', () => {
  const experiments = blocks.filter(({ language }) => language === 'yaml')
  assert.ok(experiments.length > 0)
  for (const block of experiments)
    assert.ok(readExperiment(block.text, 'experiment.yaml', metricFault).runs.length > 0)
})

test('the first experiment measures a network that has settled', async (t) => {
  const { text = '' } = blocks.find(({ language }) => language === 'yaml') ?? {}
  const experiment = readExperiment(text, 'experiment.yaml', metricFault)
  const study = await runExperiment(
    { ...experiment, runs: experiment.runs.slice(0, 1) },
    {
      folder: temporaryFolder(t),
      text,
      on: 'sim',
      replace: false,
      signal: t.signal,
      progress: () => {}
    }
  )
  assert.deepEqual(warningsOf(study), [])
})

test('the table of bundled experiments says which published results are met', async () => {
  const compared = (await listExperiments()).filter(({ published }) => published.length > 0)
  for (const { name, published } of nonEmpty(compared)) {
    const row =
      text.split('\n').find((line) => line.startsWith(`| \`${name}\` |`)) ?? assert.fail(name)
    // The last cell is bold if a result is missed.
    assert.equal(
      row.endsWith('** |'),
      published.some(({ missed }) => missed !== undefined),
      row
    )
  }
})
