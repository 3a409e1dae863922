// The manual's workflows that move money make their idempotency keys themselves, so a restore into
// an empty cluster pays nothing twice.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

const PAGE = readFileSync(new URL('../../../docs/build/workflows.md', import.meta.url), 'utf8')
const EXAMPLES = Array.from(PAGE.matchAll(/```ts\n(.*?)```/gs), ([, code]) => code!).filter(
  (code) => code.includes('pay.example')
)
const ORDER = await classCode(
  'export default class Order { total() { return 5 } paid(_) {} remind() {} }'
)

async function start(t: TestContext, serve: (request: Request) => Response, seed: string) {
  const servers = { 'https://pay.example/v1/': serve }
  const network = await createTestNetwork({ nodes: 1, n: 1, story: false, servers, seed })
  t.after(network.close)
  const node = network.nodes[0]!
  /** Each order is charged, and the second is then cancelled. */
  const trade = async (...ids: string[]) => {
    for (const id of ids) await node.workflow('flow', id).start(id)
    await network.advance('2s')
    if (ids.includes('2')) await node.workflow('flow', '2').cancel()
    await network.advance('2s')
  }
  return { node, trade }
}

test('the manual has examples with payments', () => assert.notEqual(EXAMPLES.length, 0))

for (const [at, source] of EXAMPLES.entries())
  test(`example ${at + 1} repeats its keys for an order that began after the backup`, async (t) => {
    const keys: unknown[] = []
    const serve = ({ headers }: Request) => Response.json(keys.push(headers.get('idempotency-key')))
    const lost = await start(t, serve, 'lost')
    await lost.node.classes.deploy('order', { code: ORDER })
    await lost.node.classes.deploy('flow', { code: await classCode(source) })
    await lost.trade('1')
    const objects = []
    for (
      let page = await lost.node.ordered.export();
      ;
      page = await lost.node.ordered.export(page.next)
    ) {
      objects.push(...page.objects)
      if (page.next === undefined) break
    }
    await lost.trade('2')
    const before = keys.splice(0)
    assert.equal(new Set(before).size, before.length)

    const { node, trade } = await start(t, serve, 'empty')
    const { id } = await node.ordered.cut({ isImport: true, leaseMs: 60_000 })
    for (const entry of objects) await node.ordered.import(entry.key, entry.versions, entry)
    await node.ordered.cut({ id, isImport: true, leaseMs: 0 })
    await trade('1', '2')
    assert.notEqual(keys.length, 0)
    assert.deepEqual(keys, before.slice(1))
  })
