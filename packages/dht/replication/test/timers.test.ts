// Timers of objects: which of them are in memory, which home runs one, and what happens after that.
// The copies, the lists of homes and the disk are small fakes.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Counts } from '@halley/basics'
import {
  compareTimerEntries,
  type Key,
  type NodeId,
  type ObjectRecord,
  type Timer,
  type TimerEntry
} from '@halley/model'
import { record } from '../../model/test/words.ts'
import { REPLICATION_COUNTS } from '../src/counts.ts'
import { Timers, type TimersEffect } from '../src/duties/timers.ts'
import type { PreferenceLists } from '../src/preference-lists.ts'
import type { Reader } from '../src/replica/copy.ts'
import type { Replica } from '../src/replica/replica.ts'

const PATIENCE = 10_000

/** The timers of the node `self`. A run lasts until the test calls `timers.ran`. */
class Stage {
  now = 0
  readonly down = new Set<NodeId>()
  homes: NodeId[] = ['A', 'B', 'C']
  /** By how much the wall clock is ahead of the monotonic one. */
  wallAhead = 0
  /** `k primary @100` */
  readonly runs: string[] = []
  /** What was read of the disk: how many each time. */
  readonly pages: number[] = []
  readonly timers: Timers
  readonly #copies = new Map<Key, ObjectRecord>()
  readonly #disk = new Map<string, TimerEntry>()

  constructor(self: NodeId, atOnce = 32) {
    const replica = { read: (key: Key, reader: Reader) => this.#read(key, reader) }
    const preferences = {
      find: (_: Key, __: number, found: (list: readonly NodeId[]) => void) => found(this.homes)
    }
    this.timers = new Timers({
      self,
      options: { timersAtOnce: atOnce, timerPatienceMs: PATIENCE },
      replica: replica as unknown as Replica,
      preferences: preferences as unknown as PreferenceLists,
      counts: new Counts(REPLICATION_COUNTS),
      n: 3,
      isDown: (node) => this.down.has(node),
      now: () => this.now,
      wall: () => this.now + this.wallAhead,
      emit: (effect) => this.#heard(effect)
    })
  }

  /** The disk holds an object with a timer that is due then. */
  hold(key: Key, due: number, on: Timer['on'] = 'primary', versions = '{a1} a1=x!timer'): void {
    const object = record(versions)
    const timers = [{ name: 't', due, on }]
    this.#copies.set(key, {
      ...object,
      siblings: object.siblings.map((sibling) => ({ ...sibling, timers }))
    })
    this.#disk.set(key, { key, due })
  }

  /** Writes the object while the node runs, with a timer that is due then. */
  store(key: Key, due: number, on?: Timer['on']): void {
    this.hold(key, due, on)
    this.timers.stored(key, due)
  }

  /** Writes the object without timers. */
  disarm(key: Key): void {
    this.#copies.delete(key)
    this.#disk.delete(key)
    this.timers.stored(key, undefined)
  }

  start(max = 1_000): this {
    this.#page({ max })
    return this
  }

  pass(ms: number): void {
    const end = this.now + ms
    for (;;) {
      const at = this.timers.deadline()?.at ?? end
      if (at > end) break
      this.now = Math.max(this.now, at)
      this.timers.tick(this.now)
      if (at === end) break
    }
    this.now = end
  }

  #read(key: Key, reader: Reader): void {
    const found = this.#copies.get(key)
    reader.onCopy({ record: found ?? { context: {}, siblings: [] }, local: null })
  }

  #heard(effect: TimersEffect): void {
    if (effect.type === 'timer') this.runs.push(`${effect.key} ${effect.on} @${this.now}`)
    else this.#page(effect)
  }

  #page({ after, max }: { readonly after?: TimerEntry; readonly max: number }): void {
    const behind = [...this.#disk.values()].filter(
      (entry) => after === undefined || compareTimerEntries(entry, after) > 0
    )
    const timers = behind.sort(compareTimerEntries).slice(0, max)
    this.pages.push(timers.length)
    this.timers.upcoming(timers, behind.length <= max)
  }
}

describe('timers: which home runs one', () => {
  it('the first home runs it when it is due', () => {
    const stage = new Stage('A').start()
    stage.store('k', 100)
    stage.pass(99)
    assert.deepEqual(stage.runs, [])
    stage.pass(1)
    assert.deepEqual(stage.runs, ['k primary @100'])
  })

  it('another home waits for each home before it', () => {
    const stage = new Stage('C').start()
    stage.store('k', 100)
    stage.pass(60_000)
    assert.deepEqual(stage.runs, [`k primary @${100 + 2 * PATIENCE}`])
  })

  it('another home does nothing if one before it has run the timer', () => {
    const stage = new Stage('B').start()
    stage.store('k', 100)
    stage.pass(5_000)
    stage.store('k', 50_000)
    stage.pass(50_000)
    assert.deepEqual(stage.runs, [])
  })

  it('homes that start together take their turns, also at a timer that is long overdue', () => {
    const runs = ['A', 'B', 'C'].map((self) => {
      const stage = new Stage(self)
      stage.wallAhead = 3_600_000
      stage.hold('k', 100)
      stage.start().pass(3 * PATIENCE)
      return stage.runs
    })
    assert.deepEqual(
      runs,
      [0, 1, 2].map((before) => [`k primary @${before * PATIENCE}`])
    )
  })

  it('another home leaves a large backlog on the disk while it waits, and runs it later', () => {
    const stage = new Stage('B')
    stage.wallAhead = 3_600_000
    for (let index = 0; index < 5_000; index++) stage.hold(`k${index}`, 100)
    stage.start().pass(PATIENCE - 1)
    assert.deepEqual([stage.runs, stage.timers.size], [[], 0])
    stage.pass(60_000)
    assert.equal(stage.runs[0], 'k0 primary @60000')
  })

  it('homes that are down are skipped', () => {
    const stage = new Stage('B').start()
    stage.down.add('A')
    stage.store('k', 100)
    stage.pass(100)
    assert.deepEqual(stage.runs, ['k primary @100'])
  })

  it('a timer of the replica runs at every home', () => {
    const stage = new Stage('C').start()
    stage.store('k', 100, 'replica')
    stage.pass(100)
    assert.deepEqual(stage.runs, ['k replica @100'])
  })

  it('a node that is no home does not run it, and looks again later whether it has become one', () => {
    const stage = new Stage('D').start()
    stage.store('k', 100)
    stage.pass(1_000)
    assert.deepEqual([stage.runs, stage.timers.size], [[], 0])
    stage.homes = ['D', 'B', 'C']
    stage.pass(120_000)
    assert.equal(stage.runs.length, 1)
  })

  it('a timer of an expired object does not run', () => {
    const stage = new Stage('A')
    stage.hold('k', 100, 'primary', '{a1} a1=x!timer@99')
    stage.hold('l', 100, 'primary', '{a1} a1=x!timer@101')
    stage.start().pass(1_000_000)
    assert.deepEqual(stage.runs, ['l primary @100'])
  })

  it('a timer that was cleared, or whose object is gone, does not run', () => {
    const stage = new Stage('A').start()
    stage.store('k', 100)
    stage.disarm('k')
    stage.pass(1_000)
    assert.deepEqual([stage.runs, stage.timers.size], [[], 0])
  })
})

describe('timers: after one has run', () => {
  it('the write says when it is due next', () => {
    const stage = new Stage('A').start()
    stage.store('k', 100)
    stage.pass(100)
    stage.store('k', 400)
    stage.timers.ran('k', true)
    stage.pass(1_000)
    assert.deepEqual(stage.runs, ['k primary @100', 'k primary @400'])
  })

  it('one that could not run is tried again, ever later', () => {
    const stage = new Stage('A').start()
    stage.store('k', 100)
    for (let times = 0; times < 4; times++) {
      stage.pass(times === 0 ? 100 : 60_000)
      stage.timers.ran('k', false)
    }
    const at = stage.runs.map((tick) => Number(tick.split('@')[1]))
    assert.equal(at[0], 100)
    const gaps = [2_000, 4_000, 8_000]
    gaps.forEach((gap, index) => {
      const from = index === 0 ? 100 : index * 60_000 + 100
      assert.equal(at[index + 1], from + gap)
    })
  })

  it('only a limited number run at a time, and the others as soon as one has ended', () => {
    const stage = new Stage('A', 2).start()
    for (const key of ['a', 'b', 'c']) stage.store(key, 100)
    stage.pass(100)
    assert.equal(stage.runs.length, 2)
    stage.store('a', 900)
    stage.timers.ran('a', true)
    assert.deepEqual(stage.runs.at(-1), 'c primary @100')
  })
})

describe('timers: what is in memory', () => {
  it('only the next of many timers are, read a page at a time', () => {
    const stage = new Stage('A')
    for (let at = 0; at < 10_000; at++) stage.hold(`k${at}`, 1_000 + at)
    stage.start()
    assert.equal(stage.timers.size, 1_000)
    stage.timers.tick(0)
    let [max, over] = [0, 0]
    for (let passed = 0; passed < 12_000; passed += 100) {
      stage.pass(100)
      for (; over < stage.runs.length; over++) {
        const [key = ''] = (stage.runs[over] as string).split(' ')
        stage.disarm(key)
        stage.timers.ran(key, true)
      }
      max = Math.max(max, stage.timers.size)
    }
    assert.ok(max <= 2_000, `${max} in memory`)
    assert.equal(new Set(stage.runs.map((tick) => tick.split(' ')[0])).size, 10_000)
    assert.equal(stage.runs.length, 10_000)
  })

  // A page has 1,000 timers. The horizon is the end of the last page that was read.
  it('a timer behind the horizon stays on the disk, and is read with its page', () => {
    const stage = new Stage('A')
    for (let at = 0; at < 1_500; at++) stage.hold(`k${at}`, 1_000 + at)
    stage.start()
    stage.store('far', 100_000)
    stage.store('near', 500)
    assert.equal(stage.timers.size, 1_001)
    stage.pass(600)
    assert.deepEqual(stage.runs, ['near primary @500'])
  })

  it('the furthest timers go if there are too many', () => {
    const stage = new Stage('A').start()
    for (let at = 0; at < 4_500; at++) stage.store(`k${at}`, 1_000_000 - at)
    assert.ok(stage.timers.size <= 4_000, `${stage.timers.size} in memory`)
    stage.pass(1_000_000 - 4_499)
    assert.deepEqual(stage.runs, [`k4499 primary @${1_000_000 - 4_499}`])
  })
})
