// Whole nodes: libp2p on loopback, a database in a folder, a sandbox.
import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, test } from 'node:test'
import { steadyMs } from '@halley/clock'
import { type CreateNodeOptions, createNode, type HalleyNode } from '../src/index.ts'

let folder: string

before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'halley-node-'))
})

after(() => rm(folder, { recursive: true, force: true }))

/** Each is stopped at the end of its test. */
const started: HalleyNode[] = []

async function start(options: CreateNodeOptions): Promise<HalleyNode> {
  const node = await createNode(options)
  started.push(node)
  return node
}

afterEach(() => Promise.all(started.splice(0).map((node) => node.stop())))

test('three nodes keep what they acknowledged over a restart of all, and find each other again', async () => {
  const data = (at: number): string => join(folder, `node-${at}`)
  const first = await start({ data: data(0) })
  const others = [
    await start({ data: data(1), bootstrap: first.addresses() }),
    await start({ data: data(2), bootstrap: first.addresses() })
  ]
  const { versions } = await first.put('colour', { value: 'blue' })
  assert.equal(versions.length, 1)
  assert.equal((await (others[1] as HalleyNode).get('colour')).value, 'blue')
  const ids = [first, ...others].map(({ id }) => id)
  for (const node of [first, ...others]) await node.stop()

  const again = await start({ data: data(0) })
  const rest = [
    await start({ data: data(1), bootstrap: again.addresses() }),
    await start({ data: data(2), bootstrap: again.addresses() })
  ]
  assert.deepEqual(
    [again, ...rest].map(({ id }) => id),
    ids,
    'the identity lives in the folder'
  )
  assert.equal((await again.get('colour')).value, 'blue')
})

test('gets that follow each other without a pause let timers fire', async () => {
  const node = await start({ n: 1, r: 1, w: 1 })
  await node.put('k', { value: 1 })
  let isOver = false
  setTimeout(() => {
    isOver = true
  }, 50)
  const until = steadyMs() + 10_000
  while (!isOver && steadyMs() < until) await node.get('k')
  assert.ok(isOver)
})

test('a node alone says what is missing, and works with N = 1', async () => {
  const node = await start({})
  await assert.rejects(node.put('k', { value: 1 }), { code: 'READ_QUORUM_UNMET' })
  await node.put('k', { value: 1, n: 1 })
  assert.equal((await node.get('k')).value, 1)
  await node.stop()
  await assert.rejects(node.get('k'), { code: 'STOPPING' })
})

test('a write that waits when its node stops has an unknown outcome, and a later one is refused', async () => {
  const node = await start({ n: 1, r: 1, w: 1, data: join(folder, 'stopping') })
  const waiting = node.ordered.set('k', 1)
  await Promise.all([
    assert.rejects(waiting, { code: 'STOPPING', details: { outcome: 'unknown' } }),
    node.stop()
  ])
  await assert.rejects(node.ordered.set('k', 2), { code: 'STOPPING', details: {} })
})

test('a node that has stopped refuses the requests of operators', async () => {
  const node = await start({ n: 1, r: 1, w: 1 })
  await node.stop()
  await assert.rejects(node.health(), { code: 'STOPPING' })
  await assert.rejects(node.repair(), { code: 'STOPPING' })
  await assert.rejects(node.export(), { code: 'STOPPING' })
  await assert.rejects(node.ordered.keys(), { code: 'STOPPING' })
})

test('what a node cannot start with is refused with a code', async () => {
  const file = join(folder, 'file')
  await writeFile(file, 'not a folder')
  await assert.rejects(createNode({ data: file }), { code: 'NOT_A_FOLDER' })
  await assert.rejects(createNode({ data: join(file, 'below') }), { code: 'NOT_A_FOLDER' })
  // Other systems have no folder that nobody can add to.
  if (process.platform === 'linux')
    await assert.rejects(createNode({ data: '/proc/halley/data' }), { code: 'FOLDER_UNUSABLE' })
  await assert.rejects(createNode({ listen: ['somewhere'] }), { code: 'BAD_MULTIADDR' })
  const { addresses } = await start({ listen: '/ip4/127.0.0.1/tcp/0' as never })
  await assert.rejects(createNode({ bootstrap: addresses as never }), {
    code: 'BAD_MULTIADDR',
    message: /bootstrap takes a list of multiaddrs/
  })
  await assert.rejects(createNode({ n: 0 }), { code: 'QUORUM_INVALID' })
  await assert.rejects(createNode({ placement: 'star' }), { code: 'PLACEMENT_INVALID' })
  await assert.rejects(createNode({ weight: 2 }), { code: 'PLACEMENT_INVALID' })
  await assert.rejects(createNode({ placement: 'ring', weight: 0 }), { code: 'PLACEMENT_INVALID' })
  await assert.rejects(createNode({ placement: 'ring', zone: 'two words' }), {
    code: 'PLACEMENT_INVALID'
  })
  await assert.rejects(createNode({ tuning: { partitions: 100 } }), { code: 'TUNING_INVALID' })
  await assert.rejects(createNode({ tuning: { replicaTimeoutMs: -1 } }), { code: 'TUNING_INVALID' })
  await assert.rejects(createNode({ tuning: { outageMs: -1 } }), { message: /at least 0/ })
  await start({ data: join(folder, 'held'), tuning: { outageMs: 0 } })
  await assert.rejects(createNode({ data: join(folder, 'held') }), { code: 'FOLDER_IN_USE' })
})
