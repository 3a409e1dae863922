// Owners of classes on an open network. packages/tools/cli/test/owners.test.ts has the commands and
// the releases.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { releasesOf } from '@halley/classes'
import { Client } from '@halley/local-client'
import { sha256 } from '@halley/model'
import { createTestNetwork, type TestNetwork, type TestNode } from '@halley/testing'
import { type ClassView, createOperatorKey, proveOwner } from 'halley'
import { classCode } from '../../support/class-code.ts'

const [ann, bob] = [createOperatorKey(), createOperatorKey()]
const [asAnn, asBob] = [{ ownerKey: ann.privateKey }, { ownerKey: bob.privateKey }]
const REFUSED = { code: 'NOT_OWNER' }
const [CATALOG, RELEASES] = ['halley:classes', 'halley:releases']

/** A class whose `read` returns its text, followed by this version number. */
const notes = (version: number) =>
  classCode(`export default class Notes {
    text = ''
    write(text: string) { this.text = text }
    read() { return this.text + ' ${version}' }
  }`)
const [first, second] = [await notes(1), await notes(2)]

async function start(open = true) {
  const network = await createTestNetwork({ nodes: 3, open })
  const [own, other] = network.nodes as [TestNode, TestNode]
  return { network, own, other, [Symbol.asyncDispose]: () => network[Symbol.asyncDispose]() }
}

const exported = async ({ ordered }: TestNode, key: string) =>
  (await ordered.exportOne(key)).objects[0]!.versions

/**
 * Lets time pass until a request of a node's internal client has ended. Resolves to the code of its
 * error, or `done`.
 */
const outcomeIn =
  (network: TestNetwork) =>
  async (request: Promise<unknown>): Promise<string> => {
    let code: string | undefined
    request.then(
      () => (code = 'done'),
      (error) => (code = error.code)
    )
    await network.until(() => code !== undefined)
    return code as string
  }

test('only the holder of the key changes a class, through any node', async () => {
  await using nodes = await start()
  const { network, own, other } = nodes
  const view = await own.classes.deploy('notes', { code: first, ...asAnn })
  assert.equal(view.owner, ann.publicKey)
  await other.classes.call('notes', 'diary', 'write', ['mine'])
  await other.classes.deploy('notes', { code: second, percent: 10, ...asAnn })
  const [catalog, diary] = [await exported(own, CATALOG), await exported(own, 'notes/diary')]
  const before = (await own.classes.call('notes', 'diary', 'read')).value
  for (const stranger of [{}, asBob]) {
    for (const code of [first, second])
      await assert.rejects(other.classes.deploy('notes', { code, ...stranger }), REFUSED)
    await assert.rejects(
      other.classes.deploy('notes', { code: first, dryRun: true, ...stranger }),
      REFUSED
    )
    await assert.rejects(other.classes.rollback('notes', 1, stranger), REFUSED)
    await assert.rejects(other.classes.remove('notes', stranger), REFUSED)
    await assert.rejects(other.ordered.import(CATALOG, catalog, stranger), REFUSED)
    for (const versions of [
      diary,
      [{ value: { text: 'theirs' } }],
      [{ value: null, expiresAt: 2 ** 44 }]
    ])
      await assert.rejects(other.ordered.import('notes/diary', versions, stranger), REFUSED)
  }
  assert.equal((await own.classes.call('notes', 'diary', 'read')).value, before)

  await other.ordered.import(CATALOG, catalog, asAnn)
  await other.ordered.import('notes/diary', diary, asAnn)
  await other.classes.rollback('notes', 1, asAnn)
  await network.advance('30s')
  const [swept] = await own.classes.list()
  assert.deepEqual([swept?.state, swept?.owner], ['current', ann.publicKey])
  await other.classes.remove('notes', asAnn)
  await network.advance('30s')
  assert.equal((await own.classes.deploy('notes', { code: first, ...asBob })).owner, bob.publicKey)
})

test('a modified node that is no replica can change neither the catalog nor the code of an instance', async (t) => {
  await using network = await createTestNetwork({ nodes: 3, open: true })
  const [own] = network.nodes as [TestNode]
  const other = await network.join({ visitor: true })
  // The owner's own commands pass the same guard. Spying on their puts also gives the test the
  // node's internal client for reserved keys.
  const puts = t.mock.method(Client.prototype, 'put')
  await other.classes.deploy('notes', { code: second, ...asAnn })
  const raw = puts.mock.calls.find(({ arguments: [key] }) => key === CATALOG)?.this as Client
  await other.classes.deploy('notes', { code: first, percent: 10, ...asAnn })
  await other.classes.pause('notes', asAnn)
  await other.classes.resume('notes', asAnn)
  await other.classes.hold('notes', 0, asAnn)
  await other.classes.deploy('notes', {
    code: first,
    ownerProof: proveOwner(ann.privateKey, network.time)
  })
  await other.classes.call('notes', 'diary', 'write', ['mine'])
  const theirs = await notes(3)
  await other.classes.deploy('theirs', { code: theirs, ...asBob })
  await network.advance('30s')

  const outcome = outcomeIn(network)
  const { notes: record, ...rest } = (await exported(own, CATALOG))[0]!.value as unknown as {
    notes: ClassView
  }
  const forged = { ...record.versions.at(-1), version: 3, hash: sha256(theirs) }
  const write = (change?: object, proof?: string) =>
    outcome(
      raw.put(
        CATALOG,
        { value: { ...rest, ...(change && { notes: { ...record, ...change } }) } as never },
        proof
      )
    )
  for (const change of [
    undefined,
    { versions: [...record.versions, forged], stable: 3 },
    { versions: [{ ...forged, version: 1 }, record.versions[1]] },
    { stable: 1, isPaused: true },
    { owner: bob.publicKey },
    { isGuarded: false },
    { state: 'removing' },
    { percent: 'all' }
  ])
    for (const proof of [undefined, proveOwner(bob.privateKey, network.time)])
      assert.equal(await write(change, proof), 'NOT_OWNER', JSON.stringify(change))
  for (const value of [7, 'text', null, [1]])
    assert.equal(await outcome(raw.put(CATALOG, { value })), 'NOT_OWNER')
  assert.equal(await outcome(raw.delete(CATALOG)), 'REFUSED')
  assert.equal(await outcome(raw.deploy('notes/diary', { code: 'export default {}' })), 'NOT_OWNER')
  for (const terms of [
    { version: 3, hash: sha256(theirs), mode: 'upgrade' },
    { version: 2 ** 39, hash: sha256(first), mode: 'upgrade' },
    { version: 2, hash: sha256(first), mode: 'remove' }
  ] as const)
    assert.equal(await outcome(raw.get('notes/diary', {}, terms)), 'CLASS_UNAVAILABLE')
  assert.equal((await own.classes.call('notes', 'diary', 'read')).value, 'mine 1')

  assert.equal(await write({ state: 'upgrading', round: 7 }), 'done')
  await other.classes.remove('notes', asAnn)
  await network.advance('30s')
  assert.deepEqual(
    (await own.classes.list()).map(({ name }) => name),
    ['theirs']
  )
})

test('a node that is no replica imports instances under free keys only for their owner', async (t) => {
  await using network = await createTestNetwork({ nodes: 3, open: true })
  const [own] = network.nodes as [TestNode]
  const [importer, liar] = [
    await network.join({ visitor: true }),
    await network.join({ visitor: true })
  ]
  await own.classes.deploy('notes', { code: first, ...asAnn })
  const [restores, puts] = [
    t.mock.method(Client.prototype, 'restore'),
    t.mock.method(Client.prototype, 'put')
  ]
  const seed = (id: string) =>
    importer.ordered.import(`notes/${id}`, [{ value: { text: id } }], asAnn)
  const read = async (id: string) => (await own.classes.call('notes', id, 'read')).value
  await Promise.all([seed('a'), seed('b')])
  assert.deepEqual([await read('a'), await read('b')], ['a 1', 'b 1'])

  const instance = await exported(own, 'notes/a')
  const forge = (client: unknown) =>
    outcomeIn(network)((client as Client).restore('notes/c', instance))
  const importersClient = restores.mock.calls.at(-1)?.this
  await liar.ordered.import('free', [{ value: 1 }])
  assert.equal(await forge(restores.mock.calls.at(-1)?.this), 'NOT_OWNER')
  // The node's client for always-writable objects cannot forge the instance either.
  await liar.put('free', { value: 1 })
  assert.equal(await forge(puts.mock.calls.at(-1)?.this), 'NOT_OWNER')
  await network.advance('5m')
  assert.equal(await forge(importersClient), 'NOT_OWNER')
  assert.equal(await read('c'), ' 1')
  await seed('c')
  assert.equal(await read('c'), 'c 1')
})

test('a modified node that is no replica can neither replace nor destroy the page, or the source of a class', async (t) => {
  await using network = await createTestNetwork({ nodes: 3, open: true })
  const other = await network.join({ visitor: true })
  const [puts, outcome] = [t.mock.method(Client.prototype, 'put'), outcomeIn(network)]
  await other.classes.deploy('notes', { code: first, ...asAnn })
  const raw = puts.mock.calls.find(({ arguments: [key] }) => key === CATALOG)?.this as Client
  const releases = releasesOf(
    {
      clients: { ordered: raw },
      hasGroups: async () => true,
      wall: () => network.time,
      open: {}
    } as never,
    { api: other.classes, catalog: { records: new Map() } } as never
  )
  const piece = new Uint8Array([1, 2, 3])
  assert.equal(await outcome(releases.upload(piece)), 'done')
  // The owner's own commands pass the same guard.
  assert.equal(await outcome(releases.add(asAnn)), 'done')
  assert.equal(await outcome(releases.add({ classes: ['notes'], ...asAnn })), 'done')
  assert.equal(await outcome(releases.rollback(asAnn)), 'done')
  const list = await exported(network.nodes[0]!, RELEASES)
  await other.ordered.import(RELEASES, list, asAnn)

  const stored = {
    [RELEASES]: [],
    [`halley:page/${sha256(piece)}`]: first,
    [`halley:source/${sha256(first)}`]: Buffer.from(first)
  }
  for (const [key, value] of Object.entries(stored)) {
    const refusal = key === RELEASES ? 'NOT_OWNER' : 'REFUSED'
    assert.equal(
      await outcome(raw.put(key, { value }, proveOwner(bob.privateKey, network.time))),
      refusal
    )
    assert.equal(await outcome(raw.restore(key, [{ value }])), refusal)
    assert.equal(await outcome(raw.delete(key)), refusal)
    assert.equal(await outcome(raw.put(key, { code: 'export default {}' })), 'REFUSED')
  }
  assert.equal(
    await outcome(raw.put(`halley:source/${sha256(first)}`, { value: first, ttl: '1s' })),
    'REFUSED'
  )
  assert.equal(await outcome(releases.upload(piece)), 'done')
  assert.deepEqual((await exported(network.nodes[0]!, RELEASES))[0]?.value, list[0]?.value)
})

test('a proof stands for the key, unless it is forged or too old', async () => {
  await using nodes = await start()
  const { own, other } = nodes
  const { versions } = await own.classes.deploy('notes', { code: first, ...asAnn })
  const now = versions[0]!.deployedAt
  const proof = proveOwner(ann.privateKey, now)
  for (const ownerProof of [
    '',
    ann.publicKey,
    proveOwner(bob.privateKey, now),
    proveOwner(bob.privateKey, now).replace(bob.publicKey, ann.publicKey),
    proof.replace(`.${now}.`, `.${now + 1}.`),
    proveOwner(ann.privateKey, now - 360_000),
    proveOwner(ann.privateKey, now + 360_000)
  ])
    await assert.rejects(other.classes.remove('notes', { ownerProof }), REFUSED)
  await assert.rejects(other.classes.remove('notes', { ownerKey: ann.publicKey }), {
    code: 'OPERATOR_KEY_INVALID'
  })
  await other.classes.remove('notes', { ownerProof: proof })
})

test('an imported class belongs to the importer, and in a private cluster no class gets an owner', async () => {
  await using source = await start()
  await source.own.classes.deploy('notes', { code: first, ...asAnn })
  const catalog = await exported(source.own, CATALOG)
  const owners = async ({ classes }: TestNode) => (await classes.list()).map(({ owner }) => owner)

  await using open = await start()
  await assert.rejects(open.own.ordered.import(CATALOG, catalog, { dryRun: true }), REFUSED)
  await open.own.ordered.import(CATALOG, catalog, asBob)
  assert.deepEqual(await owners(open.other), [bob.publicKey])

  await using closed = await start(false)
  await closed.own.ordered.import(CATALOG, catalog)
  await closed.own.classes.deploy('more', { code: first, ...asAnn })
  assert.deepEqual(await owners(closed.other), [undefined, undefined])
})
