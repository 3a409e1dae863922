// A deploy that was answered holds at every node, also at one that was away meanwhile.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'
import { type Counter, classCode, counterCode, MERGING } from '../../support/class-code.ts'

/** Each takes a node away, and returns the function that brings it back. */
const ABSENCES: Record<string, (network: TestNetwork, node: TestNode) => () => void> = {
  restarted(_, node) {
    node.crash()
    return () => node.restart()
  },
  paused(_, node) {
    node.pause(20_000)
    return () => {}
  },
  'cut off'(network, node) {
    network.partition([node])
    return () => network.heal()
  }
}

const CODE = await Promise.all(
  [1, 2].map(async (edition) => ({
    price: await classCode(`export default async function price() { return ${edition} }`),
    counter: await counterCode(edition),
    merging: await counterCode(edition, MERGING)
  }))
)

async function deployAll({ classes }: TestNode, edition: number): Promise<void> {
  const all = Object.entries(CODE[edition - 1]!)
  await Promise.all(all.map(([name, code]) => classes.deploy(name, { code })))
}

/** The edition that a node runs of the workflow, the ordered class, and the always-writable one. */
const editionsAt = (node: TestNode, id: string) =>
  Promise.all([
    node.workflow('price', id).run(),
    node.object<Counter>('counter', id).edition(),
    node.object<Counter>('merging', id).edition()
  ])

for (const [how, takeAway] of Object.entries(ABSENCES))
  test(`a node that was ${how} knows of a deploy, a rollback and a removal at its first call`, async () => {
    await using network = await createTestNetwork({ nodes: 3, story: false, cacheLoss: 0 })
    const [deployer, , late] = network.nodes as [TestNode, TestNode, TestNode]
    const without = async (change: () => Promise<unknown>): Promise<void> => {
      const bringBack = takeAway(network, late)
      await change()
      bringBack()
    }
    await deployAll(deployer, 1)
    assert.deepEqual(await editionsAt(late, 'a'), [1, 1, 1])
    await without(() => deployAll(deployer, 2))
    await network.until(() => late.isReachable)
    assert.deepEqual(await editionsAt(late, 'b'), [2, 2, 2])
    await without(() => deployer.classes.rollback('counter'))
    await network.until(() => late.isReachable)
    assert.deepEqual(await editionsAt(late, 'c'), [2, 1, 2])
    await without(() => deployer.classes.remove('counter'))
    await network.until(() => late.isReachable)
    await assert.rejects(late.object<Counter>('counter', 'd').add(), { code: 'CLASS_UNKNOWN' })
  })

test('a deploy waits only for nodes that are away, and a watch at one outlasts its absence', async () => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const [deployer, , late] = network.nodes as [TestNode, TestNode, TestNode]
  const timeOf = async (edition: number): Promise<number> => {
    const since = network.now
    await deployer.classes.deploy('counter', { code: CODE[edition - 1]!.counter })
    return network.now - since
  }
  await timeOf(2)
  assert.ok((await timeOf(1)) < 100)
  network.partition([late])
  await network.advance('10s')
  // The deploy waits until the absent node's lease on the catalog, of three seconds, has run out.
  assert.equal(Math.floor((await timeOf(2)) / 1_000), 3)
  const watch = late.classes.watch('counter', 'a', 'edition')
  assert.equal((await watch.next()).value?.error?.code, 'NO_MAJORITY')
  network.heal()
  let seen = await watch.next()
  while (seen.value?.error !== undefined) seen = await watch.next()
  assert.equal(seen.value?.value, 2)
  await watch.return()
})
