// The metadata of merges grows even if an object does not, so it must not count against the storage
// limits.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { indexKey, indexValue, type Key, readIndexEntry } from '@halley/model'
import { clusters, type Member } from '../../support/memory-cluster.ts'

const cluster = clusters()

const LIMIT = 10_000
const QUORUM = { n: 3, r: 3, w: 3 }
const FULL = { code: 'STORAGE_EXCEEDED' }

/**
 * A put of a number sets the length of the text. Each put replaces the timer by one with another
 * name, which the history remembers.
 */
const CODE = `export default {
  text: 'x'.repeat(600),
  round: 100,
  onPut() { comet.setTimer('a-timer-with-a-long-name-100', { after: '1d' }) },
  onUpdate(length) {
    this.text = 'x'.repeat(length)
    comet.clearTimer('a-timer-with-a-long-name-' + this.round)
    comet.setTimer('a-timer-with-a-long-name-' + ++this.round, { after: '1d' })
  },
  onTimer() {}
}`

/** Puts objects until the storage limit refuses one. Returns the keys of those that were stored. */
async function fill({ client }: Member): Promise<string[]> {
  const keys: string[] = []
  await assert.rejects(async () => {
    while (keys.length < 100) {
      await client.put(`object-${keys.length}`, { code: CODE, ...QUORUM })
      keys.push(`object-${keys.length}`)
    }
  }, FULL)
  return keys
}

for (const limit of ['storageBytes', 'ownerStorageBytes'])
  test(`at ${limit}, every object keeps its size through any node, and can use what another has freed`, async (t) => {
    const net = cluster(t, { [limit]: LIMIT })
    const { client } = net.member(0)
    const keys = await fill(net.member(0))
    for (let round = 0; round < 9; round++)
      for (const key of keys)
        await net.member(round % 3).client.put(key, { value: 600, update: true })
    const [first, second] = keys as [string, string]
    await client.put(first, { value: 0, update: true })
    await client.put(second, { value: 1_200, update: true })
    await assert.rejects(client.put(first, { value: 3_000, update: true }), FULL)
    for (const key of [first, second]) await client.delete(key)
    await client.put('new', { code: CODE })
  })

/** Adds bytes to a copy's index entry, as a stored entry may have for the copy's history. */
async function overcount({ storage }: Member, key: Key, extra: number): Promise<void> {
  const name = indexKey(QUORUM.n, key)
  const entry = readIndexEntry(name, storage.read('index', name)!)!
  const held = entry.held.map(({ owner, bytes }) => ({ owner, bytes: bytes + extra }))
  await storage.write([{ space: 'index', key: name, value: indexValue({ ...entry, held }) }])
}

for (const [write, code] of [
  ['its state', 'export default { count: 1000, onUpdate() { this.count++ } }'],
  [
    'only `local`',
    'export default { n: 1, onUpdate(i) { if (i === 0) this.n++; else local.text = "x".repeat(i) } }'
  ]
] as const)
  test(`an object gives back what 0.8.0 has counted for its history, when it writes ${write}`, async (t) => {
    const net = cluster(t, { storageBytes: LIMIT })
    await net.member(0).client.put('old', { code, ...QUORUM })
    for (const value of [0, 9]) await net.member(0).client.put('old', { value, update: true })
    for (const at of [0, 1, 2]) {
      await overcount(net.member(at), 'old', LIMIT)
      net.kill(at)
      net.restart(at)
    }
    const { client } = net.member(0)
    const stored = () => [0, 1, 2].map((at) => net.member(at).node.budgets(0).storedBytes)
    assert.ok(stored().every((bytes) => bytes > LIMIT))
    for (const value of [8, 7]) await client.put('old', { value, update: true })
    const least = Math.min(...stored())
    assert.ok(least > 0 && least < LIMIT, `${stored()}`)
  })

test('a damaged index entry does not cost an object its copy', async (t) => {
  const net = cluster(t, {})
  for (const key of ['k', 'intact']) await net.member(0).client.put(key, { code: CODE, ...QUORUM })
  await net.member(0).client.put('k', { value: 1, update: true })
  for (const at of [0, 1, 2]) {
    assert.ok(net.member(at).storage.faults.flipBit('index', indexKey(QUORUM.n, 'k')))
    net.kill(at)
    net.restart(at)
  }
  assert.equal((await net.member(0).client.get('k')).found, true)
})

for (const limit of ['storageBytes', 'ownerStorageBytes'])
  test(`at ${limit}, a deploy merges the siblings that fill the node`, async (t) => {
    const net = cluster(t, { [limit]: LIMIT })
    const { client } = net.member(0)
    const code = (more: string) => `export default { items: [], ${more} }`
    const items = ['a', 'b', 'c']
    await client.restore(
      'k',
      items.map((item) => ({
        code: code(''),
        handlers: [],
        owner: net.member(0).id,
        value: { items: [item] },
        ...QUORUM
      }))
    )
    await fill(net.member(0))
    const long = `/* ${'x'.repeat(500)} */`
    await assert.rejects(client.deploy('k', { code: code(long) }), FULL)
    const merge = 'onMerge(all) { this.items = all.flatMap(({ state }) => state.items).sort() }'
    await client.deploy('k', { code: code(merge + long) })
    assert.deepEqual((await client.get('k')).value, { items })
  })

test('a deploy of the same size takes no more room', async (t) => {
  const { client, node } = cluster(t, {}).member(0)
  const code = (field: string) =>
    `export default { ${field}: 1, onUpgrade() { return { ${field}: 1 } } }`
  await client.put('k', { code: code('a'), ...QUORUM })
  const { storedBytes } = node.budgets(0)
  await client.deploy('k', { code: code('b') })
  assert.equal(node.budgets(0).storedBytes, storedBytes)
})
