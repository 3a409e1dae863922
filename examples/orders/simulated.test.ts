// Tests the shop in a simulated network: stock and charges match the paid orders, whatever fails.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestDestination, type TestNode } from 'halley-dht/testing'
import { compete, FAULTS } from '../faults.ts'
import type Order from './order.ts'
import type Stock from './stock.ts'

const [stock, order] = await Promise.all(
  ['stock', 'order'].map((name) => readObject(new URL(`./${name}.ts`, import.meta.url)))
)

async function openShop(receive: TestDestination['receive']) {
  const network = await createTestNetwork({
    story: false,
    webhooks: { payments: { classes: ['order'], receive } }
  })
  const node = network.nodes[0]!
  await node.classes.deploy('stock', { code: stock! })
  await node.classes.deploy('order', { code: order! })
  await node.object<Stock>('stock', 'tea').restock(10, 400)
  await node.object<Stock>('stock', 'pot').restock(3, 3_000)
  return network
}

const orderOf = (node: TestNode, buyer: string, options = {}) =>
  node.as(buyer).object<Order>('order', buyer, options)
const stocksAt = (node: TestNode) =>
  Promise.all(['tea', 'pot'].map((id) => node.object<Stock>('stock', id).available()))

for (const [name, fault] of Object.entries(FAULTS))
  test(`five buyers compete for three pots while ${name}`, async () => {
    const charged = new Map<string, string>()
    await using network = await openShop(({ id, body }) => {
      const { buyer } = body as { buyer: string }
      if (buyer === 'client 1') return { status: 402 }
      const isRetry = charged.has(id)
      charged.set(id, buyer)
      // The provider charges at the first attempt, but its answer is lost.
      return isRetry ? {} : new Promise(() => {})
    })
    const node = network.nodes[0]!
    const buyers = await compete(
      network,
      { key: 'stock/pot', fault, afterMs: 8 },
      async (through, buyer, sent) => {
        await orderOf(through, buyer, sent).place({ tea: 2, pot: 1 })
        return buyer
      }
    )
    await network.advance('1m')
    const states = await Promise.all(buyers.map(async (buyer) => (await orderOf(node, buyer).status()).state))
    const paid = buyers.filter((_, at) => states[at] === 'paid')
    assert.deepEqual(new Set(states), new Set(['paid', 'failed']))
    assert.deepEqual([...charged.values()].sort(), paid)
    assert.deepEqual(await stocksAt(node), [10 - 2 * paid.length, 3 - paid.length])
  })

test('a buyer can neither touch the stock nor order less than one, and an unclear payment keeps its articles', async () => {
  await using network = await openShop(() => ({ status: 401 }))
  const node = network.nodes[0]!
  await assert.rejects(node.object<Stock>('stock', 'pot').release(5), { code: 'METHOD_UNKNOWN' })
  await assert.rejects(orderOf(node, 'ann').place({ pot: -1 }), { code: 'ORDER_INVALID' })
  await orderOf(node, 'ann').place({ pot: 1 })
  await assert.rejects(orderOf(node, 'ann').place({ pot: 1 }), { code: 'ORDER_PLACED' })
  await network.advance('5s')
  assert.deepEqual([(await orderOf(node, 'ann').status()).state, await stocksAt(node)], ['unclear', [10, 2]])
})
