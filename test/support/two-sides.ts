// An object under the key `k` on two nodes, each of which can write while they are apart.
import assert from 'node:assert/strict'
import {
  createTestNetwork,
  type TestNetworkOptions,
  type TestNode
} from '../../packages/measuring/testing/src/index.ts'

/** The onMerge under which the latest write wins. */
export const LATEST =
  'onMerge(all) { return all.reduce((a, b) => (b.writtenAt >= a.writtenAt ? b : a)).state }'

export const send = (node: TestNode, value: object) => node.put('k', { value, update: true })

export async function twoSides(code: string | undefined, options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({ nodes: 2, n: 2, r: 1, w: 1, story: false, ...options })
  const [left, right] = network.nodes as [TestNode, TestNode]
  if (code !== undefined) await left.put('k', { code })
  return {
    network,
    left,
    right,
    async split() {
      await network.advance('1s')
      network.partition([left])
      await network.advance('20s')
    },
    async heal() {
      network.heal()
      await network.advance('1m')
    },
    /**
     * Heals the partition, and waits until the siblings have met, but not until the merge in the
     * background.
     */
    async meet(key = 'k') {
      network.heal()
      for (let tries = 0; (await right.inspect(key)).versions.length < 2; tries++) {
        assert.ok(tries < 3_000, 'the versions have not met')
        await network.advance(20)
      }
    },
    /** The left node is down for so long, and then meets the other. */
    async returnAfter(duration: string) {
      left.crash()
      await network.advance(duration)
      network.heal()
      left.restart()
      await network.advance('1m')
    },
    /** What each sibling answers. */
    async answers() {
      const result = await right.get('k')
      return result.found ? (result.siblings ?? [result]).map(({ value }) => value) : []
    },
    [Symbol.asyncDispose]: () => network.close()
  }
}
