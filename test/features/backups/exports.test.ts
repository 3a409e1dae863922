// Tests export and import: an object arrives in another network as it was stored, with its
// siblings, timers and hidden state.
import '../../support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { discoverAllNodes, exportPage, pageQuery } from '@halley/local-client'
import { positionOf } from '@halley/model'
import {
  createNode,
  type ExportedObject,
  type HalleyNode
} from '../../../packages/interfaces/library/src/index.ts'

async function startNode(t: TestContext): Promise<HalleyNode> {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  t.after(() => node.stop())
  return node
}

async function exportAll(node: HalleyNode): Promise<ExportedObject[]> {
  const { objects, silent, unread, next } = await node.export()
  assert.deepEqual([silent, unread, next], [[], [], undefined])
  return objects.toSorted((a, b) => (a.key < b.key ? -1 : 1))
}

/** Its handlers hide its state, refuse updates, and would reset `opened` if an import ran them. */
const VAULT = `export default {
  opened: 5,
  onPut() { this.opened = 0; comet.setTimer('close', { every: 3_600_000 }) },
  onUpdate() { return null },
  onGet() { return 'closed' },
  onTimer() {}
}`

test('an export has what handlers hide, and an import runs no handler', async (t) => {
  const [from, to] = [await startNode(t), await startNode(t)]
  await from.put('vault', { code: VAULT })
  await from.put('bytes', { value: { bytes: Uint8Array.of(1, 2), big: 2n ** 70n }, ttl: '1h' })
  const { context } = await from.get('pair')
  for (const value of ['one', 'two']) await from.put('pair', { value, context })
  await from.put('gone', { value: 1 })
  await from.delete('gone')
  const objects = await exportAll(from)
  assert.deepEqual(
    objects.map(({ key, versions }) => [key, versions.map(({ value }) => value)]),
    [
      ['bytes', [{ bytes: Uint8Array.of(1, 2), big: 2n ** 70n }]],
      ['pair', ['one', 'two']],
      ['vault', [{ opened: 0 }]]
    ]
  )
  const one = await from.exportOne('vault')
  assert.deepEqual(one, { objects: objects.slice(-1), unread: [], silent: [] })
  for (const key of ['gone', 'never']) assert.deepEqual((await from.exportOne(key)).objects, [])
  const changed = objects.map(({ key, versions }) => {
    return {
      key,
      versions: versions.map((one) => (key === 'vault' ? { ...one, value: { opened: 3 } } : one))
    }
  })
  for (const { key, versions } of changed) await to.import(key, versions)
  assert.deepEqual(await exportAll(to), changed)
  assert.equal((await to.get('vault')).value, 'closed')

  // The vault refuses puts, but not this.
  await to.import('vault', [{ value: 'plain' }])
  assert.equal((await to.get('vault')).value, 'plain')
  await assert.rejects(to.import('vault', [{ value: 1 }], { ifAbsent: true }), {
    code: 'PRECONDITION_FAILED'
  })
})

test('an import of what has expired writes nothing, and one of nonsense is refused', async (t) => {
  const node = await startNode(t)
  assert.deepEqual((await node.import('old', [{ value: 1, expiresAt: 1_000 }])).versions, [])
  assert.equal((await node.get('old')).found, false)
  const nonsense: object[] = [
    { value: 1, code: 'export default {}' },
    { value: 1, code: 'export default {}', handlers: ['x'.repeat(100)] },
    { value: 1, expiresAt: -1 },
    { value: 1, timers: [{ name: 'x' }] },
    { value: 1, owner: 7 }
  ]
  for (const version of nonsense)
    await assert.rejects(node.import('k', [version as { value: 1 }]), { code: 'REQUEST_INVALID' })
  await assert.rejects(node.export('nonsense'), { code: 'REQUEST_INVALID' })
  for (const store of [node, node.ordered])
    for (const key of [undefined, 7, { key: 'k', versions: [{ value: 1 }] }])
      await assert.rejects(store.import(key as never, [{ value: 1 }]), { code: 'KEY_INVALID' })
})

test('in a large network, an export first meets the nodes that its node does not know', async () => {
  const all = Array.from({ length: 500 }, (_, at) => ({
    id: `node-${at}`,
    place: positionOf(`node-${at}`).high
  }))
  const known = new Set(all.slice(0, 40).map(({ id }) => id))
  await discoverAllNodes({
    peers: () => [...known].map((id) => ({ id, addresses: [], connected: true })),
    async closest(key, count) {
      const { high } = positionOf(key)
      const nearest = all
        .toSorted((a, b) => ((a.place ^ high) >>> 0) - ((b.place ^ high) >>> 0))
        .slice(0, count)
      for (const { id } of nearest) known.add(id)
      return nearest.map(({ id }) => id)
    }
  })
  assert.equal(known.size, all.length)
})

test('an export does not continue with fewer nodes than it was reading', () => {
  // The first page was read while D was silent. So the export continues with B and C, and needs
  // both.
  const { next } = exportPage(
    { objects: [], unread: [], silent: ['D'], ns: [3], more: 'k' },
    undefined,
    0,
    3
  )
  assert.deepEqual(pageQuery(next, ['B', 'C', 'D']).nodes, ['B', 'C'])
  assert.throws(() => pageQuery(next, ['B', 'D']), { code: 'NO_REPLICA' })
})
