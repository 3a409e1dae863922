// Puts a sealed bid, which nobody can read before its time, and which deletes itself afterwards.
//
//   node examples/time-release/run.ts
import { readFile } from 'node:fs/promises'
import { codeOf, type Print, until, withNodes } from '../support/local-network.ts'

/** @param ms time for which the bid is sealed, and then time for which it is open */
export async function runExample(print: Print, ms = 2_500): Promise<void> {
  const code = await readFile(new URL('./time-release.aso.js', import.meta.url), 'utf8')
  await withNodes(3, async ([alice, bob]) => {
    const from = Date.now() + ms
    await alice!.put('bid', { code, value: { value: 1200, from, until: from + ms } })
    const early = (await bob!.get('bid')).value as { from?: number; value?: number }
    print(`sealed: bob sees when it opens, ${early.from === from}, and the bid: ${early.value}`)
    print(`alice would change it: ${await codeOf(alice!.put('bid', { value: { value: 1300 } }))}`)
    print(`alice would take it back: ${await codeOf(alice!.delete('bid'))}`)
    let seen: unknown
    await until(async () => {
      seen = (await bob!.get('bid')).value
      return seen !== null && typeof seen === 'object' && 'value' in seen
    }, 'the bid to open')
    print(`open: ${JSON.stringify(seen)}`)
    await until(async () => !(await bob!.get('bid')).found, 'the bid to go')
    print('and it is gone')
  })
}

if (import.meta.main) await runExample(console.log)
