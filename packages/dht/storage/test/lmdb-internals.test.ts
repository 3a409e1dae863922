// The parts of lmdb-js without types or documentation that the storage uses. Its version is pinned
// (test/architecture/pins.test.ts).
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import * as lmdb from 'lmdb'

interface Internals {
  readonly env: { startWriting(address: number, committed: (status: number) => unknown): unknown }
  readerList(): string
}

async function open(t: TestContext): Promise<lmdb.RootDatabase & Internals> {
  const folder = await mkdtemp(join(tmpdir(), 'halley-lmdb-'))
  const root = lmdb.open({
    path: join(folder, 'test.mdb'),
    overlappingSync: false,
    eventTurnBatching: false
  })
  t.after(async () => {
    await root.close()
    await rm(folder, { recursive: true })
  })
  return root as lmdb.RootDatabase & Internals
}

it('a native read transaction enters this process in the list of readers, which is a text', async (t) => {
  const root = await open(t)
  const { Txn } = (
    lmdb as unknown as {
      nativeAddon: { Txn: new (env: unknown, flags: number) => { abort(): void } }
    }
  ).nativeAddon
  // This flag makes the transaction read-only.
  const entry = new Txn(root.env, 0x20000)
  assert.match(root.readerList(), new RegExp(`^ *${process.pid} `, 'm'))
  entry.abort()
})

it('a commit reports its status through env.startWriting, and 0 is success', async (t) => {
  const root = await open(t)
  const statuses: number[] = []
  const startWriting = root.env.startWriting.bind(root.env)
  const value: typeof startWriting = (address, committed) =>
    startWriting(address, (status) => {
      statuses.push(status)
      return committed(status)
    })
  Object.defineProperty(root.env, 'startWriting', { value })
  await root.put('key', 'value')
  assert.deepEqual(statuses, [0])
})

it('the statistics count entries and the pages of each tree', async (t) => {
  const root = await open(t)
  await root.put('key', 'value')
  const stats = root.getStats() as Record<string, unknown> &
    Record<'root' | 'free', Record<string, unknown>>
  assert.equal(stats.entryCount, 1)
  for (const name of ['pageSize', 'lastPageNumber'])
    assert.equal(typeof stats[name], 'number', name)
  for (const tree of [stats, stats.root, stats.free])
    for (const name of ['treeDepth', 'treeBranchPageCount', 'treeLeafPageCount', 'overflowPages'])
      assert.equal(typeof tree[name], 'number', name)
})
