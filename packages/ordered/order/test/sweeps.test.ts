// The groups that a node leads remove their expired receipts in turns (objects/sweeps.ts).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { orderedKey } from '@halley/model'
import { Cluster, type MapDisk } from './cluster.ts'
import { PUT } from './odd-messages.ts'

const RECEIPTS = 2_000
const MINUTE = 60_000

test('receipts that expire together in several groups are removed one entry at a time, without waiting for heartbeats', (t) => {
  const cluster = new Cluster(
    { orderedGroups: 4, receiptMs: MINUTE, quorum: { n: 1, r: 1, w: 1 } },
    ['a']
  )
  for (let count = 0; count < RECEIPTS; count++)
    assert.ok(
      cluster.request('a', { ...PUT, key: orderedKey(`key-${count % 40}`) }, `id-${count}`).ok
    )
  cluster.pass(2_000)
  const disk = cluster.disks.get('a') as MapDisk
  const receipts = (): number =>
    disk.values
      .keys()
      .filter((key) => /^G.dr/s.test(key))
      .toArray().length
  assert.equal(receipts(), RECEIPTS)

  // A sweep's entry has the keys of hundreds of receipts, so it is far longer than any other.
  const sweptAt: number[] = []
  const apply = disk.apply.bind(disk)
  t.mock.method(disk, 'apply', (changes: Parameters<typeof apply>[0]) => {
    for (const [key, value] of changes)
      if (/^G.l/s.test(key) && (value?.length ?? 0) > 2_000) sweptAt.push(cluster.now)
    apply(changes)
  })
  cluster.pass(2 * MINUTE, () => sweptAt.length > 0)
  // From here on, the core is woken only when it asks for that.
  for (const end = cluster.now + 400; cluster.now < end;)
    cluster.at('a', (core) => {
      cluster.now = core.deadline()?.at ?? end
      core.tick(cluster.now)
    })
  assert.equal(sweptAt.length, 4)
  const pauses = sweptAt.slice(1).map((at, before) => at - (sweptAt[before] as number))
  assert.ok(
    pauses.every((ms) => ms >= 5 && ms <= 100),
    `${pauses}`
  )
  cluster.pass(20_000)
  assert.equal(receipts(), 0)
})
