// Topics open the messages that earlier releases kept on shelves.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from 'halley-dht/testing'
import { read, topicsOf } from '../topics/readers.ts'

test('the messages that earlier versions have stored or scheduled are there once, with their ids', async (t) => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  // An id of those releases: the time in base 36, and eight random characters.
  const idOf = (ago: number, drawn: string) =>
    (network.time - ago).toString(36).padStart(8, '0') + drawn.repeat(8)
  const entries = [...'abcd'].map((text, at) => ({
    id: idOf(9_000 - at, text),
    text: text === 'c' ? '' : text
  }))
  await node.put('topics/shelf/1', {
    value: { entries: entries.slice(0, 1), shelves: ['topics/shelf/expired'] }
  })
  await node.put('topics/shelf/2', {
    value: { entries: entries.slice(1, 2), shelves: ['topics/shelf/1'] }
  })
  for (const drawn of 'cef')
    await node.put(`topics/later/news/${drawn.repeat(8)}`, { value: drawn })
  const later = [...'ef'].map((name) => ({
    at: network.time + 60_000,
    drawn: name.repeat(8),
    name
  }))
  await node.put('topics/topic/news', {
    code: 'export default { onUpdate({ cancel }) { this.later = this.later.filter(({ name }) => name !== cancel) } }',
    value: { entries: entries.slice(2), shelves: ['topics/shelf/2'], later }
  })
  const [first, second, third] = topicsOf(network)
  const [all, since] = await Promise.all([
    read(t, first!, 'all'),
    read(t, second!, [entries[1]!.id])
  ])
  assert.deepEqual(
    all.ids,
    entries.map(({ id }) => id)
  )
  await first!.publish('news', 'instead of f', { name: 'f' })
  await network.advance('70s')
  assert.deepEqual(since.texts, ['c', 'd', 'instead of f', 'e'])
  assert.deepEqual((await read(t, third!, 'all')).texts, ['a', 'b', ...since.texts])
})
