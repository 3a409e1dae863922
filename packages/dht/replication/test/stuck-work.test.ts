// Hints, repairs and merges that cannot proceed hold up no others, in whole replication cores.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Failure, Key, ObjectRecord } from '@halley/model'
import { record, show } from '../../model/test/words.ts'
import { everything, Homes } from './homes.ts'

const MINUTE = 60_000
const COPY = record('{a2} a2=x')
const PAIR = { quorum: { n: 2, r: 1, w: 1 } }
const REFUSAL: Failure = { code: 'STORAGE_FAILED', message: 'not this one' }

function keysLike(prefix: string, count: number): Key[] {
  return Array.from({ length: count }, (_, at) => `${prefix}/${at}`)
}

/**
 * B answers with this failure when it is sent a copy of a key that begins with `stuck`. Returns the
 * keys that it is sent.
 */
function refuseStuck(homes: Homes, failure = REFUSAL): Key[] {
  const sent: Key[] = []
  const refused = new Set<number>()
  homes.bend = (from, message) => {
    if (from === 'B')
      return refused.delete(message.id) ? { type: 'failed', id: message.id, failure } : message
    if (message.type !== 'write') return message
    sent.push(message.key)
    if (!message.key.startsWith('stuck')) return message
    // B gets a harmless RPC instead, whose answer is replaced.
    refused.add(message.id)
    return { type: 'read', id: message.id, key: message.key }
  }
  return sent
}

describe('hints', () => {
  /** A has hints for B, which is about to return. No exchange brings it anything. */
  function hinted(keys: readonly Key[]): Homes {
    const homes = new Homes('AB', PAIR)
    for (const key of keys) homes.hold('A', key, COPY)
    homes.start((name) => everything([name]))
    for (const key of keys) homes.core('A').hinted('B', key, homes.now)
    return homes
  }

  it('that the home refuses hold up no others, and are retried a few at a time until it takes them', () => {
    const homes = hinted([...keysLike('stuck', 500), ...keysLike('fine', 20)])
    const sent = refuseStuck(homes)
    homes.pass(11_000)
    assert.equal(homes.keys('B').length, 20)

    sent.length = 0
    homes.pass(MINUTE)
    // A retry comes every 10 s, and sends `handoffsAtOnce` copies.
    assert.equal(sent.length, 6 * 16)

    homes.core('A').hinted('B', 'fine/0', homes.now)
    sent.length = 0
    homes.pass(10_000)
    assert.equal(sent[0], 'fine/0')

    homes.bend = (_, message) => message
    homes.pass(11_000)
    assert.equal(homes.keys('B').length, 520)
  })

  it('all wait while the home is busy', () => {
    const homes = hinted(keysLike('stuck', 500))
    const sent = refuseStuck(homes, { code: 'BUSY', message: 'later' })
    homes.pass(11_000)
    assert.equal(sent.length, 16)
  })
})

describe('copies that a home refuses in an exchange', () => {
  /** Only A compares, so B gets only what A sends it. @param older what B has of each key */
  function differing(keys: readonly Key[], older?: ObjectRecord): Homes {
    const homes = new Homes('AB', PAIR)
    if (older !== undefined) for (const key of keys) homes.hold('B', key, older)
    for (const key of keys) homes.hold('A', key, COPY)
    homes.start((name) => everything(name === 'A' ? ['A', 'B'] : ['B']))
    refuseStuck(homes)
    return homes
  }

  it('do not make the repair of other copies rarer', () => {
    const homes = differing(keysLike('stuck', 5))
    homes.pass(30 * MINUTE)
    for (const key of keysLike('fine', 5)) {
      homes.forge('C', 'A', { type: 'write', id: 7, key, record: COPY })
      homes.pass(MINUTE, () => homes.keys('B').includes(key))
      assert.ok(homes.keys('B').includes(key), `${key} was not repaired within a minute`)
    }
  })

  it('are sent ever more rarely if they are many', () => {
    const homes = differing(keysLike('stuck', 2_000))
    const sent = refuseStuck(homes)
    homes.pass(10 * MINUTE)
    assert.ok(sent.length <= 12 * 2_000, `${sent.length} copies in ten minutes`)
  })

  it('hide no others, even if they are more than one exchange transfers', () => {
    const fine = keysLike('fine', 100)
    const homes = differing([...keysLike('stuck', 20_000), ...fine], record('{a1} a1=old'))
    const left = (): number =>
      fine.filter((key) => show(homes.held('B', key)) !== show(COPY)).length
    for (let passed = 0; passed < 2 * MINUTE && left() > 0; passed += 1_000) homes.pass(1_000)
    assert.equal(left(), 0)
  })
})

describe('merges that cannot read their objects', () => {
  const SIBLINGS = record('{a1 b1} a1=x!merge b1=y!merge')

  /** A node whose `count` merges have each failed. With `hangs`, further ones never end. */
  function stuck(count: number) {
    const homes = new Homes('A', { quorum: { n: 1, r: 1, w: 1 } })
    for (const key of keysLike('stuck', count)) homes.hold('A', key, SIBLINGS)
    const world = { homes, begun: [] as Key[], hangs: false }
    homes.heard = (core, _, effect) => {
      if (effect.type !== 'merge') return
      world.begun.push(effect.key)
      if (!world.hangs) core.background(homes.now).merges.merged(effect.key, false)
    }
    homes.start()
    homes.pass(2_000)
    return world
  }

  it('give their place in memory to a new one', () => {
    const { homes, begun } = stuck(10_000)
    homes.forge('C', 'A', { type: 'write', id: 7, key: 'fine', record: SIBLINGS })
    homes.pass(1_600)
    assert.ok(begun.includes('fine'))
  })

  it('leave room for other background work while their retries wait for a timeout', () => {
    const world = stuck(100)
    const { homes, begun } = world
    world.hangs = true
    begun.length = 0
    homes.pass(10_000)
    homes.forge('C', 'A', { type: 'write', id: 7, key: 'fine', record: SIBLINGS })
    homes.pass(1_600)
    // Four retries may be in progress at a time. The fifth merge is the new one.
    assert.deepEqual([begun.length, begun.at(-1)], [5, 'fine'])
  })
})
