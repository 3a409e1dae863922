// halley lab watch: objects in a real network record how long its nodes stay.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { startGateway } from '@halley/gateway'
import { readExperiment } from '@halley/lab'
import { createNode } from 'halley'
import { temporaryFolder } from '../../../test/support/folder.ts'
import { sessionsOf } from '../src/commands/lab-watch.ts'
import { captured } from './captured.ts'

test('what several objects saw of a node is one session, unless it was away', () => {
  const [start, every] = [1_900_000_000_000, 1_000]
  const at = (first: number, last: number) => [start + first, start + last] as const
  const seen = [{ a: [at(0, 5_000)], b: [at(2_000, 2_000)] }, { a: [at(5_400, 9_000), at(20_000, 21_000)] }]
  assert.deepEqual(sessionsOf(seen, every), [
    { node: 'a', from: 0, to: 10_000 },
    { node: 'b', from: 2_000, to: 3_000 },
    { node: 'a', from: 20_000, to: 22_000 }
  ])
})

test('objects are put first, and later report what they saw', async (t) => {
  const tuning = { operations: 1_000 }
  const first = await createNode({ tuning })
  t.after(() => first.stop())
  const second = await createNode({ tuning, bootstrap: first.addresses() })
  t.after(() => second.stop())
  const gateway = await startGateway(first, { host: '127.0.0.1', port: 0 })
  t.after(() => gateway.stop())
  const file = join(temporaryFolder(t), 'sessions.txt')
  const watch = (...more: string[]) =>
    captured('lab', 'watch', 'north', 'south', '--every', '1s', '--node', gateway.url, ...more)
  assert.match((await watch()).out, /^2 objects put\. They look around every 1 s, and collect every 6 s:/)
  // The test has a time limit of its own.
  let told = await watch('--out', file)
  for (; !/nodes +2\n/.test(told.out); told = await watch('--out', file)) {
    assert.equal(told.code, 0, told.err)
    await setTimeout(500)
  }
  assert.match(told.out, /median session +\d+ s/)
  const lines = (await readFile(file, 'utf8')).trimEnd().split('\n').slice(1)
  const nodes = new Set(lines.map((line) => line.split('\t')[0]))
  assert.deepEqual([...nodes].sort(), [first.id, second.id].sort())
  assert.equal(readExperiment(`churn.trace: ${file}`, '/one.yaml').runs.length, 1)
  await first.put('other', { value: 'something else' })
  const foreign = await captured('lab', 'watch', 'other', '--node', gateway.url)
  assert.match(foreign.err, /OBJECT_FOREIGN/)
})
