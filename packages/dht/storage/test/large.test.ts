// What a large database needs: read-ahead only where it helps, a warm page cache, and a start and a
// compaction that let the event loop run.
import assert from 'node:assert/strict'
import { readFileSync, truncateSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { until } from '../../../../test/support/wait.ts'
import { Compaction } from '../src/compaction.ts'
import { checkDatabaseFile } from '../src/lmdb/check.ts'
import { openLmdbEngine } from '../src/lmdb/engine.ts'
import { openLmdbStorage } from '../src/open.ts'
import { bytes, put } from './words.ts'

const MiB = 1024 * 1024
const ON_LINUX = {
  skip: process.platform !== 'linux' && 'this machine does not show its memory maps'
}

/** A closed database. */
async function filled(t: TestContext, values: number, valueBytes: number) {
  const folder = temporaryFolder(t)
  const storage = await openLmdbStorage({ folder })
  await storage.write(
    Array.from({ length: values }, (_, at) => put(`key-${at}`, 'v'.repeat(valueBytes)))
  )
  await storage.close()
  return { folder, file: join(folder, 'halley.mdb') }
}

/**
 * For each map of the file, whether the kernel reads ahead. It marks the others with `rr`, for
 * random reads.
 */
function readsAhead(file: string): boolean[] {
  const maps = readFileSync('/proc/self/smaps', 'utf8').split(`${file}\n`).slice(1)
  return maps.map((map) => !/^VmFlags:.*$/m.exec(map)?.[0].includes(' rr'))
}

test(
  'small values are read without read-ahead, also when the map has grown, and after a compaction',
  ON_LINUX,
  async (t) => {
    const { folder, file } = await filled(t, 10, 100)
    const storage = await openLmdbStorage({ folder, mapSizeBytes: MiB })
    t.after(() => storage.close())
    assert.deepEqual(readsAhead(file), [false])
    await storage.write(
      Array.from({ length: 4_000 }, (_, at) => put(`more-${at}`, 'v'.repeat(1_000)))
    )
    assert.deepEqual(new Set(readsAhead(file)), new Set([false]))
    await storage.compact()
    assert.deepEqual(readsAhead(file), [false])
  }
)

test('large values are read with read-ahead', ON_LINUX, async (t) => {
  const { folder, file } = await filled(t, 10, 100_000)
  const storage = await openLmdbStorage({ folder })
  t.after(() => storage.close())
  assert.deepEqual(readsAhead(file), [true])
  await storage.write([put('key-0', 'new')])
  assert.equal(storage.read('record', bytes('key-1'))?.length, 100_000)
})

test('a database is preloaded if it fits into half of the memory', async (t) => {
  const { folder, file } = await filled(t, 10, 100)
  await using handle = await open(file)
  let preloaded = 0
  t.mock.method(Object.getPrototypeOf(handle), 'read', async (chunk: Buffer) => {
    preloaded += chunk.length
    await new Promise(setImmediate)
  })
  const memory = t.mock.method(process, 'constrainedMemory')
  const preloadedWith = async (limit: number, isOver: () => boolean): Promise<number> => {
    // A database ends with zeros, which take no space here.
    truncateSync(file, 300 * MiB)
    memory.mock.mockImplementation(() => limit)
    memory.mock.resetCalls()
    preloaded = 0
    const storage = await openLmdbStorage({ folder })
    await until(isOver).finally(() => storage.close())
    return preloaded / MiB
  }
  assert.equal(await preloadedWith(600 * MiB, () => preloaded === 300 * MiB), 300)
  assert.equal(await preloadedWith(0, () => preloaded === 300 * MiB), 300)
  let polls = 0
  assert.equal(await preloadedWith(599 * MiB, () => memory.mock.callCount() > 0 && ++polls > 20), 0)
})

test('the event loop runs while the pages of a database are checked', async (t) => {
  const { file } = await filled(t, 4_000, 1_000)
  let turns = 0
  let immediate = setImmediate(function count() {
    turns++
    immediate = setImmediate(count)
  })
  await checkDatabaseFile(file, false).finally(() => clearImmediate(immediate))
  assert.ok(turns >= 3, `${turns} turns`)
})

test('a compaction sorts the keys that have changed meanwhile in runs', {
  skip: process.platform === 'win32' && 'this machine cannot compact a database that is in use'
}, async (t) => {
  const { file } = await filled(t, 10, 100)
  const engine = await openLmdbEngine(file)
  t.after(() => engine.close())
  const compaction = new Compaction(engine)
  t.after(() => compaction.discard())
  const changes = Array.from({ length: 21_000 }, (_, at) => put(`more-${at}`, 'v'))
  await compaction.source.commit(changes)
  // The mocks of node:test refuse arrays, and Array.prototype is one.
  const { sort } = Array.prototype
  const sorted: number[] = []
  Array.prototype.sort = function (this: unknown[], compare) {
    sorted.push(this.length)
    return sort.call(this, compare)
  }
  await compaction.copy().finally(() => (Array.prototype.sort = sort))
  assert.deepEqual(
    sorted.filter((keys) => keys >= 1_000),
    // A run has at most 20,000 keys.
    [20_000, 1_000]
  )
})
