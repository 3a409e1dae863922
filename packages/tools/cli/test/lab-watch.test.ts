// halley lab watch: objects in a real network record how long its nodes stay.

import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { startGateway } from '@halley/gateway'
import { readExperiment } from '@halley/lab'
import { createNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { nonEmpty } from '../../../../test/support/non-empty.ts'
import { medianOf, sessionsOf } from '../src/commands/lab-watch.ts'
import { captured } from './captured.ts'

const at = (first: number, last: number) =>
  [1_900_000_000_000 + first, 1_900_000_000_000 + last] as const

test('what several objects saw of a node is one session, unless it was away', () => {
  const seen = [
    { a: [at(0, 5_000)], b: [at(2_000, 2_000)] },
    { a: [at(5_400, 9_000), at(20_000, 21_000)] }
  ]
  assert.deepEqual(sessionsOf(seen.map((periods) => ({ periods, everyMs: 1_000 }))), [
    { node: 'a', from: 0, to: 10_000, isUp: false },
    { node: 'b', from: 2_000, to: 3_000, isUp: false },
    { node: 'a', from: 20_000, to: 21_000, isUp: true }
  ])
})

test('each object’s own interval and last collection decide whether a node has left', () => {
  const fast = { everyMs: 1_000, periods: { a: [at(0, 90_000)], b: [at(0, 80_000)] } }
  const slow = {
    everyMs: 10_000,
    periods: { c: [at(0, 50_000)], d: [at(0, 20_000)], e: [at(0, 41_000)] }
  }
  assert.deepEqual(
    sessionsOf([fast, slow]).map(({ node, to, isUp }) => `${node} ${to} ${isUp}`),
    ['a 90000 true', 'b 81000 false', 'c 50000 true', 'd 30000 false', 'e 41000 true']
  )
})

test('a node that nearer ones have hidden has not left', () => {
  const periods = {
    a: [at(5_000, 9_000)],
    b: [at(0, 9_000)],
    c: [at(0, 7_000)],
    d: [at(0, 4_000)],
    e: [at(8_000, 9_000)]
  }
  // The names are in the order of their distance, and a lookup finds three.
  const inSight = (nodes: readonly string[]) => nodes.toSorted().slice(0, 3)
  assert.deepEqual(
    sessionsOf([{ periods, everyMs: 1_000, inSight }]).flatMap(({ node, isUp }) =>
      isUp ? [] : node
    ),
    ['c']
  )
})

test('a session that continues does not shorten the median', () => {
  const sessions = (ended: number[], up: number[]) =>
    [...ended, ...up].map((to, index) => ({ node: 'a', from: 0, to, isUp: index >= ended.length }))
  assert.equal(medianOf(sessions([10, 20, 30], [])), 20)
  assert.equal(medianOf(sessions([10, 20, 30], [1, 2, 3, 4])), 20)
  assert.equal(medianOf(sessions([10], [20, 30])), undefined)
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
    captured('lab', 'watch', 'north', 'south', '--node', gateway.url, ...more)
  assert.match(
    (await watch('--every', '1s')).out,
    /^2 objects put\. They look around every 1 s, and collect every 6 s:/
  )
  // The test has a time limit of its own.
  let told = await watch('--out', file)
  for (; !/nodes +2\n/.test(told.out); told = await watch('--out', file)) {
    assert.equal(told.code, 0, told.err)
    await setTimeout(500)
  }
  assert.match(told.out, /^north looks around every 1 s, and collects every 6 s\./)
  const trace = await readFile(file, 'utf8')
  assert.match(trace, /\tInfinity\n/)
  assert.match(trace, /^# south looks around every 1 s/m)
  const other = await watch('--every', '1h', '--json')
  assert.match(other.err, /--every applies only to new objects: north looks around every 1 s/)
  const { objects, sessions } = JSON.parse(other.out)
  assert.deepEqual(objects[0], { key: 'north', everyMs: 1_000, collectMs: 6_000 })
  assert.ok(nonEmpty<{ to: number }>(sessions).every(({ to }) => to < 3_600_000))
  const lines = trace.split('\n').filter((line) => line.includes('\t'))
  const nodes = new Set(lines.map((line) => line.split('\t')[0]))
  assert.deepEqual([...nodes].sort(), [first.id, second.id].sort())
  assert.equal(readExperiment(`churn.trace: ${file}`, '/one.yaml').runs.length, 1)
  await first.put('other', { value: 'something else' })
  const foreign = await captured('lab', 'watch', 'other', '--node', gateway.url)
  assert.match(foreign.err, /OBJECT_FOREIGN/)
})
