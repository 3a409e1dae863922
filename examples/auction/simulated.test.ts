// Tests the auction in a simulated network: its lists agree with the bids, and show nobody
// another's.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestNode } from 'halley-dht/testing'
import type Lot from './lot.ts'

const code = await readObject(new URL('./lot.ts', import.meta.url))

const lot = (node: TestNode, user: string, id: string) => node.as(user).object<Lot>('lot', id)
const lists = (node: TestNode, user: string) => node.as(user).queries<typeof Lot>('lot')

test('lots are listed by their ends, in pages, until their timers close them, also after a node is lost', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [first, node] = network.nodes as [TestNode, TestNode]
  await first.classes.deploy('lot', { code })
  const start = network.time
  for (let minutes = 25; minutes > 0; minutes--)
    await lot(first, 'sam', `${minutes}`).offer('a lot', 10, new Date(start + minutes * 60_000))
  const { endingSoon } = node.queries<typeof Lot>('lot')
  const page = await endingSoon()
  const rest = await endingSoon(page.next)
  assert.deepEqual(
    [...page.lots, ...rest.lots].map(({ id }) => Number(id)),
    Array.from({ length: 25 }, (_, at) => at + 1)
  )
  assert.deepEqual([page.lots.length, page.open, rest.next], [20, 25, undefined])
  first.crash({ forGood: true })
  await network.advance('61s')
  const { lots, open } = await endingSoon()
  assert.deepEqual(
    [lots[0], open],
    [{ id: '2', endsAt: new Date(start + 120_000), title: 'a lot', price: 10 }, 24]
  )
})

test('each user watches only their own bids', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  await node.classes.deploy('lot', { code })
  await lot(node, 'sam', 'vase').offer('a vase', 10, new Date(network.time + 60_000))
  await lot(node, 'ann', 'vase').bid(20)
  await using ann = lists(node, 'ann').myBids.watch()
  await using ben = lists(node, 'ben').myBids.watch()
  const next = () =>
    Promise.all([ann, ben].map(async (watch) => (await watch.next()).value?.value?.bids))
  const vase = (amount: number, status: string) => [{ id: 'vase', title: 'a vase', amount, status }]
  assert.deepEqual(await next(), [vase(20, 'leading'), []])
  await assert.rejects(lot(node, 'ben', 'vase').bid(20), { code: 'BID_TOO_LOW' })
  await lot(node, 'ben', 'vase').bid(30)
  assert.deepEqual(await next(), [vase(20, 'outbid'), vase(30, 'leading')])
  await network.advance('61s')
  assert.deepEqual(await next(), [vase(20, 'lost'), vase(30, 'won')])
  await assert.rejects(lot(node, 'ann', 'vase').bid(40), { code: 'LOT_CLOSED' })
  await assert.rejects(node.queries<typeof Lot>('lot').myBids(), { code: 'USER_MISSING' })
})
