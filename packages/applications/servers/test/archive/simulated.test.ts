// Tests the archive in a simulated network: files survive the loss of nodes, and a repository
// belongs to one user.
import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { HalleyError, type SetOptions } from 'halley-dht'
import { createTestNetwork, type TestNetwork } from 'halley-dht/testing'
import { Archive } from '../../src/archive/archive.ts'
import { catalogsOf, names } from './catalogs.ts'

async function* chunksOf(content: Uint8Array) {
  for (let at = 0; at < content.length; at += 70_000) yield content.subarray(at, at + 70_000)
}

async function read(archive: Archive, ...part: Parameters<Archive['read']>): Promise<Buffer> {
  return buffer(await archive.read(...part))
}

const archivesOf = ({ nodes }: TestNetwork) => nodes.map((node) => new Archive(node))

test('a file is read in whole and in part at another node, while one is down', async () => {
  await using network = await createTestNetwork()
  const [first, , third] = archivesOf(network)
  const content = randomBytes(5_000_000)
  const { upload, hash } = await first!.write(chunksOf(content))
  assert.equal(hash, createHash('sha256').update(content).digest('hex'))
  network.nodes[1]!.crash()
  assert.deepEqual(await read(third!, upload), content)
  for (const [start, end] of [
    [0, 1],
    [1_047_551, 1_047_553],
    [2_095_104, 5_000_000],
    [7, 7]
  ] as const)
    assert.deepEqual(await read(third!, upload, start, end), content.subarray(start, end))
  const atOnce = await first!.write(Readable.from([content]))
  assert.deepEqual(await read(third!, atOnce.upload), content)
  const nothing = await first!.write(chunksOf(new Uint8Array()))
  assert.equal((await read(third!, nothing.upload)).length, 0)
})

test('pieces for which there is no room get another key, and are read and deleted there', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [node] = network.nodes
  const keys: string[] = []
  const archive = new Archive({
    get: node!.get,
    delete: node!.delete,
    // The first three attempts to store a piece under a key that ends with /1 or /3 fail.
    set: async (key: string, value: unknown, options?: SetOptions) => {
      if (/\/[13]$/.test(key) && keys.push(key) <= 3)
        throw new HalleyError('STORAGE_EXCEEDED', 'full')
      return node!.set(key, value as Uint8Array, options)
    }
  })
  const content = randomBytes(4_500_000)
  const { upload } = await archive.write(chunksOf(content))
  assert.deepEqual(await read(archive, upload), content)
  const exists = async (key: string) => (await node!.get(key)).found
  assert.deepEqual(await Promise.all(keys.map(exists)), [false, false, false, true])
  await archive.discard(upload)
  for (const key of keys) assert.equal(await exists(key), false)
})

test('an upload that breaks off leaves no pieces', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  const keys: string[] = []
  const set = (key: string, value: unknown, options?: SetOptions) =>
    node.set(keys[keys.push(key) - 1]!, value as Uint8Array, options)
  async function* broken() {
    yield randomBytes(2_500_000)
    throw new Error('the client has gone')
  }
  await assert.rejects(new Archive({ ...node, set }).write(broken()), /has gone/)
  assert.deepEqual(await Promise.all(keys.map(async (key) => (await node.get(key)).found)), [
    false,
    false
  ])
})

test('only the owner uses a repository, and of two uploads with one name, one stays', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [archive] = archivesOf(network)
  const catalogs = catalogsOf(network)
  const [mine, other] = await Promise.all([
    catalogs[0]!.open('a/', 'secret'),
    catalogs[1]!.open('a/', 'secret')
  ])
  const stranger = await catalogs[1]!.open('a/', 'guess')
  await assert.rejects(mine.find('config'), { code: 'NOT_FOUND' })
  await mine.create()
  const write = async () => (await archive!.write(chunksOf(randomBytes(10)))).upload
  const uploads = [await write(), await write()] as const
  const added = await Promise.allSettled([
    mine.add('data/x', uploads[0]),
    other.add('data/x', uploads[1])
  ])
  const exist = () => Promise.all(uploads.map((upload) => archive!.exists(upload)))
  assert.deepEqual((await exist()).toSorted(), [false, true])
  assert.deepEqual(
    await exist(),
    added.map(({ status }) => status === 'fulfilled')
  )
  for (const act of [
    stranger.create,
    stranger.delete,
    () => stranger.remove('data/x'),
    () => names(stranger)
  ])
    await assert.rejects(act(), { code: 'NOT_OWNER' })
  await assert.rejects(network.nodes[0]!.ordered.delete('archive-repository//a/'), {
    code: 'REFUSED'
  })
  await other.delete()
  assert.deepEqual(await exist(), [false, false])
  await stranger.create()
})

test('a file stays until the last user who has stored it deletes it', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [[archive], [catalog]] = [archivesOf(network), catalogsOf(network)]
  for (const user of ['ann', 'bob', 'bob'])
    await catalog!.keep('hash', user, (await archive!.write(chunksOf(randomBytes(10)))).upload)
  const upload = (await catalog!.find('hash')) as string
  await catalog!.release('hash', 'ann')
  await assert.rejects(catalog!.release('hash', 'ann'), { code: 'NOT_OWNER' })
  assert.deepEqual([await catalog!.find('hash'), await archive!.exists(upload)], [upload, true])
  await catalog!.release('hash', 'bob')
  assert.deepEqual([await catalog!.find('hash'), await archive!.exists(upload)], [undefined, false])
})
