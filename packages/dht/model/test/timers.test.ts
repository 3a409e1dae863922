// Timers: when they are due, how they are spread, how those of several versions are united, and how
// they are stored.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { dueTimesOf, earliestDue, mergeTimers, scheduleOf } from '../src/record/object-timers.ts'
import type { ObjectRecord } from '../src/record/record.ts'
import { dueAtReplica, jitterOf, missedBy, type Timer } from '../src/record/timer.ts'
import { packLocal, unpackLocal, unpackTicks } from '../src/stored/local-state.ts'
import { compareTimerEntries, readTimerEntry, timerEntryKey } from '../src/stored/timer-entry.ts'
import { encodeValue } from '../src/values/value.ts'
import { decodeRecord, encodeRecord } from '../src/wire/codec.ts'
import { life, record } from './words.ts'

function timer(name: string, due: number, every?: number, on: Timer['on'] = 'primary'): Timer {
  return { name, due, ...(every === undefined ? {} : { every }), on }
}

/** The record in `text` (words.ts), with one list of timers for each of its versions. */
function timed(text: string, ...timers: (readonly Timer[])[]): ObjectRecord {
  const found = record(text)
  return {
    ...found,
    siblings: found.siblings.map((sibling, at) => ({ ...sibling, timers: timers[at] ?? [] }))
  }
}

describe('a timer that repeats', () => {
  it('is spread by less than a tenth of its interval and half a minute, always equally for the same name', async () => {
    await fc.assert(
      fc.property(fc.string(), fc.integer({ min: 1, max: 10_000_000 }), (name, every) => {
        const spread = jitterOf(name, every)
        assert.equal(spread, jitterOf(name, every))
        assert.ok(
          Number.isInteger(spread) && spread >= 0 && spread < Math.min(30_000, every / 10) + 1
        )
      }),
      { seed: 1 }
    )
    const spreads = Array.from({ length: 1_000 }, (_, at) => jitterOf(`k${at}`, 600_000))
    assert.ok(Math.min(...spreads) < 1_000 && Math.max(...spreads) > 29_000, 'over the whole of it')
  })

  it('counts the ticks after the first missed one', () => {
    const cases = [
      [100, 0],
      [149, 0],
      [150, 1],
      [1_099, 19]
    ] as const
    for (const [now, missed] of cases) assert.equal(missedBy(100, 50, now), missed)
    assert.equal(missedBy(100, undefined, 10_000), 0)
  })
})

describe('a timer at every replica', () => {
  const beat = timer('beat', 1_000, 100, 'replica')
  const first = dueAtReplica('A\nk', beat, undefined) as number

  it('is due at a different time at each node', () => {
    assert.ok(first >= 1_000 && first < 1_010)
    const times = new Set(
      Array.from({ length: 50 }, (_, at) => dueAtReplica(`n${at}\nk`, beat, undefined))
    )
    assert.ok(times.size > 5)
  })

  it('is due next after the last tick that has run', () => {
    assert.equal(dueAtReplica('A\nk', beat, first), first + 100)
    assert.equal(dueAtReplica('A\nk', beat, first + 300), first + 400)
    assert.equal(dueAtReplica('A\nk', beat, 500), first, 'done before it was set again')
  })

  it('that runs once is not due again after it has run', () => {
    const once = timer('once', 1_000, undefined, 'replica')
    assert.equal(dueAtReplica('A\nk', once, undefined), 1_000)
    assert.equal(dueAtReplica('A\nk', once, 1_000), undefined)
  })
})

describe('the timers of several versions', () => {
  it('have each name once: repeating ones are due at the latest time, others at the earliest', () => {
    const { siblings } = timed(
      '{a1 b1} a1=x b1=y',
      [timer('beat', 100, 50), timer('once', 70), timer('only', 9)],
      [timer('beat', 60, 20), timer('once', 80)]
    )
    assert.deepEqual(mergeTimers(siblings.flatMap(({ timers = [] }) => timers)), [
      timer('beat', 100, 20),
      timer('once', 70),
      timer('only', 9)
    ])
  })

  it('are due for the object, and for the replica', () => {
    const { siblings } = timed('{a1} a1=x', [
      timer('a', 500, 50),
      timer('b', 300),
      timer('r', 400, 1_000, 'replica')
    ])
    const { primary, replica } = dueTimesOf('A', 'k', { siblings, local: null })
    assert.equal(primary, 300)
    assert.ok(replica !== undefined && replica >= 400 && replica < 500)
    assert.equal(earliestDue({ primary: 300, replica: 400 }), 300)
    assert.equal(earliestDue({ replica: 400 }), 400)
    const local = packLocal(life('0'), null, new Map([['r', replica]]))
    assert.equal(dueTimesOf('A', 'k', { siblings, local }).replica, replica + 1_000)
    const another = packLocal(life('1'), null, new Map([['r', replica]]))
    assert.equal(
      dueTimesOf('A', 'k', { siblings, local: another }).replica,
      replica,
      'of another life'
    )
  })

  it('are absent for a deleted object, and for one without timers', () => {
    assert.deepEqual(dueTimesOf('A', 'k', { ...record('{a1} a1=†'), local: null }), {})
    assert.equal(
      earliestDue(dueTimesOf('A', 'k', { ...record('{a1} a1=x'), local: null })),
      undefined
    )
  })
})

describe('timers on the disk', () => {
  it('are decoded with their record', () => {
    const timers = [
      timer('a', 5, 1_000, 'replica'),
      { ...timer('b', 7), failures: 2 },
      { ...timer('c', 7, 1_000), given: true as const },
      { ...timer('d', 9_000, 60_000), failures: 3, scheduled: 5 }
    ]
    const object = timed('{a1} a1=x!timer', timers)
    assert.deepEqual(decodeRecord(encodeRecord(object)).siblings[0]?.timers, timers)
  })

  it('are refused if they are malformed', () => {
    const bad: object[] = [
      { ...timer('a', 5), on: 'everywhere' },
      { ...timer('a', 5), every: 99 },
      { ...timer('é'.repeat(33), 5) }
    ]
    for (const one of bad)
      assert.throws(() => decodeRecord(encodeRecord(timed('{a1} a1=x', [one as Timer]))), {
        code: 'RECORD_INVALID'
      })
    const many = Array.from({ length: 17 }, (_, at) => timer(`t${at}`, 5))
    assert.throws(() => decodeRecord(encodeRecord(timed('{a1} a1=x', many))), {
      code: 'RECORD_INVALID'
    })
  })

  it('ticks are stored with the state of the replica, or without one', () => {
    const local = encodeValue({ gets: 1 })
    const ticks = new Map([
      ['beat', 1_900_000_000_123],
      ['é', 7]
    ])
    const lives = [life('7')]
    const packed = packLocal(life('7'), local, ticks)
    assert.deepEqual(Buffer.from(unpackLocal(lives, packed) ?? []), Buffer.from(local))
    assert.deepEqual(unpackTicks(lives, packed), ticks)
    assert.equal(unpackLocal(lives, packLocal(life('7'), null, ticks)), null)
    assert.deepEqual(unpackTicks([life('1')], packed), new Map())
    for (let bytes = 0; bytes < packed.length; bytes++)
      unpackTicks(lives, packed.subarray(0, bytes))
  })

  it('are stored in the order of time', async () => {
    const timers = fc.record({
      due: fc.integer({ min: 0, max: 2 ** 48 }),
      key: fc.string({ minLength: 1 })
    })
    await fc.assert(
      fc.property(timers, timers, (a, b) => {
        fc.pre(a.key.isWellFormed() && b.key.isWellFormed())
        assert.deepEqual(readTimerEntry(timerEntryKey(a)), { ...a })
        assert.equal(
          Math.sign(Buffer.compare(timerEntryKey(a), timerEntryKey(b))),
          Math.sign(compareTimerEntries(a, b))
        )
      }),
      { seed: 2 }
    )
    assert.equal(readTimerEntry(new Uint8Array(8)), undefined)
  })
})

it('a replica runs a one-shot timer once, on the sibling in which it is due first', () => {
  const [early, late] = [100, 200].map((due) => [timer('once', due, undefined, 'replica')])
  for (const timers of [
    [early!, late!],
    [late!, early!]
  ]) {
    const { siblings } = timed('{a1 b1} a1=x b1=y', ...timers)
    assert.deepEqual(
      scheduleOf(siblings).map(({ timer, version }) => [timer.due, version.timers]),
      [[100, early]]
    )
  }
})
