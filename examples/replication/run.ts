// Shows how an object copies itself to the nodes nearest to its key, and survives the loss of its
// homes. It does so every second instead of every ten minutes.
//
//   node examples/replication/run.ts
import { readFile } from 'node:fs/promises'
import type { HalleyNode } from 'halley-dht'
import { codeOf, type Print, until, withNodes } from '../support/local-network.ts'

const SOURCE = new URL('./replication.aso.js', import.meta.url)

export async function runExample(print: Print): Promise<void> {
  const code = await readFile(SOURCE, 'utf8')
  await withNodes(
    6,
    async (nodes) => {
      const [alice] = nodes
      await alice!.put('letter', { code, value: { value: 'one' } })
      const roles = async () =>
        (await alice!.inspect('letter')).replicas.map(({ role }) => role).sort()
      await until(async () => (await roles()).length === 6, 'the copies')
      print(`who holds it: ${(await roles()).join(', ')}`)
      const before = rounds(nodes)
      await alice!.put('letter', { value: { value: 'two' }, update: true })
      await until(() => rounds(nodes) >= before + 3 * 3, 'the copies to follow')
      print('the object changes, and the copies follow')
      const homes = (await alice!.lookup('letter')).slice(0, 3)
      const others = nodes.filter(({ id }) => !homes.includes(id))
      await Promise.all(nodes.filter(({ id }) => homes.includes(id)).map((node) => node.stop()))
      await until(
        async () => (await codeOf(others[0]!.get('letter'))) === 'done',
        'the others to notice'
      )
      print(`its three homes are gone at once: ${(await others[0]!.get('letter')).value}`)
    },
    { tuning: { timerEveryMs: 1_000, operations: 1_000 } }
  )
}

// Counts the copies that were sent to the three other nodes, or were not needed. After three
// rounds, all nodes have the change.
function rounds(nodes: readonly HalleyNode[]): number {
  const counts = nodes.map((node) => node.status().counters)
  return counts.reduce(
    (sum, { copiesSpread = 0, copiesSpared = 0 }) => sum + copiesSpread + copiesSpared,
    0
  )
}

if (import.meta.main) await runExample(console.log)
