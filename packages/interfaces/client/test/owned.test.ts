// Owned keys with real nodes, signatures and validators. The first of four nodes is the gateway,
// and the others are the homes of each key, the nodes that store it. Two of the homes can be made
// to lie.
import assert from 'node:assert/strict'
import { after, beforeEach, type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import {
  EMPTY_RECORD,
  latestEntries,
  type Message,
  type ObjectRecord,
  ownedKey,
  ownedRecord,
  type SignedEntry
} from '@halley/model'
import { type CounterName, createNode } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { type ModifiedNode, startModifiedNodes } from '../../../../test/support/modified-nodes.ts'
import { LIMIT_MS, until } from '../../../../test/support/wait.ts'
import { Connection } from '../src/connection.ts'
import {
  type ClientOptions,
  createClient,
  createSecret,
  createUser,
  ownedKeys,
  type User
} from '../src/index.ts'
import { sign } from '../src/owned/cryptography.ts'
import { OwnedKeys } from '../src/owned/owned-keys.ts'
import { gatewaySource } from '../src/owned/source.ts'

/** A validator that lets anybody add a text of up to 20 characters. */
const GUEST_BOOK = `export default {
  onValidate: ({ value }) => typeof value === 'string' && value.length <= 20
}`

const nodes = await startModifiedNodes(4, {
  tuning: { replicaTimeoutMs: LIMIT_MS, requestTimeoutMs: LIMIT_MS }
})
const [front, honest, liar, accomplice] = nodes as [
  ModifiedNode,
  ModifiedNode,
  ModifiedNode,
  ModifiedNode
]
const gateway = await startGateway(front.node, { host: '127.0.0.1', port: 0 })
const [ann, bob, eve] = [await createUser(), await createUser(), await createUser()]
let keys = 0

after(async () => {
  await gateway.stop()
  await Promise.all(nodes.map(({ node }) => node.stop()))
})
beforeEach(() => answerReadsWith(undefined))

function clientOf(t: TestContext, user?: User, options: ClientOptions = {}): OwnedKeys {
  const client = createClient({
    nodes: gateway.url,
    timeoutMs: LIMIT_MS,
    ...(user && { user }),
    ...options
  })
  t.after(() => client.close())
  return client.owned
}

/** A key of Ann's, of which the gateway's node is not a home. */
async function newKey(): Promise<string> {
  for (;;) {
    const key = `${ann.id}/key ${keys++}`
    if ((await front.node.lookup(ownedKey(key)))[3] === front.node.id) return key
  }
}

/** Makes the liars answer each read with this record. Undefined makes all nodes honest again. */
function answerReadsWith(record: ObjectRecord | undefined, liars = [liar, accomplice]): void {
  for (const one of nodes)
    one.rewrite = (message) =>
      record && liars.includes(one) && message.type === 'record' ? { ...message, record } : message
}

/**
 * Signs an entry as `user`. By default, its `seq` is far in the future, so it outranks real writes.
 */
function entryOf(user: User, key: string, terms: Partial<SignedEntry> = {}): Promise<SignedEntry> {
  return sign(user, key, {
    author: user.id,
    name: '',
    seq: 2 * Date.now(),
    kind: 'value',
    body: '"evil"',
    ...terms
  })
}

function counted({ node }: ModifiedNode, name: CounterName): number {
  return node.status().counters[name] ?? 0
}

/** The liar sends a copy to the honest home. Returns the code of the refusal, or `stored`. */
async function plant(key: string, record: ObjectRecord): Promise<string> {
  const answer = await liar.ask(honest.node.id, {
    type: 'write',
    id: 0,
    key: ownedKey(key),
    record
  })
  return answer.type === 'failed' ? answer.failure.code : answer.type
}

async function copyAt({ node }: ModifiedNode, key: string): Promise<ObjectRecord> {
  const answer: Message = await liar.ask(node.id, { type: 'read', id: 0, key: ownedKey(key) })
  return answer.type === 'record' ? answer.record : assert.fail(answer.type)
}

/** What all homes hold once they have the latest write. */
async function settled(key: string): Promise<{ entries: SignedEntry[]; record: ObjectRecord }> {
  await front.node.repair(ownedKey(key))
  const entries = await front.node.owned.read(key, { everyHome: true })
  return { entries, record: ownedRecord(ownedKey(key), entries) }
}

test('the owner writes, anybody reads and watches, and nobody else writes', async (t) => {
  const [key, owner, reader] = [await newKey(), clientOf(t, ann), clientOf(t)]
  const watch = reader.watch(key)
  assert.equal((await watch.next()).value?.found, false)
  await assert.rejects(clientOf(t, eve).put(key, 'first'), { code: 'NOT_A_WRITER' })
  const value = { bytes: Uint8Array.of(1, 2), big: 2n ** 70n }
  const { seq } = await owner.put(key, value)
  assert.deepEqual(await reader.get(key), {
    found: true,
    value,
    author: ann.id,
    seq,
    entries: [],
    rules: {},
    skipped: 0,
    forged: 0,
    missing: []
  })
  assert.deepEqual((await watch.next()).value?.value, value)
  assert.deepEqual((await ownedKeys(honest.node).get(key)).value, value)
  assert.equal(
    (await front.node.get(key)).found,
    false,
    'the ordinary key of that name is another one'
  )
  await owner.delete(key)
  assert.deepEqual((await watch.next()).value, {
    found: false,
    entries: [],
    rules: {},
    skipped: 0,
    forged: 0,
    missing: []
  })
  await watch.return()
})

test('the last write wins, also from a device whose clock is behind, and among writes that are not awaited', async (t) => {
  const key = await newKey()
  await front.node.owned.write(key, [await entryOf(ann, key)])
  const owner = clientOf(t, ann)
  await Promise.all([1, 2, 3].map((value) => owner.put(key, value)))
  assert.equal((await clientOf(t).get(key)).value, 3)
})

test('wrong keys, options and values are refused with their cause', async (t) => {
  const [key, owner] = [await newKey(), clientOf(t, ann)]
  for (const wrong of ['profile', ann.id, `${ann.id}/`, `x${ann.id}/profile`]) {
    await assert.rejects(owner.get(wrong), { code: 'KEY_INVALID' })
    await assert.rejects(front.node.owned.read(wrong), { code: 'KEY_INVALID' })
  }
  await assert.rejects(owner.put(key, 1, { ttl: '1h' } as object), /no option "ttl"/)
  await assert.rejects(owner.put(key, 1, { secert: 'x' } as object), /nearest one is "secret"/)
  await assert.rejects(
    owner.share(key, { writers: [] }, { singal: 1 } as object),
    /nearest one is "signal"/
  )
  await assert.rejects(owner.put(key, 1, { secret: undefined } as object), {
    code: 'SECRET_INVALID'
  })
  await assert.rejects(owner.put(key, 'é'.repeat(40_000)), { code: 'VALUE_TOO_LARGE' })
  await assert.rejects(owner.share(key, { writers: ['bob'] }), { code: 'REQUEST_INVALID' })
  await assert.rejects(clientOf(t).put(key, 1), /with a `user`/)
  await front.node.put('halley:owned:but without an owner', { value: 1 })
})

test('neither the ordinary API nor a peer’s request gets around the signatures', async (t) => {
  const key = await newKey()
  await clientOf(t, ann).put(key, 'mine')
  const stored = ownedKey(key)
  await assert.rejects(front.node.put(stored, { value: 'evil' }), { code: 'SIGNATURE_INVALID' })
  await assert.rejects(front.node.set(stored, 'evil'), { code: 'REQUEST_INVALID' })
  await assert.rejects(front.node.delete(stored), { code: 'REQUEST_INVALID' })
  await assert.rejects(front.node.import(stored, [{ value: 'evil' }]), {
    code: 'SIGNATURE_INVALID'
  })
  const { record } = await settled(key)
  const request = { op: 'delete', key: stored, context: record.context } as const
  await liar.ask(honest.node.id, { type: 'request', id: 0, request, caller: { id: liar.node.id } })
  assert.deepEqual(await copyAt(honest, key), record)
  assert.equal((await clientOf(t).get(key, { everyHome: true })).value, 'mine')
})

test('a home refuses, counts and logs once what a node has forged, replayed or inflated', async (t) => {
  const [key, other, owner] = [await newKey(), await newKey(), clientOf(t, ann)]
  const recordOf = (...entries: SignedEntry[]) => ownedRecord(ownedKey(key), entries)
  await owner.put(key, 'old')
  const old = await settled(key)
  await owner.put(key, 'new')
  const { entries, record } = await settled(key)
  const [latest] = entries as [SignedEntry]
  const forged = counted(honest, 'ownedForged')
  for (const lie of [
    { ...latest, body: '"evil"' },
    { ...latest, kind: 'deleted', body: '', seq: latest.seq + 1 } as const,
    { ...(old.entries[0] as SignedEntry), seq: latest.seq + 1 },
    await entryOf(eve, key, { author: ann.id }),
    await entryOf(ann, other),
    await entryOf(eve, key, { kind: 'rules', body: JSON.stringify({ writers: [eve.id] }) })
  ])
    assert.equal(await plant(key, recordOf(lie)), 'SIGNATURE_INVALID')
  assert.equal(counted(honest, 'ownedForged'), forged + 6)
  const warnings = honest.events.filter(
    ({ event, level }) => event === 'entry-refused' && level === 'warn'
  )
  assert.deepEqual(
    warnings.map(({ details }) => details?.from).filter((from) => from === liar.node.id),
    [liar.node.id]
  )

  const signatures = counted(honest, 'ownedSignatures')
  assert.equal(await plant(key, recordOf(await entryOf(eve, key))), 'NOT_A_WRITER')
  assert.equal(
    await plant(key, recordOf(await entryOf(ann, key, { body: '1'.repeat(70_000) }))),
    'VALUE_TOO_LARGE'
  )
  assert.equal(counted(honest, 'ownedSignatures'), signatures, 'they cost no signature check')

  // Version vectors that claim to supersede the latest version.
  const replayed = counted(honest, 'ownedReplayed')
  await plant(key, { ...old.record, context: { ...old.record.context, ...record.context } })
  await plant(key, { context: record.context, siblings: [] })
  assert.ok(counted(honest, 'ownedReplayed') > replayed)
  await assert.rejects(front.node.owned.write(key, old.entries), { code: 'SUPERSEDED' })
  assert.deepEqual(await copyAt(honest, key), record)
})

test('with two of three homes lying, a reader gets an authentic version or an error', async (t) => {
  const [key, owner] = [await newKey(), clientOf(t, ann)]
  await owner.put(key, 'old')
  const old = await settled(key)
  await owner.put(key, 'new')
  const [latest] = (await settled(key)).entries as [SignedEntry]
  const altered = ownedRecord(ownedKey(key), [{ ...latest, body: '"evil"' }])
  for (const lie of [altered, old.record, EMPTY_RECORD]) {
    answerReadsWith(lie)
    const { value } = await clientOf(t).get(key)
    assert.ok(
      value === 'new' || (value === 'old' && lie === old.record),
      `a first reader got ${value}`
    )
    assert.equal((await clientOf(t).get(key, { everyHome: true })).value, 'new')
    assert.equal((await owner.get(key)).value, 'new')
  }
  // If the gateway's node has stood in for a slow home, its own copy gives the right answer.
  await until(async () => {
    await front.node.repair()
    return (await copyAt(front, key)).siblings.length === 0
  }, 'the stand-in to hand its copy over')
  answerReadsWith(altered, [honest, liar, accomplice])
  await assert.rejects(ownedKeys(front.node).get(key), { code: 'READ_QUORUM_UNMET' })
  for (const lie of [old.record, EMPTY_RECORD]) {
    answerReadsWith(lie, [honest, liar, accomplice])
    await assert.rejects(owner.get(key), { code: 'STEPPED_BACK' })
  }
})

test('a client notices a gateway that lies, in gets, puts and watches, and with a memory also after a restart', async (t) => {
  const key = await newKey()
  const items = new Map<string, string>()
  const memory = {
    getItem: (name: string) => items.get(name),
    setItem: (name: string, text: string) => void items.set(name, text)
  }
  await clientOf(t, ann).put(key, 'old')
  const old = await settled(key)
  await clientOf(t, ann, { memory }).put(key, 'new')
  const [latest] = (await settled(key)).entries as [SignedEntry]
  const { watch } = front.node.owned
  for (const [lie, code] of [
    [[{ ...latest, body: '"evil"' }], 'SIGNATURE_INVALID'],
    [[latest, await entryOf(eve, key)], 'SIGNATURE_INVALID'],
    [[await entryOf(ann, `${ann.id}/another`)], 'SIGNATURE_INVALID'],
    ['evil', 'SIGNATURE_INVALID'],
    [old.entries, 'STEPPED_BACK'],
    [[], 'STEPPED_BACK']
  ] as [never, string][]) {
    t.mock.method(front.node.owned, 'read', async () => lie)
    t.mock.method(front.node.owned, 'write', async (_: string, [entry]: object[]) => {
      // The gateway then passes the lie on as it is.
      Reflect.deleteProperty(entry!, 'knownRules')
      return lie
    })
    t.mock.method(front.node.owned, 'watch', async function* (...terms: Parameters<typeof watch>) {
      for await (const change of watch(...terms)) yield { ...change, value: lie }
    })
    const client = clientOf(t, ann, { memory })
    await assert.rejects(client.get(key), { code })
    await assert.rejects(client.put(key, 'lost'), { code })
    for await (const { error, found } of client.watch(key)) {
      assert.deepEqual([error?.code, found], [code, false])
      break
    }
    t.mock.restoreAll()
  }
})

test('a writer shares the value until it is revoked, and then no node can bring its entries back', async (t) => {
  const [key, owner, writer] = [await newKey(), clientOf(t, ann), clientOf(t, bob)]
  await owner.put(key, 'by Ann')
  await assert.rejects(writer.share(key, { writers: [bob.id] }), { code: 'NOT_A_WRITER' })
  await owner.share(key, { writers: [bob.id] })
  await writer.put(key, 'by Bob')
  assert.partialDeepStrictEqual(await owner.get(key), { value: 'by Bob', author: bob.id })
  await front.node.owned.write(key, [await entryOf(bob, key, { seq: Number.MAX_SAFE_INTEGER })])
  await assert.rejects(owner.put(key, 'blocked'), /has to revoke that writer/)
  const shared = await settled(key)

  await owner.share(key, { writers: null })
  await assert.rejects(writer.put(key, 'again', { name: 'x' }), { code: 'NOT_A_WRITER' })
  const { record } = await settled(key)
  const unpermitted = counted(honest, 'ownedUnpermitted')
  await plant(key, shared.record)
  assert.deepEqual(
    [await copyAt(honest, key), counted(honest, 'ownedUnpermitted') > unpermitted],
    [record, true]
  )
  await owner.put(key, 'by Ann again')
  assert.equal((await writer.get(key)).value, 'by Ann again')
})

test('guests write what the validator accepts, and no node can add or change an entry', async (t) => {
  const [key, owner] = [await newKey(), clientOf(t, ann)]
  const texts = async () =>
    (await owner.get(key, { everyHome: true })).entries.map(({ value }) => value).sort()
  await owner.share(key, { validator: GUEST_BOOK })
  await Promise.all(
    nodes.map(({ node }, at) => ownedKeys(node, { user: bob }).add(key, `hello ${at}`))
  )
  const { name } = await clientOf(t, eve).add(key, 'spam')
  assert.deepEqual(await texts(), ['hello 0', 'hello 1', 'hello 2', 'hello 3', 'spam'])
  await assert.rejects(clientOf(t, eve).add(key, 'far too long for this book'), { code: 'REFUSED' })
  await assert.rejects(clientOf(t, eve).delete(key, { name }), { code: 'REFUSED' })
  await assert.rejects(clientOf(t, eve).put(key, 'the value'), { code: 'NOT_A_WRITER' })

  const { entries, record } = await settled(key)
  const withEntry = (entry: SignedEntry) =>
    ownedRecord(ownedKey(key), [...entries.slice(0, -1), entry])
  assert.equal(
    await plant(key, withEntry({ ...(entries.at(-1) as SignedEntry), body: '"changed"' })),
    'SIGNATURE_INVALID'
  )
  assert.equal(
    await plant(key, withEntry(await entryOf(eve, key, { name: 'x', author: bob.id }))),
    'SIGNATURE_INVALID'
  )
  assert.equal(
    await plant(key, withEntry(await entryOf(eve, key, { name: 'x', body: '7' }))),
    'REFUSED'
  )
  await plant(key, ownedRecord(ownedKey(key), entries.slice(0, 1)))
  assert.deepEqual(await copyAt(honest, key), record)

  await owner.share(key, { validator: GUEST_BOOK, banned: [eve.id] })
  assert.equal((await texts()).includes('spam'), false)
  await owner.share(key, {
    validator: `export default { onValidate: ({ value }) => value > 'hello 1' }`
  })
  assert.equal((await texts()).includes('hello 1'), false)
  assert.equal((await texts()).includes('hello 2'), true)
})

test('a validator that is impure, endless or broken accepts nothing', async (t) => {
  const [key, owner, guest] = [await newKey(), clientOf(t, ann), clientOf(t, bob)]
  for (const [handler, message] of [
    ['onValidate: () => Date.now() >= 0', /clock|not available/],
    ['onValidate: () => Math.random() < 2', /not available/],
    ["onValidate: () => comet.getNodeID() !== 'x'", /not available/],
    ["onValidate: async () => !(await comet.get('x'))", /not available/],
    ['onValidate() { for (;;); }', /instructions/],
    ["onValidate: () => 'yes'", /did not return true/],
    ['accept: true', /did not return true/]
  ] as const) {
    await owner.share(key, { validator: `export default { ${handler} }` })
    await assert.rejects(guest.add(key, 1), { code: 'REFUSED', message })
  }
})

test('guests that fill a key displace neither each other nor the owner', async (t) => {
  const [key, owner, guest] = [
    await newKey(),
    clientOf(t, ann),
    ownedKeys(front.node, { user: eve })
  ]
  await owner.share(key, { validator: 'export default { onValidate: () => true }' })
  // Nine of these fit into the 600 KiB that a key has for guests (ENTRY_ROOM).
  for (let at = 0; at < 9; at++) await guest.add(key, 'x'.repeat(65_000))
  await assert.rejects(guest.add(key, 'x'.repeat(65_000)), { code: 'RECORD_FULL' })
  await owner.put(key, 'x'.repeat(65_000))
  assert.equal((await owner.get(key)).entries.length, 9)
})

test('homes that a flood has filled with different guests keep out neither the owner nor readers', async (t) => {
  const [key, owner, reader] = [await newKey(), clientOf(t, ann), clientOf(t)]
  await owner.share(key, { validator: 'export default { onValidate: () => true }' })
  const { entries } = await settled(key)
  const body = JSON.stringify('x'.repeat(65_000))
  const flooded = async (first: number) => {
    const names = Array.from({ length: 9 }, (_, at) => String(first + at))
    const flood = await Promise.all(names.map((name) => entryOf(eve, key, { name, body })))
    return ownedRecord(ownedKey(key), latestEntries([...entries, ...flood]))
  }
  const homes = [honest, liar, accomplice]
  const records = await Promise.all(homes.map((_, at) => flooded(10 * at)))
  const planted = homes.map(({ node }, at) =>
    front.ask(node.id, {
      type: 'write',
      id: 0,
      key: ownedKey(key),
      record: records[at] as ObjectRecord
    })
  )
  await Promise.all(planted)
  for (const record of records) {
    answerReadsWith(record, homes)
    assert.equal((await reader.get(key)).entries.length, 9)
  }
  await owner.put(key, 'still mine')
  answerReadsWith(undefined)
  assert.equal((await reader.get(key)).value, 'still mine')
})

/** A reader whose gateway passes each answer through `edit`. */
function readerBehind(edit: { of: (entries: SignedEntry[]) => SignedEntry[] }): OwnedKeys {
  const { owned } = front.node
  return new OwnedKeys(
    { ...owned, read: async (key) => edit.of(await owned.read(key, { everyHome: true })) },
    {}
  )
}

test('new rules hide no entry that they have not removed, however many a reader has missed', async (t) => {
  const [key, owner, gateway] = [
    await newKey(),
    clientOf(t, ann),
    { of: (all: SignedEntry[]) => all }
  ]
  const [reader, rules] = [readerBehind(gateway), { writers: [bob.id], validator: GUEST_BOOK }]
  const withhold = (user?: User) => {
    gateway.of = (all) => all.filter(({ author }) => author !== user?.id)
  }
  await owner.share(key, rules)
  await clientOf(t, bob).put(key, 'by Bob')
  const written = await clientOf(t, eve).add(key, 'by Eve')
  await reader.get(key)
  await owner.share(key, { banned: [(await createUser()).id] })
  await owner.share(key, { banned: null })
  withhold(bob)
  await assert.rejects(reader.get(key), { code: 'STEPPED_BACK' })
  withhold(eve)
  assert.deepEqual((await reader.get(key)).missing, [{ author: eve.id, ...written }])

  withhold()
  await owner.share(key, { writers: null, validator: 'export default { onValidate: () => false }' })
  await settled(key)
  await owner.share(key, rules)
  const { found, entries, missing, rules: shown } = await reader.get(key)
  assert.deepEqual([found, entries, missing, shown], [false, [], [], rules])
})

test('entries stay removed when their authors get their rights back, even if their clocks are ahead', async (t) => {
  const [open, owner] = [
    { writers: [bob.id], validator: GUEST_BOOK, banned: null },
    clientOf(t, ann)
  ]
  for (const [user, name, closed] of [
    [bob, '', { writers: null }],
    [bob, 'note', { banned: [bob.id] }],
    [eve, 'note', { banned: [eve.id] }],
    [eve, 'note', { validator: null }]
  ] as const) {
    const key = await newKey()
    await owner.share(key, open)
    const removed = await entryOf(user, key, { name, seq: Date.now() + 3_600_000 })
    await front.node.owned.write(key, [removed])
    const old = await settled(key)
    await owner.share(key, closed)
    await owner.share(key, open)
    const { record } = await settled(key)
    await plant(key, old.record)
    assert.deepEqual(await copyAt(honest, key), record)
    await assert.rejects(front.node.owned.write(key, [removed]), { code: 'SUPERSEDED' })
    const replaying = readerBehind({ of: (all) => [...all, removed] })
    await assert.rejects(replaying.get(key), { code: 'SIGNATURE_INVALID' })

    await clientOf(t, user).put(key, 'new', { name })
    const { value, entries } = await owner.get(key)
    assert.equal(name === '' ? value : entries[0]?.value, 'new')
  }
})

test('a guest’s entry that a gateway has invented or rolled back fails no get', async (t) => {
  const [key, gateway] = [await newKey(), { of: (all: SignedEntry[]) => all }]
  await clientOf(t, ann).share(key, { validator: GUEST_BOOK })
  const reader = readerBehind(gateway)
  const [older, newer] = [
    await entryOf(eve, key, { name: 'x', seq: 1 }),
    await entryOf(eve, key, { name: 'x', seq: 2 })
  ]
  gateway.of = (all) => [...all, newer]
  assert.equal((await reader.get(key)).entries.length, 1)
  for (const shown of [[older], []]) {
    gateway.of = (all) => [...all, ...shown]
    const { entries, missing } = await reader.get(key)
    assert.deepEqual([entries, missing], [[], [{ author: eve.id, name: 'x', seq: 2 }]])
  }
  reader.forget(key)
  assert.deepEqual((await reader.get(key)).missing, [])
})

test('the owner can revoke a writer whose entry no home has', async (t) => {
  const key = await newKey()
  const { owned } = front.node
  let invented = [await entryOf(bob, key)]
  const read: typeof owned.read = async (...terms) => [...(await owned.read(...terms)), ...invented]
  const owner = new OwnedKeys({ ...owned, read }, { user: ann })
  await clientOf(t, ann).share(key, { writers: [bob.id] })
  await owner.get(key)
  invented = []
  await assert.rejects(owner.get(key), { code: 'STEPPED_BACK' })
  await owner.share(key, { writers: [] })
  assert.equal((await owner.get(key)).found, false)
})

test('what a writer has signed and nobody can open is skipped', async (t) => {
  const [key, owner] = [await newKey(), clientOf(t, ann)]
  await owner.share(key, { writers: [bob.id] })
  await owner.put(key, 'readable')
  for (const [at, junk] of ([{ body: '{' }, { kind: 'encrypted' }] as const).entries()) {
    const terms = ['', 'note'].map((name) => ({ ...junk, name, seq: 2 * Date.now() + at }))
    await front.node.owned.write(key, await Promise.all(terms.map((one) => entryOf(bob, key, one))))
    for (const options of [{}, { secret: createSecret() }]) {
      const { value, entries, skipped } = await owner.get(key, options)
      assert.deepEqual([value, entries, skipped], ['readable', [], 2])
    }
  }
})

test('guests have a quota of their own', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1, tuning: { ownerStorageBytes: 50_000 } })
  t.after(() => node.stop())
  const [owner, guest] = [ownedKeys(node, { user: ann }), ownedKeys(node, { user: eve })]
  const [first, second, large] = [`${ann.id}/first`, `${ann.id}/second`, 'x'.repeat(30_000)]
  for (const key of [first, second])
    await owner.share(key, { validator: 'export default { onValidate: () => true }' })
  await guest.add(first, large)
  await assert.rejects(guest.add(second, large), { code: 'STORAGE_EXCEEDED' })
  await owner.put(first, large)
  await assert.rejects(owner.put(second, large), { code: 'STORAGE_EXCEEDED' })
  await owner.share(first, { validator: null })
  await guest.add(second, large)
})

test('a put without a quorum fails as a plain one does', async (t) => {
  const key = await newKey()
  const failure = { code: 'STORAGE_FAILED', message: 'refused by the test' } as const
  for (const one of nodes)
    one.rewrite = (message) =>
      message.type === 'stored' ? { type: 'failed', id: message.id, failure } : message
  await assert.rejects(clientOf(t, ann).put(key, 1), { code: 'WRITE_QUORUM_UNMET' })
})

test('a ban outweighs the list of writers, and a validator has to be source code', async (t) => {
  const [key, owner] = [await newKey(), clientOf(t, ann)]
  await owner.share(key, { writers: [bob.id], banned: [bob.id] })
  await assert.rejects(clientOf(t, bob).put(key, 1), { code: 'NOT_A_WRITER' })
  await assert.rejects(owner.share(key, { validator: 'export default { (' }), {
    code: 'CODE_INVALID'
  })
  for (const validator of ['', () => true])
    await assert.rejects(owner.share(key, { validator: validator as string }), {
      code: 'REQUEST_INVALID'
    })
})

test('a forged entry of a guest is left out and counted', async () => {
  const key = await newKey()
  const rules = await entryOf(ann, key, {
    kind: 'rules',
    body: JSON.stringify({ validator: GUEST_BOOK })
  })
  const forgery = { ...(await entryOf(eve, key, { name: 'a' })), author: bob.id }
  const lying = new OwnedKeys({ ...front.node.owned, read: async () => [rules, forgery] }, {})
  const { entries, forged, skipped } = await lying.get(key)
  assert.deepEqual([entries, forged, skipped], [[], 1, 0])
})

test('nodes store a private value that they cannot read, and that nobody can claim', async (t) => {
  const [key, owner, secret] = [await newKey(), clientOf(t, ann), createSecret()]
  await owner.share(key, { validator: 'export default { onValidate: () => true }' })
  await owner.put(key, 'the plan', { secret })
  await clientOf(t, bob).put(key, 'agreed', { secret, name: 'reply' })
  const { entries, record } = await settled(key)
  assert.doesNotMatch(Buffer.from(record.siblings[0]?.state ?? []).toString(), /the plan|agreed/)
  const { body } = entries.at(-1) as SignedEntry
  await front.node.owned.write(key, [
    await entryOf(eve, key, { name: 'reply', kind: 'encrypted', body })
  ])
  await clientOf(t, eve).add(key, 'in the clear')
  const { value, entries: replies, skipped } = await clientOf(t).get(key, { secret })
  // Eve's two entries are skipped: her copy of Bob's ciphertext, and the unencrypted one.
  assert.deepEqual([value, replies.map(({ author }) => author), skipped], ['the plan', [bob.id], 2])
  await assert.rejects(clientOf(t).get(key), { code: 'DECRYPTION_FAILED' })
  await assert.rejects(clientOf(t).get(key, { secret: createSecret() }), {
    code: 'DECRYPTION_FAILED'
  })
})

test('an export carries the signatures into another network, where they survive a restart and roll nothing back', async (t) => {
  const [key, owner] = [await newKey(), clientOf(t, ann)]
  await owner.put(key, 'exported')
  await settled(key)
  const { objects } = await front.node.exportOne(ownedKey(key))
  const { versions } = objects[0] ?? assert.fail('nothing was exported')
  const options = { data: temporaryFolder(t), n: 1, r: 1, w: 1 }
  let node = await createNode(options)
  try {
    await node.import(ownedKey(key), versions)
    await node.stop()
    node = await createNode(options)
    assert.equal((await ownedKeys(node).get(key)).value, 'exported')
    await ownedKeys(node, { user: ann }).put(key, 'later')
    await node.import(ownedKey(key), versions)
    assert.equal((await ownedKeys(node).get(key)).value, 'later')
  } finally {
    await node.stop()
  }
})

test('a node checks the signature of a version once, however often it is read', async (t) => {
  const [key, reader] = [await newKey(), clientOf(t)]
  await ownedKeys(honest.node, { user: ann }).put(key, 1)
  const before = counted(front, 'ownedSignatures')
  for (let at = 0; at < 20; at++) await reader.get(key)
  assert.equal(counted(front, 'ownedSignatures'), before + 1)
})

test('a client reads and watches through two gateways, and counts an address only once', async (t) => {
  const second = await startGateway(honest.node, { host: '127.0.0.1', port: 0 })
  t.after(() => second.stop())
  const [key, owner] = [await newKey(), clientOf(t, ann)]
  const reader = clientOf(t, undefined, { nodes: [gateway.url, second.url] })
  const watch = reader.watch(key, { gateways: 2 })
  assert.equal((await watch.next()).value?.found, false)
  await owner.put(key, 'first')
  assert.equal((await watch.next()).value?.value, 'first')
  await watch.return()
  assert.equal((await reader.get(key, { gateways: 2 })).value, 'first')
  const twice = clientOf(t, undefined, { nodes: [gateway.url, `${gateway.url}/`] })
  await assert.rejects(twice.get(key, { gateways: 2 }), { code: 'REQUEST_INVALID' })
})

test('a visitor of a single node demands only the numbers that it has named', async (t) => {
  const [home, user] = [await createNode({ n: 1, workers: 1 }), await createUser()]
  t.after(() => home.stop())
  const visit = async (named = {}) => {
    const visitor = await createNode({
      ...named,
      bootstrap: home.addresses(),
      visitor: true,
      workers: 1
    })
    t.after(() => visitor.stop())
    return ownedKeys(visitor, { user })
  }
  const [owned, key] = [await visit(), `${user.id}/profile`]
  await owned.put(key, 1)
  assert.equal((await owned.get(key)).value, 1)
  await assert.rejects((await visit({ w: 2 })).put(key, 2), { code: 'WRITE_QUORUM_UNMET' })
})

test('a put is answered with all entries only if its writer does not know the rules', async (t) => {
  const key = await newKey()
  const owner = clientOf(t, ann)
  await owner.share(key, { writers: [bob.id] })
  await owner.put(key, 1, { name: 'other' })
  const connection = new Connection([gateway.url])
  t.after(() => connection.close())
  const source = gatewaySource(connection, LIMIT_MS, t.signal)
  const answers: string[] = []
  const write: typeof source.write = async (...request) => {
    const entries = (await source.write(...request)) as SignedEntry[]
    answers.push(
      entries
        .map(({ kind, name }) => `${kind} ${name}`.trim())
        .toSorted()
        .join()
    )
    return entries
  }
  const writer = new OwnedKeys({ ...source, write }, { user: bob })
  await writer.put(key, 1, { name: 'own' })
  await writer.put(key, 2, { name: 'own' })
  await writer.put(key, 3)
  await owner.share(key, { writers: [bob.id, eve.id] })
  await writer.put(key, 4, { name: 'own' })
  // The kind and name of the entries in each answer. The first put knows no rules, and the last one
  // knows outdated rules, so both get all entries.
  assert.deepEqual(answers, [
    'rules,value other,value own',
    'rules,value own',
    'rules,value',
    'rules,value,value other,value own'
  ])
  assert.equal((await writer.get(key)).entries.length, 2)
})
