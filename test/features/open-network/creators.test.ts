// Only its creator may change a class, or bypass the methods of its instances. owners.test.ts has
// more on creators that are keys.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Client } from '@halley/local-client'
import { sha256 } from '@halley/model'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNetworkOptions,
  type TestNode
} from '@halley/testing'
import { createOperatorKey } from 'halley'
import { classCode } from '../../support/class-code.ts'

const REFUSED = { code: 'NOT_OWNER' }
const [CATALOG, RELEASES] = ['halley:classes', 'halley:releases']
/** Code without an `onGet`, so that a get would show the whole state. */
const SHOW_STATE = 'export default {}'

const wallet = (ordered: boolean, more = '') =>
  classCode(`export default class Wallet {
    static ordered = ${ordered}
    #pin = ''
    open(pin: string) { this.#pin ||= pin }
    opens(pin: string) { return pin === this.#pin }
    ${more}
  }`)

/** `member` stores every key, and `visitor` none. */
async function start(options: TestNetworkOptions = { open: true }) {
  const network = await createTestNetwork({ nodes: 3, ...options })
  const [author, member, third] = network.nodes as [TestNode, TestNode, TestNode]
  const visitor = await network.join({ visitor: true })
  return { network, author, member, third, visitor, [Symbol.asyncDispose]: network.close }
}

const open = (node: TestNode, id = 'ann') => node.classes.call('wallet', id, 'open', ['4711'])
/** Whether the wallet still has the pin that `open` gave it. A deleted wallet has none. */
const exists = async (node: TestNode, id = 'ann') =>
  (await node.classes.call('wallet', id, 'opens', ['4711'])).value

/**
 * The node's client for Halley's own keys, with which a modified node would skip its own checks.
 */
async function rawClientOf(t: TestContext, node: TestNode): Promise<Client> {
  const gets = t.mock.method(Client.prototype, 'get')
  await node.releases.list()
  gets.mock.restore()
  return gets.mock.calls.find(({ arguments: [key] }) => key === RELEASES)?.this as Client
}

/** Lets time pass until a request of such a client has ended. */
async function settled<T>(network: TestNetwork, request: Promise<T>): Promise<T> {
  let isOver = false
  void Promise.allSettled([request]).then(() => (isOver = true))
  await network.until(() => isOver)
  return request
}

/** Edits the record of the class `wallet` in the catalog directly, without a command. */
async function changeRecord(
  network: TestNetwork,
  raw: Client,
  change: (record: Record<string, unknown>) => void
) {
  const { value } = await settled(network, raw.get(CATALOG))
  const catalog = structuredClone(value) as { wallet: Record<string, never> }
  change(catalog.wallet)
  await settled(network, raw.put(CATALOG, { value: catalog }))
}

for (const ordered of [true, false]) {
  const kind = ordered ? 'ordered' : 'always-writable'
  const [first, second] = [
    await wallet(ordered),
    await wallet(ordered, 'pin() { return this.#pin }')
  ]
  const objectsOf = (node: TestNode) => (ordered ? node.ordered : node)

  test(`a class without a key belongs to the node that first deployed it: ${kind}`, async () => {
    await using nodes = await start()
    const { network, author, member, visitor } = nodes
    await author.classes.deploy('wallet', { code: first })
    await open(author)
    await author.classes.deploy('wallet', { code: second, percent: 1 })
    for (const { classes, ...stranger } of [member, visitor]) {
      const byKey = { ownerKey: createOperatorKey().privateKey }
      for (const command of [
        () => classes.deploy('wallet', { code: second }),
        () => classes.deploy('wallet', { code: second, ...byKey }),
        () => classes.deploy('wallet', { code: second, dryRun: true }),
        () => classes.tryUpgrade('wallet', { code: second }),
        () => classes.rollback('wallet'),
        () => classes.pause('wallet'),
        () => classes.hold('wallet', 1_000),
        () => classes.remove('wallet'),
        () => classes.remove('wallet', { force: true }),
        () =>
          (ordered ? stranger.ordered : stranger).import('wallet/ann', [{ value: { pin: '0' } }])
      ])
        await assert.rejects(
          command(),
          { ...REFUSED, message: /belongs to the node n0/ },
          String(command)
        )
    }
    assert.equal(await exists(visitor), true)

    // The other nodes take their turns in the sweeps.
    await author.classes.deploy('wallet', { code: second })
    await network.until(async () => (await member.classes.list())[0]?.state === 'current')
    await author.classes.remove('wallet')
    await network.until(async () => (await member.classes.list()).length === 0)
    await visitor.classes.deploy('wallet', { code: first })
    assert.equal(await exists(visitor), false)
    await assert.rejects(author.classes.remove('wallet'), REFUSED)
  })

  for (const ownership of [{}, { ownerKey: createOperatorKey().privateKey }])
    test(`the first caller of an instance has no rights: ${kind}, ${Object.keys(ownership)[0] ?? 'no key'}`, async () => {
      await using nodes = await start()
      const { author, member, visitor } = nodes
      await author.classes.deploy('wallet', { code: first, ...ownership })
      for (const stranger of [member, visitor]) {
        const [key, objects] = [`wallet/${stranger.id}`, objectsOf(stranger)]
        await open(stranger, stranger.id)
        await assert.rejects(objects.delete(key), { ...REFUSED, message: /give it an onDelete/ })
        await assert.rejects(
          objects.delete(key, { ownerKey: createOperatorKey().privateKey }),
          REFUSED
        )
        await assert.rejects(objects.delete(key, { force: true }), REFUSED)
        await assert.rejects(objects.deploy(key, { code: SHOW_STATE }), REFUSED)
        for (const update of [false, true]) {
          await assert.rejects(objects.put(key, { value: {}, update }), { name: 'HalleyError' })
          for (const target of [key, 'wallet/free'])
            await assert.rejects(objects.put(target, { code: SHOW_STATE, update }), {
              name: 'HalleyError'
            })
        }
        await assert.rejects(objects.deploy(key, { code: SHOW_STATE, dryRun: true }), REFUSED)
        await assert.rejects(objects.get(key), { message: /is not public/ })
        assert.equal(await exists(author, stranger.id), true)
        if ('ownerKey' in ownership) await assert.rejects(objectsOf(author).delete(key), REFUSED)
        await objectsOf(author).delete(key, ownership)
        assert.equal(await exists(author, stranger.id), false)
      }
    })

  test(`the onDelete of the current version decides for everybody: ${kind}`, async () => {
    await using nodes = await start()
    const { author, visitor } = nodes
    const onDelete = 'onDelete({ payload }: { payload: unknown }) { return payload === this.#pin }'
    await author.classes.deploy('wallet', { code: await wallet(ordered, onDelete) })
    await Promise.all([open(author), open(author, 'bob')])
    for (const node of [author, visitor])
      await assert.rejects(objectsOf(node).delete('wallet/ann'), { code: 'REFUSED' })
    await objectsOf(visitor).delete('wallet/ann', { payload: '4711' })
    assert.equal(await exists(author), false)
    await author.classes.deploy('wallet', { code: first })
    await assert.rejects(objectsOf(visitor).delete('wallet/bob', { payload: '4711' }), REFUSED)
  })

  for (const options of [{}, { secrets: ['ours'] }])
    test(`in a private cluster any node is the creator: ${kind}, ${JSON.stringify(options)}`, async () => {
      await using nodes = await start(options)
      const { author, member, visitor } = nodes
      await author.classes.deploy('wallet', { code: first })
      await open(author)
      await member.classes.deploy('wallet', { code: second })
      await objectsOf(visitor).delete('wallet/ann')
      assert.equal(await exists(author), false)
      await visitor.classes.remove('wallet')
    })
}

const [first, second] = [await wallet(true), await wallet(true, 'pin() { return this.#pin }')]

test('the nodes that store a class refuse a node that skips its own checks', async (t) => {
  await using nodes = await start()
  const { network, author, member, visitor } = nodes
  await author.classes.deploy('wallet', { code: first })
  await open(author)
  await visitor.classes.deploy('theirs', { code: second })
  for (const stranger of [member, visitor]) {
    const raw = await rawClientOf(t, stranger)
    for (const change of [{ creator: stranger.id }, { state: 'removing' }, { heldUntil: 2 ** 44 }])
      await assert.rejects(
        changeRecord(network, raw, (record) => Object.assign(record, change)),
        REFUSED
      )
  }
  const raw = await rawClientOf(t, visitor)
  for (const terms of [
    { version: 2, hash: sha256(second), mode: 'upgrade' },
    { version: 1, hash: sha256(first), mode: 'remove' }
  ] as const)
    await assert.rejects(settled(network, raw.get('wallet/ann', {}, terms)), {
      code: 'CLASS_UNAVAILABLE'
    })
  await assert.rejects(settled(network, raw.delete(`halley:source/${sha256(first)}`)), {
    code: 'REFUSED'
  })
  const { versions } = (await author.ordered.exportOne('wallet/ann')).objects[0]!
  await assert.rejects(settled(network, raw.restore('wallet/bob', versions)), REFUSED)
  assert.equal(await exists(author), true)
})

test('the errors of an instance are shown to the creator of its class, and not to its first caller', async () => {
  await using nodes = await start({ open: true, r: 1, w: 1 })
  const { network, author, member, third, visitor } = nodes
  const more = `last = ''
    note(text: string) { this.last = text }
    onMerge(siblings: { state: object }[]) { throw new Error('the pin is ' + this.#pin) }`
  await author.classes.deploy('wallet', { code: await wallet(false, more) })
  await open(visitor)
  await network.advance('5s')
  network.partition([third])
  for (const node of [member, third]) await node.classes.call('wallet', 'ann', 'note', [node.id])
  network.heal()
  await network.advance('2m')
  const seenBy = async (node: TestNode) => JSON.stringify(await node.inspect('wallet/ann'))
  assert.match(await seenBy(author), /the pin is 4711/)
  assert.doesNotMatch(await seenBy(visitor), /the pin is/)
})

test('releases without a key belong to the node that made the first', async (t) => {
  await using nodes = await start()
  const { network, author, member, visitor } = nodes
  await author.classes.deploy('wallet', { code: first })
  await author.releases.add({})
  for (const stranger of [member, visitor]) {
    await assert.rejects(stranger.releases.add({ classes: ['wallet'] }), REFUSED)
    await assert.rejects(stranger.releases.rollback(), REFUSED)
    const raw = await rawClientOf(t, stranger)
    await assert.rejects(settled(network, raw.put(RELEASES, { value: [] })), REFUSED)
    await assert.rejects(settled(network, raw.delete(RELEASES)), REFUSED)
  }
  await author.releases.add({ classes: ['wallet'] })
  assert.equal((await author.releases.rollback()).release.number, 1)
})

test('an operator removes an instance or a class whose creator is gone', async () => {
  await using nodes = await start({ open: true, allowExport: ['n2'] })
  const { network, third: operator, visitor } = nodes
  await visitor.classes.deploy('wallet', { code: first })
  await visitor.classes.deploy('owned', { code: first, ownerKey: createOperatorKey().privateKey })
  await open(visitor)
  visitor.crash({ forGood: true })
  await assert.rejects(operator.ordered.delete('wallet/ann'), REFUSED)
  await operator.ordered.delete('wallet/ann', { force: true })
  assert.equal(await exists(operator), false)
  for (const name of ['wallet', 'owned']) {
    await assert.rejects(operator.classes.remove(name), REFUSED)
    await operator.classes.remove(name, { force: true })
  }
  await network.until(async () => (await operator.classes.list()).length === 0)
})

test('an imported class without a key, and its releases, belong to the importing node', async () => {
  await using source = await start({})
  await source.author.classes.deploy('wallet', { code: first })
  await source.author.releases.add({ classes: ['wallet'] })
  await using nodes = await start()
  const { author, member: importer } = nodes
  for (const key of [CATALOG, RELEASES])
    await importer.ordered.import(
      key,
      (await source.author.ordered.exportOne(key)).objects[0]!.versions
    )
  await assert.rejects(author.classes.deploy('wallet', { code: second }), REFUSED)
  await importer.classes.deploy('wallet', { code: second })
  await assert.rejects(author.releases.add({}), REFUSED)
  await importer.releases.add({})
})

test('a stored class that names no creator belongs to the node that stored its source', async (t) => {
  await using nodes = await start({ open: true, allowExport: ['n2'] })
  const { network, member, third: operator, visitor: author } = nodes
  await author.classes.deploy('wallet', { code: first })
  await open(member)
  await changeRecord(network, await rawClientOf(t, operator), (record) => delete record.creator)
  await author.classes.list()
  await network.advance('5s')
  await author.classes.deploy('wallet', { code: second })
  await assert.rejects(member.classes.deploy('wallet', { code: first }), REFUSED)
  await assert.rejects(member.ordered.delete('wallet/ann'), REFUSED)
})
