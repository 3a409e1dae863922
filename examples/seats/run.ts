// Two users compete for a seat in a simulated network, which splits while they do.
//
//   node examples/seats/run.ts
import { readFile } from 'node:fs/promises'
import type { HalleyError, Value } from 'halley-dht'
import { createTestNetwork } from 'halley-dht/testing'
import type { Print } from '../local-network.ts'

export async function runExample(print: Print): Promise<void> {
  const code = await readFile(new URL('./seats.aso.js', import.meta.url), 'utf8')
  await using network = await createTestNetwork({ nodes: 3 })
  const [here, there] = network.nodes
  const users = { ann: here!.as('ann').ordered, ben: there!.as('ben').ordered }
  const ask = async (name: keyof typeof users, value: Value) => {
    const answer = await users[name].put('show', { value, update: true }).then(
      (result) => result.value,
      (error: HalleyError) => error.code
    )
    print(`${name} puts ${JSON.stringify(value)}: ${answer}`)
  }

  await here!.ordered.put('show', { code, value: { count: 20 } })
  await ask('ann', { hold: 7 })
  await ask('ben', { book: 7 })
  await network.advance('5m')
  print("five minutes pass, and ann's node is cut off from the other two")
  network.partition([here!])
  await ask('ann', { book: 7 })
  await ask('ben', { book: 7 })
  network.heal()
  print('the network heals')
  await ask('ann', { cancel: 7 })
  await ask('ben', { cancel: 7 })
}

if (import.meta.main) await runExample(console.log)
