// Two users compete for a seat in a simulated network, which splits while they do.
//
//   node examples/seats/run.ts
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestNetwork } from 'halley-dht/testing'
import { codeOf, type Print } from '../support/local-network.ts'
import type Seats from './seats.ts'

export async function runExample(print: Print): Promise<void> {
  const network = await createTestNetwork({ nodes: 3 })
  await compete(network, print).finally(() => network.close())
}

async function compete(network: TestNetwork, print: Print): Promise<void> {
  const code = await readObject(new URL('./seats.ts', import.meta.url))
  const [here, there] = network.nodes
  const users = { ann: here!.as('ann'), ben: there!.as('ben') }
  const ask = async (
    name: keyof typeof users,
    method: 'hold' | 'book' | 'cancel',
    seat: number
  ) => {
    const seats = users[name].object<Seats>('seats', 'concert-7')
    print(`${name} calls ${method}(${seat}): ${await codeOf(seats[method](seat))}`)
  }

  await here!.classes.deploy('seats', { code })
  await ask('ann', 'hold', 12)
  await ask('ben', 'book', 12)
  await network.advance('5m')
  print("five minutes pass, and ann's node is cut off from the other two")
  network.partition([here!])
  await ask('ann', 'book', 12)
  await ask('ben', 'book', 12)
  network.heal()
  print('the network heals')
  await ask('ann', 'cancel', 12)
  await ask('ben', 'cancel', 12)
}

if (import.meta.main) await runExample(console.log)
