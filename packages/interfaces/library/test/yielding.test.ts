// A program that reads all objects of a node, page after page, lets the node serve its other
// clients meanwhile.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createNode } from '../src/index.ts'

/** The most pages that were read in one iteration of the event loop. Each seems to take 10 ms. */
async function pagesInOneTurn(
  t: TestContext,
  read: (next: string | undefined) => Promise<{ readonly next?: string | undefined }>
): Promise<number> {
  let now = performance.now()
  t.mock.method(performance, 'now', () => now)
  let inThisTurn = 0
  let most = 0
  let next: string | undefined
  do {
    next = (await read(next)).next
    now += 10
    if (inThisTurn++ === 0) setImmediate(() => (inThisTurn = 0))
    most = Math.max(most, inThisTurn)
  } while (next !== undefined)
  return most
}

async function nodeWith(t: TestContext, keys: number) {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  t.after(() => node.stop())
  for (let at = 0; at < keys; at += 100)
    await Promise.all(
      Array.from({ length: 100 }, (_, more) => node.put(`key-${at + more}`, { value: 1 }))
    )
  return node
}

test('an export lets the event loop run, although each of its pages is quick', async (t) => {
  const node = await nodeWith(t, 2_000)
  const most = await pagesInOneTurn(t, (next) => node.export(next))
  assert.ok(most <= 4, `${most} pages`)
})

test('so does a listing of keys in small pages', async (t) => {
  const node = await nodeWith(t, 100)
  const most = await pagesInOneTurn(t, (after) => node.keys({ limit: 10, ...(after && { after }) }))
  assert.ok(most <= 4, `${most} pages`)
})
