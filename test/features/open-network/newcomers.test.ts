// Real newcomers to an open network. Nodes that listen on `localhost` by its name count as
// reachable by strangers.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { type TestContext, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import {
  type CreateNodeOptions,
  createNode,
  type HalleyNode
} from '../../../packages/interfaces/library/src/index.ts'
import { counterCode } from '../../support/class-code.ts'
import { temporaryFolder } from '../../support/folder.ts'
import { freePort } from '../../support/program.ts'
import { eventually, until } from '../../support/wait.ts'

async function start(t: TestContext, options: CreateNodeOptions): Promise<HalleyNode> {
  const node = await createNode({ listen: ['/dns4/localhost/tcp/0'], workers: 1, ...options })
  t.after(() => node.stop())
  return node
}

/**
 * A lone home whose network is old enough to put newcomers on probation. Its cores read the time
 * only when they get an input.
 */
async function startEstablished(t: TestContext, options: CreateNodeOptions): Promise<HalleyNode> {
  const home = await start(t, { ...options, tuning: { probationMs: 1 } })
  await setTimeout(2)
  await home.get('any key')
  return home
}

test('newcomers with another quorum stay visitors, however short their probation, and through each other', async (t) => {
  const first = await start(t, {})
  const second = await start(t, { bootstrap: first.addresses() })
  await until(() => first.status().peers === 1)
  const odd = { n: 1, r: 1, w: 1, tuning: { probationMs: 1 } }
  const listen = [`/dns4/localhost/tcp/${await freePort()}`]
  const newcomers = [await start(t, { ...odd, listen, bootstrap: first.addresses() })]
  for (const _ of [1, 2]) newcomers.push(await start(t, { ...odd, bootstrap: listen }))

  await eventually(() => newcomers[2]!.set('key', 1))
  for (const home of [first, second]) assert.equal((await home.keys()).keys.length, 1)
  for (const newcomer of newcomers) assert.equal(newcomer.status().role, 'probation')
})

test('a visitor of a single node demands only the numbers that it has named', async (t) => {
  const home = await start(t, { n: 1 })
  const visit = (named: CreateNodeOptions) =>
    start(t, { ...named, bootstrap: home.addresses(), visitor: true })
  for (const named of [{}, { w: 1 }]) {
    const visitor = await visit(named)
    await visitor.set(visitor.id, 1)
    assert.equal((await visitor.get(visitor.id)).value, 1)
  }
  for (const named of [{ w: 2 }, { n: 3, r: 1 }])
    await assert.rejects((await visit(named)).put('key', { value: 1 }), {
      code: 'WRITE_QUORUM_UNMET'
    })
})

test('a bootstrap node without its folder rejoins its network, with a newcomer', async (t) => {
  const [address, data] = [[`/dns4/localhost/tcp/${await freePort()}`], temporaryFolder(t)]
  const first = await start(t, { listen: address, data: temporaryFolder(t) })
  const before = await start(t, { bootstrap: address, data })
  await eventually(() => before.set('old', 1))
  await Promise.all([first.stop(), before.stop()])
  await start(t, { listen: address })
  const newcomer = await start(t, { bootstrap: address })
  await until(() => newcomer.status().peers === 1)

  const old = await start(t, { bootstrap: address, data })
  await eventually(async () => assert.equal((await newcomer.get('old')).value, 1))
  await eventually(() => newcomer.set('new', 2))
  await eventually(async () => assert.equal((await old.get('new')).value, 2))
})

test('a joiner does not say "not found" if its only contact has yet to reach the network', async (t) => {
  const port = await freePort()
  const silent = createServer((socket) => void socket.resume().on('error', () => socket.destroy()))
  t.after(() => void silent.close())
  await once(silent.listen(port, '127.0.0.1'), 'listening')
  const stranded = await start(t, { bootstrap: [`/ip4/127.0.0.1/tcp/${port}`] })
  const joiner = await start(t, { bootstrap: stranded.addresses() })
  await until(() => joiner.status().peers === 1)
  await assert.rejects(joiner.get('key'), { code: 'READ_QUORUM_UNMET' })
})

const LOOPBACK = { listen: ['/ip4/127.0.0.1/tcp/0'], n: 1 }
const isPrivate = (node: HalleyNode): boolean => node.status().deployedLimits !== undefined

test('a node that joins an open network by loopback is on probation like any other', async (t) => {
  const port = await freePort()
  await startEstablished(t, { n: 1, listen: [`/dns4/localhost/tcp/${port}`] })
  const second = await start(t, { ...LOOPBACK, bootstrap: [`/ip4/127.0.0.1/tcp/${port}`] })
  await until(() => second.status().role === 'probation', 'its probation')
  assert.equal(isPrivate(second), false)
})

test('a cluster on loopback is private until strangers can reach one of its nodes', async (t) => {
  const port = await freePort()
  const first = await start(t, { ...LOOPBACK, listen: [`/ip4/127.0.0.1/tcp/${port}`] })
  await first.put('guarded', { code: 'export default { secret: 1, onGet() { return 0 } }' })
  const visiting = { ...LOOPBACK, visitor: true, bootstrap: first.addresses() }
  const second = await start(t, visiting)
  await (await start(t, { ...visiting, bootstrap: [`/dns4/localhost/tcp/${port}`] })).get('guarded')
  assert.deepEqual([first, second].map(isPrivate), [true, true])
  assert.equal((await second.export()).objects.length, 1)

  const stranger = await start(t, { ...visiting, listen: ['/dns4/localhost/tcp/0'] })
  await until(() => ![first, second].some(isPrivate), 'both to follow')
  assert.equal((await stranger.get('guarded')).value, 0)
  assert.deepEqual((await stranger.export()).objects, [])
  const { warnings } = await first.classes.deploy('counter', { code: await counterCode(1) })
  assert.match(String(warnings), /open network/)
})

test('objects that a node has made alone do not spare it the probation, and reach the homes', async (t) => {
  const [address, data] = [[`/dns4/localhost/tcp/${await freePort()}`], temporaryFolder(t)]
  const quorum = { n: 1, r: 1, w: 1 }
  const joining = { ...quorum, data, bootstrap: address }
  const alone = await start(t, joining)
  await alone.put('made alone', { value: 1 })
  await alone.stop()
  const home = await startEstablished(t, { ...quorum, listen: address })

  for (const life of ['first', 'second']) {
    const node = await start(t, joining)
    await until(() => node.status().peers === 1)
    assert.equal(node.status().role, 'probation', life)
    await eventually(async () => assert.equal((await home.get('made alone')).value, 1))
    await node.stop()
  }
})

test('a node that only the others name recovers their group, and a stranger is told the flag', async (t) => {
  const tuning = { orderedGroups: 1 }
  const first = await start(t, { tuning })
  const joining = { tuning, bootstrap: first.addresses() }
  const operator = await start(t, { ...joining, visitor: true })
  const survivor = await start(t, { ...joining, allowExport: [operator.id] })
  const third = await start(t, joining)
  const stranger = await start(t, { ...joining, visitor: true })
  await eventually(() => survivor.ordered.put('key', { value: 1 }))
  for (const { ordered } of [operator, stranger]) await eventually(() => ordered.get('key'))
  const group = async () => (await survivor.ordered.groups())[0]
  await until(async () => (await group())?.members.length === 3)
  await Promise.all([first.stop(), third.stop()])
  await until(async () => (await group())?.state === 'lost')
  await assert.rejects(stranger.ordered.recover(), {
    code: 'NOT_A_HOME',
    message: /--allow-export/
  })
  assert.equal((await operator.ordered.recover()).groups.length, 1)
  assert.equal((await survivor.ordered.get('key')).value, 1)
})
