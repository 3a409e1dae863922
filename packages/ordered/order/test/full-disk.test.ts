// Members with small disks: the group refuses to grow, keeps serving reads, and gets its room back
// when objects shrink.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ClientResponse, encodeValue, type NodeId, orderedKey } from '@halley/model'
import type { Change } from '../src/disk/journal.ts'
import { Cluster, MapDisk, NODES } from './cluster.ts'
import { B, Member, snapshot } from './member.ts'

const DISK = { bytes: 1_000_000, reserveBytes: 300_000 }
const LARGE = 20_000
/** Twice as much as a disk holds. */
const KEYS = Array.from({ length: 100 }, (_, at) => orderedKey(`k${at}`))

class SmallDisk extends MapDisk {
  room() {
    const used = this.values.values().reduce((sum, { length }) => sum + length, 0)
    return { freeBytes: DISK.bytes - used, reserveBytes: DISK.reserveBytes }
  }

  override apply(changes: readonly Change[]): void {
    super.apply(changes)
    assert.ok(this.room().freeBytes >= 0, 'the disk has overflowed')
  }
}

function start(small: readonly NodeId[]) {
  const cluster = new Cluster()
  const disks = small.map((node) => {
    const disk = new SmallDisk()
    cluster.disks.set(node, disk)
    cluster.start(node)
    return disk
  })
  const put = (key: (typeof KEYS)[number], length: number): ClientResponse => {
    cluster.pass(100)
    return cluster.request('a', { op: 'put', key, value: encodeValue('x'.repeat(length)) })
  }
  const refused = (node: NodeId): number => {
    let count = 0
    cluster.at(node, (core) => {
      count = core.counts.all().storesRefused
    })
    return count
  }
  return { cluster, disks, put, refused }
}

for (const small of [NODES, ['b', 'c'], ['a', 'b']])
  test(`a group whose majority (${small}) is full refuses to grow, and shrinking makes room`, () => {
    const { cluster, put, refused } = start(small)
    const answers = KEYS.map((key) => put(key, LARGE))
    const stored = KEYS.filter((_, at) => answers[at]?.ok)
    assert.ok(stored.length > 20 && stored.length < 50, `${stored.length} were stored`)
    for (const answer of answers)
      if (!answer.ok) assert.deepEqual(answer.failure.details, { reason: 'DISK_FULL' })
    assert.ok(
      NODES.map(refused).reduce((a, b) => a + b) >= KEYS.length - stored.length,
      'each one is counted'
    )
    assert.ok(cluster.request('b', { op: 'get', key: orderedKey('k0') }).ok)
    for (const key of stored) assert.ok(put(key, 1).ok)
    cluster.pass(2_000)
    assert.ok(put(orderedKey('again'), LARGE).ok)
  })

for (const [role, node] of Object.entries({ leader: 'a', follower: 'c' }))
  test(`a full ${role} does not stop its group, and catches up when the objects have shrunk`, () => {
    const { cluster, disks, put, refused } = start([node])
    for (const key of KEYS) assert.ok(put(key, LARGE).ok)
    assert.deepEqual(NODES.filter(refused), [node], 'only the full node counts refusals')
    for (const key of KEYS) assert.ok(put(key, 1).ok)
    cluster.pass(20_000)
    assert.ok(disks.every((disk) => disk.room().freeBytes > DISK.bytes - LARGE * 3))
    cluster.stop('b')
    assert.ok(put(orderedKey('again'), LARGE).ok)
  })

test('a full follower acknowledges a snapshot only when it has stored all of it', () => {
  const member = new Member()
  let freeBytes = 0
  Object.assign(member.disk, { room: () => ({ freeBytes, reserveBytes: DISK.reserveBytes }) })
  const install = (): boolean => {
    member.now += 10_000
    return member.deliver(B, snapshot(1, [5, 1])).some(({ type }) => type === 'appended')
  }
  assert.deepEqual([install(), install()], [false, false])
  member.crash()
  assert.equal(member.raft.log.last.index, 0)
  freeBytes = DISK.bytes
  assert.ok(install())
  assert.deepEqual(member.raft.log.read('k'), Uint8Array.of(1))
})
