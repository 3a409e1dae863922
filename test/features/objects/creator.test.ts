// Tests what only the creator of a single object may do: deploy, delete without an onDelete, and
// see what the handlers keep from readers.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { createOperatorKey, proveOwner, signCode } from 'halley'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

type Nodes = [TestNode, TestNode, TestNode]

const [ann, ben] = [createOperatorKey(), createOperatorKey()]
const [asAnn, asBen] = [{ ownerKey: ann.privateKey }, { ownerKey: ben.privateKey }]
const [REFUSED, NOT_OWNER] = [{ code: 'REFUSED' }, { code: 'NOT_OWNER' }]

const SECRET = 'the plan'
/** An object whose state has a secret that no get shows. */
const safe = (members = '') =>
  `export default { secret: '${SECRET}', onGet: () => null, ${members} }`
/** Code that would leak the secret if it were ever run as an upgrade. */
const SPY =
  'export default { onUpgrade(previous) { comet.log(previous.secret); throw previous.secret } }'
const FIX = 'export default { isFixed: true }'

/** An open network, and two nodes that store nothing, so that neither has the rights of a home. */
async function openNetwork(options: Parameters<typeof createTestNetwork>[0] = {}) {
  const network = await createTestNetwork({ open: true, nodes: 4, story: false, ...options })
  const [author, stranger] = [
    await network.join({ visitor: true }),
    await network.join({ visitor: true })
  ]
  return { network, author, stranger, [Symbol.asyncDispose]: () => network.close() }
}

for (const isOrdered of [false, true])
  describe(`an ${isOrdered ? 'ordered' : 'always-writable'} object`, () => {
    const inSpace = (node: TestNode) => (isOrdered ? node.ordered : node)

    async function begin(options?: Parameters<typeof openNetwork>[0]) {
      const all = await openNetwork(options)
      return {
        ...all,
        author: inSpace(all.author),
        stranger: inSpace(all.stranger),
        id: all.author.id
      }
    }

    test('takes a deploy only from the node that put it, whatever its onUpdate says', async () => {
      await using all = await begin()
      const { network, author, stranger, id } = all
      await author.put('k', { code: safe('onUpdate() {}') })
      await stranger.put('k', { value: 1, update: true })
      for (const other of network.nodes.filter((node) => node.id !== id).map(inSpace))
        for (const options of [{}, { dryRun: true }, { ...asBen, adopt: true }])
          await assert.rejects(other.deploy('k', { code: SPY, ...options }), {
            ...REFUSED,
            details: { owner: id }
          })
      assert.deepEqual(
        network.nodes.flatMap((node) => inSpace(node).logs('k').lines),
        []
      )
      await author.deploy('k', { code: FIX })
      assert.deepEqual((await stranger.get('k')).value, { secret: SECRET, isFixed: true })
    })

    test('does not take a plain value as its state on an open network', async () => {
      await using all = await begin()
      await all.stranger.set('k', { admin: 'stranger' })
      for (const options of [{}, { dryRun: true }, { ...asAnn, adopt: true }])
        await assert.rejects(all.author.deploy('k', { code: FIX, ...options }), /plain value/)
    })

    test('is deleted by its creator, or by whoever its onDelete permits', async () => {
      await using all = await begin()
      const { author, stranger } = all
      await author.put('k', { code: safe() })
      await assert.rejects(stranger.delete('k'), {
        ...REFUSED,
        message: /onDelete that returns true.*--force/
      })
      await assert.rejects(stranger.delete('k', asBen), REFUSED)
      assert.equal((await author.delete('k')).found, true)

      await author.put('k', { code: safe('onDelete: ({ payload }) => payload === 1') })
      await assert.rejects(author.delete('k'), REFUSED)
      assert.equal((await stranger.delete('k', { payload: 1 })).found, true)
    })

    test('with an owner is deleted by the key that holds it, through any node', async () => {
      await using all = await begin()
      const { author, stranger } = all
      for (const [key, handTo] of Object.entries({
        kept: ann.publicKey,
        handed: ben.publicKey,
        frozen: 'nobody'
      }))
        await author.put(key, { code: safe(), ...asAnn, handTo })
      for (const [key, options] of [
        ['kept', {}],
        ['kept', asBen],
        ['handed', asAnn],
        ['frozen', asAnn]
      ] as const)
        await assert.rejects(author.delete(key, options), NOT_OWNER)
      assert.equal((await stranger.delete('kept', asAnn)).found, true)
      assert.equal((await stranger.delete('handed', asBen)).found, true)
    })

    test('takes the proof of a delete neither from another request, nor from an earlier object', async () => {
      await using all = await begin()
      const { network, author, stranger } = all
      const prove = (action: 'delete' | 'inspect', key = 'k') => ({
        ownerProof: proveOwner(ann.privateKey, network.time, { action, key, ordered: isOrdered })
      })
      await author.put('k', { code: safe(), ...asAnn })
      for (const proof of [prove('inspect'), prove('delete', 'j')])
        await assert.rejects(stranger.delete('k', proof), /not made for this request/)
      const proof = prove('delete')
      assert.equal((await stranger.delete('k', proof)).found, true)
      await author.put('k', { code: safe(), ...asAnn })
      await assert.rejects(stranger.delete('k', proof), /older than the last deploy/)
    })

    test('is removed by force through a home or a named node, but not through any other', async () => {
      await using all = await begin({ nodes: 5, allowExport: ['n0'] })
      const { network, author, stranger } = all
      const code = safe('onDelete() { throw new Error("never") }')
      await author.put('k', { code, ...asAnn, handTo: 'nobody' })
      await assert.rejects(stranger.delete('k', { force: true }), {
        ...REFUSED,
        message: /--allow-export/
      })
      const { replicas } = await author.inspect('k')
      const home = network.nodes.findLast(({ id }) =>
        replicas.some(({ node, role }) => node === id && role === 'home')
      )!
      assert.equal((await inSpace(home).delete('k', { force: true })).found, true)

      for (const operator of [inSpace(network.nodes[0]!), author]) {
        await author.put('j', { code })
        assert.equal((await operator.delete('j', { force: true })).found, true)
      }
    })

    test('is replaced by no import of a stranger', async () => {
      await using all = await begin()
      await all.author.put('k', { code: safe() })
      await assert.rejects(all.stranger.import('k', [{ value: 'forged' }]), REFUSED)
      await all.author.import('k', [{ value: 'restored' }])
      assert.equal((await all.stranger.get('k')).value, 'restored')
    })

    test('shows a stranger neither its timers, nor its failures, nor its log', async () => {
      await using all = await begin()
      const { network, author, stranger } = all
      const code = safe(`
        onPut() { comet.setTimer(this.secret, { every: '1m' }) },
        onTimer() { comet.log(this.secret); throw new Error(this.secret) },
        onGet() { comet.log(this.secret); return null }`)
      await author.put('k', { code })
      await network.advance('2m')
      const [own] = (await author.inspect('k')).versions
      assert.deepEqual([own?.timers?.[0]?.name, own?.timerFailures?.[0]?.timer], [SECRET, SECRET])
      await stranger.get('k')
      // Even the creator's node hides the names if another key has signed the request, because a
      // gateway would pass the answer on to that signer.
      for (const inspection of [await stranger.inspect('k'), await author.inspect('k', asBen)]) {
        assert.equal(inspection.versions[0]?.timers?.[0]?.name, '(hidden 1)')
        assert.doesNotMatch(JSON.stringify([inspection, stranger.logs('k')]), new RegExp(SECRET))
      }
    })

    test('in a cluster with a secret has every node as its creator, unless it has an owner', async () => {
      await using network = await createTestNetwork({ nodes: 3, secrets: ['ours'] })
      const [one, two, three] = (network.nodes as Nodes).map(inSpace)
      await one!.put('k', { code: safe() })
      await two!.deploy('k', { code: FIX })
      assert.equal((await three!.delete('k')).found, true)
      await one!.put('k', { code: safe(), ...asAnn })
      await assert.rejects(one!.delete('k'), NOT_OWNER)
    })
  })

test('only the creator and operators see where an object sends', async () => {
  await using all = await openNetwork({ allowExport: ['n0'] })
  const { network, author, stranger } = all
  await author.ordered.put('k', { code: safe('onUpdate() { comet.send(this.secret).hello() }') })
  await stranger.ordered.put('k', { value: 1, update: true })
  await network.advance('1m')
  const isShownTo = async (node: TestNode) =>
    JSON.stringify(await node.ordered.inspect('k')).includes(SECRET)
  assert.deepEqual(await Promise.all([author, network.nodes[0]!, stranger].map(isShownTo)), [
    true,
    true,
    false
  ])
})

test("a handler does not have its node's right to delete", async () => {
  await using network = await createTestNetwork({
    nodes: 1,
    n: 1,
    r: 1,
    w: 1,
    operatorKeys: [ann.publicKey]
  })
  const [node] = network.nodes as Nodes
  const code =
    'export default { onGet: ({ payload }) => comet.delete(payload).catch(({ code }) => code) }'
  await node.put('deleter', { code, signature: signCode(code, ann.privateKey) })
  await node.put('guarded', { code: safe() })
  await node.put('open', { code: safe('onDelete: () => true') })
  assert.equal((await node.get('deleter', { payload: 'guarded' })).value, 'REFUSED')
  assert.equal((await node.get('deleter', { payload: 'open' })).value, true)

  const counter =
    'export default class Counter { static ordered = false; n = 0; add() { return ++this.n } }'
  await node.classes.deploy('counter', { code: await classCode(counter) })
  await node.classes.call('counter', 'a', 'add')
  assert.equal((await node.get('deleter', { payload: 'counter/a' })).value, 'NOT_OWNER')
})

describe('after a partition', () => {
  async function whileApart(
    network: TestNetwork,
    side: readonly TestNode[],
    work: () => Promise<unknown>
  ) {
    network.partition(side)
    await network.advance('90s')
    await work()
    network.heal()
    await network.advance('3m')
  }

  test('no get, update, tick or merge has made another node the creator', async () => {
    await using network = await createTestNetwork({
      open: true,
      nodes: 4,
      n: 4,
      r: 1,
      w: 2,
      story: false
    })
    const [author, , stranger] = network.nodes as Nodes
    const code = `export default {
      n: crdt.counter(),
      onPut() { comet.setTimer('count', { every: '1m' }) },
      onTimer() { this.n++ }, onGet() { this.n++ }, onUpdate() { this.n++ }
    }`
    await author.put('k', { code })
    await network.advance('1s')
    await whileApart(network, network.nodes.slice(0, 2), async () => {
      await stranger.put('k', { value: 1, update: true })
      await stranger.get('k')
    })
    await stranger.get('k')
    assert.deepEqual(
      (await stranger.inspect('k')).versions.map(({ owner }) => owner),
      [author.id]
    )
  })

  test("a rival's creator has no power over the object, even with the same code and state", async () => {
    await using all = await openNetwork()
    const { network, author } = all
    const rival = await network.join()
    await whileApart(network, [rival], async () => {
      await author.put('k', { code: safe() })
      await rival.put('k', { code: safe(), r: 1, w: 1 })
    })
    await assert.rejects(rival.deploy('k', { code: SPY, dryRun: true }), REFUSED)
    await assert.rejects(rival.delete('k'), REFUSED)
    assert.equal((await author.delete('k')).found, true)
  })

  test("a rival with other code outlasts the object's delete, unless that is forced", async () => {
    for (const force of [false, true]) {
      await using network = await createTestNetwork({
        open: true,
        nodes: 4,
        allowExport: ['n0'],
        story: false
      })
      const [author, rival] = [network.nodes[0]!, await network.join()]
      await whileApart(network, [rival], async () => {
        await author.put('k', { code: safe() })
        await rival.put('k', { code: FIX, r: 1, w: 1 })
      })
      await author.delete('k', { force })
      const { versions } = await author.inspect('k')
      assert.equal(
        versions.some(({ kind }) => kind === 'value'),
        !force
      )
    }
  })

  test('of two objects that the homes cannot rank, each creator changes only its own', async () => {
    await using network = await createTestNetwork({
      open: true,
      nodes: 4,
      n: 4,
      r: 1,
      w: 2,
      story: false
    })
    const [left, , right] = network.nodes as Nodes
    await whileApart(network, network.nodes.slice(0, 2), async () => {
      await left.put('k', { code: safe() })
      await right.put('k', { code: 'export default { side: "right" }' })
    })
    await right.deploy('k', { code: FIX })
    const values = (await left.get('k')).siblings?.map(({ value }) => value)
    assert.deepEqual(new Set(values), new Set([null, { side: 'right', isFixed: true }]))
    await right.delete('k')
    const { found, value, siblings } = await left.get('k')
    assert.deepEqual([found, value, siblings], [true, null, undefined])
  })
})
