// Which version the instances get while a rollout to all of them is paused.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sha256 } from '@halley/model'
import {
  type ClassRecord,
  deployed,
  imported,
  isSameRollout,
  paused,
  resumed,
  rollbackTarget,
  rolledBack,
  swept,
  targetOf
} from '../src/classes/record.ts'

const deploy = (before: ClassRecord | undefined, code: string, percent = 100) =>
  deployed(before, { ordered: true, methods: [] }, { hash: sha256(code), deployedAt: 0 }, percent)
const finish = (record: ClassRecord) =>
  swept(record, { nodes: ['n'], missing: [], inUse: [], failures: [] })
const pause = (record: ClassRecord) => paused('cart', record)
const targets = (record: ClassRecord) => [
  ...new Set(Array.from({ length: 50 }, (_, at) => targetOf(record, `cart/${at}`).version))
]

const FIRST = deploy(undefined, 'one')
const SPREADING = deploy(FIRST, 'two')

test('a pause ends the sweep, and holds until the rollout is resumed', () => {
  assert.ok(!isSameRollout(SPREADING, pause(SPREADING)))
  const held = finish(pause(SPREADING))
  assert.deepEqual([targets(held), rollbackTarget(held)], [[1], 1])
  assert.deepEqual(targets(deploy(held, 'two')), [1])
  assert.deepEqual([targets(resumed(held)), resumed(held).state], [[2], 'upgrading'])
  assert.deepEqual(targets(pause(resumed(held))), [1])
})

test('a larger share of the same code does not end a pause, but other code or a rollback to it does', () => {
  const held = pause(deploy(FIRST, 'two', 30))
  for (const percent of [50, 100]) assert.equal(deploy(held, 'two', percent), held)
  assert.deepEqual(targets(deploy(held, 'three')), [3])
  assert.deepEqual(targets(deploy(rolledBack(held, sha256('two')), 'two')), [2])
})

test('a pause never falls back on a version that has not reached all instances', () => {
  for (const unfinished of [SPREADING, finish(pause(SPREADING)), finish(deploy(FIRST, 'two', 10))])
    assert.deepEqual(targets(pause(deploy(unfinished, 'three'))), [1])
  assert.deepEqual(targets(pause(deploy(finish(SPREADING), 'three'))), [2])
})

test('an import of later versions does not spread the paused code', () => {
  const later = finish(deploy(finish(deploy(FIRST, 'other')), 'another'))
  const held = imported('cart', pause(SPREADING), later)!
  assert.deepEqual(targets(held), [1])
  assert.deepEqual(targets(resumed(held)), [4])
})

test('a rollout that has ended cannot be paused', () => {
  for (const ended of [FIRST, finish(SPREADING)])
    assert.throws(() => pause(ended), { code: 'REQUEST_INVALID' })
})
