// Tests anti-entropy exchanges between whole replication cores (homes.ts). They make homes alike,
// at a cost in proportion to the differences, and a peer that lies cannot cause much work.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Key, type Message, merge, type ObjectRecord } from '@halley/model'
import * as fc from 'fast-check'
import { record, show } from '../../model/test/words.ts'
import { everything, Homes } from './homes.ts'

const MINUTE = 60_000

const RECORDS = [
  '{} ',
  '{a1} a1=x',
  '{a2} a2=y',
  '{b1} b1=z',
  '{a1 b1} a1=x b1=z',
  '{b2} b2=w/2.1.1',
  '{a3} a3=†'
]

describe('an exchange', () => {
  it('makes all homes hold the same, whatever each of them had', async () => {
    const held = fc.array(fc.array(fc.constantFrom(...RECORDS), { minLength: 3, maxLength: 3 }), {
      maxLength: 30
    })
    await fc.assert(
      fc.property(held, (held) => {
        const homes = new Homes('ABC', { quorum: { n: 3, r: 2, w: 2 }, graceMs: 10 * MINUTE ** 2 })
        for (const [at, copies] of held.entries())
          for (const [home, text] of copies.entries())
            homes.hold('ABC'[home] as string, `k${at}`, record(text))
        homes.start()
        homes.pass(5 * MINUTE)
        for (const [at, copies] of held.entries()) {
          const expected = show(copies.map(record).reduce(merge))
          for (const home of 'ABC')
            assert.equal(show(homes.held(home, `k${at}`)), expected, `k${at} at ${home}`)
        }
      }),
      { seed: 2, numRuns: 60 }
    )
  })

  it('costs one request and one answer if nothing differs', () => {
    const homes = filled(2_000, 0)
    homes.start()
    homes.pass(5 * MINUTE)
    assert.deepEqual([...homes.traffic.keys()], ['compare', 'sums'])
    const { messages, bytes } = homes.total
    assert.ok(bytes / messages < 100, `${bytes / messages} bytes a message`)
  })

  it('costs a few steps for each difference, however many keys there are', () => {
    const homes = filled(20_000, 5)
    homes.start()
    homes.pass(5 * MINUTE, () => isAlike(homes, 20_000))
    assert.ok(isAlike(homes, 20_000))
    const { bytes } = homes.total
    // Five levels of 16 sums for each difference, and the bucket's listing.
    assert.ok(bytes < 5 * 5 * (16 * 12 + 64) + 10_000, `${bytes} bytes`)
  })

  /** B is a new home, and has begun to fetch 1,000 copies from A. */
  function filling(): Homes {
    const homes = new Homes('AB', { quorum: { n: 2, r: 1, w: 1 } })
    for (let at = 0; at < 1_000; at++) homes.hold('A', `key ${at}`, record('{a1} a1=x'))
    homes.start((name) => everything(name === 'B' ? ['A', 'B'] : ['A']))
    homes.pass(MINUTE, () => homes.keys('B').length > 0)
    return homes
  }

  it('stops when the two nodes no longer share its keys, and only then', () => {
    const fetchedWith = (others: string[]): number => {
      const homes = filling()
      homes
        .core('B')
        .background(homes.now)
        .rangesChanged(everything(['B', ...others]), homes.now)
      homes.pass(240)
      return homes.keys('B').length
    }
    assert.ok(fetchedWith([]) < 50)
    assert.equal(fetchedWith(['A', 'C']), 1_000)
  })

  it('fills a new home, page by page', () => {
    const homes = new Homes('AB', { quorum: { n: 2, r: 1, w: 1 } })
    for (let at = 0; at < 3_000; at++) homes.hold('A', `key ${at}`, record('{a1} a1=x'))
    homes.start()
    homes.pass(10 * MINUTE)
    assert.equal(homes.keys('B').length, 3_000)
  })

  it('that breaks off is continued by the next one, which finds what still differs', () => {
    const homes = new Homes('AB', { quorum: { n: 2, r: 1, w: 1 } })
    for (let at = 0; at < 600; at++) homes.hold('A', `key ${at}`, record('{a1} a1=x'))
    homes.start()
    homes.pass(10 * MINUTE, () => homes.keys('B').length > 200)
    homes.kill('B')
    const before = homes.keys('B').length
    assert.ok(before < 600, `${before} copies are there`)
    // The reads that were in flight are still answered.
    homes.pass(10)
    homes.traffic.clear()
    homes.restart('B')
    homes.pass(10 * MINUTE)
    assert.equal(homes.keys('B').length, 600)
    const moved = homes.traffic.get('record')?.messages ?? 0
    assert.ok(moved <= 600 - before + 32, `${moved} copies were read again`)
  })

  /**
   * How long B takes for 2,000 copies, one at a time, while a request begins every half second at
   * each of `serving`.
   */
  function fillingMs(serving: string, waitMs = 0): number {
    const homes = new Homes('AB', {
      quorum: { n: 2, r: 1, w: 1 },
      transfersAtOnce: 1,
      isRepairCapped: true
    })
    for (let at = 0; at < 2_000; at++) homes.hold('A', `key ${at}`, record('{a1} a1=x'))
    homes.readMs = 2
    homes.start((name) => everything(name === 'B' ? ['A', 'B'] : ['A']))
    homes.pass(MINUTE, () => homes.keys('B').length > 0)
    const begun = homes.now
    while (homes.keys('B').length < 2_000 && homes.now < begun + MINUTE) {
      for (const home of serving) {
        homes.core(home).loadMeasured(waitMs, 0, homes.now)
        homes.core(home).background(homes.now).requestBegan()
      }
      homes.pass(500)
    }
    return homes.now - begun
  }

  it('gets a quarter of the time beside requests, however long other work waits for the CPU', () => {
    const idleMs = fillingMs('')
    const servingMs = fillingMs('B')
    assert.equal(Math.round(servingMs / idleMs), 4)
    assert.equal(fillingMs('B', 60), servingMs)
    assert.ok(fillingMs('A') > 1.2 * idleMs, 'the node that is asked pauses too')
    assert.ok(fillingMs('AB', 60) < 1.2 * servingMs, 'the two pauses do not multiply')
  })
})

describe('exchanges with hostile peers', () => {
  it('a peer whose sums never fit costs a limited number of RPCs, and is asked ever more rarely', () => {
    const homes = filled(500, 0)
    let salt = 0
    homes.bend = (from, message) =>
      from === 'B' && message.type === 'sums' ? lying(message, ++salt) : message
    homes.start()
    homes.pass(10 * MINUTE)
    const first = questionsOf(homes)
    homes.pass(20 * MINUTE)
    const later = questionsOf(homes) - first
    assert.ok(
      later < first,
      `${first} questions in the first ten minutes, ${later} in the next twenty`
    )
  })

  it('a peer that lists keys without end is given up after a limited number of pages', () => {
    const homes = filled(10, 0)
    homes.bend = (from, message) => {
      if (from !== 'B') return message
      if (message.type === 'sums') return lying(message, 1)
      if (message.type === 'listing')
        return { ...message, keys: ['key 1'], digests: new Uint8Array(8), more: true }
      return message
    }
    homes.start()
    homes.pass(5 * MINUTE)
    const lists = homes.traffic.get('list')?.messages ?? 0
    assert.ok(lists < 1_000, `${lists} questions for lists`)
  })

  it('an answer of the wrong type ends the exchange, and has no other effect', () => {
    for (const answer of [
      { type: 'pong' },
      { type: 'sums', parts: [] },
      { type: 'sums', parts: [new Uint8Array(12)] },
      { type: 'listing', keys: [], digests: new Uint8Array(0), more: true }
    ] as const) {
      const homes = filled(50, 3)
      homes.bend = (from, message) =>
        from === 'B' && message.type === 'sums'
          ? ({ ...answer, id: message.id } as Message)
          : message
      homes.start()
      homes.pass(3 * MINUTE)
      homes.bend = (_, message) => message
      homes.pass(20 * MINUTE)
      assert.ok(isAlike(homes, 50), JSON.stringify(answer))
    }
  })
})

/** Two homes with the same keys, but for some that differ. */
function filled(keys: number, differing: number): Homes {
  const homes = new Homes('AB', { quorum: { n: 2, r: 1, w: 1 }, bytes: true })
  for (let at = 0; at < keys; at++) {
    homes.hold('A', keyOf(at), record('{a1} a1=x'))
    homes.hold('B', keyOf(at), record(at < differing ? '{a1 b1} b1=y' : '{a1} a1=x'))
  }
  return homes
}

function keyOf(at: number): Key {
  return `key ${at}`
}

function isAlike(homes: Homes, keys: number): boolean {
  for (let at = 0; at < keys; at++) {
    const [a, b]: ObjectRecord[] = [homes.held('A', keyOf(at)), homes.held('B', keyOf(at))]
    if (a !== b && show(a as ObjectRecord) !== show(b as ObjectRecord)) return false
  }
  return true
}

/** Replaces the sums of each region with false ones: 16 sums of 12 bytes. */
function lying(message: Message & { type: 'sums' }, salt: number): Message {
  return { ...message, parts: message.parts.map(() => new Uint8Array(192).fill(salt)) }
}

/** What A asked. */
function questionsOf(homes: Homes): number {
  return ['compare', 'list', 'read'].reduce(
    (sum, type) => sum + (homes.traffic.get(type as Message['type'])?.messages ?? 0),
    0
  )
}
