// Two clients compete for a lease. A resource takes orders only from the latest holder.
//
//   node examples/lease/run.ts
import { readFile } from 'node:fs/promises'
import { type Print, until, withNodes } from '../support/local-network.ts'

type Answer = { readonly holder: string | null; readonly token?: number }

export async function runExample(print: Print): Promise<void> {
  const code = await readFile(new URL('./lease.aso.js', import.meta.url), 'utf8')
  await withNodes(3, async ([one, other]) => {
    await one!.ordered.put('lease', { code })
    const ask = async (who: string, node = one!, forMs = 60_000) =>
      (await node.ordered.get('lease', { payload: { who, forMs } })).value as Answer
    let seen = 0
    const order = (token = 0) => {
      if (token < seen) return 'refused'
      seen = token
      return 'done'
    }

    const first = await ask('ann')
    print(`ann asks: the holder is ${first.holder}; her order: ${order(first.token)}`)
    const refused = await ask('ben', other!)
    print(`ben asks: the holder is ${refused.holder}, and he gets no number: ${refused.token}`)
    // She renews it for half a second only, so that the script need not wait for a minute.
    const again = await ask('ann', one!, 500)
    print(`ann renews it and keeps her number: ${again.token === first.token}`)
    print('ann falls asleep')
    let second = refused
    await until(async () => {
      second = await ask('ben', other!)
      return second.holder === 'ben'
    }, 'the lease to end')
    print(`ben asks until the holder is ${second.holder}; his order: ${order(second.token)}`)
    print(`ann wakes up and believes that she still holds it; her order: ${order(first.token)}`)
  })
}

if (import.meta.main) await runExample(console.log)
