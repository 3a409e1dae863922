// How many round trips between nodes a request waits for. Where nodes are far apart, nothing else
// matters.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { encodeContext } from '@halley/model'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'

const ONE_WAY_MS = 50

const ANSWERING = 'export default { onGet() { return 1 } }'
const COUNTING = 'export default { gets: 0, onGet() { return ++this.gets } }'
const COUNTING_HERE = 'export default { onGet() { return local.gets = (local.gets ?? 0) + 1 } }'

/** The fewest round trips, through the object's coordinator, and the most, through other nodes. */
async function trips(request: (node: TestNode, key: string) => Promise<unknown>, code?: string) {
  await using network = await createTestNetwork({ nodes: 8, latencyMs: ONE_WAY_MS })
  const key = 'k'
  const [first] = network.nodes
  await first!.put(key, code === undefined ? { value: 1 } : { code })
  // Each node's first requests also learn which nodes there are, and what the handler does.
  for (const node of [...network.nodes, ...network.nodes]) await request(node, key)
  const found: number[] = []
  for (const node of network.nodes) {
    const since = network.now
    await request(node, key)
    found.push(Math.round((network.now - since) / (2 * ONE_WAY_MS)))
  }
  return [Math.min(...found), Math.max(...found)]
}

const get = (node: TestNode, key: string) => node.get(key)

/** Puts that each create a value. @param hasContext that of a get that found nothing */
function creations(hasContext: boolean) {
  let puts = 0
  return (node: TestNode) => {
    const key = `new${puts++}`
    return node.put(key, { value: 1, ...(hasContext && { context: encodeContext(key, {}) }) })
  }
}

describe('between nodes that are far apart', () => {
  for (const [what, expected, request, code] of [
    ['a get of a value', [1, 1], get, undefined],
    ['a get whose handler only answers', [1, 1], get, ANSWERING],
    ['a get that changes `local`', [1, 2], get, COUNTING_HERE],
    ['a get that changes the object', [2, 3], get, COUNTING],
    ['a put with a context that creates a value', [2, 3], creations(true), undefined],
    ['a put without one', [2, 4], creations(false), undefined]
  ] as const) {
    it(`${what} takes ${expected[0]} to ${expected[1]} round trips`, async () => {
      assert.deepEqual(await trips(request, code), expected)
    })
  }
})
