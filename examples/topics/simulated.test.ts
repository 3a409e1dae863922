// Topics in a simulated network: each reader gets each message once, whatever happens to nodes and connections.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { HalleyError } from 'halley-dht'
import { createTestNetwork, type TestNetwork } from 'halley-dht/testing'
import { type Since, Topics } from './topics.ts'

const topicsOf = ({ nodes }: TestNetwork) => nodes.map((node) => new Topics(node))

/** Reads a topic in the background. Returns the texts and ids that have come, and stops the reader when the test ends. */
async function read(t: TestContext, topics: Topics, since: Since, topic = 'news') {
  const stop = new AbortController()
  t.after(() => stop.abort())
  const got: { texts: string[]; ids: string[]; latest: readonly string[] } = {
    texts: [],
    ids: [],
    latest: []
  }
  const news = topics.read(topic, since, stop.signal)
  const take = ({ entries }: { entries: readonly { id: string; text: string }[] }) => {
    got.texts.push(...entries.map(({ text }) => text))
    got.ids.push(...entries.map(({ id }) => id))
  }
  const first = await news.next()
  assert(!first.done)
  got.latest = first.value.latest
  take(first.value)
  void (async () => {
    for await (const more of news) take(more)
  })()
  return got
}

const numbers = (from: number, to: number) => Array.from({ length: to - from }, (_, at) => `${from + at}`)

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
  const texts = numbers(0, 200).map((text) => text + (Number(text) % 10 === 0 ? 'Ж'.repeat(8_000) : ''))
  const ids = await Promise.all(texts.map((text, at) => topics[at % 2]!.publish('news', text)))
  await network.advance('1s')
  assert.deepEqual(reader.texts.toSorted(), texts.toSorted())
  assert.deepEqual(reader.ids.toSorted(), ids.toSorted())
})

test('messages for later are published in their time, also if the node that took them has gone', async (t) => {
  await using network = await createTestNetwork({ time: Date.now() })
  const [first, second] = topicsOf(network)
  const reader = await read(t, second!, 'none')
  const now = network.time
  const id = await first!.publishLater('news', 'soon', now + 120_000)
  await first!.publishLater('news', 'in 14 hours', now + 14 * 3_600_000)
  await first!.publishLater('news', 'given up', now + 60_000, 'x')
  await first!.cancel('news', 'x')
  network.nodes[0]!.crash()
  await network.advance('110s')
  assert.deepEqual(reader.texts, [])
  await network.advance('1m')
  assert.deepEqual([reader.texts, reader.ids], [['soon'], [id]])
  assert.deepEqual(
    (await second!.later('news')).map(({ text }) => text),
    ['in 14 hours']
  )
  await network.advance('14h')
  assert.deepEqual(reader.texts, ['soon', 'in 14 hours'])
  assert.deepEqual((await read(t, second!, 'latest')).texts, ['in 14 hours'])
})

test('when a full topic cannot be emptied, only the messages for which it has no room fail', async () => {
  await using network = await createTestNetwork()
  const [node] = network.nodes
  let isBroken = true
  const topics = new Topics({
    put: node!.put,
    set: node!.set,
    watch: node!.watch,
    get: async (key: string) => {
      if (isBroken) throw new HalleyError('INTERNAL', 'broken')
      return node!.get(key)
    }
  })
  const failed: string[] = []
  const publish = async (at: string) => {
    await topics.publish('news', at.padEnd(1_000)).catch(() => {
      isBroken = false
      failed.push(at)
    })
  }
  // The first one is published alone, and the next twelve together.
  await Promise.all(numbers(0, 40).map(publish))
  assert.deepEqual(failed, ['10', '11', '12'])
})

test('after a split, each side receives the other’s messages, once', async (t) => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const topics = topicsOf(network)
  const [here, there] = [topics[0]!, topics[5]!]
  for (const text of numbers(0, 60)) await here.publish('news', text)
  await network.advance('1m')
  const readers = [await read(t, here, 'all'), await read(t, there, 'all')] as const
  network.partition(network.nodes.slice(0, 3))
  for (const at of numbers(0, 100)) {
    await here.publish('news', `here ${at}`)
    await there.publish('news', `there ${at}`)
  }
  await network.advance('1s')
  const before = readers.map(({ ids }) => ids.at(-1)!)
  network.heal()
  await network.advance('2m')
  const all = [...numbers(0, 60), ...numbers(0, 100).flatMap((at) => [`here ${at}`, `there ${at}`])].sort()
  for (const { texts } of readers) assert.deepEqual(texts.toSorted(), all)
  assert.deepEqual((await read(t, here, 'all')).texts.toSorted(), all)
  // Subscribers that disconnected during the partition get the other side's messages.
  const missed = await Promise.all(before.map((id) => read(t, topics[2]!, [id])))
  assert.deepEqual(
    missed[0]!.texts,
    numbers(0, 100).map((at) => `there ${at}`)
  )
  assert.deepEqual(
    missed[1]!.texts,
    numbers(0, 100).map((at) => `here ${at}`)
  )
  assert.deepEqual((await read(t, there, before)).texts, [])
  await there.publish('news', 'together')
  await network.advance('1s')
  for (const { texts } of readers) assert.equal(texts.at(-1), 'together')
})
