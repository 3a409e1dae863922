// Tests what a put does with what it finds: a put of code only creates, and a value reaches an
// object with code only as an update.
import assert from 'node:assert/strict'
import { after, describe, test } from 'node:test'
import { createUser } from '@halley/client'
import { createOperatorKey, proveOwner, signCode } from 'halley'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'

const [ann, ben] = [createOperatorKey(), createOperatorKey()]
const [ofAnn, ofBen] = [ann, ben].map(({ privateKey }) => ({ owned: true, ownerKey: privateKey }))

const refused = (message: RegExp) => ({ code: 'REFUSED', message })
const OTHER_CODE = refused(/other code, or another signature.*"deploy"/)
const OTHER_CREATOR = refused(/another node or key has created it/)
const OTHER_VALUE = refused(/not created with this value.*"update: true"/)
const TAKEN = { code: 'PRECONDITION_FAILED' }

const object = (members: string) => `export default { ${members} }`
const COUNTER = object('n: 0, puts: 0, onPut() { this.puts++ }, onUpdate(add) { this.n += add }')

const network = await createTestNetwork({
  nodes: 3,
  story: false,
  operatorKeys: [ann.publicKey, ben.publicKey]
})
after(() => network.close())

let keys = 0

for (const isOrdered of [false, true])
  describe(isOrdered ? 'ordered objects' : 'always-writable objects', () => {
    const inSpace = (node: Pick<TestNode, 'ordered'>) =>
      isOrdered ? node.ordered : (node as TestNode)
    const [here, there] = [inSpace(network.nodes[0]!), inSpace(network.nodes[1]!)]
    const read = async (key: string) => (await there.get(key)).value

    /** Makes the put under a new key, and returns that. */
    async function created(put: Parameters<typeof here.put>[1]): Promise<string> {
      const key = `key ${++keys}`
      await here.put(key, put)
      return key
    }

    test('the same code again changes nothing, through any node', async () => {
      const key = await created({ code: COUNTER })
      await there.put(key, { value: 5, update: true })
      for (const node of [here, there])
        assert.deepEqual((await node.put(key, { code: COUNTER })).versions, [])
      await assert.rejects(here.put(key, { code: COUNTER, ifAbsent: true }), TAKEN)
      assert.deepEqual(await read(key), { n: 5, puts: 1 })
    })

    test('the same code again does not renew the lifetime, and says so', async () => {
      const key = await created({ code: COUNTER, ttl: '1m' })
      assert.equal((await here.put(key, { code: COUNTER, ttl: '1h' })).ttlIgnored, true)
      await network.advance('2m')
      assert.equal((await there.get(key)).found, false)
    })

    test('code replaces neither other code nor a plain value, even with their context', async () => {
      const cases = [
        [await created({ code: object('n: 1, onUpdate: (incoming) => incoming') }), OTHER_CODE],
        [await created({ code: object('n: 1') }), OTHER_CODE],
        [await created({ value: { n: 1 } }), refused(/holds a plain value/)]
      ] as const
      for (const [key, error] of cases) {
        const { context } = await here.get(key)
        for (const options of [{}, { context }])
          await assert.rejects(here.put(key, { code: COUNTER, ...options }), error)
        assert.deepEqual(await read(key), { n: 1 })
      }
    })

    test('a repeated put may omit the signature, but neither adds nor changes one', async () => {
      const [byAnn, byBen] = [signCode(COUNTER, ann.privateKey), signCode(COUNTER, ben.privateKey)]
      const signed = await created({ code: COUNTER, signature: byAnn })
      for (const options of [{}, { signature: byAnn }])
        assert.deepEqual((await here.put(signed, { code: COUNTER, ...options })).versions, [])
      for (const key of [signed, await created({ code: COUNTER })])
        await assert.rejects(here.put(key, { code: COUNTER, signature: byBen }), OTHER_CODE)
    })

    test('a repeated put may bring only the value that the object was created with', async () => {
      const creation = { code: COUNTER, value: { n: 1 } }
      const key = await created(creation)
      await there.put(key, { value: 1, update: true })
      for (const put of [creation, { code: COUNTER }])
        assert.deepEqual((await here.put(key, put)).versions, [])
      await assert.rejects(here.put(key, { code: COUNTER, value: { n: 2 } }), OTHER_VALUE)
      await assert.rejects(here.put(await created({ code: COUNTER }), creation), OTHER_VALUE)
      assert.deepEqual(await read(key), { n: 2, puts: 1 })
    })

    test('a value that onPut consumes cannot be repeated if there is an onUpdate', async () => {
      const consuming = 'n: 0, onPut() { this.n += this.add; delete this.add }'
      const code = object(`${consuming}, onUpdate({ add }) { this.n += add }`)
      const key = await created({ code, value: { add: 1 } })
      await assert.rejects(here.put(key, { code, value: { add: 1 } }), OTHER_VALUE)
      assert.deepEqual((await here.put(key, { code })).versions, [])
      const constant = { code: object(consuming), value: { add: 1 } }
      assert.deepEqual((await here.put(await created(constant), constant)).versions, [])
    })

    test('the same code again is refused if the put is meant to change the object', async () => {
      const key = `key ${++keys}`
      const creation = { code: COUNTER, context: (await here.get(key)).context }
      await here.put(key, creation)
      const { context } = await here.get(key)
      for (const options of [{ update: true }, { context }, { ifMatch: context }])
        await assert.rejects(
          here.put(key, { code: COUNTER, ...options }),
          refused(/cannot change this one/)
        )
      if (!isOrdered) assert.deepEqual((await here.put(key, creation)).versions, [])
    })

    test('only the creator may repeat a put with a value', async () => {
      const creation = { code: COUNTER, value: { n: 1 } }
      await assert.rejects(there.put(await created(creation), creation), OTHER_CREATOR)
    })

    test('a user may repeat only her own put, through any node', async () => {
      const [mine, theirs] = [
        { code: COUNTER, user: await createUser() },
        { code: COUNTER, user: await createUser() }
      ]
      const key = await created(mine)
      assert.deepEqual((await there.put(key, mine)).versions, [])
      await assert.rejects(here.put(key, theirs), OTHER_VALUE)
      await assert.rejects(here.put(await created({ code: COUNTER }), mine), OTHER_VALUE)
    })

    test('a put with an owner repeats only a put with that owner', async () => {
      const key = await created({ code: COUNTER, ...ofAnn })
      assert.deepEqual((await there.put(key, { code: COUNTER, ...ofAnn })).versions, [])
      await assert.rejects(here.put(key, { code: COUNTER, ...ofBen }), TAKEN)
      await assert.rejects(
        here.put(await created({ code: COUNTER }), { code: COUNTER, ...ofAnn }),
        TAKEN
      )
      await assert.rejects(here.put(key, { code: object('') }), {
        code: 'NOT_OWNER',
        details: { owner: ann.publicKey }
      })
      await here.deploy(key, { code: COUNTER, ownerKey: ann.privateKey, handTo: ben.publicKey })
      await assert.rejects(here.put(key, { code: COUNTER, ...ofAnn }), TAKEN)
    })

    test('a creation that fails or is refused stores nothing', async () => {
      const handlers = (count: number) =>
        Array.from({ length: count }, (_, at) => `onA${at}() {}`).join()
      const cases = [
        ['onPut() { throw new Error("no") }', { code: 'HANDLER_THREW' }],
        ['onPut: () => null', { code: 'REFUSED', details: { handler: 'onPut' } }],
        ['onPut() { comet.deleteSelf() }', { code: 'VALUE_INVALID', message: /return null/ }],
        [handlers(33), { code: 'CODE_INVALID', message: /33 handlers; at most 32/ }],
        [`on${'A'.repeat(63)}() {}`, { code: 'CODE_INVALID', message: /a handler named/ }]
      ] as const
      for (const [members, error] of cases)
        await assert.rejects(here.put('no', { code: object(members) }), error)
      await assert.rejects(here.put('no', { code: object(handlers(31)), ...ofAnn }), /at most 30/)
      const both = object('onPut() { comet.deleteSelf(); return null }')
      await assert.rejects(here.put('no', { code: both }), { code: 'REFUSED' })
      assert.equal((await there.get('no')).found, false)
      await created({ code: object(`${handlers(31)}, on${'A'.repeat(62)}() {}`) })
    })

    test('after a delete, a put creates the object afresh', async () => {
      const key = await created({ code: COUNTER, value: { n: 1 } })
      await here.delete(key)
      await there.put(key, { code: COUNTER, value: { n: 2 } })
      assert.deepEqual(await read(key), { n: 2, puts: 1 })
      assert.equal((await here.inspect(key)).versions.length, 1)
    })

    test('a value reaches onUpdate only as an update, without a lifetime', async () => {
      const key = await created({ code: COUNTER })
      const { context } = await here.get(key)
      const notAnUpdate = refused(/add "update: true"/)
      for (const options of [{}, { context }, { ifMatch: context }])
        await assert.rejects(here.put(key, { value: 1, ...options }), notAnUpdate)
      await assert.rejects(here.set(key, 1), notAnUpdate)
      await assert.rejects(
        here.put(key, { value: 1, update: true, ttl: '1h' }),
        refused(/Leave out "ttl"/)
      )
      await there.put(key, { value: 2, update: true })
      await there.set(key, 3, { update: true })
      assert.deepEqual(await read(key), { n: 5, puts: 1 })
    })

    test('code without an onUpdate takes no value', async () => {
      const key = await created({ code: object('n: 1') })
      for (const options of [{}, { update: true }, { context: (await here.get(key)).context }])
        await assert.rejects(here.put(key, { value: 2, ...options }), refused(/no onUpdate/))
      assert.deepEqual(await read(key), { n: 1 })
    })

    test('an update that fails or is refused changes nothing', async () => {
      const code = object(
        'n: 0, onUpdate(how) { this.n++; if (how === "throw") throw how; return null }'
      )
      const key = await created({ code })
      await assert.rejects(there.set(key, 'throw', { update: true }), { code: 'HANDLER_THREW' })
      await assert.rejects(there.set(key, 'refuse', { update: true }), {
        code: 'REFUSED',
        details: { handler: 'onUpdate' }
      })
      assert.deepEqual(await read(key), { n: 0 })
    })

    test('an onUpdate that returns the incoming value keeps its handlers', async () => {
      const code = object(
        'text: "", onUpdate: (incoming) => incoming, onGet() { return this.text.length }'
      )
      const key = await created({ code })
      for (const text of ['one', 'three']) {
        await there.put(key, { value: { text }, update: true })
        assert.equal(await read(key), text.length)
      }
      for (const value of [{}, 5])
        await assert.rejects(there.put(key, { value, update: true }), { code: 'VALUE_INVALID' })
    })

    test('an update creates nothing, and replaces a plain value', async () => {
      await assert.rejects(here.put('absent', { value: 1, update: true }), { code: 'NOT_FOUND' })
      assert.equal((await there.get('absent')).found, false)
      const key = await created({ value: 1 })
      await there.put(key, { value: 2, update: true })
      assert.equal(await read(key), 2)
    })

    test('a put without a context replaces a plain value', async () => {
      const key = await created({ value: 1 })
      await there.put(key, { value: 2 })
      const { value, siblings } = await here.get(key)
      assert.deepEqual([value, siblings], [2, undefined])
    })

    test('onDelete permits only by returning true, also for the creator', async () => {
      const key = await created({ code: object('onDelete: ({ payload }) => payload[0]') })
      for (const payload of [[null], [], [1], ['true'], [{}], [false]])
        await assert.rejects(
          here.delete(key, { payload }),
          { code: 'REFUSED' },
          JSON.stringify(payload)
        )
      assert.equal((await there.delete(key, { payload: [true] })).found, true)
      assert.equal((await here.get(key)).found, false)
    })
  })

test("a tombstone keeps an owner's proof from creating the object a second time", async () => {
  const node = network.nodes[0]!
  const ownerProof = proveOwner(ann.privateKey, network.time, {
    action: 'put',
    key: 'proved',
    code: COUNTER
  })
  await node.put('proved', { code: COUNTER, ownerProof })
  await network.advance('1s')
  await node.delete('proved', { ownerKey: ann.privateKey })
  await assert.rejects(
    node.put('proved', { code: COUNTER, ownerProof }),
    /older than the last deploy/
  )
})

test('a new object supersedes an expired one, and has only the `local` that its own onPut has left', async () => {
  const node = network.nodes[0]!
  const onGet = 'onGet: () => local.n ?? 0'
  await node.put('local', { code: object(`onPut() { local.n = 1 }, ${onGet}`), ttl: '2s' })
  assert.equal((await node.get('local')).value, 1)
  await network.advance('2s')
  await node.put('local', { code: object(onGet) })
  assert.equal((await node.get('local')).value, 0)
  await network.advance('1s')
  assert.deepEqual(
    network.replicas('local').map(({ versions, local }) => [versions.length, local]),
    Array(3).fill([1, undefined])
  )
})

describe('siblings, which only always-writable objects have', () => {
  const valuesAt = async (node: TestNode) => {
    const result = await node.get('k')
    const siblings = result.found ? (result.siblings ?? [result]) : []
    return siblings.map((one) => JSON.stringify(one.value)).sort()
  }

  /** Two nodes, which have each made their write while they could not reach each other. */
  async function split(
    write: (node: TestNode) => Promise<unknown>,
    options: { code?: string; open?: boolean }
  ) {
    const { code, open = false } = options
    const halves = await createTestNetwork({ nodes: 2, n: 2, r: 1, w: 1, story: false, open })
    const node = halves.nodes[0]!
    if (code !== undefined) await node.put('k', { code })
    await halves.advance('1s')
    halves.partition([node])
    await halves.advance('20s')
    await Promise.all(halves.nodes.map(write))
    halves.heal()
    await halves.advance('2m')
    return { node, [Symbol.asyncDispose]: () => halves.close() }
  }

  test('a put with a context replaces only what its get has seen, even if that found nothing', async () => {
    const [here, there] = network.nodes as [TestNode, TestNode]
    const { context: ofNothing } = await here.get('k')
    await there.put('k', { value: 1, context: ofNothing })
    const { context: ofFirst } = await here.get('k')
    await here.put('k', { value: 2, context: ofNothing })
    assert.deepEqual(await valuesAt(here), ['1', '2'])
    await there.put('k', { value: 3, context: ofFirst })
    assert.deepEqual(await valuesAt(here), ['2', '3'])
    await there.put('k', { value: 4 })
    assert.deepEqual(await valuesAt(here), ['4'])
  })

  test('an update changes the last sibling, which replaces the others only with their context', async () => {
    const code = object(
      's: "", onUpdate({ add, set }) { this.s = set ?? this.s + add }, onGet() { return this.s }'
    )
    await using halves = await split((node) => node.set('k', { add: node.id }, { update: true }), {
      code
    })
    const { node } = halves
    await assert.rejects(
      node.put('k', { code, context: (await node.get('k')).context }),
      refused(/cannot change this one/)
    )
    assert.deepEqual(await valuesAt(node), ['"n0"', '"n1"'])
    const [first, last] = (await node.get<string>('k')).siblings!.map(({ value }) => value)
    await node.set('k', { add: '!' }, { update: true })
    assert.deepEqual(await valuesAt(node), [`"${first}"`, `"${last}!"`].sort())
    await node.set('k', { set: first! }, { update: true })
    assert.deepEqual(await valuesAt(node), [`"${first}"`, `"${first}"`])
    await node.put('k', {
      value: { add: '?' },
      update: true,
      context: (await node.get('k')).context
    })
    assert.deepEqual(await valuesAt(node), [`"${first}?"`])
  })

  for (const open of [false, true])
    test(`of two objects that were created at once, ${open ? 'a rival cannot refuse' : 'either refuses'} an update`, async () => {
      const code = object(
        'n: 0, onUpdate(to) { if (to !== this.name) return null; this.n++ }, onGet() { return this.n }'
      )
      await using halves = await split(
        (node) => node.put('k', { code, value: { name: node.id } }),
        { open }
      )
      const update = (to: string) => halves.node.set('k', to, { update: true })
      await assert.rejects(update('neither'), { code: 'CONFLICT' })
      for (const to of ['n0', 'n1'])
        await (open ? update(to) : assert.rejects(update(to), { code: 'CONFLICT' }))
      assert.deepEqual(await valuesAt(halves.node), open ? ['1', '1'] : ['0', '0'])
    })
})
