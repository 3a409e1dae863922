// Real nodes that come and go on an open network. They listen on `localhost` by its name, so they
// count as reachable by strangers.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import {
  type CreateNodeOptions,
  createNode,
  type HalleyNode
} from '../../../packages/interfaces/library/src/index.ts'
import { temporaryFolder } from '../../support/folder.ts'
import { eventually, until } from '../../support/wait.ts'

const KEYS = Array.from({ length: 24 }, (_, at) => `key ${at}`)

/** Returns a function that starts a node, by default beside the first one. */
function openNetwork(t: TestContext, tuning: CreateNodeOptions['tuning'] = {}) {
  const nodes: HalleyNode[] = []
  t.after(() => Promise.all(nodes.map((node) => node.stop())))
  return async (options: CreateNodeOptions = {}): Promise<HalleyNode> => {
    const node = await createNode({
      listen: ['/dns4/localhost/tcp/0'],
      bootstrap: nodes[0]?.addresses() ?? [],
      ...options,
      tuning: { orderedGroups: 4, ...tuning, ...options.tuning }
    })
    nodes.push(node)
    return node
  }
}

/** Waits until the lookups of all these nodes list exactly `homes`. */
async function homesAre(homes: readonly HalleyNode[], ...others: HalleyNode[]): Promise<void> {
  const expected = homes.map(({ id }) => id).sort()
  for (const node of [...homes, ...others])
    await eventually(async () => assert.deepEqual((await node.lookup('any')).sort(), expected))
}

/** A node counts its neighbours once a second, and has an exchange with each from then on. */
async function established(homes: readonly HalleyNode[]): Promise<void> {
  await homesAre(homes)
  for (const home of homes)
    await eventually(async () => assert.deepEqual(await home.repair(), { exchanges: 2 }))
}

/** Sets each key twice: as an always-writable object, and as an ordered one. */
async function writeAll(node: HalleyNode, value: string): Promise<void> {
  for (const store of [node, node.ordered])
    await Promise.all(KEYS.map((key) => eventually(() => store.set(key, value))))
}

async function assertAll(node: HalleyNode, expected: string): Promise<void> {
  for (const store of [node, node.ordered])
    for (const { value } of await Promise.all(KEYS.map((key) => eventually(() => store.get(key)))))
      assert.equal(value, expected)
}

test('nodes that stop hand over what was written while they were homes, in turn or together', async (t) => {
  const start = openNetwork(t)
  const stable = [await start(), await start(), await start()] as const
  const data = temporaryFolder(t)
  const passing = [
    await start({ data }),
    await start(),
    await start(),
    await start(),
    await start()
  ]
  await homesAre([...stable, ...passing])
  // The groups are created only now, so the passing nodes are among their members.
  await writeAll(stable[0], 'kept')
  for (const node of passing.slice(0, 2)) await node.stop()
  await Promise.all(passing.slice(2).map((node) => node.stop()))
  await homesAre(stable)
  await assertAll(stable[1], 'kept')
})

test('a newcomer to an established network serves at once, and stores after its probation', async (t) => {
  // With this setting, the network puts newcomers on probation almost from its start. How long a
  // probation lasts is the newcomer's own setting.
  const start = openNetwork(t, { probationMs: 5 })
  const data = temporaryFolder(t)
  const homes = [await start(), await start(), await start({ data })] as [
    HalleyNode,
    HalleyNode,
    HalleyNode
  ]
  await established(homes)
  await writeAll(homes[0], 'first')
  const patient = { probationMs: 3_600_000 }
  const waiting = await start({ tuning: patient })
  const visitor = await start({ tuning: patient, bootstrap: waiting.addresses(), visitor: true })
  const behind = await start({ tuning: patient, bootstrap: visitor.addresses() })
  await homesAre(homes, waiting, behind)
  await writeAll(behind, 'second')
  await assertAll(waiting, 'second')
  for (const node of [waiting, behind])
    assert.partialDeepStrictEqual(node.status(), { role: 'probation', records: 0 })
  assert.partialDeepStrictEqual(
    homes[0].peers().find(({ id }) => id === waiting.id),
    { visitor: true, addresses: [] }
  )

  for (const node of [waiting, visitor])
    await node.libp2p.handle('/hello/1.0.0', (stream) => stream.close())
  // This node has met neither of them, so it has to find the first in the overlay.
  const other = await start({ tuning: patient })
  await other.libp2p.dialProtocol(waiting.libp2p.peerId, '/hello/1.0.0')
  await other.libp2p.dialProtocol(visitor.libp2p.getMultiaddrs(), '/hello/1.0.0')
  await homesAre(homes, other, waiting)
  await other.stop()

  const events: string[] = []
  const brief = await start({
    tuning: { probationMs: 1_000 },
    log: ({ event }) => events.push(event)
  })
  await until(() => events.includes('probation-ended'), 'the end of the probation')
  assert.ok(events.includes('probation-begun'))
  await homesAre([...homes, brief])
  await until(() => brief.status().records > 0, 'its copies')

  await homes[2].stop()
  const returned = await start({ data, tuning: patient })
  assert.equal(returned.status().role, undefined)
})

test('all homes can stop while their successors are on probation', async (t) => {
  const start = openNetwork(t, { probationMs: 5 })
  const homes = [await start(), await start(), await start()] as const
  await established(homes)
  await writeAll(homes[0], 'kept')
  const patient = { tuning: { probationMs: 3_600_000 } }
  const successors = [await start(patient), await start(patient), await start(patient)] as const
  await homesAre(homes, ...successors)
  for (const home of homes) await home.stop()
  await homesAre(successors)
  await assertAll(successors[0], 'kept')
})

test('a visitor serves all kinds of request, stores nothing, and lets others join through it', async (t) => {
  const start = openNetwork(t)
  const visitor = await start({ visitor: true })
  const homes = [await start(), await start(), await start()] as const
  await homesAre(homes, visitor)
  const watch = visitor.watch(KEYS[0] as string)
  assert.equal((await watch.next()).value?.found, false)
  await writeAll(visitor, 'through the visitor')
  assert.equal((await watch.next()).value?.value, 'through the visitor')
  await watch.return()
  await assertAll(visitor, 'through the visitor')
  await assert.rejects(visitor.get(KEYS[0] as string, { ownCopy: true }), {
    code: 'OWN_COPY_UNAVAILABLE'
  })
  assert.partialDeepStrictEqual(visitor.status(), { role: 'visitor', records: 0 })
  await visitor.stop()
  await assertAll(homes[0], 'through the visitor')
})

test('a visitor is refused in a ring, and on a folder that holds objects', async (t) => {
  await assert.rejects(createNode({ visitor: true, placement: 'ring' }), {
    code: 'PLACEMENT_INVALID'
  })
  const data = temporaryFolder(t)
  const home = await createNode({ data, n: 1 })
  await home.set('key', 1).finally(() => home.stop())
  await assert.rejects(createNode({ data, n: 1, visitor: true }), {
    code: 'PLACEMENT_INVALID',
    message: /holds objects/
  })
})

test('nodes with data folders leave for good when they are told to, and the last one says that it could not', async (t) => {
  const start = openNetwork(t, { probationMs: 5 })
  const stable = [await start(), await start(), await start()] as const
  const told = await start({ data: temporaryFolder(t) })
  const flagged = await start({ data: temporaryFolder(t), leaveOnStop: true })
  await homesAre([...stable, told, flagged])
  await writeAll(stable[0], 'kept')
  await Promise.all([told.stop({ leave: true }), flagged.stop()])
  await homesAre(stable)
  await stable[2].stop()
  await assertAll(stable[0], 'kept')

  const last = await createNode({ data: temporaryFolder(t), n: 1 })
  await last.set('key', 1).catch((error) => last.stop().then(() => Promise.reject(error)))
  await assert.rejects(last.stop({ leave: true }), { code: 'HANDOVER_INCOMPLETE' })
})
