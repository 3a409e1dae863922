// Purging tombstones and shrinking expired values, between whole replication cores. The homes of
// every key are A, B and C.
//
// A tombstone may be purged once it is GRACE old. An expired value is first "shrunk" to a
// tombstone.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { digestOf, type Key, type Message, type ObjectRecord, packBits64 } from '@halley/model'
import { record, show } from '../../model/test/words.ts'
import type { Reader } from '../src/replica/copy.ts'
import { everything, Homes, type HomesOptions } from './homes.ts'

const MINUTE = 60_000
const GRACE = 100 * MINUTE
const START = 2 * GRACE

function withEnd(text: string, end: object): ObjectRecord {
  const { siblings, ...rest } = record(text)
  return { ...rest, siblings: siblings.map((version) => ({ ...version, ...end })) }
}

/** A tombstone that may be purged so long after the start. */
const deleted = (dueInMs = 0) => withEnd('{a2} a2=†', { writtenAt: START + dueInMs - GRACE })
const expiring = (inMs: number) =>
  withEnd('{a1} a1=x', { writtenAt: START - 1, expiresAt: START + inMs })

/** Nodes that have yet to start, at the time START. A, B and C each have all these copies. */
function holding(
  copies: Iterable<readonly [Key, ObjectRecord]>,
  options: HomesOptions = {},
  names = 'ABC'
): Homes {
  const homes = new Homes(names, { graceMs: GRACE, ...options })
  homes.now = START
  for (const [key, copy] of copies) for (const name of 'ABC') homes.hold(name, key, copy)
  return homes
}

function many(count: number, make: (at: number) => ObjectRecord): [Key, ObjectRecord][] {
  return Array.from({ length: count }, (_, at) => [`key ${at}`, make(at)])
}

const sent = (homes: Homes, type: Message['type']): number => homes.traffic.get(type)?.messages ?? 0
/** How many copies each node has. */
const sizes = (homes: Homes, names = 'ABC'): number[] =>
  [...names].map((name) => homes.keys(name).length)

/** How many objects lack one copy, how many two, and so on, as counted by A. */
function missingCopies(homes: Homes): readonly number[] | undefined {
  homes.core('A').background(homes.now).take({ type: 'operator.count', id: 1 })
  homes.pass(100)
  return homes.counted.at(-1)?.short
}

/** The message that says that the homes have agreed to purge this copy. */
function endMessage(key: Key, copy: ObjectRecord): Message & { type: 'end' } {
  return {
    type: 'end',
    id: 1,
    n: 3,
    step: 'purge',
    isAgreed: true,
    keys: [key],
    digests: packBits64([digestOf(key, copy)])
  }
}

describe('the homes purge together', () => {
  it('so that no copy seems to be missing, and repair moves nothing', () => {
    const homes = holding(many(600, (at) => deleted(at * 6_000)))
    homes.start()
    for (let minute = 0; minute < 80; minute++) {
      homes.pass(MINUTE)
      assert.deepEqual(missingCopies(homes), [], `minute ${minute}`)
    }
    assert.deepEqual(sizes(homes), [0, 0, 0])
    assert.deepEqual(
      [sent(homes, 'read'), sent(homes, 'write'), sent(homes, 'versions')],
      [0, 0, 0]
    )
  })

  it('with a few messages for many keys', () => {
    const homes = holding(many(1_000, () => deleted()))
    homes.start()
    homes.pass(2 * MINUTE)
    assert.deepEqual(sizes(homes), [0, 0, 0])
    assert.ok(sent(homes, 'end') <= 40, `${sent(homes, 'end')} messages`)
  })

  it('also if their clocks differ by some seconds', () => {
    const homes = holding(many(300, (at) => deleted(at * 6_000)))
    homes.clockAhead.set('A', 20_000).set('B', -20_000)
    let refusals = 0
    homes.bend = (_, message) => {
      if (message.type === 'ended' && message.agrees.includes(false)) refusals++
      return message
    }
    homes.start()
    homes.pass(60 * MINUTE)
    assert.deepEqual([...sizes(homes), sent(homes, 'read'), sent(homes, 'write')], [0, 0, 0, 0, 0])
    assert.equal(refusals, 0)
  })

  it('and not if only one clock says that it is time', () => {
    const homes = holding([['k', deleted(50 * MINUTE)]])
    homes.clockAhead.set('A', 45 * MINUTE)
    homes.start()
    homes.pass(40 * MINUTE)
    assert.deepEqual(sizes(homes), [1, 1, 1])
  })

  it('and not while one has a version that the tombstone supersedes', () => {
    const homes = holding([['k', deleted()]], { exchangeEveryMs: 1_000 * MINUTE })
    homes.hold('C', 'k', withEnd('{a1} a1=†', { writtenAt: 1 }))
    homes.start()
    homes.pass(20 * MINUTE)
    assert.deepEqual(sizes(homes), [1, 1, 1])
  })

  it('and not if a node has become a home while the others were asked', () => {
    const homes = holding([['k', deleted()]], {}, 'ABCD')
    homes.list = [...'ABCD']
    homes.start(() => everything([...'ABC']))
    homes.bend = (_, message) => {
      if (message.type !== 'ended') return message
      homes.list = [...'DABC']
      for (const name of 'ABC') homes.core(name).placementMoved(homes.now)
      homes.kill('D')
      return message
    }
    homes.pass(20 * MINUTE)
    assert.deepEqual(sizes(homes), [1, 1, 1])
  })

  it('and not if the last lookup has taken so long that its list may be out of date', () => {
    const homes = holding([['k', deleted()]])
    homes.start()
    for (const name of 'ABC') {
      const { preferences } = homes.core(name).shared
      const find = preferences.find.bind(preferences)
      preferences.find = (key, now, found) =>
        find(key, now, (list) => {
          if (sent(homes, 'ended') >= 2) homes.now += MINUTE
          homes.core(name).background(homes.now)
          found(list)
        })
    }
    homes.pass(4 * MINUTE, () => sent(homes, 'ended') >= 2)
    homes.pass(100)
    assert.deepEqual([sent(homes, 'ended') >= 2, ...sizes(homes)], [true, 1, 1, 1])
  })

  it('soon after the homes have changed, because a new one accepts no old tombstones', () => {
    const homes = holding([['k', deleted(MINUTE)]])
    homes.start()
    homes.pass(2 * MINUTE)
    assert.deepEqual(sizes(homes), [1, 1, 1])
    homes
      .core('A')
      .background(homes.now)
      .rangesChanged(everything([...'ABC']), homes.now)
    homes.pass(MINUTE)
    assert.deepEqual(sizes(homes), [0, 0, 0])
  })

  it('and a home that misses the decision catches up', () => {
    const homes = holding([['k', deleted()]])
    homes.start()
    homes.bend = (_, message) => (message.type === 'end' && message.isAgreed ? undefined : message)
    homes.pass(40 * MINUTE)
    assert.deepEqual(sizes(homes), [0, 0, 0])
  })

  it('whatever the N of the objects', () => {
    const pair = withEnd('{a2} a2=†', { writtenAt: 1, quorum: { n: 2, r: 1, w: 1 } })
    const homes = holding([['of three', deleted()]])
    for (const name of 'AB') homes.hold(name, 'of two', pair)
    homes.start(() => ({ complete: true, of: (n) => everything([...'ABC'].slice(0, n)).of(n) }))
    homes.pass(MINUTE)
    assert.deepEqual(sizes(homes), [0, 0, 0])
  })

  it('but not a copy that one of them keeps for another node', () => {
    const homes = holding([['k', deleted(MINUTE)]], {}, 'ABCD')
    homes.start(() => everything([...'ABC']))
    homes.forge('D', 'B', { type: 'lease', id: 1, key: 'k', forMs: 30 * MINUTE, bytes: 300 })
    homes.pass(20 * MINUTE)
    assert.deepEqual(sizes(homes), [1, 1, 1])
  })

  it('with the outsider', () => {
    const homes = holding([['k', deleted()]], { reclaimEveryMs: 1_000 * MINUTE }, 'ABCD')
    homes.hold('D', 'k', deleted())
    const range = { prefix: 0, bits: 0, homes: [...'ABCD'], outsider: 'D' }
    homes.start(() => ({ complete: true, of: () => [range], outsiderOf: () => 'D' }))
    homes.pass(100 * MINUTE)
    assert.deepEqual(sizes(homes, 'ABCD'), [0, 0, 0, 0])
  })
})

describe('a node takes the word of another', () => {
  it('only for the same copy, and if it is due', () => {
    const homes = holding([
      ['other', deleted()],
      ['young', deleted(2 * MINUTE)],
      ['due', deleted()]
    ])
    homes.start()
    homes.forge('B', 'A', endMessage('other', record('{a1} a1=†')))
    homes.forge('B', 'A', endMessage('young', deleted(2 * MINUTE)))
    homes.forge('B', 'A', endMessage('due', deleted()))
    assert.deepEqual(homes.keys('A').sort(), ['other', 'young'])
  })

  it('only if that is a home, on an open network', () => {
    const homes = holding([['k', deleted()]], { isOpenNetwork: true }, 'ABCD')
    homes.start(() => everything([...'ABC']))
    homes.forge('D', 'A', endMessage('k', deleted()))
    assert.deepEqual(homes.keys('A'), ['k'])
    homes.forge('B', 'A', endMessage('k', deleted()))
    assert.deepEqual(homes.keys('A'), [])
  })
})

it('a home that was away for long refuses a purge at once, while its copy is in doubt', () => {
  const homes = holding([['k', deleted(GRACE)]])
  homes.hold('A', 'k', withEnd('{a1} a1=x', { writtenAt: START - 1 }))
  homes.start()
  homes.kill('A')
  homes.pass(2 * GRACE)

  // A asks the others about its copy, and hears nothing but the proposal.
  const votes: (readonly boolean[])[] = []
  homes.bend = (from, message) => {
    if (from === 'A' && message.type === 'ended') votes.push(message.agrees)
    return undefined
  }
  homes.restart('A')
  homes.core('A').shared.replica.read('k', { onCopy: () => assert.fail(), refused() {} })
  homes.settle()
  homes.forge('B', 'A', { ...endMessage('k', deleted(GRACE)), isAgreed: false })
  assert.deepEqual(votes, [[false]])
})

it('a stand-in takes the tombstones that cannot be purged while a home is down', () => {
  const homes = holding(
    many(50, () => deleted()),
    {},
    'ABCD'
  )
  homes.start(() => everything([...'ABC']))
  homes.kill('C')
  for (const name of 'ABD')
    homes
      .core(name)
      .background(homes.now)
      .rangesChanged(everything([...'ABD']), homes.now, everything([...'ABC']))
  homes.pass(10 * MINUTE)
  assert.deepEqual(sizes(homes, 'ABD'), [50, 50, 50])
  assert.deepEqual(missingCopies(homes), [])
})

describe('a sweep', () => {
  it('reads nothing if nothing is due, and only the neighbours of what is', () => {
    const homes = holding([...many(2_000, () => expiring(GRACE)), ['k', expiring(20 * MINUTE)]], {
      checkEveryMs: 10_000 * GRACE
    })
    homes.start()
    homes.pass(20 * MINUTE)
    assert.equal(homes.listed, 0)
    homes.pass(25 * MINUTE)
    assert.deepEqual(
      [show(homes.held('A', 'k')), homes.listed],
      [`{a1} a1=†@${START + 20 * MINUTE}`, 3]
    )
  })

  it('corrects the entries of tombstones that are indexed like expired values, once', () => {
    const homes = holding([['k', deleted(GRACE / 2)]])
    homes.start()
    homes.pass(20 * MINUTE)
    assert.equal(homes.disk('A').index.markOf('k')?.shrinkAt, 0)
    assert.equal(homes.core('A').counts.all().copiesShrunk, 0)
  })

  it('does not undo a write that arrives while it shrinks the copy', () => {
    const homes = holding([['k', expiring(0)]])
    homes.start()
    const { replica } = homes.core('A').shared
    const outcomes: string[] = []
    const writer = {
      stored: () => outcomes.push('stored'),
      refused: () => outcomes.push('refused')
    }
    replica.write('k', { record: record('{a2} a2=renewed') }, writer)
    replica.write('k', { shrunk: record('{a1} a1=†') }, writer)
    homes.settle()
    assert.deepEqual(
      [outcomes.sort(), show(homes.held('A', 'k'))],
      [['refused', 'stored'], '{a2} a2=renewed']
    )
  })

  it('asks a home that does not answer only once', () => {
    const homes = holding(many(1_000, () => deleted()))
    homes.bend = (from, message) =>
      from === 'C' && message.type === 'ended'
        ? { type: 'failed', id: message.id, failure: { code: 'BUSY', message: '' } }
        : from === 'C' && message.type === 'end'
          ? undefined
          : message
    homes.start()
    homes.pass(MINUTE)
    assert.deepEqual([sent(homes, 'failed'), ...sizes(homes)], [2, 1_000, 1_000, 1_000])
    homes.bend = (from, message) => (from === 'C' && message.type === 'end' ? undefined : message)
    homes.pass(20 * MINUTE)
    assert.deepEqual(sizes(homes), [0, 0, 0], 'and again in the next sweep')
  })

  for (const method of ['read', 'write'] as const)
    it(`goes on if the disk refuses to ${method} a copy, and tries that one again`, (t) => {
      const homes = holding([['bad', expiring(-GRACE)], ...many(200, () => expiring(-GRACE / 2))])
      homes.start()
      const failure = { code: 'STORAGE_FAILED', message: 'the disk has failed' } as const
      for (const name of 'ABC') {
        const { replica } = homes.core(name).shared
        const real = replica[method].bind(replica) as (...all: unknown[]) => void
        t.mock.method(replica, method, (key: Key, ...rest: Reader[]) =>
          key === 'bad' ? rest.find((one) => one.refused)?.refused(failure) : real(key, ...rest)
        )
      }
      homes.pass(2 * MINUTE)
      assert.deepEqual(
        [homes.core('A').counts.all().copiesShrunk, homes.keys('A').length],
        [200, 201]
      )
      t.mock.restoreAll()
      homes.pass(20 * MINUTE)
      assert.deepEqual(sizes(homes), [200, 200, 200])
    })

  it('has one batch in memory at a time, which is small if the values are large', (t) => {
    const large = withEnd('{a1} a1=x', {
      writtenAt: 1,
      expiresAt: START - GRACE / 2,
      state: new Uint8Array(1_000_000)
    })
    const homes = holding(many(20, () => large))
    homes.start()
    const { replica } = homes.core('A').shared
    const write = replica.write.bind(replica)
    let most = 0
    t.mock.method(replica, 'write', (...all: Parameters<typeof write>) => {
      write(...all)
      most = Math.max(most, replica.writing)
      homes.core('A').tick(homes.now + 20 * MINUTE)
    })
    homes.pass(2 * MINUTE)
    // A batch ends once it has 4 MiB, which is after five of these values.
    assert.deepEqual([most, homes.core('A').counts.all().copiesShrunk], [5, 20])
  })

  it('stops yielding to requests when the next one is due', () => {
    const homes = holding(
      many(3_000, () => expiring(-10 * MINUTE)),
      { reclaimEveryMs: 4_000, repairPercent: 10 }
    )
    homes.readMs = 100
    homes.start()
    const core = homes.core('A')
    const shrunk = (): number => core.counts.all().copiesShrunk
    const passUnderLoad = (seconds: number): void => {
      for (let tick = 0; tick < 2 * seconds; tick++) {
        core.background(homes.now).requestBegan()
        homes.pass(500)
      }
    }
    passUnderLoad(2)
    assert.ok(shrunk() < 500, `${shrunk()} copies`)
    passUnderLoad(5)
    assert.equal(shrunk(), 3_000)
  })
})

describe('a node without peers', () => {
  const alone = () => {
    const homes = new Homes('A', {
      graceMs: GRACE,
      quorum: { n: 1, r: 1, w: 1 },
      isClockConfirmed: false
    })
    homes.now = START
    homes.hold('A', 'k', expiring(60 * MINUTE))
    homes.start()
    homes.pass(MINUTE)
    return homes
  }

  it('destroys nothing because its clock has leapt, also after restarts', () => {
    const homes = alone()
    homes.clockAhead.set('A', 10 * GRACE)
    for (let start = 0; start < 20; start++) {
      homes.pass(2 * MINUTE)
      homes.clockAhead.set('A', 10 * GRACE + start * 2 * MINUTE)
      homes.restart('A')
    }
    assert.equal(show(homes.held('A', 'k')), show(expiring(60 * MINUTE)))
    assert.ok((homes.disk('A').uptime?.clock?.leaps.length as number) <= 17)
  })

  it('keeps to the true time once its clock is right again', () => {
    const homes = alone()
    homes.clockAhead.set('A', 10 * GRACE)
    homes.pass(20 * MINUTE)
    homes.clockAhead.set('A', 0)
    homes.pass(65 * MINUTE)
    assert.equal(show(homes.held('A', 'k')), `{a1} a1=†@${START + 60 * MINUTE}`)
  })

  it('believes its clock after the grace time', () => {
    const homes = alone()
    homes.clockAhead.set('A', 10 * GRACE)
    homes.pass(GRACE + 40 * MINUTE)
    assert.deepEqual(homes.keys('A'), [])
  })
})
