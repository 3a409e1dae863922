// A test network with a secret is a private cluster.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork, type TestNetworkOptions } from '../src/index.ts'

const greeting = (text: string): string => `export default { onGet() { return '${text}' } }`

/** What an object shows after other nodes than its creator have tried to deploy to it. */
async function afterOtherDeploys(options: TestNetworkOptions): Promise<unknown[]> {
  await using network = await createTestNetwork({ nodes: 3, ...options })
  const creator = network.nodes[0]!
  await creator.put('greeting', {
    code: greeting('first').replace('{ onGet', '{ onUpdate() {}, onGet')
  })
  const shown = []
  for (const node of [network.nodes[1]!, await network.join()]) {
    await Promise.allSettled([node.deploy('greeting', { code: greeting(node.id) })])
    shown.push((await creator.get('greeting')).value)
  }
  return shown
}

test('with a secret any node may deploy to an object, also one that joins later', async () => {
  assert.deepEqual(await afterOtherDeploys({ secrets: ['ours'] }), ['n1', 'n3'])
})

test('without a secret only the node that put an object may deploy to it', async () => {
  assert.deepEqual(await afterOtherDeploys({}), ['first', 'first'])
})
