// Tests the limits on the work and the storage that others can cause at an owned key, and how the
// owner gets the room back. Ann owns each key. A guest may write the entries that the key's
// validator accepts. Without a validator, the same user is a stranger, who may write nothing. There
// are two nodes, and both store every key.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import {
  latestEntries,
  ownedKey,
  ownedRecord,
  parseRules,
  type SignedEntry,
  signedText
} from '@halley/model'
import { type ModifiedNode, startModifiedNodes } from '../../../../test/support/modified-nodes.ts'
import { zeroNonceSigner } from '../../../../test/support/small-order.ts'
import { LIMIT_MS } from '../../../../test/support/wait.ts'
import { createUser, ownedKeys, type RuleChanges, type User } from '../src/index.ts'
import { Signatures, sign } from '../src/owned/cryptography.ts'
import { OwnedKeys } from '../src/owned/owned-keys.ts'

const validator = `export default {
  onValidate: ({ value, deleted }) => deleted ?? (typeof value?.text === 'string' && value.text.length <= 280)
}`
const HELLO = { text: 'Lovely place!' }

const nodes = await startModifiedNodes(2, {
  n: 2,
  r: 2,
  w: 2,
  // A slow machine must not lower the limit of requests in flight.
  tuning: { replicaTimeoutMs: LIMIT_MS, requestTimeoutMs: LIMIT_MS, requestPatienceMs: LIMIT_MS }
})
after(() => Promise.all(nodes.map(({ node }) => node.stop())))
const [home, peer] = nodes as [ModifiedNode, ModifiedNode]
const [ann, bob, eve] = [await createUser(), await createUser(), await createUser()]
const as = (user: User) => ownedKeys(home.node, { user })
let keys = 0

/** A new key of Ann's with these rules. By default, it is a guest book for short texts. */
async function newBook(rules: RuleChanges = { validator }): Promise<string> {
  const key = `${ann.id}/book ${keys++}`
  await as(ann).share(key, rules)
  return key
}

function entryOf(user: User, key: string, terms: Partial<SignedEntry>): Promise<SignedEntry> {
  const body = JSON.stringify(HELLO)
  return sign(user, key, {
    author: user.id,
    name: 'a',
    seq: Date.now(),
    kind: 'value',
    body,
    ...terms
  })
}

function entriesOf(user: User, key: string, length: number, terms: Partial<SignedEntry> = {}) {
  return Promise.all(
    Array.from({ length }, (_, at) => entryOf(user, key, { name: String(at), ...terms }))
  )
}

/**
 * The code that the request ends with, and the signature checks and validator runs that it costs
 * the home.
 */
async function costOf(request: () => Promise<string>): Promise<[string, number, number]> {
  const counted = () => home.node.status().counters
  const { ownedSignatures: signatures = 0, ownedValidations: runs = 0 } = counted()
  const code = await request()
  return [
    code,
    (counted().ownedSignatures ?? 0) - signatures,
    (counted().ownedValidations ?? 0) - runs
  ]
}

/** Writes signed entries as a client does. Returns the error's code, or `stored`. */
function put(key: string, entries: readonly SignedEntry[]): Promise<string> {
  return home.node.owned.write(key, entries).then(
    () => 'stored',
    (error) => error.code
  )
}

/**
 * Sends entries from node to node, as a replica's write. Returns the error's code or the answer's
 * type.
 */
async function plant(
  key: string,
  entries: readonly SignedEntry[],
  [from, to] = [peer, home]
): Promise<string> {
  const record = ownedRecord(ownedKey(key), latestEntries(entries))
  const answer = await from.ask(to.node.id, { type: 'write', id: 0, key: ownedKey(key), record })
  return answer.type === 'failed' ? answer.failure.code : answer.type
}

test('a put costs no signature check unless it could be accepted, and ends at its first failure', async () => {
  const [closed, book] = [await newBook({ validator: null }), await newBook()]
  const cost = (key: string, entries: SignedEntry[]) => costOf(() => put(key, entries))
  const ofStranger = await entriesOf(eve, closed, 100)
  assert.deepEqual(await cost(closed, ofStranger), ['NOT_A_WRITER', 0, 0])
  const terms = { author: ann.id, name: '', kind: 'rules', seq: 2 * Date.now() } as const
  const forgedRules = await entryOf(eve, closed, {
    ...terms,
    body: JSON.stringify({ writers: [eve.id] })
  })
  assert.deepEqual(await cost(closed, [...ofStranger, forgedRules]), ['SIGNATURE_INVALID', 1, 0])

  // One more than a put may have (GUEST_ENTRIES_PER_PUT).
  const ofGuest = await entriesOf(eve, book, 65)
  assert.deepEqual(await cost(book, ofGuest), ['VALUE_TOO_LARGE', 0, 0])
  const rivals = await Promise.all([1, 2].map((seq) => entryOf(eve, book, { seq })))
  assert.deepEqual(await cost(book, rivals), ['SUPERSEDED', 0, 0])
  // Together, these exceed the 600 KiB that a key has for guests (ENTRY_ROOM).
  const large = await entriesOf(eve, book, 10, { body: JSON.stringify('x'.repeat(65_000)) })
  assert.deepEqual(await cost(book, large), ['RECORD_FULL', 0, 0])
  assert.deepEqual(await cost(book, await entriesOf(eve, book, 60, { body: '1' })), [
    'REFUSED',
    1,
    1
  ])
  assert.deepEqual(await cost(book, ofGuest.slice(1)), ['stored', 64, 64])
  // Only one of the 65 is new now.
  assert.deepEqual(await cost(book, ofGuest), ['stored', 1, 1])
})

test('a peer’s record costs nothing for entries that the copy would not take', async () => {
  const book = await newBook()
  const open = await home.node.owned.read(book)
  const cost = (entries: SignedEntry[]) => costOf(() => plant(book, [...open, ...entries]))
  assert.deepEqual(await cost(await entriesOf(eve, book, 50, { body: '1' })), ['REFUSED', 1, 1])
  await put(book, await entriesOf(bob, book, 20))
  assert.deepEqual(await cost(await entriesOf(bob, book, 20, { seq: 1 })), ['stored', 0, 0])
  await as(ann).share(book, { validator, banned: [eve.id] })
  assert.deepEqual(await cost(await entriesOf(eve, book, 50)), ['stored', 0, 0])
  assert.deepEqual(
    (await as(ann).get(book)).guests?.map(({ author }) => author),
    [bob.id]
  )
})

test('homes agree in any order of records, and keep what exceeds guestBytes', async () => {
  const book = await newBook({ validator, guestBytes: 300 })
  const open = await home.node.owned.read(book)
  assert.deepEqual(Object.keys(parseRules(open[0]?.body ?? '') ?? {}), ['validator', 'history'])
  const laterRules = { name: '', kind: 'rules', seq: 2 * Date.now() } as const
  const body = JSON.stringify({ ...JSON.parse(open[0]?.body ?? ''), banned: [bob.id] })
  const records = [
    [...open, ...(await entriesOf(eve, book, 3, { seq: 1 })), await entryOf(bob, book, {})],
    [await entryOf(ann, book, { ...laterRules, body })],
    [...open, ...(await entriesOf(eve, book, 2, { seq: 2, kind: 'deleted', body: '' }))]
  ]
  for (const record of records) await plant(book, record)
  for (const record of records.toReversed()) await plant(book, record, [home, peer])
  const copyAt = async (to: ModifiedNode, from: ModifiedNode) => {
    const answer = await from.ask(to.node.id, { type: 'read', id: 0, key: ownedKey(book) })
    return answer.type === 'record' ? answer.record : assert.fail(answer.type)
  }
  assert.deepEqual(await copyAt(home, peer), await copyAt(peer, home))
  assert.partialDeepStrictEqual((await as(ann).get(book)).guests, [{ author: eve.id, entries: 3 }])
  await as(eve).delete(book, { name: '2' })
  await assert.rejects(as(eve).add(book, HELLO), { code: 'RECORD_FULL' })
})

test('a validator that needs more than a trial still decides', async () => {
  const sum =
    'let sum = 0; for (let at = 0; at < 20; at++) sum += JSON.stringify("x".repeat(2000)).length'
  const book = await newBook({
    validator: `export default { onValidate({ value }) { ${sum}; return value } }`
  })
  await as(bob).add(book, true)
  await assert.rejects(as(bob).add(book, false), {
    code: 'REFUSED',
    message: /did not return true/
  })
})

test('guests write while a visitor floods the slow validators of made-up owners', async () => {
  const book = await newBook()
  const slow = `export default { onValidate: () => /(a+)+$/.test('a'.repeat(40) + 'b') }`
  const puts: [string, SignedEntry][] = []
  for (let owners = 0; owners < 5; owners++) {
    const user = await createUser()
    const key = `${user.id}/slow`
    await as(user).share(key, { validator: slow })
    for (const entry of await entriesOf(eve, key, 60)) puts.push([key, entry])
  }
  // Together, the waves exceed the node's requests in flight.
  const flood: Promise<string>[] = []
  while (puts.length > 0) {
    const wave = puts.splice(0, 100).map(([key, entry]) => put(key, [entry]))
    flood.push(...wave)
    await wave.at(-1)
  }
  for (let at = 0; at < 5; at++) await as(bob).add(book, HELLO)
  assert.deepEqual(new Set(await Promise.all(flood)), new Set(['REFUSED', 'BUSY']))
})

test('guestBytes bounds what a guest stores, with deletions and concurrent puts', async () => {
  const rules = { validator, guestBytes: 1_000 }
  const book = await newBook(rules)
  const deletions = await entriesOf(eve, book, 10, { kind: 'deleted', body: '' })
  const codes = await Promise.all(deletions.map((entry) => put(book, [entry])))
  // An entry counts 256 bytes plus its name and body. So three of these fit into 1,000 bytes.
  assert.deepEqual(codes.sort(), [...Array(7).fill('RECORD_FULL'), ...Array(3).fill('stored')])
  await assert.rejects(as(bob).add(book, { ...HELLO, unchecked: 'x'.repeat(1_000) }), {
    code: 'RECORD_FULL',
    message: /give each guest 1000/
  })
  await as(bob).put(book, HELLO, { name: 'a' })
  await as(ann).put(book, 'x'.repeat(2_000))
  const { guests, rules: shown } = await as(ann).get(book)
  assert.deepEqual(shown, rules)
  assert.deepEqual(guests, [
    { author: eve.id, entries: 3, bytes: 3 * 257 },
    { author: bob.id, entries: 1, bytes: 257 + JSON.stringify(HELLO).length }
  ])
  for (const guestBytes of [-1, 0.5, '1000' as never])
    await assert.rejects(as(ann).share(book, { validator, guestBytes }), {
      code: 'REQUEST_INVALID'
    })
})

test('concurrent puts give a guest at most guestBytes for each node that takes them, and nothing more afterwards', async () => {
  const book = await newBook({ validator, guestBytes: 1_000 })
  const deletions = await entriesOf(eve, book, 22, { kind: 'deleted', body: '' })
  const through = (at: number) =>
    (nodes[at % 2] as ModifiedNode).node.owned.write(book, [deletions[at] as SignedEntry])
  await Promise.allSettled(Array.from({ length: 20 }, (_, at) => through(at)))
  const [{ entries = 0 } = {}] = (await as(ann).get(book)).guests ?? []
  // Three deletions fit into 1,000 bytes, and each of the two nodes may accept that many.
  assert.ok(entries >= 3 && entries <= 6, `${entries}`)
  for (const at of [20, 21]) await assert.rejects(through(at), { code: 'RECORD_FULL' })
})

test('a guest cannot store padding that the validator does not see', async () => {
  const book = await newBook()
  const codeOf = async (body: string) =>
    put(book, [await entryOf(eve, book, { name: `${body.length}`, body })])
  const filler = (text: string) => text.repeat(5_000)
  for (const body of [
    `{"text":"a"${filler(' ')}}`,
    `{"text":"${filler('x')}","text":"a"}`,
    `{"text":"a","n":1.${filler('0')}}`
  ])
    assert.equal(await codeOf(body), 'REFUSED')
  assert.equal(await codeOf(`{\r\n    "text": "${'\\u00e9'.repeat(280)}"\r\n}\r\n`), 'stored')
})

test('the owner sees and bans more made-up guests than the rules can list, and gets the room back', async () => {
  const [book, owner, reader] = [await newBook(), as(ann), as(bob)]
  await reader.add(book, HELLO)
  const held = await home.node.owned.read(book)
  const deletion = { name: '-'.repeat(128), kind: 'deleted', body: '' } as const
  // Each counts 256 + 128 bytes. With Bob's entry, 1,599 fill the 600 KiB that guests have.
  const users = await Promise.all(Array.from({ length: 1_599 }, () => createUser()))
  const flood = await Promise.all(users.map((user) => entryOf(user, book, deletion)))
  assert.equal(await plant(book, [...held, ...flood]), 'stored')
  await assert.rejects(reader.add(book, HELLO), { code: 'RECORD_FULL' })
  await reader.get(book)

  const { guests = [] } = await owner.get(book)
  const banned = guests.map(({ author }) => author).filter((author) => author !== bob.id)
  assert.equal(banned.length, 1_599)
  await owner.share(book, { validator, writers: [eve.id], banned: [eve.id, ...banned] })
  await reader.add(book, HELLO)
  const { guests: left, entries, missing } = await reader.get(book)
  assert.deepEqual([left?.length, entries.length, missing], [1, 2, []])
  await assert.rejects(as(eve).put(book, 1), { code: 'NOT_A_WRITER' })
})

test('a gateway cannot fill the memory of a reader with guests of its own', async () => {
  const key = `${ann.id}/flooded`
  const rules = await entryOf(ann, key, {
    name: '',
    kind: 'rules',
    body: JSON.stringify({ validator })
  })
  const real = await entryOf(bob, key, {})
  let answer = [rules, real]
  const items = new Map<string, string>()
  const memory = { getItem: (name: string) => items.get(name), setItem: items.set.bind(items) }
  // This reader checks no signatures.
  const reader = ownedKeys({ owned: { ...home.node.owned, read: async () => answer } }, { memory })
  const flood = (round: number, length: number) =>
    Array.from({ length }, (_, at) => ({ ...real, author: eve.id, name: `${round} ${at}` }))
  await reader.get(key)
  for (let round = 0; round < 8; round++) {
    answer = [rules, ...flood(round, 1_000)]
    assert.ok((await reader.get(key)).missing.some(({ author }) => author === bob.id))
  }
  assert.ok(Object.keys(JSON.parse([...items.values()].join())).length < 3_500)
  answer = [rules, ...flood(8, 10_000)]
  await assert.rejects(reader.get(key), { code: 'SIGNATURE_INVALID' })
})

test('a key of small order writes nothing, and an entry of one that is stored does not hide the others', async () => {
  const key = await newBook()
  const identity = `AQ${'A'.repeat(41)}`
  const signature = `AQ${'A'.repeat(84)}`
  const unsigned = { ...(await entryOf(eve, key, {})), author: identity, signature }
  // Weak Ed25519 keys: the eight points of small order, and two encodings that are not reduced.
  const authors = [
    'AQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA',
    'xxdqcD1N2E-6PAt2DRBnDyogU_osOczGTsf9d5KsA3o',
    'AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAIA',
    'JuiVj8KyJ7BFw_SJ8u-Y8NXfrAXTxjM5sTgCiG1T_AU',
    '7P_______________________________________38',
    'JuiVj8KyJ7BFw_SJ8u-Y8NXfrAXTxjM5sTgCiG1T_IU',
    'AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA',
    'xxdqcD1N2E-6PAt2DRBnDyogU_osOczGTsf9d5KsA_o',
    '7f_______________________________________38',
    '7v_______________________________________38'
  ]
  for (const author of authors)
    assert.deepEqual(await costOf(() => put(key, [{ ...unsigned, author }])), [
      'SIGNATURE_INVALID',
      0,
      0
    ])
  await plant(key, [...(await home.node.owned.read(key)), unsigned])
  assert.equal(await put(key, [await entryOf(bob, key, {})]), 'stored')
  const { entries, forged } = await as(ann).get(key)
  assert.deepEqual([entries.map(({ author }) => author), forged], [[bob.id], 1])
})

test("a record stays valid if a guest's signature has a point of small order, which Node.js 26 refuses", async () => {
  const key = await newBook()
  assert.equal(await put(key, [await entryOf(bob, key, {})]), 'stored')
  const guest = zeroNonceSigner()
  const entry = { ...(await entryOf(eve, key, {})), author: guest.key }
  const held = await home.node.owned.read(key)
  assert.equal(
    await plant(key, [...held, { ...entry, signature: guest.sign('another text') }]),
    'SIGNATURE_INVALID'
  )
  await plant(key, [...held, { ...entry, signature: guest.sign(signedText(key, entry)) }])
  const authors = (await home.node.owned.read(key, { everyHome: true })).map(({ author }) => author)
  assert.deepEqual(authors.sort(), [ann.id, bob.id, guest.key].sort())
})

test("a writer's signature with a point of small order is refused, and one that is stored is read", async () => {
  const writer = zeroNonceSigner()
  const key = await newBook({ writers: [writer.key] })
  const entry = { ...(await entryOf(eve, key, {})), author: writer.key }
  const signed = { ...entry, signature: writer.sign(signedText(key, entry)) }
  assert.deepEqual(await costOf(() => put(key, [signed])), ['SIGNATURE_INVALID', 0, 0])

  const [rules] = await home.node.owned.read(key)
  await plant(key, [rules as SignedEntry, signed])
  // Unlike `ownedKeys`, this checks the signatures, as a client of a gateway does.
  const { entries, forged } = await new OwnedKeys(home.node.owned, {}).get(key)
  assert.deepEqual([entries.map(({ author }) => author), forged], [[writer.key], 0])
  assert.equal(await put(key, [signed, await entryOf(ann, key, {})]), 'stored')
  assert.equal(await new Signatures().isValid(key, { ...signed, body: '"altered"' }), false)
})

test('a new validator that throws on a stored entry is refused, and one that returns false removes it', async () => {
  const key = await newBook()
  await as(bob).add(key, HELLO)
  const faulty = 'export default { onValidate: ({ value }) => value.txt.length < 9 }'
  await assert.rejects(as(ann).share(key, { validator: faulty }), {
    code: 'CODE_INVALID',
    message: new RegExp(`${bob.id}.*return false`)
  })
  const kept = await as(ann).get(key)
  assert.deepEqual([kept.entries.length, kept.rules?.validator], [1, validator])
  await as(ann).share(key, { validator: 'export default { onValidate: () => false }' })
  assert.deepEqual((await as(ann).get(key)).entries, [])
})
