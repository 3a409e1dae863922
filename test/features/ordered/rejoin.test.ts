// A second cluster is founded at the address of an earlier cluster's first node, and stores data.
// Then a node of the earlier cluster connects to that address. The two clusters must stay apart.
import assert from 'node:assert/strict'
import { mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { createNode, type HalleyNode } from '../../../packages/interfaces/library/src/index.ts'
import { Nodes } from '../../support/ordered-nodes.ts'
import { freePort } from '../../support/program.ts'
import { eventually, until } from '../../support/wait.ts'

const warns = (node: HalleyNode, text: string): boolean =>
  node.status().warnings.some((warning) => warning.includes(text))

for (const kind of ['an ordered object', 'a value that its founder does not hold'])
  test(`a cluster with ${kind} stays apart, and both name the way to join`, async () => {
    await using nodes = new Nodes({ n: 1 })
    const listen = [`/ip4/127.0.0.1/tcp/${await freePort()}`]
    for (const [founder, other] of [
      ['a', 'b'],
      ['c', 'd']
    ] as const) {
      await nodes.stop()
      await nodes.start(founder, { listen })
      await nodes.start(other, { bootstrap: listen })
    }
    const [founder, other] = [nodes.at('c'), nodes.at('d')]
    const space = kind === 'an ordered object' ? other.ordered : other
    let key = 'key'
    while ((await other.lookup(key))[0] !== other.id) key += '+'
    await eventually(() => space.put(key, { value: 1 }))

    const old = await createNode({ n: 1, workers: 0, data: nodes.folderOf('b'), bootstrap: listen })
    await using _ = { [Symbol.asyncDispose]: () => old.stop() }
    await until(() => [old, founder].every((node) => warns(node, 'halley export')), 'both to warn')
    assert.ok(nodes.logged('c', 'node-refused'))
    assert.notEqual(founder.status().cluster?.id, old.status().cluster?.id)
    assert.equal((await space.get(key)).value, 1)
  })

test('a node warns of groups that 0.5.0 has set aside, until their folder is removed', async () => {
  await using nodes = new Nodes()
  const folder = join(nodes.folderOf('a'), 'halley-set-aside-A8OfTB')
  await nodes.start('a')
  await nodes.stop()
  await mkdir(folder)
  await nodes.start('a')
  assert.equal(warns(nodes.at('a'), folder), true)
  await rm(folder, { recursive: true })
  assert.equal(warns(nodes.at('a'), folder), false)
})
