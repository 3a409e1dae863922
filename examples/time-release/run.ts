// Puts a sealed bid into a simulated network. Nobody can read it before its time, and it deletes
// itself afterwards.
//
//   node examples/time-release/run.ts
import { readFile } from 'node:fs/promises'
import { createTestNetwork } from 'halley-dht/testing'
import { codeOf, type Print } from '../support/local-network.ts'

const HOUR = 3_600_000

export async function runExample(print: Print): Promise<void> {
  const code = await readFile(new URL('./time-release.aso.js', import.meta.url), 'utf8')
  await using network = await createTestNetwork({ nodes: 3 })
  const [alice, bob] = network.nodes
  const from = network.time + HOUR
  await alice!.put('bid', { code, value: { value: 1200, from, until: from + HOUR } })
  const early = (await bob!.get('bid')).value as { from?: number; value?: number }
  print(`sealed: bob sees when it opens, ${early.from === from}, and the bid: ${early.value}`)
  print(
    `alice would change it: ${await codeOf(alice!.put('bid', { value: { value: 1300 }, update: true }))}`
  )
  print(`alice would take it back: ${await codeOf(alice!.delete('bid'))}`)
  await network.advance('61m')
  print(`an hour later: ${JSON.stringify((await bob!.get('bid')).value)}`)
  await network.advance('1h')
  print(`after another hour it is gone: ${!(await bob!.get('bid')).found}`)
}

if (import.meta.main) await runExample(console.log)
