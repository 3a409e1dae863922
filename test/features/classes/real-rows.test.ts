// Rows on real nodes and disks: in workers, in snapshots, when they are damaged, and after their
// object is gone.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { openLmdbStorage } from '@halley/storage'
import type { HalleyNode } from '../../../packages/interfaces/library/src/index.ts'
import { orderDisk } from '../../../packages/node/node/src/driver/disk/order-disk.ts'
import { Nodes, PRECIOUS } from '../../support/ordered-nodes.ts'
import { eventually, until } from '../../support/wait.ts'

/**
 * A put appends rows, or replaces one. A get answers with the number of rows and the last one, or
 * with the row that it names.
 */
const LOG = `export default {
  length: 0,
  onUpdate({ count = 0, size = 0, key, value }) {
    const text = 'x'.repeat(size)
    for (let at = 0; at < count; at++) comet.rows.put(String(++this.length).padStart(6, '0'), text)
    if (key) comet.rows.put(key, value)
  },
  onGet({ payload }) {
    if (!payload) return [this.length, comet.rows.count(), +comet.rows.list({ reverse: true, limit: 1 })[0].key]
    try { return comet.rows.get(payload) ?? 'absent' } catch { return 'caught' }
  }
}`

/**
 * On a busy machine, the clock would charge the large events here more than the node's usual share.
 */
const ONE_GROUP = { orderedGroups: 1, handlerPercent: 6_400 }

const create = (node: HalleyNode, key = 'log') =>
  eventually(() => node.ordered.deploy(key, { code: LOG }))

/** In small events, which a busy machine finishes within the time limit of a handler. */
async function append(
  node: HalleyNode,
  count: number,
  { key = 'log', size = 10 } = {}
): Promise<void> {
  for (let left = count; left > 0; left -= 100)
    await node.ordered.put(key, { value: { count: Math.min(left, 100), size }, update: true })
}

test('a new member copies the rows while they are written, and serves them', async () => {
  await using nodes = new Nodes({
    workers: 1,
    tuning: { ...ONE_GROUP, pieceBytes: 65_536, replaceAfterMs: 2_000 }
  })
  await nodes.start('abc')
  await create(nodes.at('a'))
  await append(nodes.at('a'), 2_100, { size: 200 })
  await nodes.whole()
  await nodes.stop('c')
  let [length, isWriting] = [2_100, true]
  const writing = (async () => {
    for (; isWriting; length += 2) await append(nodes.at('a'), 2)
  })()
  await nodes.start('d')
  await nodes.whole().finally(() => {
    isWriting = false
  })
  await writing
  // Without b, d is sure to have the last write.
  await nodes.stop('b')
  await append(nodes.at('a'), 2)
  length += 2
  await nodes.stop('a')
  await until(async () => (await nodes.at('d').ordered.groups())[0]?.state === 'lost')
  await nodes.at('d').ordered.recover()
  assert.deepEqual((await nodes.at('d').ordered.get('log')).value, [length, length, length])
  assert.equal(
    (await nodes.at('d').ordered.rows('log', { start: '002000', limit: 1 })).rows[0]?.key,
    '002000'
  )
})

/** The keys of the group's state that belong to rows, as a node that has stopped has them. */
async function rowKeysAt(folder: string): Promise<number> {
  const storage = await openLmdbStorage({ folder })
  const count = [...orderDisk(storage).scan({ after: 'G\0dx', before: 'G\0dy' })].length
  await storage.close()
  return count
}

test('rows count towards the storage limit, until their object is deleted or expires, and then leave the disk', async () => {
  await using nodes = new Nodes({ n: 1, tuning: { ...ONE_GROUP, ownerStorageBytes: 1_500_000 } })
  await nodes.start('a')
  const node = nodes.at('a')
  await create(node)
  await append(node, 1_200, { size: 1_000 })
  await assert.rejects(append(node, 100, { size: 5_000 }), { code: 'STORAGE_EXCEEDED' })
  assert.deepEqual((await node.ordered.get('log')).value, [1_200, 1_200, 1_200])
  await node.ordered.delete('log')
  await node.ordered.put('brief', {
    code: LOG.replace('length: 0,', `length: 0, onPut() { comet.rows.put('a', 1) },`),
    ttl: '1s'
  })
  await create(node, 'kept')
  await append(node, 100, { key: 'kept', size: 5_000 })
  await until(async () => !(await node.ordered.get('brief', { payload: 'a' })).found)
  await until(async () => {
    await nodes.stop()
    const left = await rowKeysAt(nodes.folderOf('a'))
    await nodes.start('a')
    await nodes.whole(1)
    // The rows that are kept, and their totals.
    return left === 101
  })
})

/** Stores the precious row, and has it dropped from the logs by the writes that follow. */
async function applyPrecious(nodes: Nodes, members: number): Promise<void> {
  const node = nodes.at('a')
  await create(node)
  await node.ordered.put('log', { value: { key: 'precious', value: PRECIOUS }, update: true })
  await nodes.whole(members)
  // A checkpoint is due after 4 MiB at the latest.
  await append(node, 600, { size: 9_000 })
}

test('a handler never sees a row that is damaged at the leader: another member takes over', async () => {
  await using nodes = new Nodes({ tuning: ONE_GROUP })
  await nodes.start('abc')
  await applyPrecious(nodes, 3)
  const leader = await nodes.damageLeader()
  const { id, ordered } = nodes.at(leader)
  await until(async () => {
    const { value, coordinator } = await ordered.get('log', { payload: 'precious' })
    assert.equal(value, PRECIOUS)
    return coordinator === id
  })
  assert.equal(nodes.at(leader).status().counters.seatsLost, 1)
})

test('a damaged row without another copy fails the events that read it, until it is put again', async () => {
  await using nodes = new Nodes({ n: 1, tuning: ONE_GROUP })
  await nodes.start('a')
  await applyPrecious(nodes, 1)
  await nodes.damageLeader()
  const { ordered } = nodes.at('a')
  await assert.rejects(ordered.get('log', { payload: 'precious' }), { code: 'STORAGE_FAILED' })
  await assert.rejects(ordered.rows('log', { prefix: 'p' }), { code: 'STORAGE_FAILED' })
  assert.equal((await ordered.get('log', { payload: 'other' })).value, 'absent')
  // The events of a batch read through the first one, so it is not known which of them has met the
  // damage.
  for (const keys of [
    ['other', 'precious', 'another'],
    ['precious', 'other', 'precious']
  ]) {
    const discarded = () => nodes.at('a').status().counters.batchesDiscarded ?? 0
    const earlier = discarded()
    const gets = keys.map((payload) => ordered.get('log', { payload }))
    assert.deepEqual(
      (await Promise.allSettled(gets)).map((one) =>
        'value' in one ? one.value.value : one.reason.code
      ),
      keys.map((key) => (key === 'precious' ? 'STORAGE_FAILED' : 'absent'))
    )
    assert.ok(discarded() > earlier)
  }
  let page = await ordered.exportOne('log')
  while (page.next !== undefined) page = await ordered.exportOne('log', { next: page.next })
  assert.deepEqual(page.unread, ['log'])
  await ordered.put('log', { value: { key: 'precious', value: 'new' }, update: true })
  assert.equal((await ordered.get('log', { payload: 'precious' })).value, 'new')
  // The 600 rows of `applyPrecious`, and the precious one.
  assert.equal((await ordered.rows('log')).count, 601)
})

test('imported rows may use the room of those that they replace, and leave nothing behind if they do not fit', async () => {
  await using nodes = new Nodes({
    n: 1,
    r: 1,
    w: 1,
    tuning: { ...ONE_GROUP, storageBytes: 1_000_000 }
  })
  await nodes.start('a')
  const node = nodes.at('a')
  const importRows = async (key: string, series: string, parts: number) => {
    for (let part = 0; part < parts; part++) {
      const rows = [{ key: `row ${part}`, value: 'x'.repeat(50_000) }]
      const versions =
        part === parts - 1 ? [{ code: LOG, handlers: ['onGet'], value: { length: parts } }] : []
      await node.ordered.import(key, versions, { rows, series, part })
    }
  }
  await create(node)
  // 14 parts take 700 KB of the node's 1 MB, so only a replacement or a small object fits as well.
  for (const series of ['first', 'second']) await importRows('log', series, 14)
  await assert.rejects(importRows('other', 'third', 14), { code: 'STORAGE_EXCEEDED' })
  await importRows('small', 'fourth', 4)
})
