// Tests the result of a write: the value of comet.answer, which code runs, and which versions
// exist. Also `set`, which leaves one version.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'

async function started(
  t: TestContext
): Promise<{ network: TestNetwork; here: TestNode; there: TestNode }> {
  const network = await createTestNetwork({ nodes: 4 })
  t.after(() => network.close())
  const [here, there] = network.nodes as [TestNode, TestNode]
  return { network, here, there }
}

const QUEUE = `export default {
  jobs: [],
  onPut() { comet.answer('ready') },
  onUpdate({ add, take, spoil }) {
    if (add !== undefined) comet.answer(this.jobs.push(add))
    if (take) comet.answer(this.jobs.shift())
    if (spoil) throw new Error('spoilt')
  },
  onDelete() { comet.answer(this.jobs); return true }
}`

describe('comet.answer', () => {
  it('answers a put and a delete, and leaves the object as it is', async (t) => {
    const { here, there } = await started(t)
    assert.equal((await here.put('queue', { code: QUEUE })).value, 'ready')
    assert.equal((await there.put('queue', { value: { add: 'a' }, update: true })).value, 1)
    assert.equal((await there.put('queue', { value: { add: 'b' }, update: true })).value, 2)
    assert.equal((await here.put('queue', { value: { take: true }, update: true })).value, 'a')
    assert.equal('value' in (await here.put('queue', { value: {}, update: true })), false)
    assert.deepEqual((await there.delete('queue')).value, ['b'])
  })

  it('is dropped where the event fails, and answers null where nothing is given', async (t) => {
    const { here, there } = await started(t)
    await here.put('queue', { code: QUEUE, value: { jobs: ['a'] } })
    await assert.rejects(there.put('queue', { value: { take: true, spoil: true }, update: true }), {
      code: 'HANDLER_THREW'
    })
    assert.equal((await there.put('queue', { value: { take: true }, update: true })).value, 'a')
    assert.equal((await there.put('queue', { value: { take: true }, update: true })).value, null)
  })

  it('answers a get whose onGet returns nothing, also one that waits', async (t) => {
    const { here } = await started(t)
    await here.put('k', {
      code: 'export default { onGet({ payload }) { comet.answer(1); return payload } }'
    })
    assert.equal((await here.get('k', { wait: '1m' })).value, 1)
    assert.equal((await here.get('k', { payload: 2 })).value, 2)
  })
})

describe('the answer of a put', () => {
  it('names the code that runs', async (t) => {
    const { here, there } = await started(t)
    const { code } = await here.put('queue', { code: QUEUE })
    assert.match(code ?? '', /^[0-9a-f]{64}$/)
    assert.equal((await there.put('queue', { code: QUEUE })).code, code)
    assert.equal((await there.put('queue', { value: {}, update: true })).code, code)
    assert.equal((await here.put('plain', { value: 1 })).code, undefined)
  })

  it('names the versions, where a put has made one more', async (t) => {
    const { here, there } = await started(t)
    const { context } = await there.get('colour')
    const first = await here.put('colour', { value: 'blue' })
    assert.equal(first.concurrent, undefined)
    const second = await there.put('colour', { value: 'green', context })
    assert.deepEqual(
      [...(second.concurrent ?? [])].sort(),
      [...first.versions, ...second.versions].sort()
    )
  })
})

describe('set', () => {
  it('replaces a value any number of times, through any node', async (t) => {
    const { here, there } = await started(t)
    const { context } = await here.get('colour')
    for (const [at, node] of [here, there, here, there].entries()) {
      assert.equal((await node.set('colour', at)).concurrent, undefined)
      assert.deepEqual((await here.get('colour')).value, at)
    }
    await here.put('colour', { value: 'a second version', context })
    assert.equal((await there.get('colour')).siblings?.length, 2)
    await there.set('colour', { r: 1 }, { ttl: '1h' })
    const { value, siblings } = await here.get('colour')
    assert.deepEqual([value, siblings], [{ r: 1 }, undefined])
  })

  it('keeps the conditions of a put', async (t) => {
    const { here, there } = await started(t)
    await assert.rejects(here.set('lock', 1, { update: true }), { code: 'NOT_FOUND' })
    await here.set('lock', 1, { ifAbsent: true })
    await assert.rejects(there.set('lock', 2, { ifAbsent: true }), { code: 'PRECONDITION_FAILED' })
    const { context } = await here.get('lock')
    await there.set('lock', 3, { ifMatch: context })
    await assert.rejects(there.set('lock', 4, { ifMatch: context }), {
      code: 'PRECONDITION_FAILED'
    })
  })

  it('leaves the versions of both sides of a split, until the next one', async (t) => {
    const { network, here, there } = await started(t)
    await here.set('colour', 'blue', { r: 1, w: 1 })
    await network.advance('1m')
    network.partition([here])
    await Promise.all([here.set('colour', 'green'), there.set('colour', 'red')])
    network.heal()
    await network.advance('2m')
    assert.deepEqual((await here.get('colour')).siblings?.map(({ value }) => value).sort(), [
      'green',
      'red'
    ])
    await there.set('colour', 'grey')
    assert.equal((await here.get('colour')).siblings, undefined)
  })

  it('asks the onUpdate of an object, and ends a value that was put beside it', async (t) => {
    const { network, here, there } = await started(t)
    const code =
      'export default { n: 0, onUpdate({ add }) { this.n += add; comet.answer(this.n) } }'
    network.partition([here])
    await there.put('count', { code, r: 1, w: 1 })
    await here.put('count', { value: { add: 5 }, r: 1, w: 1 })
    network.heal()
    await network.advance('2m')
    const { siblings } = await there.get('count')
    assert.equal(siblings?.length, 2)
    assert.equal((await there.set('count', { add: 1 }, { update: true })).concurrent, undefined)
    assert.equal((await here.get('count')).siblings, undefined)
  })

  it('never replaces code that takes no values', async (t) => {
    const { here, there } = await started(t)
    await here.put('greeting', {
      code: 'export default { value: 1, onGet() { return this.value } }'
    })
    await assert.rejects(there.set('greeting', 2), { code: 'REFUSED', message: /no onUpdate/ })
    assert.deepEqual((await there.get('greeting')).value, 1)
  })
})
