// Fills a cart on both sides of a split network in two ways: as an object that merges its versions,
// and as a plain value whose versions the client has to merge.
//
//   node examples/shopping-cart/split.ts
import { mkdtempDisposable, readFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { createNode, type HalleyNode } from 'halley-dht'

export interface Seen {
  /** The cart with code after the split, as each node answers it. */
  readonly merged: readonly unknown[]
  /** The concurrent versions of the plain value. */
  readonly siblings: readonly unknown[]
  /** The plain value after the client has merged its versions. */
  readonly united: unknown
}

/** One copy is enough to read and to write, so that each node can work alone. */
const ALONE = { n: 2, r: 1, w: 1 } as const

export async function splitAndHeal(print: (line: string) => void = () => {}): Promise<Seen> {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'halley-cart-'))
  const running = new Set<HalleyNode>()
  const start = async (name: string, bootstrap: readonly string[] = []): Promise<HalleyNode> => {
    const node = await createNode({ data: join(folder.path, name), bootstrap, ...ALONE })
    running.add(node)
    return node
  }
  try {
    const [here, there] = [await start('here'), await start('there')]
    const code = await readFile(new URL('./crdt-cart.aso.js', import.meta.url), 'utf8')
    for (const [node, item] of [
      [here, 'tea'],
      [there, 'cake']
    ] as const) {
      await node.put('cart', { code })
      await node.put('cart', { value: { add: 'scones' }, update: true })
      await node.put('cart', { value: { add: item }, update: true })
      await node.put('plain', { value: [item] })
    }
    await there.put('cart', { value: { remove: 'scones' }, update: true })
    print(
      'two nodes that do not know of each other: one adds scones and tea, the other scones and cake,'
    )
    print('and the other takes its scones out again')

    await there.stop()
    running.delete(there)
    const back = await start('there', here.addresses())
    await allCompared(here, back)
    const merged = [(await back.get('cart')).value, (await here.get('cart')).value]
    print(`they meet; the cart merges itself: ${JSON.stringify(merged[0])}`)

    const { siblings = [], context } = await back.get('plain')
    const values = siblings.map(({ value }) => value as string[]).sort()
    print(
      `the plain value has two versions: ${values.map((value) => JSON.stringify(value)).join(' and ')}`
    )
    await back.put('plain', { value: values.flat().sort(), context })
    const united = (await here.get('plain')).value
    print(`the client unites them: ${JSON.stringify(united)}`)
    return { merged, siblings: values, united }
  } finally {
    for (const node of running) await node.stop()
  }
}

// One copy is enough for a read, so a read could miss a version. This waits until the nodes have
// compared their copies, which they do by themselves.
async function allCompared(...nodes: readonly HalleyNode[]): Promise<void> {
  for (let check = 0; check < CHECKS; check++) {
    const seen = await Promise.all(
      nodes.flatMap((node) => ['cart', 'plain'].map((key) => node.inspect(key)))
    )
    const copies = seen.flatMap(({ replicas }) =>
      replicas.map(({ versions = [] }) => versions.length)
    )
    if (copies.length === 2 * seen.length && copies.every((versions) => versions === 2)) return
    await setTimeout(CHECK_MS)
  }
  throw new Error('the copies were not compared in time')
}

const CHECKS = 150
const CHECK_MS = 100

if (import.meta.main) await splitAndHeal(console.log)
