// Nodes stop and start again: nobody tells them where the others are, and their folders may be old
// copies.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import {
  type CreateNodeOptions,
  createNode,
  type HalleyNode
} from '../../../packages/interfaces/library/src/index.ts'
import { eventually } from '../../support/wait.ts'

/** Another machine, as far as loopback has one: macOS answers at 127.0.0.1 alone. */
const ELSEWHERE = process.platform === 'darwin' ? '127.0.0.1' : '127.0.0.2'

for (const placement of ['xor', 'ring']) {
  test(`nodes are found where they were, or where they are now (${placement})`, async (t) => {
    const { start, stopAll, folder } = network(t, placement)
    const a = await start('a')
    const ports = [a, await start('b', a.addresses()), await start('c', a.addresses())].map(portOf)
    await eventually(() => a.put('key', { value: 1 }))

    await stopAll()
    const again = [await start('c'), await start('b'), await start('a')]
    assert.deepEqual(again.toReversed().map(portOf), ports)
    await readAll(again)

    // One port belongs to another program by now, one node has moved to another machine, and one is
    // where it was.
    await stopAll()
    const other = createServer().listen(ports[0], '127.0.0.1')
    t.after(() => other.close())
    await once(other, 'listening')
    cpSync(folder('c'), folder('moved'), { recursive: true })
    const last = [
      await start('a'),
      await start('b'),
      await start('moved', [], [`/ip4/${ELSEWHERE}/tcp/0`])
    ]
    assert.notEqual(portOf(last[0] as HalleyNode), ports[0])
    assert.equal(portOf(last[2] as HalleyNode), ports[2])
    await readAll(last)
  })
}

test('a node that starts on an old copy of its folder makes no acknowledged write vanish', async (t) => {
  const { start, stopAll, folder } = network(t, 'ring')
  const quorum = { n: 2, r: 1, w: 2 }
  const first = await start('a')
  const before = await start('b', first.addresses())
  const { context } = await eventually(() => before.put('key', { value: 'one', ...quorum }))
  await before.stop()
  cpSync(folder('b'), folder('backup'), { recursive: true })
  const after = await start('b')
  await eventually(() => after.put('key', { value: 'two', context, ...quorum }))
  await stopAll()

  // The node writes before it can hear from the other one.
  const restored = await start('backup')
  await eventually(() => restored.put('key', { value: 'three', context, ...quorum, w: 1 }))
  await start('a')
  const values = async (): Promise<unknown[]> => {
    const { siblings = [] } = await restored.get('key')
    const found = siblings.map((sibling) => sibling.value).sort()
    assert.ok(found.length > 1 && !found.includes('one'), String(found))
    return found
  }
  assert.deepEqual(await eventually(values), ['three', 'two'])
})

/** Starts and stops real nodes. A node's name is that of its data folder, which outlasts a stop. */
function network(t: TestContext, placement: string) {
  const room = mkdtempSync(join(tmpdir(), 'halley-restart-'))
  const folder = (name: string): string => join(room, name)
  const running: HalleyNode[] = []
  const stopAll = async (): Promise<void> => {
    // One at a time, so that the last ones know nobody who is still there.
    for (const node of running.splice(0)) await node.stop()
  }
  t.after(async () => {
    await stopAll()
    rmSync(room, { recursive: true, force: true })
  })
  const start = async (
    name: string,
    bootstrap: string[] = [],
    listen?: string[]
  ): Promise<HalleyNode> => {
    const options: CreateNodeOptions = { data: folder(name), placement, bootstrap, workers: 1 }
    const node = await createNode(listen === undefined ? options : { ...options, listen })
    running.push(node)
    return node
  }
  return { start, stopAll, folder }
}

function portOf(node: HalleyNode): number {
  return Number(/\/tcp\/(\d+)/.exec(String(node.addresses()[0]))?.[1])
}

async function readAll(nodes: readonly HalleyNode[]): Promise<void> {
  for (const node of nodes) assert.equal((await eventually(() => node.get('key'))).value, 1)
}
