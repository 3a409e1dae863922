// Shows how an object records the lifetimes of three nodes. It records them every two seconds
// instead of every ten minutes.
//
//   node examples/lifetimes/run.ts
import { readFile } from 'node:fs/promises'
import { type Print, until, withNodes } from '../support/local-network.ts'

type Seen = Readonly<Record<string, readonly (readonly [first: number, last: number])[]>>

export async function runExample(print: Print): Promise<void> {
  const code = await readFile(new URL('./lifetimes.aso.js', import.meta.url), 'utf8')
  const tuning = { operations: 1_000 }
  await withNodes(
    3,
    async (nodes) => {
      await nodes[0]!.put('lives', { code, value: { everyMs: 2_000, collectMs: 4_000 } })
      /**
       * The longest period of each node. On a busy machine a record may be late, and then a node
       * has several periods.
       */
      const lives = async () => {
        const seen = (await nodes[0]!.get('lives')).value as unknown as Seen
        return Object.values(seen).map((lives) =>
          Math.max(...lives.map(([first, last]) => last - first))
        )
      }
      await until(async () => (await lives()).length === 3, 'all nodes to be seen')
      print('three nodes are seen by their neighbours')
      await until(
        async () => (await lives()).filter((ms) => ms >= 5_000).length === 3,
        'five seconds of each'
      )
      print('each has been there for five seconds or more, without a break')
    },
    { tuning }
  )
}

if (import.meta.main) await runExample(console.log)
