// Tests the reports of stuck objects, whose siblings stay unmerged or whose merges or ticks keep
// failing. A case is reported once it has lasted a minute, and ends with its cause. Memory and log
// lines are bounded. test/features/conflicts/stuck.test.ts has whole objects.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BUCKET_PIN, type Key, type Message, type ObjectRecord, TOPIC_PREFIX } from '@halley/model'
import { record } from '../../model/test/words.ts'
import { MAX_KEYS } from '../src/duties/stuck.ts'
import { Homes } from './homes.ts'

const SIBLINGS = record('{a1 b1} a1=x b1=y')
const FULL = { code: 'STORAGE_EXCEEDED', message: 'full' }

function withTimer(due: number): ObjectRecord {
  const one = record('{a1} a1=x!timer')
  const timers = [{ name: 'a', due, on: 'primary' } as const]
  return { ...one, siblings: one.siblings.map((version) => ({ ...version, timers })) }
}

/**
 * `lines` has what A has logged. `counts` gives its cases of each kind, with `+` if there are more.
 */
function started() {
  const homes = new Homes('ABC')
  const lines: string[] = []
  homes.heard = (_core, name, effect) => {
    if (effect.type === 'stuck' && name === 'A') lines.push(`${effect.key} ${effect.stuck.code}`)
  }
  const background = () => homes.core('A').background(homes.now)
  const counts = () =>
    background().stuck.counts.map(
      ({ kind, count, isPartial }) => `${kind} ${count}${isPartial ? '+' : ''}`
    )
  return { homes, lines, background, counts }
}

test('memory and the lines of logs are bounded, and a copy that is read gets its turn', () => {
  const { homes, lines, background, counts } = started()
  const keys: Key[] = Array.from({ length: 2 * MAX_KEYS }, (_, at) => `k${at}`)
  for (const name of 'ABC') for (const key of keys) homes.hold(name, key, SIBLINGS)
  homes.start()
  // These copies have no mark in the index, as stored ones may lack it.
  const read = (some: readonly Key[]) => {
    for (const key of some) homes.core('A').shared.replica.read(key, { onCopy() {}, refused() {} })
    homes.pass(120_000)
  }
  read(keys.slice(0, MAX_KEYS + 1))
  assert.deepEqual([counts(), lines.length], [[`siblings ${MAX_KEYS}+`], MAX_KEYS])
  read(keys.slice(MAX_KEYS + 1))
  assert.deepEqual(counts(), [`siblings ${MAX_KEYS}+`])
  assert.ok(lines.length > MAX_KEYS && lines.length <= MAX_KEYS + 40, `${lines.length} lines`)
  assert.notEqual(background().stuck.counts[0]?.keys[0], 'k0')
  // An inspection needs no room.
  assert.deepEqual(
    background()
      .stuck.of('k0', SIBLINGS)
      .map(({ code }) => code),
    ['NO_CODE']
  )
})

test('a failing timer is logged once for each cause, and only a tick of its own sort ends that', () => {
  const { homes, lines, background, counts } = started()
  for (const name of 'ABC') homes.hold(name, 'k', withTimer(0))
  homes.start()
  for (const code of [
    'STORAGE_EXCEEDED',
    'STORAGE_EXCEEDED',
    'BUDGET_EXCEEDED',
    'BUDGET_EXCEEDED'
  ]) {
    background().stuck.onFailure(
      { type: 'timer', key: 'k', on: 'primary' },
      { ...FULL, code },
      false
    )
    background().stuck.onSuccess({ type: 'timer', key: 'k', on: 'replica' })
    homes.pass(70_000)
  }
  assert.deepEqual([counts(), lines], [['timer 1'], ['k STORAGE_EXCEEDED', 'k BUDGET_EXCEEDED']])
  background().stuck.onSuccess({ type: 'timer', key: 'k', on: 'primary' })
  assert.deepEqual(counts(), [])
})

test('a failure that another home has made up for is not reported, nor is a copy at a node that is no home', () => {
  const { homes, lines, background } = started()
  for (const name of 'ABC') homes.hold(name, 'k', record('{a1} a1=x!merge.timer'))
  homes.hold('A', 'own', SIBLINGS)
  homes.hold('A', 'foreign', record('{a1 b1} a1=x/1.1.1 b1=y/1.1.1'))
  homes.list = [...'BAC']
  homes.start()
  background().stuck.onFailure({ type: 'merge', key: 'k' }, FULL, false)
  background().stuck.onFailure({ type: 'timer', key: 'k', on: 'primary' }, FULL, false)
  for (const key of ['own', 'foreign']) background().stuck.onUnmergedAtStart(key)
  homes.pass(70_000)
  assert.deepEqual(lines, ['own NO_CODE'])
})

test('a malformed notice is ignored', () => {
  const { homes, background } = started()
  homes.start()
  const notice = (message: string, count: string | number): Message => ({
    type: 'failed',
    id: 0,
    failure: { code: 'STUCK', message, details: { count, 0: 'k' } }
  })
  for (const count of ['1', 0, MAX_KEYS + 1]) homes.forge('B', 'A', notice('merge', count))
  homes.forge('B', 'A', notice('later', 1))
  assert.deepEqual(background().stuckPeers.since(0), [])
  homes.forge('B', 'A', notice('merge', 1))
  assert.deepEqual(
    background()
      .stuckPeers.since(0)
      .map(({ node, keys }) => [node, keys]),
    [['B', ['k']]]
  )
})

test('a case ends when the copy has only newer values, or its timer has moved', () => {
  const { homes, lines, background } = started()
  homes.start()
  const { stuck } = background()
  const copies = {
    busy: {
      ...SIBLINGS,
      siblings: SIBLINGS.siblings.map((one) => ({ ...one, writtenAt: Number.MAX_SAFE_INTEGER }))
    },
    moved: withTimer(Number.MAX_SAFE_INTEGER),
    // Halley merges the buckets of topics itself.
    [`${TOPIC_PREFIX}${BUCKET_PIN}/a`]: SIBLINGS,
    lasting: SIBLINGS
  }
  for (const [key, copy] of Object.entries(copies)) {
    homes.hold('A', key, copy)
    stuck.onCopy(key, copy)
  }
  stuck.onFailure({ type: 'timer', key: 'moved', on: 'primary' }, FULL, false)
  homes.pass(70_000)
  assert.deepEqual(lines, ['lasting NO_CODE'])
})
