// Events in which the limits of several features add up. Each is stored or refused, and its group
// continues.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Value } from '@halley/model'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

/**
 * Each method goes up to a limit. `replace` writes the 2,500 index entries and 1,000 rows that one
 * event may. `visit` answers with [number of visits, first tag, length of the text].
 */
const CATALOG = `import { comet, indexes } from 'halley-dht/object'
  export default class Catalog {
    static indexes = indexes({ tags: { key: ['tags'] }, sizes: { key: ['sizes'] }, shops: { key: ['shops'] } })
    tags: number[] = []
    sizes: number[] = []
    shops: number[] = []
    text = ''
    visits = 0
    answers = 0
    replace(from: number, rows = 1000) {
      const list = (length: number) => Array.from({ length }, (_, at) => from + at)
      this.tags = list(1000)
      this.sizes = list(1000)
      this.shops = list(500)
      for (const item of list(rows)) comet.rows.put('item ' + item, 1)
    }
    publish(sends: number, stateBytes: number, resultBytes: number) {
      // The sandbox counts the items of these, and they take 65,197 bytes when they are encoded.
      const table = Array(85).fill(Array(85).fill(0.1))
      this.text = 'y'.repeat(stateBytes)
      for (let left = sends; left > 0; left--) comet.send('nobody', { context: table }).take(table)
      return 'z'.repeat(resultBytes)
    }
    tick(from: number, isIndexed: boolean) {
      for (let at = from; at < from + 1000; at++) comet.rows.put(at.toString(36), 1)
      if (isIndexed) this.replace(from, 0)
    }
    nest(levels: number) {
      comet.send('nobody').take(Array(levels).fill(0).reduce((inner) => [inner], 1))
    }
    onAnswer() { this.answers++ }
    heard() { return this.answers }
    fail() { throw Object.assign(new Error('m'.repeat(50_000)), { name: 'N'.repeat(50_000) }) }
    visit() { return [++this.visits, this.tags[0] ?? null, this.text.length] }
  }`

async function start(nodes: number) {
  const majority = Math.min(nodes, 2)
  const network = await createTestNetwork({
    nodes,
    n: nodes,
    r: majority,
    w: majority,
    story: false
  })
  const node = network.nodes[0] as TestNode
  await node.classes.deploy('catalog', { code: await classCode(CATALOG) })
  const call = async (method: string, ...args: Value[]) =>
    (await node.classes.call('catalog', 'one', method, args)).value
  const restart = (): void => {
    for (const each of network.nodes) each.crash()
    for (const each of network.nodes) each.restart()
  }
  return { network, node, call, restart, [Symbol.asyncDispose]: () => network.close() }
}

for (const nodes of [3, 1])
  test(`the most rows and index entries are stored during four backups, with ${nodes} nodes`, async () => {
    await using started = await start(nodes)
    const { network, node, call, restart } = started
    await call('replace', 0)
    for (let left = 4; left > 0; left--) await node.ordered.cut({ leaseMs: 600_000 })
    await call('replace', 5_000)
    restart()
    await network.advance('10s')
    assert.deepEqual(await call('visit'), [1, 5_000, 0])
  })

test('a call whose sends do not fit beside its state or its result is refused, and changes nothing', async () => {
  await using started = await start(3)
  const { network, call, restart } = started
  const refusal = {
    code: 'VALUE_TOO_LARGE',
    message: /the sends and the result of the event take \d+ bytes/
  }
  await assert.rejects(call('publish', 64, 1_000_000, 0), refusal)
  await assert.rejects(call('publish', 64, 1, 1_000_000), refusal)
  assert.deepEqual(await call('visit'), [1, null, 0])
  await call('publish', 64, 1_000, 0)
  restart()
  await network.advance('10s')
  assert.deepEqual(await call('visit'), [2, null, 1_000])
})

test('a single node stores whatever fits onto its disk', async () => {
  await using started = await start(1)
  const { network, call, restart } = started
  await assert.rejects(call('publish', 64, 1_000_000, 1_000_000), { code: 'VALUE_TOO_LARGE' })
  await call('publish', 64, 900_000, 0)
  restart()
  await network.advance('1s')
  assert.deepEqual(await call('visit'), [1, null, 900_000])
})

test('a batch of calls with many small rows leaves room for its indexes', async () => {
  await using started = await start(3)
  const { node, call } = started
  await call('replace', 0)
  const scanned = async () => (await node.classes.indexes('catalog')).map((index) => index.scanned)
  const before = await scanned()
  await Promise.all(Array.from({ length: 5 }, (_, at) => call('tick', 1_000 * at, at === 4)))
  const { items } = await node.classes.query('catalog', 'shops', { limit: 1 })
  assert.deepEqual(items, [{ id: 'one', fields: { shops: 4_000 } }])
  assert.deepEqual(await scanned(), before, 'no index was built again')
})

test('a message is refused if its arguments are nested too deeply for its receiver', async () => {
  await using started = await start(1)
  const { network, call } = started
  await assert.rejects(call('nest', 63), {
    code: 'VALUE_INVALID',
    message: /nested deeper than 64 levels/
  })
  await call('nest', 62)
  await network.advance('1s')
  assert.equal(await call('heard'), 1)
})

test('every node gets the failure of a method that throws a very long error', async () => {
  await using started = await start(3)
  for (const node of started.network.nodes)
    await assert.rejects(node.classes.call('catalog', 'one', 'fail', []), { code: 'METHOD_THREW' })
})
