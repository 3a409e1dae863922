// Code is stored once on a node, and is left out of messages.
import '../../support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { type TestContext, test } from 'node:test'
import { decodeMessage, HIGHEST_OBJECT_LIMITS, keyBytes, sha256 } from '@halley/model'
import { openLmdbStorage, SHARED_CODE_MARK, type Storage } from '@halley/storage'
import { createNode } from '../../../packages/interfaces/library/src/index.ts'
import { readCopies, saveCopy } from '../../../packages/interfaces/library/src/internal.ts'
import { load } from '../../../packages/node/node/src/driver/disk/disk.ts'
import { temporaryFolder } from '../../support/folder.ts'
import { type Cluster, clusters } from '../../support/memory-cluster.ts'
import { until } from '../../support/wait.ts'

const COUNTER = 'export default { n: 0, onUpdate() { this.n++ }, onGet() { return this.n } }'
const counter = (bytes: number): string => `${COUNTER}//`.padEnd(bytes, '.')
const [SMALL, LARGE] = [counter(1_000), counter(65_536)]
const ALL = [0, 1, 2]

const cluster = clusters()

/**
 * Three nodes that all take part in each request, so that nothing is in flight after its answer.
 */
async function three(t: TestContext, tuning = {}): Promise<Cluster> {
  const nodes = cluster(t, { quorum: { n: 3, r: 3, w: 3 }, ...tuning })
  await nodes.member(0).client.put('met', { value: 0 })
  return nodes
}

/** The hashes of the sources that a node stores. */
function sourcesIn(storage: Storage): string[] {
  const names = [...storage.scan('meta')].map(({ key }) => Buffer.from(key).toString())
  return names.filter((name) => name.startsWith('code ')).map((name) => name.slice('code '.length))
}

function codeOnDisk(storage: Storage, key: string): string | undefined {
  const loaded = load(storage, key, true)
  return loaded.type === 'storage.loaded' ? loaded.copy.record.siblings[0]?.code?.source : undefined
}

test('a write is equally large with 1 KB and with 64 KB of code, on the wire and on the disks', async (t) => {
  const { member } = await three(t)
  const [sent, written] = [[] as number[], [] as number[]]
  for (const at of ALL) {
    const { driver, storage } = member(at)
    const { onFrame } = driver.events
    t.mock.method(driver.events, 'onFrame', (...[from, frame]: Parameters<typeof onFrame>) => {
      // Pings and other messages without a copy are shorter.
      if (frame.length > 70) sent.push(frame.length)
      onFrame(from, frame)
    })
    const { write } = storage
    t.mock.method(storage, 'write', (...[changes]: Parameters<typeof write>) => {
      written.push(
        changes.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0)
      )
      return write(changes)
    })
  }
  const largest = async (key: string, code: string): Promise<number[]> => {
    await member(0).client.put(key, { code })
    sent.length = written.length = 0
    for (const at of ALL) await member(at).client.put(key, { value: 1, update: true })
    assert.equal((await member(1).client.get(key)).value, 3)
    return [Math.max(...sent), Math.max(...written)]
  }
  const [small, large] = [await largest('a', SMALL), await largest('b', LARGE)]
  t.diagnostic(`the largest message and batch, in bytes: ${small} with 1 KB, ${large} with 64 KB`)
  // The coordinators of the two keys may differ, and with them the lengths of numbers.
  for (const [at, bytes] of large.entries())
    assert.ok(bytes < 300 && Math.abs(bytes - small[at]!) <= 4)
})

test('objects share a source, which is freed after its last use', async (t) => {
  const { member } = await three(t)
  const { client } = member(0)
  const stored = (...sources: string[]) =>
    until(() =>
      ALL.every((at) => `${sourcesIn(member(at).storage)}` === `${sources.map(sha256).sort()}`)
    )
  const keys = Array.from({ length: 8 }, (_, at) => `k${at}`)
  await Promise.all(keys.map((key) => client.put(key, { code: LARGE })))
  await stored(LARGE)
  await Promise.all(keys.slice(1).map((key) => client.deploy(key, { code: SMALL })))
  await stored(LARGE, SMALL)
  // One use ends while another begins.
  await Promise.all([client.delete('k0'), client.put('new', { code: LARGE })])
  await Promise.all(keys.slice(1).map((key) => client.delete(key)))
  // A tombstone keeps deployed code, until it is purged or replaced.
  for (const at of ALL) assert.equal(codeOnDisk(member(at).storage, 'k1'), SMALL)
  await Promise.all(keys.slice(1).map((key) => client.put(key, { value: 0 })))
  await stored(LARGE)
  for (const at of ALL) assert.equal(codeOnDisk(member(at).storage, 'new'), LARGE)
  await client.delete('new')
  await stored()
})

test('a replica that lacks the code fetches it, and has it after a crash if it has acknowledged', async (t) => {
  const { member, kill, restart } = await three(t)
  const { client } = member(0)
  const { coordinator } = await client.put('alone', { code: LARGE, n: 1, r: 1, w: 1 })
  let key = 'k'
  while ((await client.put(key, { code: COUNTER })).coordinator !== coordinator) key += 'k'
  const frames = ALL.map((at) => t.mock.method(member(at).driver.events, 'onFrame').mock)
  await client.deploy(key, { code: LARGE })
  for (const at of ALL) kill(at)
  const types = frames.flatMap(({ calls }) =>
    calls.map((call) => decodeMessage(call.arguments[1]).type)
  )
  // One fetch for each of the two replicas. The coordinator had the code already, from `alone`.
  assert.equal(types.filter((type) => type === 'source').length, 2)
  for (const at of ALL) restart(at)
  for (const at of ALL) assert.equal(codeOnDisk(member(at).storage, key), LARGE)
})

test('1 MiB of code is deployed and imported through any node', async (t) => {
  const { member } = await three(t, {
    handlerPercent: 6_400,
    objectCpuMs: 60_000,
    ownerCpuMs: 60_000
  })
  const code = counter(HIGHEST_OBJECT_LIMITS.codeBytes)
  for (const at of ALL) {
    await member(at).client.deploy(`k${at}`, { code })
    await member(at).client.restore('imported', [{ code, handlers: ['onGet'], value: { n: at } }])
    assert.equal((await member(0).client.get('imported')).value, at)
    assert.equal(codeOnDisk(member(at).storage, `k${at}`), code)
  }
})

test('a source whose last use ended just before a crash is freed at the next start', async (t) => {
  const { member, kill, restart } = await three(t)
  await member(0).client.put('k', { code: LARGE })
  const { storage } = member(2)
  const { write } = storage
  t.mock.method(storage, 'write', (...[changes]: Parameters<typeof write>) =>
    changes.every(({ space }) => space === 'meta') ? new Promise(() => {}) : write(changes)
  )
  await member(0).client.delete('k')
  assert.deepEqual(sourcesIn(storage), [sha256(LARGE)])
  kill(2)
  restart(2)
  await until(() => sourcesIn(member(2).storage).length === 0)
})

test('a damaged source is replaced from the other homes', async (t) => {
  const { member, kill, restart } = await three(t, { exchangeEveryMs: 100 })
  for (const key of ['a', 'b']) await member(0).client.put(key, { code: LARGE, n: 3, r: 2, w: 3 })
  assert.ok(member(2).storage.faults.flipBit('meta', keyBytes(`code ${sha256(LARGE)}`)))
  kill(2)
  restart(2)
  assert.equal((await member(2).client.get('a')).value, 0)
  for (const at of ALL) member(at).meetNeighbours()
  await until(() => ['a', 'b'].every((key) => codeOnDisk(member(2).storage, key) === LARGE))
})

test('a backup has the code', async (t) => {
  const root = temporaryFolder(t)
  const [data, backup] = [join(root, 'data'), join(root, 'backup')]
  const start = () => createNode({ data, n: 1, r: 1, w: 1, workers: 0 })
  const stored = async (folder: string) => {
    const storage = await openLmdbStorage({ folder })
    const found: unknown[] = [
      storage.read('meta', SHARED_CODE_MARK) !== undefined,
      sourcesIn(storage).length
    ]
    await storage.close()
    for await (const { versions } of readCopies([folder])) found.push(versions[0]?.code)
    return found
  }

  const node = await start()
  t.after(() => node.stop())
  await node.put('a', { code: COUNTER })
  await node.put('b', { code: LARGE })
  await saveCopy(backup, Readable.from(node.copy()))
  await node.stop()
  assert.deepEqual(await stored(backup), [true, 1, COUNTER, LARGE])
})
