// Whole nodes in a ring: libp2p on loopback, gossip, joining, leaving, and what a data folder
// remembers of it.
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, test } from 'node:test'
import {
  type CreateNodeOptions,
  createNode,
  type HalleyNode
} from '../../../packages/interfaces/library/src/index.ts'
import { until } from '../../support/wait.ts'

let folder: string

before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'halley-ring-'))
})

after(() => rm(folder, { recursive: true, force: true }))

/** Shorter intervals than the defaults, so that tests need not wait. */
const TUNING = { gossipEveryMs: 100, sweepEveryMs: 500, partitions: 64 }

/** Each is stopped at the end of its test. */
const started: HalleyNode[] = []

async function start(options: CreateNodeOptions = {}): Promise<HalleyNode> {
  const node = await createNode({ placement: 'ring', workers: 1, tuning: TUNING, ...options })
  started.push(node)
  return node
}

afterEach(() => Promise.all(started.splice(0).map((node) => node.stop())))

async function startMany(count: number, options: CreateNodeOptions = {}): Promise<HalleyNode[]> {
  const nodes = [await start(options)]
  while (nodes.length < count)
    nodes.push(await start({ ...options, bootstrap: (nodes[0] as HalleyNode).addresses() }))
  await until(
    () => new Set(nodes.map((node) => node.ring()?.digest)).size === 1,
    'all know the same'
  )
  return nodes
}

function joined(node: HalleyNode): string[] {
  return (node.ring()?.members ?? [])
    .filter(({ status }) => status === 'joined')
    .map(({ id }) => id)
}

test('every node knows every key’s nodes, and the same ones', async () => {
  const nodes = await startMany(4, { weight: 2, zone: 'here' })
  const [first] = nodes as [HalleyNode]
  assert.equal(first.status().placement, 'ring')
  assert.deepEqual(joined(first).sort(), nodes.map(({ id }) => id).sort())
  for (const { weight, zone, addresses, up } of first.ring()?.members ?? [])
    assert.deepEqual([weight, zone, addresses.length, up], [2, 'here', 1, true])
  for (const key of ['a', 'b', 'c']) {
    const lists = await Promise.all(nodes.map((node) => node.lookup(key)))
    for (const list of lists) assert.deepEqual(list, lists[0])
  }
  const { version, forms } = first.status().programs
  const others = [{ version, forms, nodes: 3 }]
  await until(
    () => first.status().programs.others.every((other) => other.version !== undefined),
    'it has met them all'
  )
  assert.deepEqual(first.status().programs, { version, forms, readByAll: forms, others })
  for (let at = 0; at < 12; at++)
    await (nodes[at % 4] as HalleyNode).put(`key-${at}`, { value: at })
  for (let at = 0; at < 12; at++)
    assert.equal((await (nodes[(at + 1) % 4] as HalleyNode).get(`key-${at}`)).value, at)
})

test('a restart is no join: the folder remembers the ring, and the node needs nobody to find it again', async () => {
  const data = join(folder, 'restart')
  const [first, second, third] = (await startMany(3)) as [HalleyNode, HalleyNode, HalleyNode]
  let fourth = await start({ data, bootstrap: first.addresses() })
  const before = joined(fourth).length
  assert.equal(before, 4)
  await fourth.stop()
  fourth = await start({ data })
  assert.equal(joined(fourth).length, 4, 'before it has heard from anybody')
  await until(() => fourth.status().peers === 3, 'it has found the others')
  await fourth.put('k', { value: 1 })
  assert.equal((await third.get('k')).value, 1)
  await until(
    () => [first, second, third].every((node) => node.ring()?.digest === fourth.ring()?.digest),
    'the new address is known'
  )
})

test('a node that leaves hands over all it has, is told so, and joins again only when told to', async () => {
  const data = join(folder, 'leaver')
  const rest = (await startMany(3)) as [HalleyNode, HalleyNode, HalleyNode]
  const bootstrap = rest[0].addresses()
  let leaver = await start({ data, bootstrap })
  await until(() => rest.every((node) => joined(node).length === 4), 'all have heard of it')
  for (let at = 0; at < 30; at++) await leaver.put(`key-${at}`, { value: at })
  await leaver.leave()
  await leaver.departed
  assert.equal(leaver.status().records, 0)
  assert.equal(leaver.ring()?.leaving, 'gone')
  await leaver.stop()
  await until(() => rest.every((node) => joined(node).length === 3), 'all know that it has left')
  for (let at = 0; at < 30; at++)
    assert.equal((await (rest[at % 3] as HalleyNode).get(`key-${at}`)).value, at)

  await assert.rejects(start({ data, bootstrap }), { code: 'NODE_LEFT' })
  leaver = await start({ data, bootstrap, rejoin: true })
  await until(() => rest.every((node) => joined(node).length === 4), 'it is a member again')
  assert.equal((await leaver.get('key-7')).value, 7)
})

test('a member that is gone for good is removed at any node, and what cannot leave says why', async () => {
  const [first, second, third] = (await startMany(3)) as [HalleyNode, HalleyNode, HalleyNode]
  await first.put('k', { value: 'kept' })
  await third.stop()
  await assert.rejects(first.leave('nobody'), { code: 'MEMBER_UNKNOWN' })
  await first.leave(third.id)
  await until(() => joined(first).length === 2 && joined(second).length === 2, 'both know it')
  assert.equal((await second.get('k')).value, 'kept')
  const alone = await start()
  await assert.rejects(alone.leave(), { code: 'LAST_MEMBER' })
  const open = await start({ placement: 'xor' })
  await assert.rejects(open.leave(), { code: 'RING_ABSENT' })
  assert.equal(open.ring(), undefined)
})

test('a folder of one placement is not taken for another', async () => {
  const data = join(folder, 'placed')
  const node = await start({ data })
  await node.stop()
  await assert.rejects(createNode({ data, workers: 1 }), { code: 'PLACEMENT_MISMATCH' })
  await assert.rejects(start({ data, tuning: { ...TUNING, partitions: 128 } }), {
    code: 'PLACEMENT_MISMATCH'
  })
})

test('a strict ring refuses what too few of a key’s own nodes can decide, where another one continues', async () => {
  for (const strict of [true, false]) {
    const nodes = await startMany(5, { strict })
    const [near, far] = nodes as [HalleyNode, HalleyNode]
    const homes = (await near.lookup('k')).slice(0, 3)
    const asked = nodes.find(({ id }) => !homes.includes(id)) as HalleyNode
    await far.put('k', { value: 'old' })
    await Promise.all(
      nodes.filter(({ id }) => homes.slice(1).includes(id)).map((node) => node.stop())
    )
    const put = asked.put('k', { value: 'new' })
    if (strict) await assert.rejects(put, { code: 'READ_QUORUM_UNMET' })
    else await put
  }
})
