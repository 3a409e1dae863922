// Many clients ask for a one-time value at the same time and at different nodes. Only one gets it.
//
//   node examples/one-time/run.ts
import { readFile } from 'node:fs/promises'
import { type Print, withNodes } from '../support/local-network.ts'

export async function runExample(print: Print): Promise<void> {
  const code = await readFile(new URL('./one-time.aso.js', import.meta.url), 'utf8')
  await withNodes(3, async (nodes) => {
    const ask = async (key: string) => {
      const asked = Array.from({ length: 9 }, (_, at) => nodes[at % nodes.length]!.ordered.get(key))
      return (await Promise.all(asked)).filter(({ value }) => value !== null).length
    }
    await nodes[0]!.ordered.put('once', { code, value: { value: 'burn after reading' } })
    print(`nine ask at once, through all nodes; answered: ${await ask('once')}`)
    print(`nine more: ${await ask('once')}`)
    await nodes[1]!.ordered.put('thrice', { code, value: { value: 'for three', limit: 3 } })
    print(`nine ask for a value with a limit of three: ${await ask('thrice')}`)
  })
}

if (import.meta.main) await runExample(console.log)
