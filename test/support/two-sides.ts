// A test network of two nodes, `left` and `right`, with an object under the key `k`. Each node
// accepts writes while the two are partitioned, so tests can create conflicting versions.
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
     * Heals the partition, and waits until the right node holds both versions. It does not wait for
     * the background merge.
     */
    async meet(key = 'k') {
      network.heal()
      for (let tries = 0; (await right.inspect(key)).versions.length < 2; tries++) {
        assert.ok(tries < 3_000, 'the versions have not met')
        await network.advance(20)
      }
    },
    /**
     * Crashes the left node, restarts it after `duration`, and gives the two a minute to exchange
     * their versions.
     */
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
