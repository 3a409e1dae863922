// Topics in a simulated network, and their readers.
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { TestNetwork } from 'halley-dht/testing'
import { type Since, Topics } from '../../src/topics/topics.ts'

export const topicsOf = ({ nodes }: TestNetwork) => nodes.map((node) => new Topics(node))

/**
 * Reads a topic in the background. Returns the texts and ids that have come, and stops the reader
 * when the test ends.
 */
export async function read(t: TestContext, topics: Topics, since: Since, topic = 'news') {
  const stop = new AbortController()
  t.after(() => stop.abort())
  const got: { texts: string[]; ids: string[] } = { texts: [], ids: [] }
  const news = topics.read(topic, since, stop.signal)
  const take = ({ entries }: { entries: readonly { id: string; text: string }[] }) => {
    got.texts.push(...entries.map(({ text }) => text))
    got.ids.push(...entries.map(({ id }) => id))
  }
  const first = await news.next()
  assert(!first.done)
  take(first.value)
  void (async () => {
    for await (const more of news) take(more)
  })()
  return got
}
