// Deployed code keeps the meaning of the release that has compiled it.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { readObject } from '@halley/aso'
import { meaningOf } from '@halley/model'
import { createTestNetwork } from '../../../../packages/measuring/testing/src/index.ts'
import { counterCode } from '../../../support/class-code.ts'
import { type Bundles, bundlesBy, RECORDING } from './meanings.ts'

const [OF_04, OF_05]: [Bundles, Bundles] = JSON.parse(
  gunzipSync(readFileSync(RECORDING)).toString()
)
const CURRENT = await bundlesBy(readObject)
const ROUNDS = await counterCode(1)

async function start(t: TestContext) {
  const network = await createTestNetwork({ nodes: 3, story: false })
  t.after(() => network.close())
  const node = network.nodes[0]!
  const deploy = async (name: string, code: string) =>
    (await node.classes.deploy(name, { code })).warnings!.join()
  return { network, node, deploy }
}

test('bundles tell their release, so the runtime must keep the function by which they do', () => {
  for (const bundles of [OF_04, OF_05, CURRENT])
    for (const code of Object.values(bundles))
      assert.deepEqual(
        { ...meaningOf(code) },
        {
          ...{ hasTrials: true, hasUndefinedArguments: true, marksMigrationsInTrial: true },
          ...{ rechecksConnections: bundles !== OF_04, omitsFailedUpgrades: bundles !== OF_04 },
          ...{ followsDom: false, hasStandardDisposal: false }
        }
      )
})

test('a room checks its connections again only while its code is from 0.5.0 or later', async (t) => {
  const { network, node, deploy } = await start(t)
  await deploy('rounds', ROUNDS)
  await deploy('table', OF_04.table)
  const seat = network.nodes[1]!.room('table', 'one')
  await seat.ready
  const statusAfter = async (rounds: number) => {
    await node.classes.call('rounds', 'played', 'add', [rounds])
    await network.advance('5s')
    return seat.status
  }
  assert.equal(await statusAfter(1), 'joined')
  await assert.rejects(node.room('table', 'one').ready, { code: 'HAS_BEGUN' })
  assert.equal(await deploy('table', `${OF_04.table}\n`), '')
  assert.equal(await statusAfter(0), 'joined')

  await deploy('table', OF_05.table)
  assert.equal(await statusAfter(0), 'left')
  assert.equal(await statusAfter(-1), 'joined')
  assert.equal(await deploy('table', CURRENT.table), '')

  await node.classes.rollback('table', 1)
  assert.equal(await statusAfter(1), 'joined')
})

test('a query of 0.4.0 has all instances or fails, and one of 0.5.0 leaves out a failed upgrade', async (t) => {
  const { node, deploy } = await start(t)
  await deploy('post', OF_04.post)
  for (const rank of [1, 2, 3]) await node.classes.call('post', `p${rank}`, 'save', [rank])
  await deploy('post', OF_04.failingPost)
  await assert.rejects(node.classes.callQuery('post', 'ids'), { code: 'INDEX_BUILDING' })
  await assert.rejects(node.classes.count('post', 'all'), { code: 'INDEX_BUILDING' })
  await using watch = node.classes.watchQuery('post', 'ids')
  assert.equal((await watch.next()).value?.error?.code, 'INDEX_BUILDING')

  await deploy('post', OF_05.failingPost)
  assert.deepEqual(await node.queries('post').ids!(), ['p2', 'p3'])
  await deploy('post', OF_04.post)
  assert.deepEqual(await node.queries('post').ids!(), ['p1', 'p2', 'p3'])
})
