// Tests when nodes drop copies, between whole replication cores (homes.ts). The homes of every key
// are B, C and D. A "leftover" is a copy at A, which is no home.
//
// Tombstones are purged after the grace time. So if the homes lack an older copy, the object may
// have been deleted. Only homes that were there when it was written can prove that. The set-ups
// `withLeftover`, `old`, `spent` and `returned` are at the end of the file.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isOwned, type Message, type NodeId, ownedKey, type Ranges } from '@halley/model'
import { record, show } from '../../model/test/words.ts'
import { everything, Homes, type HomesOptions } from './homes.ts'

const MINUTE = 60_000
const GRACE = 10 * MINUTE
const OPTIONS: HomesOptions = {
  quorum: { n: 3, r: 2, w: 2 },
  graceMs: GRACE,
  reclaimEveryMs: MINUTE
}
const TWO: HomesOptions = { ...OPTIONS, quorum: { n: 2, r: 1, w: 2 } }

describe('leftovers', () => {
  it('are dropped with their index entries once all homes have them', () => {
    const homes = withLeftover('{a1} a1=x', ['{a1} a1=x', '{a1} a1=x', '{a1} a1=x'])
    homes.pass(5 * MINUTE)
    assert.deepEqual(homes.keys('A'), [])
    assert.equal(homes.disk('A').index.entries().length, 0)
    assert.equal(homes.core('A').vacate(homes.now), 0)
    assert.equal(homes.disk('A').epoch, 1)
  })

  it('are first sent to a home that lacks something of them', () => {
    const homes = withLeftover('{a1 b1} a1=x b1=y', ['{b1} b1=y', '{} ', '{b2} b2=z'])
    homes.pass(10 * MINUTE)
    assert.deepEqual(homes.keys('A'), [])
    for (const home of 'BCD') assert.equal(show(homes.held(home, 'k')), '{a1 b2} a1=x b2=z')
  })

  it('are dropped even if the homes have pruned an entry of the version vector that they still have', () => {
    const homes = withLeftover('{a1@100 b1@500} b1=x', Array(3).fill('{b1@900 c1@900} c1=y'), {
      vectorKeep: 1,
      vectorGraceMs: 600_000
    })
    homes.pass(10 * MINUTE)
    assert.deepEqual(homes.keys('A'), [])
    for (const home of 'BCD') assert.equal(show(homes.held(home, 'k')), '{b1 c1} c1=y')
  })

  it('stay while a home is down', () => {
    const homes = withLeftover('{a1} a1=x', ['{a1} a1=x', '{a1} a1=x', '{} '])
    homes.kill('D')
    homes.pass(10 * MINUTE)
    assert.deepEqual(homes.keys('A'), ['k'])
    homes.restart('D')
    homes.pass(10 * MINUTE)
    assert.deepEqual(homes.keys('A'), [])
    assert.equal(show(homes.held('D', 'k')), '{a1} a1=x')
  })

  it('are sent to the homes that are up while another one is down, because that may be for good', () => {
    const homes = withLeftover('{a1} a1=x', ['{} ', '{} ', '{} '])
    homes.kill('D')
    homes.pass(10 * MINUTE)
    for (const home of 'BC') assert.equal(show(homes.held(home, 'k')), '{a1} a1=x')
    assert.deepEqual(homes.keys('A'), ['k'])
  })

  it('stay while a hint is kept for a home', () => {
    const homes = withLeftover('{a1} a1=x', ['{a1} a1=x', '{a1} a1=x', '{a1} a1=x'])
    const failure = { code: 'STORAGE_FAILED', message: 'the disk is full' }
    homes.bend = (from, message) =>
      from === 'B' && message.type === 'stored'
        ? { type: 'failed', id: message.id, failure }
        : message
    homes.core('A').hinted('B', 'k', homes.now)
    homes.pass(5 * MINUTE)
    assert.deepEqual(homes.keys('A'), ['k'])
    homes.bend = (_, message) => message
    homes.pass(5 * MINUTE)
    assert.deepEqual(homes.keys('A'), [])
  })

  it('stay if a home does not count itself a home, because each of two nodes could rely on the other', () => {
    const homes = new Homes('ABCD', OPTIONS)
    for (const name of 'ABCD') homes.hold(name, 'k', record('{a1} a1=x'))
    homes.list = [...'BCDA']
    homes.start(() => ({ complete: true, of: () => [] }))
    homes.pass(10 * MINUTE)
    for (const name of 'ABCD') assert.deepEqual(homes.keys(name), ['k'], name)
  })

  it('stay until a home has them that joined while the others were asked', () => {
    const homes = new Homes('ABCD', { ...TWO, graceMs: GRACE ** 2 })
    for (const name of 'ABC') homes.hold(name, 'k', record('{a1} a1=x'))
    homes.list = [...'BCAD']
    homes.start((name) => (name === 'D' ? everything(['D']) : placed('BC')(name)))
    homes.bend = (_, message) => {
      if (message.type === 'known') homes.list = [...'DBCA']
      homes.core('A').placementMoved(homes.now)
      return message
    }
    homes.pass(5 * MINUTE, () => homes.keys('A').length === 0)
    assert.equal(show(homes.held('D', 'k')), '{a1} a1=x')
  })

  it('stay if a home says that it stored them but has nothing', () => {
    const homes = withLeftover('{a1} a1=x', ['{a1} a1=x', '{a1} a1=x', '{} '])
    homes.bend = (from, message) => {
      if (from === 'D' && message.type === 'known') return { ...message, context: {}, dots: [] }
      return message
    }
    homes.pass(5 * MINUTE)
    assert.deepEqual(homes.keys('A'), ['k'])
  })

  it('a node that is a home of nothing hands over all its copies', () => {
    const homes = new Homes('ABCD', OPTIONS)
    homes.list = [...'BCDA']
    for (let at = 0; at < 300; at++) homes.hold('A', `key ${at}`, record('{a1} a1=x'))
    homes.start(placed('BCD'))
    assert.equal(homes.core('A').vacate(homes.now), 300)
    homes.pass(5 * MINUTE, () => homes.core('A').vacate(homes.now) === 0)
    assert.deepEqual(homes.keys('A'), [])
    assert.equal(homes.keys('C').length, 300)
  })

  it('a node that leaves counts a copy that it has accepted but not stored yet, and hands it over', () => {
    const homes = new Homes('ABCD', OPTIONS)
    homes.list = [...'BCDA']
    homes.start(placed('BCD'))
    homes
      .core('A')
      .receive('B', { type: 'write', id: 1, key: 'k', record: record('{b1} b1=y') }, homes.now)
    assert.equal(homes.core('A').vacate(homes.now), 1)
    homes.pass(5 * MINUTE, () => homes.core('A').vacate(homes.now) === 0)
    assert.deepEqual([homes.keys('A'), homes.keys('C')], [[], ['k']])
  })

  it('a node that leaves counts an owned copy while it verifies it', () => {
    const homes = new Homes('ABCD', OPTIONS)
    homes.start(placed('BCD'))
    const key = ownedKey(`${'A'.repeat(43)}/name`)
    assert.ok(isOwned(key))
    homes
      .core('A')
      .receive('B', { type: 'write', id: 1, key, record: record('{b1} b1=y') }, homes.now)
    assert.equal(homes.core('A').vacate(homes.now), 1)
    homes.pass(1_000)
    assert.equal(homes.core('A').vacate(homes.now), 0)
  })

  it('a node that leaves the ring takes in no copies, and keeps answering reads', () => {
    const homes = new Homes('ABCD', OPTIONS)
    homes.hold('A', 'k', record('{a1} a1=x'))
    homes.start(placed('BCD'))
    const said: string[] = []
    homes.bend = (from, message) => {
      if (from === 'A') said.push(message.type === 'failed' ? message.failure.code : message.type)
      return undefined
    }
    homes.core('A').vacate(homes.now)
    homes
      .core('A')
      .receive('B', { type: 'write', id: 1, key: 'l', record: record('{b1} b1=y') }, homes.now)
    homes.core('A').receive('B', { type: 'read', id: 2, key: 'k' }, homes.now)
    homes.pass(1_000)
    assert.ok(said.includes('STOPPING') && said.includes('record'), said.join(' '))
    assert.deepEqual(homes.keys('A'), ['k'])
  })
})

describe('copies that wait for a home', () => {
  const DELETED = '{a1 b1} b1=†'
  const FULL = { code: 'STORAGE_EXCEEDED', message: 'the node is full' }

  for (const [obstacle, hint] of [
    ['full', 'with'],
    ['down', 'with'],
    ['down', 'without']
  ])
    it(`learn of a deletion in the second half of the grace time, ${hint} a hint for a home that is ${obstacle}`, () => {
      const homes = new Homes('ABCD', OPTIONS)
      homes.list = [...'BCDA']
      homes.now = 1_000
      homes.hold('A', 'k', record('{a1} a1=x'))
      for (const home of 'BC') homes.hold(home, 'k', record(DELETED))
      homes.start(placed('BCD'))
      homes.bend = (from, message) => {
        if (from === 'D' && message.type === 'stored')
          return { type: 'failed', id: message.id, failure: FULL }
        return from === 'D' && message.type === 'known'
          ? { ...message, context: {}, dots: [] }
          : message
      }
      if (obstacle === 'down') homes.kill('D')
      if (hint === 'with') homes.core('A').hinted('D', 'k', homes.now)
      homes.pass(0.4 * GRACE)
      assert.equal(show(homes.held('A', 'k')), '{a1} a1=x')
      homes.pass(0.4 * GRACE)
      assert.equal(show(homes.held('A', 'k')), DELETED)
    })

  it('read nothing if they can be dropped', () => {
    const homes = new Homes('ABCD', OPTIONS)
    homes.list = [...'BCDA']
    homes.now = 0.6 * GRACE
    homes.hold('A', 'k', record('{a1} a1=x'))
    for (const home of 'BCD') homes.hold(home, 'k', record('{a1 b1} b1=y'))
    const asked: string[] = []
    homes.bend = (from, message) => {
      if (from === 'A') asked.push(message.type)
      return message
    }
    homes.start(placed('BCD'))
    homes.pass(0.2 * GRACE)
    assert.deepEqual([homes.keys('A'), asked.includes('read')], [[], false])
  })
})

describe('copies that are older than the grace time', () => {
  it('are dropped if homes that are older do not know them: their deletion is forgotten', () => {
    const homes = old(['{} ', '{} ', '{} '], -1)
    homes.pass(10 * MINUTE)
    for (const home of 'ABCD') assert.deepEqual(homes.keys(home), [], home)
  })

  it('are sent to homes that joined later, because these prove no deletion', () => {
    const homes = old(['{} ', '{} ', '{} '], 1)
    homes.pass(10 * MINUTE)
    for (const home of 'BCD') assert.equal(show(homes.held(home, 'k')), '{a1} a1=x', home)
    assert.deepEqual(homes.keys('A'), [])
  })

  it('are sent if one home knows the key', () => {
    const homes = old(['{} ', '{a1} a1=x', '{} '], -1)
    homes.pass(10 * MINUTE)
    for (const home of 'BCD') assert.equal(show(homes.held(home, 'k')), '{a1} a1=x', home)
  })

  it('are sent to no home while one is down that could prove their deletion', () => {
    const homes = old(['{} ', '{} '], -1, TWO)
    homes.kill('C')
    homes.pass(GRACE / 2)
    assert.deepEqual(homes.keys('B'), [])
    homes.restart('C')
    homes.start(placed('BC'))
    homes.pass(10 * MINUTE)
    for (const home of 'ABC') assert.deepEqual(homes.keys(home), [], home)
  })

  it('are sent to a home that joined later while another one is down, because the two could not prove a deletion', () => {
    const homes = old(['{} ', '{} '], 1, TWO)
    homes.kill('C')
    homes.pass(10 * MINUTE)
    assert.equal(show(homes.held('B', 'k')), '{a1} a1=x')
    assert.deepEqual(homes.keys('A'), ['k'])
  })

  it('first learn what a home knows more, because it may be about to forget that', () => {
    const homes = old(['{} ', '{a1 b9} b9=y', '{} '], -1)
    homes.bend = (from, message) => (from === 'B' && message.type === 'known' ? undefined : message)
    homes.pass(5 * MINUTE)
    assert.equal(show(homes.held('A', 'k')), '{a1 b9} b9=y')
  })

  it('are not handed over by a hint without asking', () => {
    const homes = old(['{} ', '{} ', '{} '], -1)
    homes.core('A').hinted('B', 'k', homes.now)
    homes.pass(10 * MINUTE)
    for (const home of 'ABCD') assert.deepEqual(homes.keys(home), [], home)
  })

  it('are handed over by their hints if one is kept for every home, because no home ever got the copy', () => {
    const homes = old(['{} ', '{} ', '{} '], -1)
    for (const home of 'BCD') homes.core('A').hinted(home, 'k', homes.now)
    homes.pass(10 * MINUTE)
    for (const home of 'BCD') assert.equal(show(homes.held(home, 'k')), '{a1} a1=x', home)
    assert.deepEqual(homes.keys('A'), [])
  })
})

describe('tombstones and expired objects', () => {
  const DELETED = '{a2} a2=†'

  it('are purged at all homes after the grace time, and not before', () => {
    const homes = spent([DELETED, DELETED, DELETED])
    homes.now = GRACE / 2
    homes.start(placed('BCD'))
    homes.pass(GRACE / 2 - 1)
    for (const home of 'BCD') assert.equal(show(homes.held(home, 'k')), DELETED)
    homes.pass(GRACE)
    for (const home of 'BCD') assert.deepEqual(homes.disk(home).index.entries(), [], home)
  })

  it('are first sent to a home that slept through the deletion', () => {
    const homes = spent([DELETED, DELETED, '{a1} a1=x'])
    homes.start(placed('BCD'))
    homes.pass(3 * GRACE)
    for (const home of 'BCD') assert.deepEqual(homes.keys(home), [], home)
  })

  it('stay while a home is down, and reach it when it is back', () => {
    const homes = spent([DELETED, DELETED, '{a1} a1=x'])
    homes.start(placed('BCD'))
    homes.kill('D')
    homes.pass(3 * GRACE)
    assert.equal(show(homes.held('B', 'k')), DELETED)
    homes.restart('D')
    homes.pass(3 * GRACE)
    for (const home of 'BCD') assert.deepEqual(homes.keys(home), [], home)
  })

  it('are not taken in again by a node that has purged them', () => {
    const homes = spent(['{} ', '{} ', '{} '])
    homes.now = 2 * GRACE
    homes.start(placed('BCD'))
    homes.forge('C', 'B', { type: 'write', id: 1, key: 'k', record: record(DELETED) })
    homes.pass(MINUTE)
    assert.deepEqual(homes.keys('B'), [])
  })

  it('are purged after they have expired, too', () => {
    const expired = '{a1} a1=x@1000'
    const homes = spent([expired, expired, expired])
    homes.start(placed('BCD'))
    homes.pass(3 * GRACE)
    for (const home of 'BCD') assert.deepEqual(homes.keys(home), [], home)
  })
})

describe('a node that was away for longer than the grace time', () => {
  it('drops an object if homes that were there all the time do not know it', () => {
    const homes = returned('{a1} a1=x', { since: 1, seenAt: GRACE })
    homes.pass(30 * MINUTE)
    for (const home of 'BCD') assert.deepEqual(homes.keys(home), [], home)
  })

  it('neither answers with such an object nor sends it on before the others have said what they know', () => {
    const homes = returned('{a1} a1=x', { since: 1, seenAt: GRACE })
    const said: string[] = []
    homes.bend = (from, message) => {
      if (from === 'D' && message.type === 'record') said.push(show(message.record))
      if (from === 'D' && message.type === 'write') said.push(show(message.record))
      return message
    }
    homes.forge('B', 'D', { type: 'read', id: 1, key: 'k' })
    homes.pass(30 * MINUTE)
    assert.deepEqual(said, ['{}'])
  })

  it('keeps the object if the others joined later, because these prove no deletion', () => {
    const homes = returned('{a1} a1=x', { since: 2 * GRACE, seenAt: 2 * GRACE })
    homes.pass(30 * MINUTE)
    for (const home of 'BCD') assert.equal(show(homes.held(home, 'k')), '{a1} a1=x', home)
  })

  it('keeps the object if another home knows it, and learns what that home knows', () => {
    const homes = returned('{a1} a1=x', { since: 1, seenAt: GRACE }, '{a2} a2=y')
    homes.pass(30 * MINUTE)
    for (const home of 'BCD') assert.equal(show(homes.held(home, 'k')), '{a2} a2=y', home)
  })

  it('asks again the next time if a home knew that the version was superseded, because that may soon be forgotten, too', () => {
    const homes = new Homes('ABCD', { ...OPTIONS, sweepEveryMs: 100 * GRACE })
    homes.list = [...'BCDA']
    homes.hold('A', 'k', record('{a1} a1=x'))
    homes.hold('B', 'k', record('{a1 b1} b1=†'))
    homes.now = 10 * GRACE
    homes.disk('A').uptime = { since: 1, seenAt: GRACE }
    for (const home of 'BCD')
      homes.disk(home).uptime = { since: 1, seenAt: homes.now, heardAt: homes.now }
    for (const home of 'ABCD') homes.restart(home)
    homes.start(placed('BCD'))
    const said: string[] = []
    homes.bend = (from, message) => {
      if (from === 'A' && message.type === 'record') said.push(show(message.record))
      return message
    }
    const read = (): void => {
      homes.forge('C', 'A', { type: 'read', id: 1, key: 'k' })
      homes.pass(MINUTE, () => said.length > 0)
    }
    read()
    assert.deepEqual(said.splice(0), ['{a1} a1=x'])
    homes.pass(5 * MINUTE)
    assert.deepEqual(homes.keys('B'), [])
    read()
    assert.deepEqual([said, homes.keys('A')], [['{}'], []])
  })

  it('lets no tombstone be purged while the deleted version may be on its way to a home', () => {
    const homes = new Homes('BCD', { ...OPTIONS, reclaimEveryMs: 500, exchangeEveryMs: 500 })
    homes.hold('D', 'k', record('{a1} a1=x'))
    for (const home of 'BC') homes.hold(home, 'k', record('{a1 b1} b1=†'))
    homes.now = 10 * GRACE
    homes.disk('D').uptime = { since: 1, seenAt: GRACE }
    for (const home of 'BC')
      homes.disk(home).uptime = { since: 1, seenAt: homes.now, heardAt: homes.now }
    for (const home of 'BCD') homes.restart(home)
    homes.forge('B', 'D', { type: 'read', id: 1, key: 'k' })
    homes.pass(4_000)
    for (const home of 'BCD') assert.equal(show(homes.held(home, 'k')), '{a1 b1} b1=†', home)
    homes.pass(MINUTE)
    for (const home of 'BCD') assert.deepEqual(homes.keys(home), [], home)
  })

  it('drops the object if the others know a new object under the key, and none of its versions', () => {
    const homes = returned('{a1} a1=x', { since: 1, seenAt: GRACE }, '{b7} b7=y')
    homes.pass(30 * MINUTE)
    for (const home of 'BCD') assert.equal(show(homes.held(home, 'k')), '{b7} b7=y', home)
  })

  it('keeps the object if a hint is kept for each of the others, because none of them ever got it', () => {
    const homes = returned('{a1} a1=x', { since: 1, seenAt: GRACE })
    for (const home of 'BC') homes.core('D').hinted(home, 'k', homes.now)
    homes.pass(30 * MINUTE)
    for (const home of 'BCD') assert.equal(show(homes.held(home, 'k')), '{a1} a1=x', home)
  })

  it('drops the object if a hint is kept for only one of the others, and the other one does not know it', () => {
    const homes = returned('{a1} a1=x', { since: 1, seenAt: GRACE })
    homes.core('D').hinted('B', 'k', homes.now)
    homes.pass(30 * MINUTE)
    for (const home of 'BCD') assert.equal(show(homes.held(home, 'k')), '{}', home)
  })

  it('drops the object even if it was written after the last note of being there', () => {
    const homes = returned('{a1} a1=x', { since: 1, seenAt: GRACE }, '{} ', GRACE + GRACE / 20)
    homes.pass(30 * MINUTE)
    for (const home of 'BCD') assert.deepEqual(homes.keys(home), [], home)
  })

  it('drops the object if the others joined after that note and were there when it was written', () => {
    const homes = returned('{a1} a1=x', { since: GRACE + 1, seenAt: 0 }, '{} ', GRACE + GRACE / 20)
    homes.pass(30 * MINUTE)
    for (const home of 'BCD') assert.deepEqual(homes.keys(home), [], home)
  })

  it('does not send an old leftover to homes that know a new object under the key', () => {
    const homes = old(['{b7} b7=y', '{b7} b7=y', '{b7} b7=y'], -1)
    homes.pass(30 * MINUTE)
    for (const home of 'BCD') assert.equal(show(homes.held(home, 'k')), '{b7} b7=y', home)
    assert.deepEqual(homes.keys('A'), [])
  })

  it('keeps objects that were written after its absence', () => {
    const homes = returned('{a1} a1=x', { since: 1, seenAt: GRACE })
    homes.pass(30 * MINUTE)
    homes.core('D').write(
      1,
      {
        key: 'k',
        base: record('{} '),
        edits: [fresh(homes.now)],
        at: homes.now,
        quorum: { n: 3, r: 2, w: 2 }
      },
      homes.now
    )
    homes.pass(30 * MINUTE)
    for (const home of 'BCD') assert.equal(homes.held(home, 'k').siblings.length, 1, home)
  })

  it('takes in no old copy that had reached it while it was paused, and does so later', () => {
    const homes = new Homes('BCD', OPTIONS)
    homes.now = GRACE
    homes.start()
    homes.pass(MINUTE)
    const give = (): void =>
      homes.forge('B', 'D', { type: 'write', id: 1, key: 'k', record: record('{a1} a1=x') })
    homes.now += 3 * GRACE
    give()
    assert.deepEqual(homes.keys('D'), [])
    homes.pass(MINUTE)
    give()
    assert.deepEqual(homes.keys('D'), ['k'])
  })

  it('ignores answers to RPCs from before it was paused', () => {
    const homes = new Homes('BCD', OPTIONS)
    homes.start()
    const asked: Message[] = []
    homes.bend = (from, message) => {
      if (from === 'D') asked.push(message)
      return undefined
    }
    homes.core('D').read(1, 'k', { everyone: false, maybeNew: false }, homes.now)
    homes.settle()
    const id = asked.find(({ type }) => type === 'read')?.id ?? 0
    const heard: string[] = []
    homes.heard = (_, name, effect) => heard.push(`${name} ${effect.type}`)
    homes.now += 3 * GRACE
    homes.forge('B', 'D', { type: 'record', id, record: record('{a1} a1=x') })
    homes.forge('C', 'D', { type: 'record', id: id + 1, record: record('{a1} a1=x') })
    assert.deepEqual(heard, ['D unread'])
  })

  it('nodes that were all away for as long trust each other', () => {
    const homes = new Homes('BCD', OPTIONS)
    for (const home of 'BCD') {
      homes.hold(home, 'k', record('{a1} a1=x'))
      homes.disk(home).uptime = { since: 1, seenAt: GRACE }
    }
    homes.now = 10 * GRACE
    for (const home of 'BCD') homes.restart(home)
    homes.pass(30 * MINUTE)
    homes.forge('B', 'D', { type: 'read', id: 1, key: 'k' })
    homes.pass(MINUTE)
    for (const home of 'BCD') assert.equal(show(homes.held(home, 'k')), '{a1} a1=x', home)
  })
})

/** A holds something, and the homes B, C and D have these copies. */
function withLeftover(
  leftover: string,
  copies: readonly string[],
  options: HomesOptions = {}
): Homes {
  const homes = new Homes('ABCD', { ...OPTIONS, graceMs: GRACE ** 2, ...options })
  homes.list = [...'BCDA']
  homes.hold('A', 'k', record(leftover))
  copies.forEach((copy, at) => {
    homes.hold('BCD'[at] as string, 'k', record(copy))
  })
  homes.start(placed('BCD'))
  return homes
}

/**
 * Nodes at the time of two grace times. A holds a copy that was written at the time 0. The homes,
 * from B on, have `copies`. All nodes have been present since `since`: -1 is before the write, and
 * 1 after it.
 */
function old(copies: readonly string[], since: number, options = OPTIONS): Homes {
  const names = 'BCD'.slice(0, copies.length)
  const homes = new Homes(`A${names}`, options)
  homes.list = [...names, 'A']
  homes.now = 2 * GRACE
  homes.hold('A', 'k', record('{a1} a1=x'))
  copies.forEach((copy, at) => {
    homes.hold(names[at] as string, 'k', record(copy))
  })
  for (const home of `A${names}`)
    homes.disk(home).uptime = { since, seenAt: homes.now, heardAt: homes.now }
  for (const home of `A${names}`) homes.restart(home)
  homes.start(placed(names))
  return homes
}

/** The homes B, C and D with these copies, at the time 1,000. */
function spent(copies: readonly string[]): Homes {
  const homes = new Homes('BCD', OPTIONS)
  homes.now = 1_000
  copies.forEach((copy, at) => {
    homes.hold('BCD'[at] as string, 'k', record(copy))
  })
  return homes
}

/**
 * D comes back after ten grace times, with this copy, written at `writtenAt`; B and C have been
 * present since `uptime.since`, and C holds the record `known`.
 */
function returned(
  copy: string,
  uptime: { since: number; seenAt: number },
  known = '{} ',
  writtenAt = 0
): Homes {
  const homes = new Homes('BCD', OPTIONS)
  const held = record(copy)
  homes.hold('D', 'k', {
    ...held,
    siblings: held.siblings.map((sibling) => ({ ...sibling, writtenAt }))
  })
  homes.hold('C', 'k', record(known))
  homes.now = 10 * GRACE
  homes.disk('D').uptime = { since: 1, seenAt: GRACE }
  for (const home of 'BC')
    homes.disk(home).uptime = { since: uptime.since, seenAt: homes.now, heardAt: homes.now }
  for (const home of 'BCD') homes.restart(home)
  return homes
}

/** The ranges with which these nodes are the homes of all keys, and the others of none. */
function placed(names: string): (name: NodeId) => Ranges {
  return (name) =>
    names.includes(name) ? everything([...names]) : { complete: true, of: () => [] }
}

/** An edit that writes a new version at this time. */
function fresh(now: number) {
  const [sibling] = record('{a1} a1=new').siblings
  const { dot: _, ...content } = sibling as NonNullable<typeof sibling>
  return { supersedes: [], content: { ...content, writtenAt: now } }
}
