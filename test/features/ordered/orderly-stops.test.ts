// An orderly stop costs no Raft group its majority while another node can take the place.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  createTestNetwork,
  type TestNetworkOptions,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'

const KEYS = Array.from({ length: 16 }, (_, at) => `key ${at}`)

/**
 * A network whose groups are quiescent, and the members of a group without the first node, its
 * leader first.
 */
async function started(options: TestNetworkOptions) {
  const network = await createTestNetwork({ nodes: 7, story: false, ...options })
  const here = network.nodes[0] as TestNode
  for (const key of KEYS) await here.ordered.set(key, key)
  await network.advance('15s')
  const group = (await here.ordered.groups()).find(({ members }) =>
    members.every(({ node }) => node !== here.id)
  )!
  const ids = new Set([group.leader, ...group.members.map(({ node }) => node)])
  await network.advance('15s')
  return {
    network,
    here,
    members: [...ids].map((id) => network.nodes.find((node) => node.id === id)!)
  }
}

const together = (nodes: readonly TestNode[]) => Promise.all(nodes.map((node) => node.stop()))

async function inTurn(nodes: readonly TestNode[]): Promise<void> {
  for (const node of nodes) await node.stop()
}

async function afterCrash([first, second]: readonly TestNode[]): Promise<void> {
  first!.crash()
  await second!.stop()
}

for (const [stop, options] of [
  [inTurn, { open: true }],
  [together, { open: true }],
  [afterCrash, { open: true }],
  [together, { placement: 'ring' }],
  [inTurn, { n: 1, open: true }]
] as const)
  test(`all groups serve when the members of one stop ${stop.name}, with ${JSON.stringify(options)}`, async (t) => {
    const { network, here, members } = await started(options)
    t.after(() => network.close())
    const since = network.time
    await stop(members)
    assert.ok(network.time - since < 20_000, `the stops took ${network.time - since} ms`)
    await network.advance('5s')
    assert.deepEqual(
      new Set((await here.ordered.groups()).map(({ state }) => state)),
      new Set(['serving'])
    )
    for (const key of KEYS) assert.equal((await here.ordered.get(key)).value, key)
  })

test('a single stop moves no member, and stopping all nodes does not wait for successors', async (t) => {
  const { network, here, members } = await started({})
  t.after(() => network.close())
  const seats = async () =>
    (await here.ordered.groups()).map(({ members }) => members.map(({ node }) => node))
  const before = await seats()
  await members[0]!.stop()
  await network.advance('5s')
  assert.deepEqual(await seats(), before)
  const since = network.time
  await together(network.nodes)
  assert.ok(network.time - since < 5_000, `the stops took ${network.time - since} ms`)
})
