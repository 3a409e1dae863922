// Tests the background check that reads every stored copy, and so finds damage that no request
// meets. All nodes are homes of every key.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { record, show } from '../../model/test/words.ts'
import { Homes } from './homes.ts'

const MINUTE = 60_000
const CHECK = 10 * MINUTE
const KEYS = Array.from({ length: 200 }, (_, at) => `k${at}`)

function homesWithCopies(checkEveryMs: number): Homes {
  const homes = new Homes('ABC', { checkEveryMs })
  for (const name of 'ABC') for (const key of KEYS) homes.hold(name, key, record('{a1} a1=x'))
  return homes
}

function damagedAtA(homes: Homes): number {
  return KEYS.filter((key) => homes.disk('A').isDamaged(key)).length
}

function counted(homes: Homes, name: 'copiesChecked' | 'copiesDamaged'): number {
  return homes.core('A').counts.all()[name]
}

describe('the check of stored copies', () => {
  it('reads each copy once in its time, and finds damaged ones, which the other homes fill again', () => {
    const homes = homesWithCopies(CHECK)
    const damaged = KEYS.filter((_, at) => at % 40 === 0)
    for (const key of damaged) homes.disk('A').corrupt(key)
    homes.start()
    homes.pass(CHECK + MINUTE)
    assert.equal(counted(homes, 'copiesDamaged'), damaged.length)
    assert.ok(counted(homes, 'copiesChecked') >= KEYS.length)
    assert.ok(counted(homes, 'copiesChecked') <= KEYS.length * 1.2)
    assert.equal(damagedAtA(homes), 0)
    for (const key of KEYS) assert.equal(show(homes.held('A', key)), '{a1} a1=x', key)
  })

  it('gets round although the node is restarted again and again', () => {
    const homes = homesWithCopies(CHECK)
    for (const key of KEYS) homes.disk('A').corrupt(key)
    homes.start()
    for (let starts = 0; starts < 60 && damagedAtA(homes) > 0; starts++) {
      homes.pass(CHECK / 5)
      homes.kill('A')
      homes.restart('A')
    }
    assert.equal(damagedAtA(homes), 0)
  })

  it('gives way to requests', () => {
    const readIn10Seconds = (requests: number): number => {
      const homes = homesWithCopies(1)
      homes.readMs = 5
      homes.start()
      const before = counted(homes, 'copiesChecked')
      for (let passed = 0; passed < 10_000; passed += 10) {
        for (let at = 0; at < requests; at++) homes.core('A').background(homes.now).requestBegan()
        homes.pass(10)
      }
      return counted(homes, 'copiesChecked') - before
    }
    const [idle, busy] = [readIn10Seconds(0), readIn10Seconds(100)]
    assert.ok(busy > 0 && busy < idle / 3, `${busy} copies beside requests, ${idle} without any`)
  })
})
