// The groups of a node share its storage. A visitor cannot take all of it: when its share is used
// up, others can still write.
import assert from 'node:assert/strict'
import { generateKeyPairSync, sign } from 'node:crypto'
import { test } from 'node:test'
import { type SignedEntry, signedText } from '@halley/model'
import type { HalleyError, HalleyNode } from '../../../packages/interfaces/library/src/index.ts'
import { classCode, MERGING } from '../../support/class-code.ts'
import { Nodes } from '../../support/ordered-nodes.ts'
import { eventually, until } from '../../support/wait.ts'

const ALONE = { n: 1, r: 1, w: 1 }
const TEXT = 'x'.repeat(20_000)

/** Writes until one is refused. Returns how many were stored. */
async function fill(write: (count: number) => Promise<unknown>): Promise<number> {
  for (let count = 0; count < 100; count++) {
    const error = await write(count).then(
      () => undefined,
      (error: HalleyError) => error
    )
    if (error === undefined) continue
    assert.deepEqual([error.code, error.details.share], ['STORAGE_EXCEEDED', 'visitor'])
    return count
  }
  assert.fail('the storage took all')
}

/** The key of a new author, and its entries. */
function signedNote(): [string, SignedEntry[]] {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519')
  const author = publicKey.export({ format: 'jwk' }).x as string
  const key = `${author}/note`
  const entry = { author, name: '', seq: 1, kind: 'value', body: JSON.stringify(TEXT) } as const
  const signature = sign(null, Buffer.from(signedText(key, entry)), privateKey).toString(
    'base64url'
  )
  return [key, [{ ...entry, signature }]]
}

for (const [kind, members] of [
  ['ordered', ''],
  ['always-writable', `count = 0; ${MERGING}`]
])
  for (const limit of ['storageBytes', 'ownerStorageBytes'])
    test(`a visitor's calls of an ${kind} class leave others a fifth of ${limit}`, async () => {
      await using nodes = new Nodes({ ...ALONE, tuning: { [limit]: 500_000 } })
      await nodes.start('a')
      const node = nodes.at('a')
      const code = await classCode(
        `export default class Note { text = ''; ${members}; set(text) { this.text = text } }`
      )
      await eventually(() => node.classes.deploy('note', { code }))
      const visitor = { isVisitor: true, address: '10.0.0.1' }
      const set = (id: string, text: string, options: object) =>
        node.classes.call('note', id, 'set', [text], options)
      const stored = await fill((count) => set(`note-${count}`, TEXT, visitor))
      // Four fifths of 500,000 bytes hold at most 20 texts of 20,000.
      assert.ok(stored >= 17 && stored <= 20, `${stored}`)
      assert.equal(node.status().counters.visitorsFull, 1)
      await set('note-0', '', visitor)
      await set('note-0', TEXT, visitor)
      await set('other', TEXT, { ...visitor, address: '10.0.0.2' })
      await set('user', TEXT, { ...visitor, actAs: { user: 'ann' } })
      await set('backend', TEXT, { address: '10.0.0.3' })
    })

test('the owned keys of one address leave others a fifth of the storage', async () => {
  await using nodes = new Nodes({ ...ALONE, tuning: { storageBytes: 500_000 } })
  await nodes.start('a')
  const { owned } = nodes.at('a')
  const put = (address: string): Promise<unknown> => owned.write(...signedNote(), { address })
  const stored = await fill(() => put('10.0.0.1'))
  assert.ok(stored >= 17 && stored <= 20, `${stored}`)
  await put('10.0.0.2')
})

for (const limit of ['storageBytes', 'ownerStorageBytes'])
  test(`concurrent calls in all groups stay within ${limit}, even if one group has taken most of it`, async () => {
    const allowed = 1_000_000
    await using nodes = new Nodes({ ...ALONE, tuning: { [limit]: allowed, orderedGroups: 16 } })
    await nodes.start('a')
    const node = nodes.at('a')
    const code = await classCode(
      'export default class { add(name, text) { comet.rows.put(name, text) } }'
    )
    await eventually(() => node.classes.deploy('shelf', { code }))
    const add = (id: string, row: number) => node.classes.call('shelf', id, 'add', [`${row}`, TEXT])
    for (let row = 0; row < 35; row++) await add('large', row)
    const results = await Promise.allSettled(Array.from({ length: 80 }, (_, id) => add(`${id}`, 0)))
    const refusals = results.flatMap((result) =>
      result.status === 'rejected' ? result.reason.code : []
    )
    assert.deepEqual(new Set(refusals), new Set(['STORAGE_EXCEEDED']))
    const { storedBytes } = node.status().budgets
    assert.ok(storedBytes <= allowed && storedBytes > allowed - 2 * TEXT.length, `${storedBytes}`)
    // Removing the class changes the catalog, and takes a lease.
    await fillUp(node)
    await node.classes.remove('shelf')
    await eventually(() => node.ordered.set('after', TEXT.repeat(2)))
  })

test('a node counts the groups that it only follows towards its storage limit', async () => {
  const allowed = 1_000_000
  await using nodes = new Nodes({ tuning: { storageBytes: allowed, orderedGroups: 6 } })
  await nodes.start('abc')
  await nodes.found()
  // A node may lead three of the six groups, so another may lead none.
  await until(async () => {
    const leaders = (await nodes.whole()).map(({ leader }) => leader)
    return nodes.all.every(({ id }) => leaders.filter((leader) => leader === id).length <= 3)
  }, 'each node to follow at least half of the groups')
  const node = nodes.at('a')
  const stored = () => Math.min(...nodes.all.map((one) => one.status().budgets.storedBytes))
  await assert.rejects(
    async () => {
      for (let count = 0; count < 100; count++) {
        const before = stored()
        await node.ordered.set(`text-${count}`, TEXT)
        await until(() => stored() > before, 'all members to apply the write')
      }
    },
    { code: 'STORAGE_EXCEEDED' }
  )
  // A leader's reading of the other groups may be a heartbeat old.
  assert.ok(Math.abs(stored() - allowed) < 3 * TEXT.length, `${stored()}`)
})

/** Leaves less room than the smallest object takes. */
async function fillUp({ ordered }: HalleyNode): Promise<void> {
  for (let [count, length] = [0, TEXT.length]; length > 0; count++)
    await ordered.set(`crumb-${count}`, TEXT.slice(0, length)).catch((error) => {
      assert.equal(error.code, 'STORAGE_EXCEEDED')
      length >>= 1
    })
}

test('a full node writes an owned key if the other homes suffice', async () => {
  await using nodes = new Nodes({ n: 2, r: 1, w: 1 })
  await nodes.start('a', { tuning: { storageBytes: TEXT.length / 2 } })
  await nodes.start('b')
  await nodes.at('a').owned.write(...signedNote())
  assert.ok(nodes.at('b').status().budgets.storedBytes > TEXT.length)
})

test('a full node that has sent an owned key to another home does not say that nothing was written', async () => {
  await using nodes = new Nodes({ n: 2, r: 1, w: 2 })
  await nodes.start('a', { tuning: { storageBytes: TEXT.length / 2 } })
  await nodes.start('b')
  await assert.rejects(
    nodes.at('a').owned.write(...signedNote()),
    ({ code, details }: HalleyError) => {
      assert.deepEqual([code, details.outcome], ['STORAGE_EXCEEDED', 'unknown'])
      return true
    }
  )
  await until(
    () => nodes.at('b').status().budgets.storedBytes > TEXT.length,
    'the other home to store it'
  )
})
