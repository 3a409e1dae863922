// Two users bid on three lots in a simulated network, while a page watches which lots end soon.
//
//   node examples/auction/run.ts
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestNetwork } from 'halley-dht/testing'
import type { Print } from '../support/local-network.ts'
import type Lot from './lot.ts'

export async function runExample(print: Print): Promise<void> {
  const network = await createTestNetwork({ nodes: 3 })
  await auction(network, print).finally(() => network.close())
}

async function auction(network: TestNetwork, print: Print): Promise<void> {
  const code = await readObject(new URL('./lot.ts', import.meta.url))
  const node = network.nodes[0]!
  const lot = (user: string, id: string) => node.as(user).object<Lot>('lot', id)
  await node.classes.deploy('lot', { code })
  for (const [id, hours] of [
    ['clock', 3],
    ['vase', 1],
    ['chair', 2]
  ] as const)
    await lot('sam', id).offer(`an old ${id}`, 10, new Date(network.time + hours * 3_600_000))

  const page = node.queries<typeof Lot>('lot').endingSoon.watch()
  const showPage = async () => {
    const { value } = (await page.next()).value!
    print(`ending soon: ${value?.lots.map(({ id, price }) => `${id} at ${price}`).join(', ')}`)
  }
  const bid = async (user: string, id: string, amount: number) => {
    print(`${user} bids ${amount} on the ${id}`)
    await lot(user, id).bid(amount)
    await showPage()
  }

  await showPage()
  await bid('ann', 'vase', 20)
  await bid('ann', 'clock', 15)
  await bid('ben', 'clock', 30)
  print('an hour passes')
  await network.advance('61m')
  await showPage()
  await page.return()
  for (const user of ['ann', 'ben']) {
    const { bids } = await node.as(user).queries<typeof Lot>('lot').myBids()
    print(
      `${user}'s bids: ${bids.map(({ id, amount, status }) => `${id} ${amount} (${status})`).join(', ')}`
    )
  }
}

if (import.meta.main) await runExample(console.log)
