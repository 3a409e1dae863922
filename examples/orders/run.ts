// Places three orders at a real node. A small server on loopback plays the payment provider.
//
//   node examples/orders/run.ts
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import type { HalleyNode } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import { type Print, withNodes } from '../support/local-network.ts'
import type order from './order.ts'
import type Stock from './stock.ts'

export async function runExample(print: Print): Promise<void> {
  const keys = new Set<unknown>()
  const provider = createServer(async (request, response) => {
    const { cents } = (await json(request)) as { cents: number }
    const key = request.headers['idempotency-key']
    const isRetry = keys.has(key)
    const status = keys.size === 0 ? 503 : cents > 5_000 ? 402 : 200
    keys.add(key)
    print(
      `  the provider is asked ${isRetry ? 'again ' : ''}for ${cents} cents, and answers ${status}`
    )
    response.writeHead(status).end()
  }).listen(0, '127.0.0.1')
  await once(provider, 'listening')
  const url = `http://127.0.0.1:${(provider.address() as AddressInfo).port}/`
  const options = {
    n: 1,
    webhooks: { payments: { url, alias: 'https://pay.example/v1/', classes: ['order'] } }
  }
  await withNodes(1, ([node]) => shop(node!, print), options).finally(() => provider.close())
}

async function shop(node: HalleyNode, print: Print): Promise<void> {
  for (const name of ['stock', 'order'])
    await node.classes.deploy(name, {
      code: await readObject(new URL(`./${name}.ts`, import.meta.url))
    })
  await node.object<Stock>('stock', 'tea').restock(10, 400)
  await node.object<Stock>('stock', 'pot').restock(3, 3_000)
  for (const [id, counts] of [{ tea: 2, pot: 1 }, { tea: 1, pot: 3 }, { pot: 2 }].entries()) {
    print(`ann orders ${JSON.stringify(counts)}`)
    const run = node.workflow<typeof order>('order', `ann-${id}`, { actAs: { user: 'ann' } })
    const { cents, problem } = await run.run(counts as Record<string, number>)
    print(problem === undefined ? `  paid: ${cents} cents` : `  failed: ${problem}`)
  }
}

if (import.meta.main) await runExample(console.log)
