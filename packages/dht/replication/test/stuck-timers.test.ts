// Timers that cannot run hold up no others, and take bounded memory and work. The disk is computed,
// so that it can hold any number of them.
//
// The bounds come from duties/timers.ts. It reads pages of 1,000 timers, holds at most four pages,
// and keeps at most 1,000 timers for a retry.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Counts } from '@halley/basics'
import { compareTimerEntries, type Key, type NodeId, type TimerEntry } from '@halley/model'
import { record } from '../../model/test/words.ts'
import { REPLICATION_COUNTS } from '../src/counts.ts'
import { Timers, type TimersEffect } from '../src/duties/timers.ts'
import type { PreferenceLists } from '../src/preference-lists.ts'
import type { Reader } from '../src/replica/copy.ts'
import type { Replica } from '../src/replica/replica.ts'

const MINUTE = 60_000
const START = 2_000_000
const OBJECT = record('{a1} a1=x!timer')

/**
 * A node with `count` timers `stuck/N`, of which the Nth is due at `from + N`. Their ticks fail
 * until `isCured`.
 */
class Node {
  now = START
  isCured = false
  homes: NodeId[] = ['A']
  /** How long a tick takes that fails. */
  failureMs = 0
  /** Other timers whose next tick fails. */
  readonly failsOnce = new Set<Key>()
  /** When each timer has run. */
  readonly ranAt = new Map<Key, number>()
  attempts = 0
  mostInMemory = 0
  /** The most pages that were read between two wake-ups. */
  mostPagesAtOnce = 0
  readonly timers: Timers
  readonly #count: number
  readonly #from: number
  readonly #others = new Map<Key, number>()
  readonly #effects: TimersEffect[] = []
  readonly #failing: { readonly key: Key; readonly at: number }[] = []

  constructor(count: number, from = 0) {
    this.#count = count
    this.#from = from
    const read = (key: Key, reader: Reader): void => {
      const due = this.#dueOf(key)
      const timers = due === undefined ? [] : [{ name: 't', due, on: 'primary' as const }]
      const siblings = OBJECT.siblings.map((sibling) => ({ ...sibling, timers }))
      reader.onCopy({ record: { ...OBJECT, siblings }, local: null })
    }
    const find = (key: Key, _: number, found: (list: readonly NodeId[]) => void): void =>
      found(this.#others.has(key) ? ['A'] : this.homes)
    this.timers = new Timers({
      self: 'A',
      options: { timersAtOnce: 32, timerPatienceMs: 10_000 },
      replica: { read } as unknown as Replica,
      preferences: { find } as unknown as PreferenceLists,
      counts: new Counts(REPLICATION_COUNTS),
      n: 1,
      isDown: () => false,
      now: () => this.now,
      wall: () => this.now,
      emit: (effect) => this.#effects.push(effect)
    })
    this.#effects.push({ type: 'storage.timers', max: 1_000 })
  }

  /** Stores another timer. */
  set(key: Key, due: number): void {
    this.#others.set(key, due)
    this.timers.stored(key, due)
  }

  pass(ms: number): void {
    const end = this.now + ms
    for (;;) {
      this.#carryOut()
      const at = Math.min(this.timers.deadline()?.at ?? Infinity, this.#failing[0]?.at ?? Infinity)
      if (at > end) break
      this.now = Math.max(this.now, at)
      while (this.#failing[0]?.at === this.now)
        this.timers.ran(this.#failing.shift()?.key as Key, false)
      this.timers.tick(this.now)
    }
    this.now = end
  }

  #dueOf(key: Key): number | undefined {
    if (this.ranAt.has(key)) return undefined
    return this.#others.get(key) ?? this.#from + Number(key.slice('stuck/'.length))
  }

  #carryOut(): void {
    let pages = 0
    for (let effect = this.#effects.shift(); effect !== undefined; effect = this.#effects.shift()) {
      if (effect.type === 'timer') this.#tick(effect.key)
      else this.#page(effect.after, effect.max)
      if (effect.type !== 'timer') this.mostPagesAtOnce = Math.max(this.mostPagesAtOnce, ++pages)
      this.mostInMemory = Math.max(this.mostInMemory, this.timers.size)
    }
  }

  #tick(key: Key): void {
    this.attempts++
    const fails = this.#others.has(key) ? this.failsOnce.delete(key) : !this.isCured
    if (!fails) {
      this.ranAt.set(key, this.now)
      this.timers.stored(key, undefined)
    }
    if (fails && this.failureMs > 0) this.#failing.push({ key, at: this.now + this.failureMs })
    else this.timers.ran(key, !fails)
  }

  #page(after: TimerEntry | undefined, max: number): void {
    const found = [...this.#others]
      .map(([key, due]) => ({ key, due }))
      .filter(({ key }) => !this.ranAt.has(key))
    const enough = found.length + max + 1
    for (
      let at = Math.max(0, (after?.due ?? 0) - this.#from);
      at < this.#count && found.length < enough;
      at++
    )
      if (!this.ranAt.has(`stuck/${at}`)) found.push({ key: `stuck/${at}`, due: this.#from + at })
    const behind = found.filter(
      (entry) => after === undefined || compareTimerEntries(entry, after) > 0
    )
    this.timers.upcoming(behind.sort(compareTimerEntries).slice(0, max), behind.length < max)
  }
}

for (const [how, failureMs] of [
  ['at once', 0],
  ['after a timeout', 5_000]
] as const)
  test(`a node that starts with a million timers that fail ${how} runs the others on time`, () => {
    const node = new Node(1_000_000)
    node.failureMs = failureMs
    node.set('soon', START + 1_234)
    node.set('later', START + 17_777)
    node.pass(20_000)
    assert.deepEqual(Object.fromEntries(node.ranAt), { soon: START + 1_234, later: START + 17_777 })
    assert.ok(node.mostInMemory <= 2_100, `${node.mostInMemory} in memory`)
    assert.ok(node.attempts <= 30_000, `${node.attempts} attempts in 20 s`)
  })

test('timers that fail as they fall due hold up neither those among them nor later ones', () => {
  const node = new Node(8_000, START)
  node.set('among', START + 6_000)
  node.set('later', START + 9_000)
  node.pass(10_000)
  assert.deepEqual(Object.fromEntries(node.ranAt), { among: START + 6_000, later: START + 9_000 })
  assert.ok(node.mostInMemory <= 2_500, `${node.mostInMemory} in memory`)
})

test('a burst of timers that fail at once returns to the driver between its pages', () => {
  const node = new Node(8_000, START)
  node.pass(0)
  node.now += 10_000
  node.pass(100)
  assert.ok(node.attempts >= 8_000, `${node.attempts} attempts`)
  assert.ok(node.mostPagesAtOnce <= 2, `${node.mostPagesAtOnce} pages at once`)
})

test('a timer that fails once is retried after two seconds, however many others keep failing', () => {
  const node = new Node(100_000)
  node.set('unlucky', START + 5_000)
  node.failsOnce.add('unlucky')
  node.pass(8_000)
  assert.equal(node.ranAt.get('unlucky'), START + 7_000)
})

test('all of them run once they can', () => {
  const node = new Node(4_000)
  node.pass(3 * MINUTE)
  node.isCured = true
  node.pass(5 * MINUTE)
  assert.equal(node.ranAt.size, 4_000)
  assert.deepEqual([node.timers.size, node.timers.deadline()], [0, undefined])
})

test('those on the disk follow within seconds once a retry has succeeded', () => {
  const node = new Node(3_000, START)
  node.pass(3_500)
  node.isCured = true
  node.pass(10_000)
  assert.equal(node.ranAt.size, 3_000)
})

test('overdue timers that can run do so at the start, without a pause', () => {
  const node = new Node(5_000)
  node.isCured = true
  node.pass(0)
  assert.equal(node.ranAt.size, 5_000)
})

test('overdue timers that arrive in a transfer take bounded memory, and all run', () => {
  const node = new Node(0)
  node.pass(0)
  for (let at = 0; at < 6_000; at++) node.set(`moved/${at}`, at)
  assert.ok(node.timers.size <= 4_000, `${node.timers.size} in memory`)
  node.pass(0)
  assert.equal(node.ranAt.size, 6_000)
})

test('such a transfer does not put the timers that cannot run before the upcoming ones', () => {
  const node = new Node(100_000)
  node.failureMs = 5_000
  node.set('soon', START + 60_000)
  node.pass(0)
  for (let at = 0; at < 4_100; at++) node.set(`moved/${at}`, at)
  node.pass(MINUTE)
  assert.equal(node.ranAt.get('soon'), START + 60_000)
})

test('the timers of objects with other homes hold up none either, and run if the node becomes their home', () => {
  const node = new Node(5_000)
  node.homes = ['B']
  node.set('own', START + 100)
  node.pass(MINUTE / 2)
  assert.deepEqual(Object.fromEntries(node.ranAt), { own: START + 100 })
  node.homes = ['A']
  node.isCured = true
  node.pass(MINUTE)
  assert.equal(node.ranAt.size, 5_001)
})
