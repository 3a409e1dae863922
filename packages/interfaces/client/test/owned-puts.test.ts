// What a put to an owned key sends to the homes, and what the caches of nodes and clients must not
// confuse.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { decodeEntries, encodeValue, ownedKey, ownedRecord, type SignedEntry } from '@halley/model'
import type { CreateNodeOptions } from 'halley'
import { type ModifiedNode, startModifiedNodes } from '../../../../test/support/modified-nodes.ts'
import { LIMIT_MS, until } from '../../../../test/support/wait.ts'
import { createUser, ownedKeys } from '../src/index.ts'
import { Signatures, sign } from '../src/owned/cryptography.ts'
import { OwnedKeys } from '../src/owned/owned-keys.ts'

const [ann, bob] = [await createUser(), await createUser()]
const KEY = `${ann.id}/notes`

function entryOf(name: string, terms: Partial<SignedEntry> = {}): Promise<SignedEntry> {
  return sign(ann, KEY, { author: ann.id, name, seq: 1, kind: 'value', body: '1', ...terms })
}

/**
 * Starts a network whose key has rules and the entry `old`. `sent` gets the writes of the first
 * home from then on.
 */
async function network(t: TestContext, count: number, quorum: CreateNodeOptions) {
  const tuning = { replicaTimeoutMs: LIMIT_MS, requestTimeoutMs: LIMIT_MS }
  const nodes = await startModifiedNodes(count, { ...quorum, tuning })
  t.after(() => Promise.all(nodes.map(({ node }) => node.stop())))
  const list = await nodes[0]!.node.lookup(ownedKey(KEY))
  const inOrder = list.map((id) => nodes.find(({ node }) => node.id === id))
  const [first, second] = inOrder as [ModifiedNode, ModifiedNode]
  const owner = ownedKeys(first.node, { user: ann })
  await owner.share(KEY, { writers: [bob.id] })
  await owner.put(KEY, 1, { name: 'old' })
  const sent: string[] = []
  first.rewrite = (message) => {
    if (message.type !== 'write') return message
    const entries = decodeEntries(message.key, message.record.siblings[0]!.state) ?? []
    const names = entries.map(({ kind, name }) => (kind === 'rules' ? kind : name)).sort()
    sent.push(`${message.hint === undefined ? 'home' : 'stand-in'}: ${names}`)
    return message
  }
  return { first, second, owner, sent }
}

test('a home gets only the entries of a put and the rules, and joins them with its own', async (t) => {
  const { first, second, owner, sent } = await network(t, 2, { n: 2, r: 2, w: 2 })
  await owner.put(KEY, 2, { name: 'new' })
  assert.deepEqual(sent, ['home: new,rules'])
  const entries = await first.node.owned.read(KEY)
  const copy = await first.ask(second.node.id, { type: 'read', id: 0, key: ownedKey(KEY) })
  assert.equal(entries.length, 3)
  assert.deepEqual(copy.type === 'record' && copy.record, ownedRecord(ownedKey(KEY), entries))
})

test('a home gets all entries if a read may ask it alone', async (t) => {
  const { owner, sent } = await network(t, 2, { n: 2, r: 1, w: 2 })
  await owner.put(KEY, 2, { name: 'new' })
  assert.deepEqual(sent, ['home: new,old,rules'])
})

test('a stand-in gets all entries', async (t) => {
  const { second, owner, sent } = await network(t, 3, { n: 2, r: 2, w: 2 })
  const failure = { code: 'STORAGE_FAILED', message: 'refused by the test' } as const
  second.rewrite = (message) =>
    message.type === 'stored' ? { type: 'failed', id: message.id, failure } : message
  await owner.put(KEY, 2, { name: 'new' })
  await until(() => sent.length > 1, 'the write to the stand-in')
  assert.equal(sent[1], 'stand-in: new,old,rules')
})

test('a state is the list of its entries, in the usual encoding', async () => {
  const entry = await entryOf('ä')
  // In CBOR, the header of an array grows at 24 items and at 256.
  for (const length of [1, 23, 24, 255, 256]) {
    const entries = Array.from({ length }, (_, seq) => ({ ...entry, seq }))
    assert.deepEqual(
      ownedRecord(ownedKey(KEY), entries).siblings[0]?.state,
      encodeValue(entries, '', 1e6)
    )
  }
})

test('a signature that a client has verified fits no other entry or key', async () => {
  const [signatures, entry] = [new Signatures(), await entryOf('a')]
  assert.equal(await signatures.isValid(KEY, entry), true)
  assert.equal(await signatures.isValid(`${KEY}2`, entry), false)
  const changes = [
    { author: bob.id },
    { name: 'b' },
    { seq: 2 },
    { kind: 'encrypted' },
    { body: '2' }
  ] as const
  for (const change of changes)
    assert.equal(await signatures.isValid(KEY, { ...entry, ...change }), false)
})

test('a caller that changes the entries of a response changes nothing in the node', async (t) => {
  const { first } = await network(t, 1, { n: 1, r: 1, w: 1 })
  for (const entry of await first.node.owned.write(KEY, [await entryOf('a')]))
    Object.assign(entry, { body: '0' })
  const entries = await first.node.owned.write(KEY, [await entryOf('b')])
  assert.deepEqual(entries, await first.node.owned.read(KEY))
})

/**
 * A client whose gateway adds each write to `shown`. `checked` gets the names whose signatures it
 * checks.
 */
function clientOf(shown: SignedEntry[]) {
  const checked: string[] = []
  const source = {
    read: async () => [...shown],
    write: async (_: string, entries: readonly SignedEntry[]) =>
      shown.push(...entries) && [...shown],
    watch: assert.fail as never
  }
  const isValid = async (_: string, { name }: SignedEntry) => checked.push(name) > 0
  return { keys: new OwnedKeys(source, { user: ann }, { isValid }), checked }
}

test('a put checks only its own entry, and is remembered beside those that were seen', async () => {
  const [old, other] = [await entryOf('old'), await entryOf('other')]
  const shown = [old]
  const { keys, checked } = clientOf(shown)
  await keys.get(KEY)
  shown.push(other)
  await keys.put(KEY, 1, { name: 'new' })
  assert.deepEqual(checked, ['old', 'new'])
  const written = shown.at(-1)!
  for (const lie of [[old], [written]]) {
    shown.splice(0, Infinity, ...lie)
    await assert.rejects(keys.get(KEY), { code: 'STEPPED_BACK' })
  }
})

test('a put fails if the response lacks a value that could hide it', async () => {
  const rules = await entryOf('', { kind: 'rules', body: JSON.stringify({ writers: [bob.id] }) })
  const shown = [rules, await entryOf('', { author: bob.id })]
  const { keys } = clientOf(shown)
  await keys.get(KEY)
  shown.pop()
  await keys.put(KEY, 1, { name: 'named' })
  await assert.rejects(keys.put(KEY, 1), { code: 'STEPPED_BACK' })
})

test('a put that meets new rules learns which entries these have removed', async () => {
  const rulesOf = (seq: number, rules: object) =>
    entryOf('', { kind: 'rules', seq, body: JSON.stringify(rules) })
  const shown = [await rulesOf(1, { validator: 'a' }), await entryOf('guest', { author: bob.id })]
  const { keys } = clientOf(shown)
  await keys.get(KEY)
  shown.splice(0, Infinity, await rulesOf(2, { validator: 'b', history: { validator: 2 } }))
  await keys.put(KEY, 1, { name: 'new' })
  assert.deepEqual((await keys.get(KEY)).missing, [])
})
