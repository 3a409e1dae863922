// Tests the shop in a simulated network: stock and charges match the paid orders, whatever fails.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestNode } from 'halley-dht/testing'
import { forReleaseIf } from '../../test/support/release.ts'
import { compete, FAULTS } from '../test/faults.ts'
import type placeOrder from './order.ts'
import type Stock from './stock.ts'

const [stock, order] = await Promise.all(
  ['stock', 'order'].map((name) => readObject(new URL(`./${name}.ts`, import.meta.url)))
)

async function openShop(provider: (request: Request) => Response | Promise<Response>) {
  const network = await createTestNetwork({
    story: false,
    servers: { 'https://pay.example/v1/': provider }
  })
  const node = network.nodes[0]!
  await node.classes.deploy('stock', { code: stock! })
  await node.classes.deploy('order', { code: order! })
  await node.object<Stock>('stock', 'tea').restock(10, 400)
  await node.object<Stock>('stock', 'pot').restock(3, 3_000)
  return network
}

const orderOf = (node: TestNode, buyer: string, options = {}) =>
  node.as(buyer).workflow<typeof placeOrder>('order', buyer, options)
const stocksAt = (node: TestNode) =>
  Promise.all(['tea', 'pot'].map((id) => node.object<Stock>('stock', id).available()))

for (const [name, fault] of Object.entries(FAULTS))
  test(
    forReleaseIf(name !== 'the leader crashes', `five buyers compete for three pots while ${name}`),
    async () => {
      const charged = new Map<string, string>()
      await using network = await openShop(async (request) => {
        const { buyer } = (await request.json()) as { buyer: string }
        const id = String(request.headers.get('idempotency-key'))
        if (buyer === 'client 1') return new Response(null, { status: 402 })
        const isRetry = charged.has(id)
        charged.set(id, buyer)
        // The provider charges at the first attempt, but its answer is lost.
        if (!isRetry) throw new Error('reset')
        return new Response()
      })
      const node = network.nodes[0]!
      const buyers = await compete(
        network,
        { key: 'stock/pot', fault, afterMs: 8 },
        async (through, buyer, sent) => {
          await orderOf(through, buyer, sent).start({ tea: 2, pot: 1 })
          return buyer
        }
      )
      const states = await Promise.all(
        buyers.map(async (buyer) =>
          (await orderOf(node, buyer).result()).cents ? 'paid' : 'failed'
        )
      )
      const paid = buyers.filter((_, at) => states[at] === 'paid')
      assert.deepEqual(new Set(states), new Set(['paid', 'failed']))
      assert.deepEqual([...charged.values()].sort(), paid)
      assert.deepEqual(await stocksAt(node), [10 - 2 * paid.length, 3 - paid.length])
    }
  )

test('a buyer can neither touch the stock nor order less than one, and an unclear payment keeps its articles', async () => {
  let status = 401
  await using network = await openShop(() => new Response(null, { status }))
  const node = network.nodes[0]!
  await assert.rejects(node.object<Stock>('stock', 'pot').release(5), { code: 'METHOD_UNKNOWN' })
  assert.match(String((await orderOf(node, 'bob').run({ pot: -1 })).problem), /whole count/)
  assert.match(
    String((await orderOf(node, 'eve').run({ pot: 1, '': 1 })).problem),
    /needs a name and an id/
  )
  await assert.rejects(orderOf(node, 'ann').run({ pot: 1 }), /the provider has answered 401/)
  await assert.rejects(orderOf(node, 'ann').cancel(), { code: 'RUN_FORBIDDEN' })
  assert.deepEqual(await stocksAt(node), [10, 2])
  status = 402
  await node.workflow('order', 'ann').resume({ retry: true })
  assert.deepEqual(await orderOf(node, 'ann').result(), { problem: 'the payment was declined' })
  assert.deepEqual(await stocksAt(node), [10, 3])
})
