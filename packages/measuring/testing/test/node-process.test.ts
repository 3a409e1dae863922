// Tests the members of a test node that describe its process and its machine.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HalleyNode } from 'halley'
import { classCode } from '../../../../test/support/class-code.ts'
import { createTestNetwork, type TestNode } from '../src/index.ts'

type Nodes = [TestNode, TestNode, TestNode]

test('status, peers, health and readiness follow a crash and a restart', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [first, second, third] = network.nodes as Nodes
  // This compiles only if a test node has every member of a real one.
  const node: HalleyNode = first
  await node.set('k', 1)
  await network.advance('5s')
  const { uptimeMs, counters, ...status } = node.status()
  assert.partialDeepStrictEqual(status, {
    id: 'n0',
    placement: 'xor',
    peers: 2,
    records: 1,
    warnings: []
  })
  assert.deepEqual([uptimeMs, counters.puts, counters.messagesSent], [network.now, 1, undefined])
  assert.deepEqual(node.addresses(), ['/ip4/10.0.0.1/tcp/4001'])
  assert.partialDeepStrictEqual(await node.health(), { copies: { objects: 1, unknown: 0 } })
  assert.deepEqual([(await node.health()).beforeStop, node.readiness().ready], [[], true])
  assert.equal(node.ring(), undefined)
  await assert.rejects(node.leave(), { code: 'RING_ABSENT' })

  second.crash()
  await network.advance('15s')
  assert.throws(() => second.status(), { code: 'STOPPING' })
  assert.deepEqual(
    node.peers().flatMap(({ id, connected }) => (connected ? id : [])),
    [third.id]
  )
  assert.match(node.status().warnings.join(), /n1 is down/)
  assert.notDeepEqual((await node.health()).beforeStop, [])

  const before = network.now
  await node.drain()
  assert.deepEqual([network.now - before, node.readiness().ready], [10_000, false])
  const counting = assert.rejects(node.health(), { code: 'STOPPING' })
  first.crash()
  await counting
  first.restart()
  await network.advance('5s')
  assert.partialDeepStrictEqual(node.status(), { uptimeMs: 5_000, counters: { puts: 0 } })
  assert.equal(node.readiness().ready, true)

  const visitor = await network.join({ visitor: true })
  assert.equal(visitor.status().role, 'visitor')
  assert.equal(node.peers().find(({ id }) => id === visitor.id)?.visitor, true)
})

test('a node shows its ring, leaves it, and removes a member that is gone', async () => {
  await using network = await createTestNetwork({ nodes: 5, placement: 'ring' })
  const [node, leaving, lost] = network.nodes as Nodes
  await network.advance('10s')
  const joined = () =>
    node.ring()!.members.flatMap(({ id, status }) => (status === 'joined' ? id : []))
  assert.deepEqual(node.ring()!.members[1]!.addresses, leaving.addresses())
  await assert.rejects(node.leave('n9'), { code: 'MEMBER_UNKNOWN' })
  let hasDeparted = false
  void leaving.departed.then(() => (hasDeparted = true))
  await network.advance('1s')
  assert.equal(hasDeparted, false)
  await leaving.leave()
  assert.equal(hasDeparted, true)
  await leaving.stop()
  lost.crash({ forGood: true })
  await network.advance('5s')
  const up = network.nodes.filter(({ isReachable }) => isReachable)
  for (const key of 'abcdef') await node.set(key, 1)
  await network.advance('5s')
  assert.ok(up.some((one) => one.hints().kept[0]?.home === lost.id))
  await node.leave(lost.id)
  assert.deepEqual(joined(), ['n0', 'n3', 'n4'])
})

test('activity has the lines, calls and failures of all nodes that answer', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [node, other, third] = network.nodes as Nodes
  const code = await classCode(`export default class Greeter {
    greet() { console.log('hello') }
    fail() { throw new Error('no') }
  }`)
  await node.classes.deploy('greeter', { code })
  await other.object('greeter', 'a').greet!()
  await assert.rejects(other.object('greeter', 'a').fail!())
  const { lines, next, silent } = await node.activity.logs('greeter')
  assert.deepEqual([lines[0]?.text, silent], ['hello', []])
  assert.deepEqual((await node.activity.logs('greeter', { next })).lines, [])
  const { methods, failures } = await node.activity.summary('greeter')
  assert.deepEqual(methods.map(({ name }) => name).sort(), ['fail', 'greet'])
  assert.match(failures[0]!.message, /no/)
  network.cut(node, other)
  third.pause(1_000)
  assert.deepEqual((await node.activity.logs('greeter')).silent, ['n1', 'n2'])
})

test('what needs a real machine is absent, or acts as without a data folder and an identity provider', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const [node] = network.nodes as Nodes
  for (const member of ['libp2p', 'copy']) assert.equal(member in node, false, member)
  assert.equal(JSON.parse(JSON.stringify(node)).id, node.id)
  assert.deepEqual(
    [node.timings(), await node.compact()],
    [[], { databaseBytes: 0, freedBytes: 0 }]
  )
  await assert.rejects(node.identify('a.b.c'), { code: 'SIGN_IN_UNSUPPORTED', message: /node\.as/ })
})
