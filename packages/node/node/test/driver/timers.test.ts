// Tests how the calls of `comet.setTimer` and `comet.clearTimer` are translated for the cores, and
// the index of timers on the disk.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Counters } from '@halley/local-client'
import type { Action } from '@halley/sandbox'
import { createMemoryStorage } from '@halley/storage'
import { read, startupInputs, store } from '../../src/driver/disk/disk.ts'
import { timersOf } from '../../src/driver/handlers/outcomes.ts'

function set(name: string, rest: object): Action {
  return { type: 'setTimer', name, ...rest }
}

describe('timers that handlers ask for', () => {
  it('have times in milliseconds, however they were written', () => {
    const { timers } = timersOf([
      set('a', { after: '10m', every: 5_000 }),
      { type: 'log', text: 'hello' },
      set('b', { at: 1_900_000_000_000, on: 'replica' }),
      { type: 'clearTimer', name: 'c' }
    ])
    assert.deepEqual(timers, [
      { type: 'set', name: 'a', after: 600_000, every: 5_000, on: 'primary' },
      { type: 'set', name: 'b', at: 1_900_000_000_000, on: 'replica' },
      { type: 'clear', name: 'c' }
    ])
    assert.deepEqual(timersOf([{ type: 'deleteSelf' }]), {})
  })

  it('may tick as soon as ticks may', () => {
    for (const after of [0, '0', '0s', ' 0 minutes '])
      assert.deepEqual(timersOf([set('a', { after })]).timers, [
        { type: 'set', name: 'a', after: 0, on: 'primary' }
      ])
    assert.deepEqual(timersOf([set('a', { at: 1.6 })]).timers, [
      { type: 'set', name: 'a', at: 2, on: 'primary' }
    ])
  })

  const bad: [string, object, string][] = [
    ['no time', {}, 'TIMER_INVALID'],
    ['two first ticks', { after: 5, at: 5 }, 'TIMER_INVALID'],
    ['a moment that is none', { at: Number.NaN }, 'TIMER_INVALID'],
    ['a moment in words', { at: '10m' }, 'TIMER_INVALID'],
    ['a time that is none', { after: 'soon' }, 'DURATION_INVALID'],
    ['an interval of nothing', { every: 0 }, 'DURATION_INVALID']
  ]
  for (const [what, rest, code] of bad)
    it(`with ${what} are refused`, () => assert.throws(() => timersOf([set('a', rest)]), { code }))
})

describe('disk: timers', () => {
  it('lie in the order of time, and move with the write of their copy', async () => {
    const storage = createMemoryStorage()
    const write = (key: string, rest: object) =>
      store(storage, 0, { key, hints: [], unhints: [], ...rest })
    for (const [key, schedule] of [
      ['a', 300],
      ['b', 2 ** 33],
      ['c', 100],
      ['d', 300]
    ] as const)
      await write(key, { schedule })
    const told = [...startupInputs(storage, new Counters())]
    assert.deepEqual(told.at(-1), {
      type: 'storage.upcoming',
      timers: [
        { due: 100, key: 'c' },
        { due: 300, key: 'a' },
        { due: 300, key: 'd' },
        { due: 2 ** 33, key: 'b' }
      ],
      last: true
    })
    await write('a', { unschedule: 300, schedule: 400 })
    await write('c', { unschedule: 100 })
    assert.deepEqual(read(storage, { type: 'storage.timers', max: 2 }), {
      type: 'storage.upcoming',
      timers: [
        { due: 300, key: 'd' },
        { due: 400, key: 'a' }
      ],
      last: false
    })
    assert.deepEqual(
      read(storage, { type: 'storage.timers', after: { due: 400, key: 'a' }, max: 2 }),
      {
        type: 'storage.upcoming',
        timers: [{ due: 2 ** 33, key: 'b' }],
        last: true
      }
    )
  })
})
