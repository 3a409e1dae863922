// No way of reading takes one of several conflicting versions for the value.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { inspect } from 'node:util'
import { createOperatorKey, type GetResult, signCode } from 'halley'
import {
  createTestNetwork,
  type TestNetworkOptions,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

/** A network of which either half can write. */
async function start(t: TestContext, options: TestNetworkOptions = {}) {
  t.mock.method(console, 'warn', () => {})
  const network = await createTestNetwork({ nodes: 4, n: 4, r: 2, w: 2, story: false, ...options })
  t.after(() => network[Symbol.asyncDispose]())
  const [west, , east] = network.nodes as [TestNode, TestNode, TestNode]
  const onBothSides = async (write: (node: TestNode, side: string) => Promise<unknown>) => {
    await network.advance('1s')
    network.partition(network.nodes.slice(0, 2))
    await network.advance('10s')
    await write(west, 'west')
    await write(east, 'east')
    network.heal()
    await network.advance('25s')
  }
  return { network, west, onBothSides }
}

async function withConflict(t: TestContext, options?: TestNetworkOptions) {
  const started = await start(t, options)
  const { context } = await started.west.set('k', 'first')
  await started.onBothSides((node, side) => node.put('k', { value: side, context }))
  return started
}

function assertConflict(result: GetResult): void {
  assert.deepEqual([result.found, result.isConflict], [true, true])
  assert.deepEqual(result.siblings?.map(({ value }) => value).sort(), ['east', 'west'])
  assert.throws(() => result.value, {
    name: 'HalleyError',
    code: 'CONFLICT',
    message: /combine the `siblings`.*creator, or deploy an onMerge/,
    details: { context: result.context }
  })
}

test('a get of a conflict has no value at any node, can be logged, and its context resolves it', async (t) => {
  const { network, west } = await withConflict(t)
  for (const node of network.nodes) assertConflict(await node.get('k'))
  const result = await west.get('k')
  for (const text of [inspect(result), JSON.stringify(result), JSON.stringify({ ...result })])
    assert.match(text, /isConflict/)
  await west.put('k', { value: 'both', context: result.context })
  const { value, siblings, isConflict } = await west.get('k')
  assert.deepEqual([value, siblings, isConflict], ['both', undefined, undefined])
})

test('the latest of the values without a context is the value at every node', async (t) => {
  const { network, onBothSides } = await start(t)
  await onBothSides(async (node, side) => {
    await network.advance('1s')
    await node.set('k', side)
  })
  for (const node of network.nodes) {
    const { value, siblings = [], isConflict } = await node.get('k')
    assert.deepEqual([value, isConflict], ['east', undefined])
    assert.deepEqual(
      siblings.map((one) => one.value),
      ['west', 'east']
    )
  }
})

test('sets with ifMatch, which an update of the client sends, conflict', async (t) => {
  const { west, onBothSides } = await start(t)
  const { context } = await west.set('k', 'first')
  await onBothSides((node, side) =>
    node.set('k', side, { ifMatch: context, update: true, ttl: 'keep' })
  )
  assertConflict(await west.get('k'))
})

test('a get of the own copy shows the conflict', async (t) => {
  const { west } = await withConflict(t)
  await west.get('k')
  const result = await west.get('k', { ownCopy: true })
  assert.equal(result.mayBeStale, true)
  assertConflict(result)
})

test('a watch shows the conflict, and then its resolution', async (t) => {
  const { west } = await withConflict(t)
  const states = west.watch('k')
  t.after(() => states.return())
  const next = async () => (await states.next()).value ?? assert.fail('the watch has ended')
  const first = await next()
  assertConflict(first)
  await west.put('k', { value: 'both', context: first.context })
  assert.equal((await next()).value, 'both')
})

test('a watch shows that its version has come to conflict with one that cannot reply', async (t) => {
  const { network, west, onBothSides } = await start(t)
  const codeWith = (members = '') => `export default { n: 0, onUpdate() { this.n++ }, ${members} }`
  const onUpgrade = `onUpgrade(old) { if (old.n > 0) throw new Error('no'); return old }`
  await west.put('k', { code: codeWith() })
  const states: GetResult[] = []
  const stop = new AbortController()
  const watching = (async () => {
    for await (const state of west.watch('k', { signal: stop.signal })) states.push(state)
  })()
  await onBothSides((node) =>
    node === west
      ? node.deploy('k', { code: codeWith(onUpgrade) })
      : node.put('k', { value: 1, update: true })
  )
  await network.advance('1m')
  stop.abort()
  await watching
  assert.equal(states.at(-1)?.siblings?.length, 1)
  assert.throws(() => states.at(-1)?.value, { code: 'CONFLICT' })
})

test('comet.get of a conflict fails', async (t) => {
  const { privateKey, publicKey } = await createOperatorKey()
  const { west } = await withConflict(t, { operatorKeys: [publicKey] })
  const code = `export default { onGet: () => comet.get('k').then((value) => value, (error) => error.code) }`
  await west.put('reader', { code, signature: await signCode(code, privateKey) })
  assert.equal((await west.get('reader')).value, 'CONFLICT')
})

test('a get does not wait for the later reply of one sibling', async (t) => {
  const { west, onBothSides } = await start(t)
  const code = `export default {
    side: '',
    onUpdate(side) { this.side = side },
    onGet({ capability }) { comet.reply(capability, this.side) }
  }`
  await west.put('k', { code })
  await onBothSides((node, side) => node.put('k', { value: side, update: true }))
  const result = await west.get('k', { wait: '5s' })
  assert.throws(() => result.value, { code: 'CONFLICT' })
})

test('the watch of a method yields the error, and continues after a deploy has merged the versions', async (t) => {
  const { network, west, onBothSides } = await start(t)
  const classWith = (members: string) => `export default class Note {
    static ordered = false
    text = ''
    write(text) { this.text = text }
    read() { return this.text }
    ${members}
  }`
  await west.classes.deploy('note', {
    code: await classCode(classWith('onMerge() { throw new Error("no") }'))
  })
  await west.classes.call('note', 'a', 'write', ['first'])
  await onBothSides((node, side) => node.classes.call('note', 'a', 'write', [side]))
  const results = west.classes.watch('note', 'a', 'read')
  t.after(() => results.return())
  assert.equal((await results.next()).value?.error?.code, 'CONFLICT')
  await assert.rejects(west.classes.call('note', 'a', 'read'), { code: 'CONFLICT' })

  const onMerge = 'onMerge(all) { this.text = all.map(({ state }) => state.text).sort().join() }'
  await west.classes.deploy('note', { code: await classCode(classWith(onMerge)) })
  await network.advance('1m')
  assert.equal((await results.next()).value?.value, 'east,west')
})
