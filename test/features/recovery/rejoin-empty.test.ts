// A cluster's first node has lost its folder, and so founds a new cluster. It must give that up and
// rejoin its former cluster when one of those nodes connects, unless it has acknowledged a write
// meanwhile. In the tests, `a` is the first node, and `c` is its empty replacement at the same
// address.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { createUser, ownedKeys } from '@halley/client'
import { createNode, type HalleyNode } from 'halley'
import { type Counter, counterCode } from '../../support/class-code.ts'
import { IMPATIENT, Nodes } from '../../support/ordered-nodes.ts'
import { freePort } from '../../support/program.ts'
import { eventually, until } from '../../support/wait.ts'

/**
 * Leaves the stopped node b of a cluster that has data, and returns the address of its first node.
 */
async function formerCluster(nodes: Nodes) {
  const listen = [`/ip4/127.0.0.1/tcp/${await freePort()}`]
  await nodes.start('a', { listen })
  await nodes.start('b', { bootstrap: listen })
  await eventually(() => nodes.at('b').put('colour', { value: 'blue' }))
  await nodes.stop()
  return listen
}

const idOf = (node: HalleyNode) => node.status().cluster?.id

describe('a first node without its folder rejoins', { concurrency: true }, () => {
  test('after requests that failed for lack of other nodes, and a restart', async () => {
    await using nodes = new Nodes({ r: 1 })
    const listen = await formerCluster(nodes)
    await nodes.start('c', { listen, ...IMPATIENT })
    const [first, user] = [nodes.at('c'), await createUser()]
    const unmet = { code: 'WRITE_QUORUM_UNMET', details: { need: 2, got: 1 } }
    await Promise.all([
      assert.rejects(first.put('colour', { value: 'red' }), unmet),
      assert.rejects(ownedKeys(first, { user }).put(`${user.id}/profile`, 1), unmet),
      assert.rejects(first.ordered.get('settings')),
      assert.rejects(first.ordered.put('settings', { value: 'new' }))
    ])
    assert.equal(first.status().counters.writeQuorumsUnmet, 2)
    await nodes.stop()
    await nodes.start('c', { listen })
    await nodes.start('b', { bootstrap: listen })
    assert.equal(idOf(nodes.at('c')), idOf(nodes.at('b')))
    await until(async () => (await nodes.at('c').get('colour')).value === 'blue', 'the old value')
  })

  for (const [founders, restarts] of [
    ['c', true],
    ['cd', false]
  ] as const)
    test(`after reads and refused calls have created groups at ${founders.length} nodes`, async () => {
      await using nodes = new Nodes({ n: 1, r: 1, w: 1 })
      const listen = [`/ip4/127.0.0.1/tcp/${await freePort()}`]
      // The former cluster's groups have to be at the node that survives.
      await nodes.start('a', { listen })
      await nodes.start('b', { bootstrap: listen })
      await nodes.stop('a')
      await nodes.at('b').ordered.recover()
      await eventually(() => nodes.at('b').ordered.put('settings', { value: 'old' }))
      await eventually(async () =>
        nodes.at('b').classes.deploy('counter', { code: await counterCode(1) })
      )
      const former = idOf(nodes.at('b'))
      await nodes.stop()

      await nodes.start('c', { listen })
      await nodes.start(founders.slice(1), { bootstrap: listen })
      assert.equal((await eventually(() => nodes.at('c').ordered.get('settings'))).found, false)
      await assert.rejects(nodes.at('c').object<Counter>('counter', 'one').edition(), {
        code: 'CLASS_UNKNOWN'
      })
      await assert.rejects(nodes.at('c').ordered.put('settings', { value: 'new', update: true }))
      if (restarts) {
        await nodes.stop()
        await nodes.start('c', { listen })
      }
      const watching = new AbortController()
      await using _ = { [Symbol.asyncDispose]: async () => watching.abort() }
      const watch = nodes
        .at('c')
        .ordered.watch('settings', { signal: watching.signal })
        [Symbol.asyncIterator]()
      assert.equal((await watch.next()).value?.found, false)

      await nodes.start('b', { bootstrap: listen })
      assert.equal((await watch.next()).value?.value, 'old')
      for (const name of `b${founders}`) {
        const node = nodes.at(name)
        assert.equal(idOf(node), former)
        assert.equal((await eventually(() => node.ordered.get('settings'))).value, 'old')
        assert.equal(await eventually(() => node.object<Counter>('counter', name).edition()), 1)
        assert.equal(nodes.logged(name, 'foundings-differ'), false)
      }
    })

  test('and does not create groups of its own again, if its former cluster has none', async () => {
    await using nodes = new Nodes({ n: 1, r: 1, w: 1 })
    const listen = await formerCluster(nodes)
    await nodes.start('c', { listen })
    await nodes.at('c').ordered.get('settings')
    await nodes.start('b', { bootstrap: listen })
    await Promise.all(
      nodes.all.map((node) => eventually(() => node.ordered.put(node.id, { value: 1 })))
    )
    for (const node of nodes.all)
      for (const { id } of nodes.all)
        assert.equal((await eventually(() => node.ordered.get(id))).value, 1)
  })
})

test('a lone node stays apart if it acknowledged an ordered write before its restart', async () => {
  await using nodes = new Nodes({ n: 1, r: 1, w: 1 })
  const listen = await formerCluster(nodes)
  await nodes.start('c', { listen })
  await nodes.at('c').ordered.put('settings', { value: 'new' })
  await nodes.stop()
  await nodes.start('c', { listen })
  const old = await createNode({
    n: 1,
    workers: 0,
    data: nodes.folderOf('b'),
    bootstrap: listen,
    log() {}
  })
  await using _ = { [Symbol.asyncDispose]: () => old.stop() }
  await until(() => nodes.logged('c', 'node-refused'), 'the refusal')
  assert.equal((await nodes.at('c').ordered.get('settings')).value, 'new')
})
