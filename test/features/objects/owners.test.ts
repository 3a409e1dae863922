// Tests the owners of single objects through the whole path of a request, on simulated open
// networks and private clusters.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { createOperatorKey, proveOwner } from 'halley'
import {
  createTestNetwork,
  type TestNode,
  type TestObjects
} from '../../../packages/measuring/testing/src/index.ts'

type Nodes = [TestNode, TestNode, TestNode]

const [ann, ben] = [createOperatorKey(), createOperatorKey()]
const asAnn = { owned: true, ownerKey: ann.privateKey }
const asBen = { owned: true, ownerKey: ben.privateKey }
const ofAnn = { ownedBy: ann.publicKey }
const ofBen = { ownedBy: ben.publicKey }

const NOT_OWNER = { code: 'NOT_OWNER' }
const MISMATCH = { code: 'OWNER_MISMATCH' }

const version = (name: string, more = '') => `export default {
  text: 'secret',
  onGet() { return '${name}' },
  onUpdate(incoming) { this.text = incoming.text },
  ${more}
}`
const [v1, v2, v3] = [version('v1'), version('v2'), version('v3')]
const MERGING = `onMerge(all) { this.text = all.map(({ state }) => state.text).sort().join(); return this }`

for (const open of [true, false])
  for (const isOrdered of [false, true])
    describe(`an ${isOrdered ? 'ordered' : 'always-writable'} object in ${open ? 'an open network' : 'a private cluster'}`, () => {
      async function begin() {
        const network = await createTestNetwork({ open, nodes: 4 })
        const inSpace = (node: TestObjects & { ordered: TestObjects }) =>
          isOrdered ? node.ordered : node
        const [first, second] = network.nodes as Nodes
        const [one, other, user] = [inSpace(first), inSpace(second), inSpace(first.as('cleo'))]
        await one.put('k', { code: v1, ...asAnn })
        return { one, other, user, [Symbol.asyncDispose]: () => network.close() }
      }

      test('takes code only from its owner, through any node', async () => {
        await using all = await begin()
        const { one, other } = all
        for (const options of [{}, { dryRun: true }, asBen, { ...asBen, adopt: true }])
          await assert.rejects(one.deploy('k', { code: v2, ...options }), NOT_OWNER)
        await assert.rejects(one.put('k', { code: v2 }), NOT_OWNER)
        await assert.rejects(one.set('k', { text: 'plain' }), { code: 'REFUSED' })
        await assert.rejects(one.put('k', { code: v2, ...asAnn }), { code: 'PRECONDITION_FAILED' })
        await all.user.put('k', { value: { text: 'signed' }, update: true, ...ofAnn })
        await one.put('k', { value: { text: 'new' }, update: true, ...ofAnn })
        assert.deepEqual((await other.deploy('k', { code: v2, dryRun: true, ...asAnn })).value, {
          text: 'new'
        })
        await other.deploy('k', { code: v2, ...asAnn })
        assert.deepEqual((await other.deploy('k', { code: v2, ...asAnn })).versions, [])
        const { value, ownedBy } = await one.get('k', ofAnn)
        assert.deepEqual([value, ownedBy], ['v2', ann.publicKey])
        const { handlers, ownedBy: shown } = (await other.inspect('k')).versions[0]!
        assert.deepEqual([handlers, shown], [['onGet', 'onUpdate'], ann.publicKey])
        for (const ask of [
          one.get('k', ofBen),
          one.delete('k', ofBen),
          one.set('k', {}, ofBen)
        ].map((asked) => assert.rejects(asked, MISMATCH)))
          await ask
      })

      test('is handed on, adopted, and given up', async () => {
        await using all = await begin()
        const { one, other } = all
        await one.deploy('k', { code: v1, ...asAnn, handTo: ben.publicKey })
        assert.equal((await other.inspect('k')).versions[0]!.handedTo, ben.publicKey)
        await assert.rejects(one.deploy('k', { code: v2, ...asAnn }), NOT_OWNER)
        // Otherwise a stranger could pass off an object as ben's.
        await assert.rejects(other.get('k', ofBen), /yet to adopt/)
        await assert.rejects(other.deploy('k', { code: v2, ...asBen }), /adopt/)
        await other.deploy('k', { code: v2, ...asBen, adopt: true })
        await assert.rejects(other.get('k', ofAnn), MISMATCH)
        await other.deploy('k', { code: v2, ...asBen, handTo: 'nobody' })
        for (const options of [asBen, asAnn, {}])
          await assert.rejects(other.deploy('k', { code: v3, ...options }), /never changes/)
        assert.equal((await one.get('k', ofBen)).value, 'v2')
      })
    })

describe('a proof', () => {
  test('is valid for one request, in one cluster, for five minutes, and not after a later deploy', async () => {
    await using network = await createTestNetwork({ open: true, nodes: 3 })
    const [node] = network.nodes as Nodes
    const prove = (request: object, at = network.time) => ({
      owned: true,
      ownerProof: proveOwner(ann.privateKey, at, {
        action: 'deploy',
        key: 'k',
        code: v2,
        ...request
      })
    })
    const creation = {
      code: v1,
      value: { text: 'a' },
      ...prove({ action: 'put', code: v1, value: { text: 'a' } })
    }
    await assert.rejects(node.put('k', { ...creation, value: { text: 'b' } }), NOT_OWNER)
    await node.put('k', creation)
    const others = [
      { key: 'j' },
      { ordered: true },
      { code: v3 },
      { action: 'rehearse' },
      { handTo: 'nobody' },
      { adopt: true },
      { audience: ['other'] }
    ]
    const proofs = [
      ...others.map((other) => prove(other)),
      prove({}, network.time + 301_000),
      { owned: true, ownerProof: proveOwner(ann.privateKey, network.time) }
    ]
    for (const proof of proofs)
      await assert.rejects(node.deploy('k', { code: v2, ...proof }), NOT_OWNER)

    const old = { code: v2, ...prove({ audience: ['other', 'simulated'] }) }
    await node.deploy('k', old)
    await node.deploy('k', old)
    await node.deploy('k', { code: v3, ...asAnn })
    await assert.rejects(node.deploy('k', old), /older than the last deploy/)
    await node.delete('k', asAnn)
    await assert.rejects(node.put('k', creation), /older than the last deploy/)
    await node.put('k', { code: v1, ...asAnn })
  })

  test('is signed again for a retry, which gets the first answer', async () => {
    await using network = await createTestNetwork({ nodes: 3 })
    const put = () => network.nodes[0]!.put('k', { code: v1, ...asAnn, idempotencyKey: 'once' })
    assert.deepEqual((await put()).versions, (await put()).versions)
  })
})

test('mistaken options are refused, and a key file may have a BOM and CRLF', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [node] = network.nodes as Nodes
  for (const options of [
    { value: 1, ...asAnn },
    { code: v1, handTo: 'nobody' },
    { code: v1, ...asAnn, handTo: 'ben' }
  ])
    await assert.rejects(node.put('k', options), { code: 'REQUEST_INVALID' })
  await assert.rejects(node.set('k', 1, asAnn as object), { code: 'REQUEST_INVALID' })
  await assert.rejects(
    node.get('k', { ownedby: ann.publicKey } as object),
    /nearest one is "ownedBy"/
  )
  await assert.rejects(node.get(`halley:owned:${ann.publicKey}/k`, ofBen), {
    code: 'REQUEST_INVALID'
  })
  await assert.rejects(
    node.get('k', { ownedBy: ann.privateKey }),
    ({ message }: Error) => !message.includes('PRIVATE')
  )
  await assert.rejects(node.put('k', { code: v1, owned: true, ownerKey: ann.publicKey }), {
    code: 'OPERATOR_KEY_INVALID'
  })
  await assert.rejects(node.put('k', { value: 1, ...ofAnn }), MISMATCH)
  assert.equal((await node.get('k', ofAnn)).found, false)
  await node.put('k', {
    code: 'export default {}',
    owned: true,
    ownerKey: `\ufeff${ann.privateKey.replaceAll('\n', '\r\n')}`
  })
  await assert.rejects(node.put('k', { value: 'beside' }), { code: 'REFUSED' })
  assert.equal((await node.get('k')).ownedBy, ann.publicKey)
})

test('code that is put or deployed with a key belongs to that key', async () => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const node = network.nodes[0]!
  const ownerKey = ann.privateKey
  await node.put('value', { value: 1, ownerKey })
  await node.put('put', { code: v1, ownerKey })
  await node.deploy('deployed', { code: v1, ownerKey })
  const ownerOf = async (key: string) => (await node.get(key)).ownedBy
  const owners = [await ownerOf('value'), await ownerOf('put'), await ownerOf('deployed')]
  assert.deepEqual(owners, [undefined, ann.publicKey, ann.publicKey])
  const ownerProof = proveOwner(ownerKey, network.time)
  await assert.rejects(node.deploy('k', { code: v2, ownerProof }), /unlike one for a class/)
  await assert.rejects(node.put('j', { code: v1, owned: true }), /need the key/)
})

test('an object without an owner is adopted only by those who could deploy to it', async () => {
  await using network = await createTestNetwork({ open: true, nodes: 3 })
  const [creator, stranger] = network.nodes as Nodes
  await creator.put('k', { code: v1 })
  await assert.rejects(stranger.deploy('k', { code: v1, ...asBen, adopt: true }), {
    code: 'REFUSED'
  })
  await creator.deploy('k', { code: v1, ...asAnn, adopt: true })
  await assert.rejects(creator.deploy('k', { code: v2 }), NOT_OWNER)
})

test('watchers and simultaneous gets are each checked for their own demand', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [node] = network.nodes as Nodes
  await node.put('k', { code: 'export default { n: 1 }', ...asAnn })
  const watches = [ofAnn, ofBen, {}].map((options) => node.watch('k', options))
  const next = async () =>
    (await Promise.all(watches.map((one) => one.next()))).map(
      ({ value }) => value?.error?.code ?? (value?.value as { n: number })?.n
    )
  assert.deepEqual(await next(), [1, 'OWNER_MISMATCH', 1])
  const changed = next()
  await node.deploy('k', { code: 'export default { n: 1 }', ...asAnn, handTo: ben.publicKey })
  await node.deploy('k', { code: 'export default { n: 1 }', ...asBen, adopt: true })
  assert.equal((await changed)[1], 1)
  for (const watch of watches) await watch.return()

  await node.put('j', {
    code: 'export default { n: 0, onGet() { comet.log("ran"); return ++this.n } }',
    ...asAnn
  })
  const gets = await Promise.allSettled(
    [{}, {}, ofBen, ofAnn].map((options) => node.get('j', options))
  )
  assert.deepEqual(
    gets.map((get) => (get.status === 'rejected' ? get.reason.code : undefined)),
    [undefined, undefined, 'OWNER_MISMATCH', undefined]
  )
})

test('an export keeps the owner, and an import cannot forge one or bypass it', async () => {
  await using network = await createTestNetwork({ open: true, nodes: 3, allowExport: ['n0'] })
  const [node] = network.nodes as Nodes
  await node.put('k', { code: 'export default {}', ...asAnn })
  const { versions } = (await node.export()).objects[0]!
  const stranger = await network.join({ visitor: true })
  await assert.rejects(stranger.import('k', [{ value: 1 }]), { code: 'REFUSED' })
  const stored = versions[0]!
  // The signature covers the code, but not the state.
  await node.delete('k', asAnn)
  await assert.rejects(stranger.import('k', [{ ...stored, value: { text: 'forged' } }]), {
    code: 'REFUSED'
  })
  // A stored object may have lost its owner, as the last one has.
  for (const [key, change] of [
    ['j', {}],
    ['k', { code: v2 }],
    ['k', { handlers: [] }]
  ] as const) {
    await node.import(key, [{ ...stored, ...change }])
    await assert.rejects(node.get(key, ofAnn), MISMATCH)
    assert.equal((await node.inspect(key)).versions[0]!.ownedBy, undefined)
  }
  await node.import('k', versions)
  await assert.rejects(node.deploy('k', { code: v2 }), NOT_OWNER)
  await node.deploy('k', { code: v2, ...asAnn })
})

describe('after a partition', () => {
  /** The answers of all versions. The last is the get's `value`. */
  async function answers(node: TestNode, options = {}, key = 'k') {
    const found = await node.get(key, options)
    return (found.siblings ?? [found]).map(({ value }) => value)
  }

  /**
   * Ann owns the object `k`. `left` and `right` are on the two sides of a partition, and can both
   * write.
   */
  async function split(code: string, open = true) {
    const network = await createTestNetwork({ open, nodes: 4, n: 4, r: 1, w: 2 })
    const [left, , right] = network.nodes as Nodes
    await left.put('k', { code, ...asAnn })
    await network.advance('1s')
    network.partition(network.nodes.slice(0, 2))
    await network.advance('20s')
    const heal = async () => {
      network.heal()
      await network.advance('3m')
    }
    return { network, left, right, heal, [Symbol.asyncDispose]: () => network.close() }
  }

  test('an object that was given up stays so, despite a concurrent deploy', async () => {
    await using all = await split(v1)
    await all.left.deploy('k', { code: v1, ...asAnn, handTo: 'nobody' })
    await all.right.deploy('k', { code: v2, ...asAnn, handTo: ben.publicKey })
    await all.heal()
    for (const options of [asAnn, { ...asBen, adopt: true }])
      await assert.rejects(all.right.deploy('k', { code: v3, ...options }), /never changes/)
  })

  test("the former owner's concurrent code is not the new owner's, until that adopts it", async () => {
    await using all = await split(v1)
    const { left, right } = all
    await left.deploy('k', { code: v1, ...asAnn, handTo: ben.publicKey })
    await left.deploy('k', { code: v1, ...asBen, adopt: true })
    await right.deploy('k', { code: v2, ...asAnn })
    await all.heal()
    await assert.rejects(right.deploy('k', { code: v3, ...asAnn }), NOT_OWNER)
    await assert.rejects(right.get('k', ofAnn), MISMATCH)
    assert.deepEqual([await answers(right, ofBen), await answers(right)], [['v1'], ['v1']])
    const failures = async () =>
      (await right.inspect('k')).versions.flatMap(
        ({ upgradeFailure }) => upgradeFailure?.code ?? []
      )
    assert.deepEqual(await failures(), ['NOT_OWNER'])
    await right.deploy('k', { code: v3, ...asBen })
    assert.deepEqual([await answers(right), await failures()], [['v3'], ['NOT_OWNER']])
    await right.deploy('k', { code: v3, ...asBen, adopt: true })
    assert.deepEqual([await answers(right), await failures()], [['v3'], []])
  })

  for (const open of [true, false])
    test(`a fix upgrades and merges a concurrent update${open ? '' : ', in a private cluster'}`, async () => {
      const stubborn = `export default {
        text: '',
        onGet({ payload }) { return 'old' + (payload ?? '') },
        onUpdate({ text }) { if (text !== 'concurrent') return null; this.text = text },
        onDelete() { return false }
      }`
      const fixed = version('fixed', MERGING)
      await using all = await split(stubborn, open)
      const { left, right } = all
      await left.deploy('k', { code: fixed, ...asAnn })
      await right.put('k', { value: { text: 'concurrent' }, update: true })
      await left.put('k', { value: { text: 'later' }, update: true, ...ofAnn })
      await all.heal()
      assert.deepEqual(await answers(right, { ...ofAnn, payload: 'password' }), ['fixed'])
      assert.deepEqual((await right.deploy('k', { code: fixed, ...asAnn, dryRun: true })).value, {
        text: 'concurrent,later'
      })
    })

  test("a deploy rolls back the other side's only if it changes the source", async () => {
    for (const [code, winner] of [
      [v1, 'v2'],
      [`${v1} // again`, 'v1']
    ] as const) {
      await using all = await split(v1)
      await all.right.deploy('k', { code: v2, ...asAnn })
      await all.network.advance('1s')
      await all.left.deploy('k', { code, ...asAnn })
      await all.heal()
      assert.deepEqual(await answers(all.left), [winner])
    }
  })

  test('replaced code neither passes a pin nor is given as the source', async () => {
    const shown = (name: string) => version(name, `source: 'public'`)
    await using all = await split(shown('v1'))
    const { left, right } = all
    const { code: pin } = await left.deploy('k', { code: shown('v2'), ...asAnn })
    await right.put('k', { value: { text: 'concurrent' }, update: true })
    await all.heal()
    assert.deepEqual([await answers(right), await answers(right, { pin })], [['v2'], ['v2']])
    const sources = JSON.stringify(await right.source('k'))
    assert.deepEqual([sources.includes("'v1'"), sources.includes("'v2'")], [false, true])
  })

  test("the owner's deploy takes over a stranger's object under the key only with adopt, and never an owned one", async () => {
    await using all = await split(v1, false)
    const { left, right } = all
    for (const key of ['free', 'taken']) await left.put(key, { code: v1, ...asAnn })
    await right.put('free', { code: v3 })
    await right.put('taken', { code: v3, ...asBen })
    await all.heal()
    const after = async (key: string, options: object) => {
      await right.deploy(key, { code: v2, ...asAnn, ...options })
      return new Set(await answers(right, {}, key))
    }
    assert.deepEqual(await after('free', {}), new Set(['v2', 'v3']))
    assert.deepEqual(await after('free', { adopt: true }), new Set(['v2']))
    assert.deepEqual(await after('taken', { adopt: true }), new Set(['v2', 'v3']))
  })

  test("the owner's replaced code goes with its own object, and not with a stranger's", async () => {
    await using all = await split(v1, false)
    const { network, left, right } = all
    await left.put('j', { code: v1, ...asAnn })
    await right.put('j', { code: v3, ...asBen })
    await all.heal()
    network.partition(network.nodes.slice(0, 2))
    await network.advance('20s')
    await left.deploy('j', { code: v2, ...asAnn })
    await right.put('j', { value: { text: 'concurrent' }, update: true, ...ofAnn })
    await all.heal()
    assert.deepEqual(await answers(right, ofAnn, 'j'), ['v2'])
    await right.deploy('j', { code: version('v4'), ...asBen, adopt: true })
    assert.deepEqual(await answers(right, ofAnn, 'j'), ['v2'])
    await right.delete('j', { ...ofAnn, ...asAnn })
    assert.deepEqual(await answers(right, {}, 'j'), ['v4'])
  })

  test('a timer runs the fix, and not the code that it has replaced', async () => {
    const ticking = (name: string) => `export default {
      onPut() { comet.setTimer('tick', { every: '1m' }) },
      onTimer() { comet.log('${name}') },
      onUpdate({ text }) { this.text = text }
    }`
    await using all = await split(ticking('old'))
    await all.left.deploy('k', { code: ticking('fixed'), ...asAnn })
    // With more writes, this side's version comes last.
    for (const text of 'abcdefgh') await all.right.put('k', { value: { text }, update: true })
    await all.heal()
    const since = all.network.time
    await all.network.advance('3m')
    const lines = all.network.nodes
      .flatMap((node) => node.logs('k').lines)
      .filter(({ at }) => at > since)
    assert.deepEqual(new Set(lines.map(({ text }) => text)), new Set(['fixed']))
  })

  test('replaced code does not return when the object is deleted, before or after they meet', async () => {
    for (const isEarly of [true, false]) {
      await using all = await split(version('old', 'onDelete() { return false }'))
      const { left, right } = all
      await left.deploy('k', { code: v2, ...asAnn })
      if (isEarly) await left.delete('k', asAnn)
      await right.put('k', { value: { text: 'concurrent' }, update: true })
      await all.heal()
      assert.deepEqual(await answers(right), ['v2'])
      await right.delete('k', asAnn)
      assert.equal((await right.get('k')).found, false)
      await right.put('k', { value: 'free' })
      assert.deepEqual(await answers(left), ['free'])
    }
  })

  test("in a private cluster, another's object under the key locks out neither the owner nor its readers", async () => {
    await using all = await split(v1, false)
    const { left, right } = all
    for (const key of ['value', 'frozen']) await left.put(key, { code: v1, ...asAnn })
    await right.put('value', { value: 1 })
    await right.put('frozen', { code: v3, ...asBen, handTo: 'nobody' })
    await all.heal()
    for (const key of ['value', 'frozen']) {
      await right.deploy(key, { code: v2, ...asAnn })
      assert.deepEqual(await answers(right, ofAnn, key), ['v2'])
      assert.equal((await answers(right, {}, key)).length, 2)
    }
  })

  test('neither an update nor an idle tick undoes a transfer', async () => {
    const code = version(
      'v1',
      `onPut() { comet.setTimer('idle', { every: '5s' }) }, onTimer() {}, ${MERGING}`
    )
    await using all = await split(code)
    const { network, left, right } = all
    await left.deploy('k', { code, ...asAnn, handTo: ben.publicKey })
    await left.deploy('k', { code, ...asBen, adopt: true })
    await right.put('k', { value: { text: 'update' }, update: true })
    await network.advance('20s')
    await all.heal()
    assert.equal((await right.get('k', ofBen)).siblings, undefined)
    assert.match(
      JSON.stringify((await right.deploy('k', { code, ...asBen, dryRun: true })).value),
      /update/
    )
  })

  test("a stranger's object that outvotes the owner's is never merged with it, nor given to its readers", async () => {
    await using network = await createTestNetwork({ open: true, nodes: 4 })
    const [node] = network.nodes as Nodes
    const keys = Array.from({ length: 12 }, (_, at) => `name ${at}`)
    const code = `export default { text: 'ann', ${MERGING} }`
    for (const key of keys) await node.put(key, { code, ...asAnn })
    await network.advance('5s')
    const office = [await network.join()]
    network.partition(office)
    await network.advance('2m')
    for (let more = 0; more < 3; more++) office.push(await network.join({ bootstrap: office[0]! }))
    await network.advance('2m')
    for (const key of keys)
      await Promise.allSettled([office[3]!.put(key, { code, value: { text: 'eve' } })])
    network.heal()
    await network.advance('10m')
    const texts = (options?: object) =>
      Promise.all(
        keys.map(async (key) => (await node.get<{ text: string }>(key, options)).value?.text)
      )
    assert.ok((await texts()).includes('eve'))
    assert.deepEqual(new Set(await texts(ofAnn)), new Set(['ann']))
    for (const key of keys) await node.deploy(key, { code: v2, ...asAnn })
    for (const key of keys) assert.equal((await node.get(key, ofAnn)).value, 'v2')
  })
})
