// Topics in a simulated network: each reader gets each message once, whatever happens to nodes and
// connections.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HalleyError } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestNetworkOptions } from 'halley-dht/testing'
import { read, topicsOf } from './readers.ts'

const numbers = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, at) => `${from + at}`)

test('on an open network, front ends share the class that one of them has deployed', async (t) => {
  await using network = await createTestNetwork({ nodes: 3, open: true })
  const all = topicsOf(network)
  await Promise.all(all.map((topics, at) => topics.publish('news', `${at}`)))
  assert.deepEqual((await read(t, topicsOf(network)[2]!, 'all')).texts.toSorted(), numbers(0, 3))
})

test('only the first attempt at a call says so, which spares a read its receipt', async (t) => {
  await using network = await createTestNetwork({ nodes: 1, n: 1, r: 1, w: 1 })
  const [topics] = topicsOf(network)
  await topics!.publish('news', 'text')
  const object = t.mock.method(network.nodes[0]!, 'object')
  object.mock.mockImplementationOnce(() => {
    throw new HalleyError('BUSY', 'the node is busy')
  })
  assert.deepEqual(await topics!.later('news'), [])
  const [first, retry] = object.mock.calls.map(({ arguments: given }) => given[2])
  assert.deepEqual(first, { ...retry, elapsedMs: 0 })
  assert.deepEqual(Object.keys(retry!), ['idempotencyKey'])
})

test('a class with other code is replaced in a cluster with a secret, and otherwise not called', async () => {
  const publishOverOtherCode = async (options: TestNetworkOptions) => {
    await using network = await createTestNetwork({ nodes: 3, ...options })
    const code = await readObject(new URL('../../src/archive/shared-file.ts', import.meta.url))
    await network.nodes[0]!.classes.deploy('ntfy-topic', { code })
    await topicsOf(network)[1]!.publish('news', 'text')
  }
  await publishOverOtherCode({ secrets: ['ours'] })
  await assert.rejects(publishOverOtherCode({ open: true }), /has other code.*belongs to n0/)
})

test('a reader gets each message once, and returns at another node without a gap', async (t) => {
  await using network = await createTestNetwork()
  const [first, second, third] = topicsOf(network)
  const early = await read(t, first!, 'none')
  for (const text of numbers(0, 5)) await second!.publish('news', text)
  await network.advance('1s')
  assert.deepEqual(early.texts, numbers(0, 5))
  network.nodes[0]!.crash()
  for (const text of numbers(5, 300)) await second!.publish('news', text)
  for (const since of [[early.ids.at(-1)!], early.ids])
    assert.deepEqual((await read(t, third!, since)).texts, numbers(5, 300))
  assert.deepEqual((await read(t, third!, 'all')).texts, numbers(0, 300))
  assert.deepEqual((await read(t, third!, 'latest')).texts, ['299'])
  const late = await read(t, third!, 'none')
  assert.deepEqual(late.texts, [])
  await second!.publish('news', 'x'.repeat(8_000))
  await second!.publish('news', 'y'.repeat(8_000))
  await network.advance('1s')
  assert.deepEqual(
    late.texts.map((text) => text[0]),
    ['x', 'y']
  )
})

test('messages that come at the same time at two nodes are all there, also large ones', async (t) => {
  await using network = await createTestNetwork()
  const topics = topicsOf(network)
  const reader = await read(t, topics[2]!, 'none')
  const texts = numbers(0, 200).map(
    (text) => text + (Number(text) % 10 === 0 ? 'Ж'.repeat(8_000) : '')
  )
  const ids = await Promise.all(texts.map((text, at) => topics[at % 2]!.publish('news', text)))
  await network.advance('1s')
  assert.deepEqual(reader.texts.toSorted(), texts.toSorted())
  assert.deepEqual(reader.ids.toSorted(), ids.toSorted())
})

test('messages for later are published in their time, also if the node that took them has gone', async (t) => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [first, second] = topicsOf(network)
  const now = network.time
  const id = await first!.publish('news', 'soon', { at: now + 120_000 })
  await first!.publish('news', 'in 14 hours', { at: now + 14 * 3_600_000 })
  await first!.publish('other', 'given up', { at: now + 60_000, name: 'x' })
  await first!.publish('other', 'instead', { name: 'x' })
  assert.deepEqual(await first!.later('other'), [])
  network.nodes[0]!.crash()
  const reader = await read(t, second!, 'none')
  await network.advance('100s')
  assert.deepEqual(reader.texts, [])
  await network.advance('1m')
  assert.deepEqual([reader.texts, reader.ids], [['soon'], [id]])
  assert.deepEqual(
    (await second!.later('news')).map(({ text }) => text),
    ['in 14 hours']
  )
})

test('messages end after 12 hours, and so does a topic without any', async (t) => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const [topics] = topicsOf(network)
  for (const text of numbers(0, 50)) await topics!.publish('news', text)
  await topics!.publish('news', 'in 14 hours', { at: network.time + 14 * 3_600_000 })
  await topics!.publish('other', 'old')
  await network.advance('15h')
  assert.deepEqual((await read(t, topics!, 'all')).texts, ['in 14 hours'])
  assert.equal((await network.nodes[0]!.classes.instances('ntfy-topic')).instances.length, 1)
})

test('during a split only the larger side publishes, and readers on the smaller one catch up', async (t) => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [here, , there] = topicsOf(network)
  await here!.publish('news', 'before')
  await network.advance('10s')
  const readers = [await read(t, here!, 'all'), await read(t, there!, 'all')]
  network.partition(network.nodes.slice(0, 2))
  for (const text of numbers(0, 50)) await here!.publish('news', text)
  await assert.rejects(read(t, there!, 'all'), { code: 'NO_MAJORITY' })
  network.heal()
  await network.advance('20s')
  for (const { texts } of readers) assert.deepEqual(texts, ['before', ...numbers(0, 50)])
})
