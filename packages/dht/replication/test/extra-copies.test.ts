// Copies besides the homes, between whole replication cores. There are five nodes. The homes of
// every key are B, C and D, in this order. Objects may choose E and F for further copies.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Edit, NodeId, Ranges, Sibling } from '@halley/model'
import { record, show } from '../../model/test/words.ts'
import type { LeaseAnswer } from '../src/leases/extra-copies.ts'
import { everything, Homes, type HomesOptions } from './homes.ts'

const MINUTE = 60_000
const KEY = 'k'

describe('leased copies', () => {
  it('are sent once, and then only renewed while the object stays as it is', () => {
    const homes = begun()
    assert.deepEqual(give(homes, 'EF'), [{ node: 'E' }, { node: 'F' }])
    for (const node of 'EF') assert.equal(show(homes.held(node, KEY)), '{a1} a1=x')
    const written = homes.traffic.get('write')?.messages
    give(homes, 'EF')
    assert.equal(homes.traffic.get('write')?.messages, written)
    assert.equal(homes.traffic.get('lease')?.messages, 4)
    assert.equal(homes.core('B').counts.all().copiesSpared, 2)
  })

  it('are sent again when the object has changed', () => {
    const homes = begun()
    give(homes, 'E')
    for (const node of 'BCD') homes.hold(node, KEY, record('{a2} a2=y'))
    give(homes, 'E')
    assert.equal(show(homes.held('E', KEY)), '{a2} a2=y')
  })

  it('are merged with the copy that the node has already', () => {
    const homes = begun()
    homes.hold('E', KEY, record('{b1} b1=z'))
    give(homes, 'E')
    assert.equal(show(homes.held('E', KEY)), '{a1 b1} a1=x b1=z')
  })

  it('tell the homes what they know more, while the lease lasts', () => {
    const homes = begun({ leaseMs: 60 * MINUTE }, '{b1} b1=z')
    give(homes, 'E')
    homes.pass(5 * MINUTE)
    for (const node of 'BCDE') assert.equal(show(homes.held(node, KEY)), '{a1 b1} a1=x b1=z', node)
    const asked = homes.traffic.get('versions')?.messages
    homes.pass(5 * MINUTE)
    assert.equal(homes.traffic.get('versions')?.messages, asked)
  })

  it('stay while leases are renewed, and go when the last one ends', () => {
    const homes = begun({ leaseMs: 10 * MINUTE })
    for (let round = 0; round < 6; round++) {
      give(homes, 'E')
      homes.pass(5 * MINUTE)
      assert.equal(show(homes.held('E', KEY)), '{a1} a1=x', `round ${round}`)
    }
    homes.pass(10 * MINUTE)
    assert.deepEqual(homes.keys('E'), [])
    for (const home of 'BCD') assert.equal(show(homes.held(home, KEY)), '{a1} a1=x')
  })

  it('survive when the homes lose the object, and bring it back', () => {
    const homes = begun()
    give(homes, 'E')
    for (const home of 'BCD')
      homes.disk(home).write({ key: KEY, hints: [], unhints: [], forgotten: true })
    homes.pass(60 * MINUTE)
    for (const home of 'BCD') assert.equal(show(homes.held(home, KEY)), '{a1} a1=x', home)
    assert.deepEqual(homes.keys('E'), [])
  })

  it('go after a restart of the node, which forgets its leases, once all homes have the object', () => {
    const homes = begun()
    give(homes, 'E')
    homes.kill('E')
    homes.restart('E')
    homes.core('E').background(homes.now).rangesChanged(placed('BCD')('E'), homes.now)
    homes.pass(5 * MINUTE)
    assert.deepEqual(homes.keys('E'), [])
  })

  it('learn of a deletion at once', () => {
    const homes = begun()
    give(homes, 'EF')
    homes.core('B').write(
      1,
      {
        key: KEY,
        base: homes.held('B', KEY),
        edits: [deletion(homes.now)],
        at: homes.now,
        quorum: NRW
      },
      homes.now
    )
    homes.pass(1_000)
    for (const node of 'EF')
      assert.equal(homes.held(node, KEY).siblings[0]?.kind, 'tombstone', node)
    assert.deepEqual(homes.core('B').copies(homes.now).holders(KEY), [])
    homes.pass(5 * MINUTE)
    for (const node of 'EF') assert.deepEqual(homes.keys(node), [], node)
  })

  it('never undo a deletion that they have missed', () => {
    const homes = begun({ leaseMs: 10 * MINUTE })
    give(homes, 'E')
    homes.bend = (_, message) =>
      message.type === 'write' && message.background ? undefined : message
    homes.core('B').write(
      1,
      {
        key: KEY,
        base: homes.held('B', KEY),
        edits: [deletion(homes.now)],
        at: homes.now,
        quorum: NRW
      },
      homes.now
    )
    homes.pass(MINUTE)
    assert.equal(show(homes.held('E', KEY)), '{a1} a1=x')
    homes.bend = (_, message) => message
    homes.pass(60 * MINUTE)
    assert.deepEqual(homes.keys('E'), [])
    for (const home of 'BCD')
      assert.equal(homes.held(home, KEY).siblings[0]?.kind, 'tombstone', home)
  })

  it('count as gone while they are being forgotten', () => {
    const homes = new Homes('BCDEF', { quorum: NRW })
    for (const node of 'BCDE') homes.hold(node, KEY, record('{a1} a1=x'))
    const disk = homes.disk('E')
    const write = disk.write.bind(disk)
    disk.write = (change) => {
      write(change)
      const lease = { type: 'lease', id: 7, key: KEY, forMs: MINUTE, bytes: 10 } as const
      if (change.forgotten) homes.core('E').receive('B', lease, homes.now)
    }
    const digests: number[] = []
    homes.bend = (_, message) => {
      if (message.type === 'leased') digests.push(message.digest.length)
      return message
    }
    homes.start(placed('BCD'))
    homes.pass(5 * MINUTE)
    assert.deepEqual(homes.keys('E'), [])
    assert.deepEqual(digests, [0])
  })

  it('are not requested from homes or from the node itself, and a node that is down is reported', () => {
    const homes = begun()
    homes.kill('F')
    const [b, d, f] = give(homes, 'BDF')
    assert.deepEqual([b, d], [{ node: 'B' }, { node: 'D' }])
    assert.equal(f?.failure?.code, 'NO_REPLICA')
    assert.equal(homes.traffic.get('lease'), undefined)
  })
})

describe('the limits of leased copies', () => {
  it('apply to their number, and one node may use a quarter', () => {
    const homes = begun({ leasesAtMost: 8 })
    const answers = ['k1', 'k2', 'k3'].map((key) => lease(homes, 'B', key, 100))
    assert.deepEqual(answers, ['leased', 'leased', 'BUSY'])
    assert.equal(lease(homes, 'B', 'k1', 100), 'leased')
    assert.equal(lease(homes, 'C', 'k3', 100), 'leased')
    assert.equal(homes.core('E').counts.all().leasesRefused, 1)
  })

  it('apply to their bytes, until the leases end', () => {
    const homes = begun({ leaseBytes: 1_000, leaseMs: MINUTE })
    assert.equal(lease(homes, 'B', 'k1', 600), 'leased')
    assert.equal(lease(homes, 'B', 'k2', 600), 'BUSY')
    homes.pass(2 * MINUTE)
    assert.equal(lease(homes, 'B', 'k2', 600), 'leased')
  })

  it('apply to copies that turn out larger than announced, which become leftovers', () => {
    const homes = begun({ leaseBytes: 1_000 })
    for (const node of 'BCD') homes.hold(node, KEY, record(`{a2} a2=${'y'.repeat(1_000)}`))
    homes.bend = (_, message) => (message.type === 'lease' ? { ...message, bytes: 10 } : message)
    assert.deepEqual(give(homes, 'E'), [{ node: 'E' }])
    homes.pass(5 * MINUTE)
    assert.deepEqual(homes.keys('E'), [])
  })

  it('are zero at a node that leaves the ring, so its leased copies go, too', () => {
    const homes = begun()
    give(homes, 'E')
    homes.core('E').vacate(homes.now)
    homes.pass(5 * MINUTE)
    assert.deepEqual(homes.keys('E'), [])
    assert.equal(lease(homes, 'B', 'other', 10), 'STOPPING')
  })
})

const NRW = { n: 3, r: 2, w: 2 }

/** B, C and D hold the object, and E something of its own, or nothing. */
function begun(options: HomesOptions = {}, ofE = '{} '): Homes {
  const homes = new Homes('BCDEF', { quorum: NRW, ...options })
  for (const node of 'BCD') homes.hold(node, KEY, record('{a1} a1=x'))
  homes.hold('E', KEY, record(ofE))
  homes.start(placed('BCD'))
  return homes
}

/** One range, whose homes these are. */
function placed(names: string): (self: NodeId) => Ranges {
  return (self) =>
    names.includes(self) ? everything([...names]) : { complete: true, of: () => [] }
}

/** B's object gives copies to these nodes, in an event that changes nothing. */
function give(homes: Homes, nodes: string): readonly LeaseAnswer[] {
  let given: readonly LeaseAnswer[] = []
  const copies = homes.core('B').copies(homes.now)
  copies.give(KEY, [...nodes], (answers) => {
    given = answers
  })
  homes.pass(1_500)
  homes
    .core('B')
    .copies(homes.now)
    .spread(KEY, [...nodes], () => {})
  homes.pass(1_500)
  return given
}

/** What E answers. */
function lease(homes: Homes, from: NodeId, key: string, bytes: number): string {
  let answer = ''
  homes.bend = (sender, message) => {
    if (sender === 'E' && message.id === 7)
      answer = message.type === 'failed' ? message.failure.code : message.type
    return message
  }
  homes.forge(from, 'E', { type: 'lease', id: 7, key, forMs: 10 * MINUTE, bytes })
  homes.bend = (_, message) => message
  return answer
}

function deletion(now: number): Edit {
  const [sibling] = record('{a1} a1=x').siblings as [Sibling]
  return {
    supersedes: [sibling.dot],
    content: { kind: 'tombstone', state: new Uint8Array(0), born: sibling.born, writtenAt: now }
  }
}
