// Tests the archive in a simulated network: files survive the loss of nodes, and folders converge after a partition.
import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { HalleyError, type PutOptions } from 'halley-dht'
import { createTestNetwork, type TestNetwork } from 'halley-dht/testing'
import { Archive, sizeOf } from './archive.ts'

const OWNER = createHash('sha256').update('secret').digest('hex')

async function* chunksOf(content: Uint8Array) {
  for (let at = 0; at < content.length; at += 70_000) yield content.subarray(at, at + 70_000)
}

async function read(archive: Archive, upload: string, start = 0, end = sizeOf(upload)): Promise<Buffer> {
  const pieces: Uint8Array[] = []
  for await (const piece of archive.read(upload, start, end)) pieces.push(piece)
  return Buffer.concat(pieces)
}

async function names(archive: Archive): Promise<string[]> {
  return Object.keys((await archive.folder('folder'))?.files ?? {}).sort()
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
    set: node!.set,
    put: async (key: string, options: PutOptions) => {
      if (/\/[13]$/.test(key) && keys.push(key) <= 3) throw new HalleyError('STORAGE_EXCEEDED', 'full')
      return node!.put(key, options)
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

test('only the owner changes a folder, and the first file of a name stays', async () => {
  await using network = await createTestNetwork()
  const [archive, other] = archivesOf(network)
  await archive!.makeFolder('folder', OWNER)
  const [one, two] = ['one.1', 'two.2']
  assert.equal(await archive!.add('folder', 'secret', 'a', one), true)
  assert.equal(await other!.add('folder', 'secret', 'a', two), false)
  assert.equal(await other!.add('folder', 'secret', 'a', one), true) // sent again
  await assert.rejects(other!.add('folder', 'guess', 'b', two), { code: 'REFUSED' })
  await assert.rejects(other!.remove('folder', 'guess', 'a', one), { code: 'REFUSED' })
  await assert.rejects(other!.removeFolder('folder', 'guess'), { code: 'REFUSED' })
  await other!.remove('folder', 'secret', 'a', one)
  assert.equal(await archive!.add('folder', 'secret', 'a', one), false) // a late retry
  assert.deepEqual(await names(archive!), [])
})

test('after a split, all files of both sides are there, and none that was removed', async () => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const archives = archivesOf(network)
  const [here, there] = [archives[0]!, archives[5]!]
  await here.makeFolder('folder', OWNER)
  for (const name of ['old', 'older']) await here.add('folder', 'secret', name, `${name}.1`)
  await network.advance('1m')
  network.partition(network.nodes.slice(0, 3))
  await here.add('folder', 'secret', 'of here', 'h.1')
  await there.add('folder', 'secret', 'of there', 't.1')
  await there.remove('folder', 'secret', 'old', 'old.1')
  network.heal()
  await network.advance('2m')
  for (const archive of archives) assert.deepEqual(await names(archive), ['of here', 'of there', 'older'])
})

test('a full folder refuses files, merges, and still removes', async () => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const archives = archivesOf(network)
  const hash = (text: string) => createHash('sha256').update(text).digest('hex')
  const files = Object.fromEntries(
    Array.from({ length: 200 }, (_, at) => [hash(`${at}`), `${hash(`${at}`).slice(48)}.17000000`])
  )
  await archives[0]!.makeFolder('folder', OWNER, files)
  await assert.rejects(archives[0]!.add('folder', 'secret', 'x', 'x.1'), {
    code: 'HANDLER_THREW'
  })
  await network.advance('1m')
  network.partition(network.nodes.slice(0, 3))
  const [first, second] = Object.entries(files)
  await archives[0]!.remove('folder', 'secret', ...first!)
  await archives[5]!.remove('folder', 'secret', ...second!)
  network.heal()
  await network.advance('2m')
  for (const archive of archives) assert.equal((await names(archive)).length, 198)
})
