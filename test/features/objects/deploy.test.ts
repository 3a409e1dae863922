// Tests deploying new code to an existing object: what happens to the state. creator.test.ts has
// who may do it.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'

const KEY = 'shop'

async function started(
  t: TestContext,
  code: string
): Promise<{ network: TestNetwork; maker: TestNode; other: TestNode }> {
  const network = await createTestNetwork({ nodes: 4 })
  t.after(() => network.close())
  const [maker, other] = network.nodes as [TestNode, TestNode]
  await maker.put(KEY, { code })
  return { network, maker, other }
}

function failure(
  asked: Promise<unknown>
): Promise<Error & { code: string; details: Record<string, unknown> }> {
  return asked.then(
    () => assert.fail('it did not fail'),
    (error) => error
  )
}

const FORMER = `export default {
  items: ['tea'],
  visits: 3,
  onUpdate({ add }) { if (add === undefined) return null; this.items.push(add) }
}`

describe('a deploy', () => {
  it('keeps the state, and gives new properties their defaults', async (t) => {
    const { maker, other } = await started(t, FORMER)
    await other.put(KEY, { value: { add: 'cake' }, update: true })
    const code = `export default { items: [], open: true, onGet() { return { ...this } } }`
    const { code: hash, versions } = await maker.deploy(KEY, { code })
    assert.equal(versions.length, 1)
    assert.equal((await maker.inspect(KEY)).versions[0]?.codeHash, hash)
    assert.deepEqual((await other.get(KEY)).value, {
      items: ['tea', 'cake'],
      open: true,
      visits: 3
    })
  })

  it('has the new code make the state, where it has an onUpgrade', async (t) => {
    const { maker, other } = await started(t, FORMER)
    const code = `export default {
      counts: {},
      onUpgrade({ items }, { id }) {
        for (const item of items) this.counts[item] = 1
        delete this.items
        this.by = id
        comet.answer(items.length)
      }
    }`
    assert.equal((await maker.deploy(KEY, { code })).value, 1)
    assert.deepEqual((await other.get(KEY)).value, { counts: { tea: 1 }, by: maker.id, visits: 3 })
    // The state is of the new form by then, which onUpgrade could not read.
    assert.deepEqual((await maker.deploy(KEY, { code })).versions, [])
  })

  it('makes the object where there is none', async (t) => {
    const { maker, other } = await started(t, FORMER)
    const code = 'export default { by: "", onPut({ id }) { this.by = id } }'
    await maker.deploy('new', { code })
    assert.deepEqual((await other.get('new')).value, { by: maker.id })
    assert.equal((await failure(maker.deploy('typo', { code, update: true }))).code, 'NOT_FOUND')
  })

  it('shows the state that there would be, and writes nothing', async (t) => {
    const { network, maker, other } = await started(t, FORMER)
    const code = `export default {
      waiting: '',
      onUpgrade(previous) { this.all = previous; comet.reply('${'0'.repeat(32)}.n0', 1) }
    }`
    const shown = await maker.deploy(KEY, { code, dryRun: true })
    assert.deepEqual(shown.value, {
      items: ['tea'],
      visits: 3,
      waiting: '',
      all: { items: ['tea'], visits: 3 }
    })
    assert.deepEqual(shown.versions, [])
    assert.deepEqual((await other.get(KEY)).value, { items: ['tea'], visits: 3 })
    const fresh = await maker.deploy('new', { code: 'export default { a: 1 }', dryRun: true })
    assert.deepEqual(fresh.value, { a: 1 })
    assert.equal((await maker.get('new')).found, false)
    assert.ok(!network.story().some((line) => line.includes(' reply#')))
    const calling = 'export default { async onUpgrade() { await comet.lookup() } }'
    assert.equal(
      (await failure(maker.deploy(KEY, { code: calling, dryRun: true }))).code,
      'REFUSED'
    )
  })

  it('repairs an object whose onUpdate throws, for its maker alone', async (t) => {
    const { maker, other } = await started(t, 'export default { n: 7, onUpdate() { oops() } }')
    const code = 'export default { n: 0 }'
    assert.equal((await failure(other.deploy(KEY, { code }))).details.owner, maker.id)
    await maker.deploy(KEY, { code })
    assert.deepEqual((await other.get(KEY)).value, { n: 7 })
  })

  it('says so where it is the new code that fails', async (t) => {
    const { maker } = await started(t, FORMER)
    const broken = await failure(maker.deploy(KEY, { code: 'export default {' }))
    assert.deepEqual([broken.code, broken.details.whose], ['CODE_INVALID', 'new'])
    const thrown = await failure(
      maker.deploy(KEY, { code: 'export default { onUpgrade() { oops() } }' })
    )
    assert.deepEqual([thrown.code, thrown.details.whose], ['HANDLER_THREW', 'new'])
    const refused = await failure(
      maker.deploy(KEY, { code: 'export default { onUpgrade() { return null } }' })
    )
    assert.deepEqual([refused.code, refused.details.handler], ['REFUSED', 'onUpgrade'])
  })

  it('keeps the lifetime, the quorum, `local`, and the timers that the new code can run', async (t) => {
    const { network, maker, other } = await started(t, FORMER)
    const code = `export default {
      onPut() { comet.setTimer('daily', { every: '1d' }) },
      onTimer() {},
      onGet() { return local.gets = (local.gets ?? 0) + 1 }
    }`
    await maker.put('kept', { code, ttl: '2h', n: 2 })
    await other.get('kept')
    await maker.deploy('kept', { code: `${code}//` })
    const { versions, quorum } = await maker.inspect('kept')
    assert.deepEqual(
      versions[0]?.timers?.map(({ name }) => name),
      ['daily']
    )
    assert.equal(quorum.n, 2)
    assert.equal((await other.get('kept')).value, 2)
    await maker.deploy('kept', { code: 'export default { onGet() { return 0 } }' })
    assert.equal((await maker.inspect('kept')).versions[0]?.timers, undefined)
    await maker.deploy('kept', { code: 'export default { onTimer() {} }' })
    assert.deepEqual(
      (await maker.inspect('kept')).versions[0]?.timers?.map(({ name }) => name),
      ['tick']
    )
    await network.advance('2h')
    assert.equal((await maker.get('kept')).found, false)
  })

  it('takes over a value without code', async (t) => {
    const { maker, other } = await started(t, FORMER)
    await maker.set('plain', { colour: 'blue' })
    await other.deploy('plain', { code: 'export default { colour: "", size: 1 }' })
    assert.deepEqual((await maker.get('plain')).value, { colour: 'blue', size: 1 })
    await maker.set('text', 'blue')
    assert.equal(
      (await failure(maker.deploy('text', { code: 'export default {}' }))).code,
      'CODE_INVALID'
    )
    const code = 'export default { colour: "", onUpgrade(previous) { this.colour = previous } }'
    await maker.deploy('text', { code })
    assert.deepEqual((await maker.get('text')).value, { colour: 'blue' })
  })

  it('upgrades the objects that two nodes have put at once, which the new code can then merge', async (t) => {
    const { network, maker, other } = await started(t, FORMER)
    const code = 'export default { a: [], onGet() { return this.a } }'
    network.partition([other])
    await network.advance('20s')
    await maker.put('split', { code, value: { a: [1] } })
    await other.put('split', { code, value: { a: [2] }, r: 1, w: 1 })
    network.heal()
    await network.advance('2m')
    assert.equal((await maker.get('split')).siblings?.length, 2)
    const merging = `export default { a: [], onGet() { return this.a.sort() },
      onMerge(siblings) { this.a = siblings.flatMap(({ state }) => state.a).sort() } }`
    await maker.deploy('split', { code: merging })
    await network.advance('1m')
    assert.deepEqual((await other.get('split')).value, [1, 2])
  })
})
