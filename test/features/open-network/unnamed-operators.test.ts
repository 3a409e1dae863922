// On an open network, the requests that need a node named by --allow-export fail at any other
// before they change anything.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { ExportedSend } from 'halley'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'

const REFUSAL = { code: 'NOT_A_HOME', message: /--allow-export/ }

const SENDS: ExportedSend[] = Array.from({ length: 12 }, (_, at) => ({
  ...{
    send: `msg_${at}`,
    kind: 'webhook' as const,
    from: `order-${at}`,
    to: 'shop',
    method: 'POST'
  },
  ...{ isInstance: false, wantsAnswer: false, allowance: 1, sentAt: 1, attempts: 0, options: {} }
}))

async function start(t: TestContext, nodes: number) {
  const delivered = new Set<string>()
  const webhooks = { shop: { receive: ({ id }: { id: string }) => void delivered.add(id) } }
  const network = await createTestNetwork({
    nodes,
    open: true,
    allowExport: ['n1'],
    webhooks,
    story: false
  })
  t.after(() => network.close())
  const [unnamed, named, ...others] = network.nodes as [TestNode, TestNode, ...TestNode[]]
  return { network, unnamed, named, others, delivered }
}

test('only the named node imports sends, cancels them and recovers the groups of others', async (t) => {
  const { network, unnamed, named, others, delivered } = await start(t, 6)
  for (const dryRun of [true, false])
    await assert.rejects(unnamed.ordered.importSends(SENDS, { dryRun }), REFUSAL)
  await network.advance('10s')
  assert.equal(delivered.size, 0)
  await named.ordered.importSends(SENDS)
  await network.until(() => delivered.size === SENDS.length)
  await assert.rejects(async () => {
    for (const { from } of SENDS) await unnamed.ordered.cancel(from)
  }, REFUSAL)

  for (const node of others) node.crash()
  await network.advance('30s')
  const lost = async () => (await unnamed.ordered.recover({ dryRun: true })).groups.length
  const before = await lost()
  await assert.rejects(unnamed.ordered.recover(), REFUSAL)
  await network.advance('10s')
  assert.equal(await lost(), before)
  await named.ordered.recover()
  assert.equal(await lost(), 0)
})

test('a member of all groups needs no name', async (t) => {
  const { network, unnamed, named, others, delivered } = await start(t, 3)
  await unnamed.ordered.importSends(SENDS)
  await network.until(() => delivered.size === SENDS.length)
  for (const node of [named, ...others]) node.crash()
  await network.advance('30s')
  assert.notEqual((await unnamed.ordered.recover()).groups.length, 0)
})
