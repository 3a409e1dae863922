// Tests what an author is told about a single object: why its timer has failed, and that a put has
// ignored its lifetime.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TimerFailure } from '@halley/model'
import { createOperatorKey } from 'halley'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'

type Nodes = [TestNode, TestNode, TestNode]

/** Its timer throws the text "secret", in line 4 of this code, until an update empties the text. */
const failing = (more = '') => `export default {
  text: 'secret',
  onPut() { comet.setTimer('end', { after: '1s' }) },
  onTimer() { if (this.text) throw new Error(this.text) },
  onUpdate(incoming) { this.text = incoming.text },
  ${more}
}`

const failureAt = async (node: TestNode, key: string, options?: object) =>
  (await node.inspect(key, options)).versions[0]!.timerFailures?.[0] as TimerFailure

test('any node tells why a timer has failed, until it succeeds or the code changes', async () => {
  await using network = await createTestNetwork({ open: true, nodes: 3 })
  const [node, other] = network.nodes as Nodes
  for (const key of ['fails', 'recovers']) await node.put(key, { code: failing() })
  await node.put('deaf', {
    code: `export default { onPut() { comet.setTimer('end', { after: '1s' }) } }`
  })
  await network.advance('3s')
  const { at, message, ...failure } = await failureAt(other, 'fails')
  assert.deepEqual(failure, { timer: 'end', code: 'HANDLER_THREW', line: 4 })
  assert.match(message!, /secret/)
  assert.ok(at <= network.time && at > network.time - 3_000)
  await node.put('recovers', { update: true, value: { text: '' } })
  await network.advance('2m')
  assert.equal(await failureAt(other, 'recovers'), undefined)
  assert.equal((await failureAt(other, 'fails')).timer, 'end')
  assert.match((await failureAt(other, 'deaf')).message!, /no onTimer/)
  await node.deploy('fails', { code: failing('fixed: true') })
  assert.equal(await failureAt(other, 'fails'), undefined)
})

test('the message of an object that hides its state is only for those who may deploy to it', async () => {
  await using network = await createTestNetwork({ open: true, nodes: 3 })
  const [creator, other] = network.nodes as Nodes
  const [code, ownerKey] = [failing('onGet() {}'), createOperatorKey().privateKey]
  await creator.put('plain', { code })
  await creator.put('owned', { code, owned: true, ownerKey })
  await network.advance('3s')
  assert.match((await failureAt(creator, 'plain')).message!, /secret/)
  assert.match((await failureAt(other, 'owned', { ownerKey })).message!, /secret/)
  const stranger = { ownerKey: createOperatorKey().privateKey }
  for (const asking of [
    [other, 'plain'],
    [creator, 'plain', stranger],
    [creator, 'owned'],
    [creator, 'owned', stranger]
  ] as [TestNode, string, object?][]) {
    const { code, line, message } = await failureAt(...asking)
    assert.deepEqual([code, line, message], ['HANDLER_THREW', 4, undefined])
  }
  const logged = JSON.stringify(network.nodes.map((node) => node.logs('owned')))
  assert.match(logged, /HANDLER_THREW: only the owner/)
  assert.doesNotMatch(logged, /secret/)
})

const atReplicas = (options: string, more = '') => `export default {
  text: 'secret',
  onPut() { comet.setTimer('pulse', { ${options}, on: 'replica' }) },
  onTimer() { throw new Error(this.text) },
  ${more}
}`

test('any node tells why a timer at each replica has failed, which changes no version', async () => {
  await using network = await createTestNetwork({ open: true, nodes: 4 })
  const [node, other] = network.nodes as Nodes
  const ownerKey = createOperatorKey().privateKey
  await node.put('often', { code: atReplicas(`every: '5s'`) })
  await node.put('once', { code: atReplicas(`after: '1s'`, 'onGet() {}'), owned: true, ownerKey })
  await network.advance('10s')
  const { at, message, ...failure } = await failureAt(other, 'often')
  for (const one of [...network.nodes, await network.join({ visitor: true })])
    assert.equal((await failureAt(one, 'often')).timer, 'pulse')
  assert.deepEqual(failure, { timer: 'pulse', code: 'HANDLER_THREW', line: 4 })
  assert.match(message!, /secret/)
  assert.equal((await other.inspect('once')).versions.length, 1)
  const { at: retriedAt, message: hidden } = await failureAt(other, 'once')
  assert.deepEqual([retriedAt > network.time - 5_000, hidden], [true, undefined])
  assert.match((await failureAt(other, 'once', { ownerKey })).message!, /secret/)
  assert.doesNotMatch(JSON.stringify(network.nodes.map((one) => one.logs('once'))), /secret/)

  const { context } = await other.get('often')
  await network.advance('2m')
  assert.equal((await other.get('often')).context, context)
  assert.ok((await failureAt(other, 'often')).at > at)
})

test('the failure at a replica goes neither to new code nor to a new object', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [node] = network.nodes as Nodes
  const code = `export default {
    onUpdate() { comet.setTimer('pulse', { after: '1s', on: 'replica' }) },
    onTimer() { throw new Error('failed') }
  }`
  const keys = ['deployed', 'created']
  for (const key of keys) await node.put(key, { code })
  for (const key of keys) await node.put(key, { update: true, value: {} })
  await network.advance('3s')
  for (const key of keys) assert.equal((await failureAt(node, key)).timer, 'pulse')
  await node.deploy('deployed', { code: 'export default { onTimer() {} }' })
  await node.delete('created')
  await node.put('created', { code })
  await network.advance('10s')
  for (const key of keys) assert.equal(await failureAt(node, key), undefined)
})

test('each timer has its own failure, and of cleared ones the latest are kept', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [node] = network.nodes as Nodes
  const code = `export default {
    onPut() { for (const name of 'ab') comet.setTimer(name, { every: '5s', on: 'replica' }) },
    onUpdate({ names, isFixed }) {
      for (const name of this.names ?? []) if (name !== 'c') comet.clearTimer(name)
      this.names = names
      this.isFixed = isFixed
      for (const name of names) comet.setTimer(name, { after: '1s' })
    },
    onTimer({ name }) { if (!'ac'.includes(name) || !this.isFixed) throw new Error(name) }
  }`
  const failed = async () =>
    (await node.inspect('k')).versions[0]!.timerFailures!.map(({ timer }) => timer)
  await node.put('k', { code })
  await node.put('k', { update: true, value: { names: ['c'], isFixed: false } })
  await network.advance('10s')
  assert.deepEqual((await failed()).sort(), ['a', 'b', 'c'])
  await node.put('k', { update: true, value: { names: [], isFixed: true } })
  await network.advance('20s')
  assert.deepEqual(await failed(), ['b'])
  const { context } = await node.get('k')
  await network.advance('20s')
  assert.equal((await node.get('k')).context, context)
  for (const names of ['defghijklm', 'nopqrstuvw']) {
    await node.put('k', { update: true, value: { names: [...names], isFixed: true } })
    await network.advance('2m')
  }
  // Of 21 failures, 16 are kept. They must include those of the timers that are still set.
  const kept = await failed()
  assert.deepEqual(
    [kept.length, [...'bnopqrstuvw'].filter((name) => !kept.includes(name))],
    [16, []]
  )
})

test('a put says so if the object keeps its lifetime, or chooses its own', async () => {
  await using network = await createTestNetwork({ nodes: 4 })
  const code = 'export default { onUpdate(n) { this.n = n } }'
  for (const node of [network.nodes[3]!, network.nodes[3]!.ordered]) {
    const isIgnored = async (options: object) => (await node.put('k', options)).ttlIgnored
    assert.equal(await isIgnored({ code, ttl: '1h' }), undefined)
    assert.equal(await isIgnored({ code, ttl: '2h' }), true)
    assert.equal(await isIgnored({ code }), undefined)
    assert.equal(await isIgnored({ value: 3, update: true }), undefined)
  }
  const choosing = `export default { replication: { lifetime: '1h' } }`
  assert.equal((await network.nodes[0]!.put('own', { code: choosing, ttl: '1m' })).ttlIgnored, true)
})
