// Counts at two nodes that are not connected, then connects them and compares the sums.
//
//   node examples/counter/run.ts
import { mkdtempDisposable, readFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNode, type HalleyNode } from 'halley-dht'
import { GENEROUS_TIMEOUTS, type Print, until } from '../support/local-network.ts'

/** One copy is enough to read and to write, so that each node can work alone. */
const ALONE = { n: 2, r: 1, w: 1, workers: 1, tuning: GENEROUS_TIMEOUTS } as const

export async function runExample(print: Print): Promise<void> {
  const code = await readFile(new URL('./crdt-counter.aso.js', import.meta.url), 'utf8')
  await using folder = await mkdtempDisposable(join(tmpdir(), 'halley-counter-'))
  const running: HalleyNode[] = []
  const start = async (name: string, bootstrap: readonly string[] = []) => {
    const node = await createNode({ ...ALONE, data: join(folder.path, name), bootstrap })
    running.push(node)
    return node
  }
  try {
    const [here, there] = [await start('here'), await start('there')]
    for (const [node, adds] of [
      [here, [1, 1, 1]],
      [there, [10, -2]]
    ] as const) {
      await node.put('count', { code })
      for (const add of adds) await node.put('count', { value: { add }, update: true })
    }
    print(
      `two nodes that do not know of each other: one counts ${(await here.get('count')).value}, the other ${(await there.get('count')).value}`
    )
    await there.stop()
    const back = await start('there', here.addresses())
    await until(async () => (await here.get('count')).value === 11, 'the counts to meet')
    await back.put('count', { value: { add: 100 }, update: true })
    await until(async () => (await here.get('count')).value === 111, 'the last count to arrive')
    print('they meet, and 100 more are counted: both say 111')
  } finally {
    for (const node of running) await node.stop()
  }
}

if (import.meta.main) await runExample(console.log)
