// Tests pins, with which a request demands code with a certain hash. Also the log of handlers, and
// who may read an object's source.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'

const COUNTER =
  'export default { count: 0, onGet() { this.count++; local.gets = this.count; return this.count } }'
const OPEN =
  "export default { source: 'public', onUpdate(incoming) { this.source = incoming.source; return this } }"
const hashOf = (code: string) => createHash('sha256').update(code).digest('hex')

/** Runs `story` in a new test network of four nodes. */
async function within(
  story: (
    nodes: readonly TestNode[],
    network: {
      partition: (nodes: readonly TestNode[]) => void
      heal(): void
      advance(by: string): Promise<void>
    }
  ) => Promise<void>,
  quorum = {}
) {
  await using network = await createTestNetwork({ nodes: 4, ...quorum })
  await story(network.nodes, network)
}

describe('a pinned get', () => {
  it('is answered if the object has the expected code', () =>
    within(async ([here, there]) => {
      await here!.put('k', { code: COUNTER })
      assert.equal((await there!.get('k', { pin: hashOf(COUNTER) })).value, 1)
    }))

  it('fails without running other code, and names its hash', () =>
    within(async ([here, there]) => {
      await here!.put('k', { code: COUNTER })
      const pin = hashOf(OPEN)
      const details = { pin, found: hashOf(COUNTER) }
      await assert.rejects(there!.get('k', { pin }), { code: 'PIN_MISMATCH', details })
      assert.equal((await there!.get('k')).value, 1)
    }))

  it('fails for a value without code, and for concurrent versions with other code', () =>
    within(
      async ([here, there], { partition, heal, advance }) => {
        partition([here!])
        await Promise.all([here!.put('k', { code: COUNTER }), there!.put('k', { value: 'beside' })])
        const pin = hashOf(COUNTER)
        assert.equal((await here!.get('k', { pin })).value, 1)
        await assert.rejects(there!.get('k', { pin }), { code: 'PIN_MISMATCH', details: { pin } })
        heal()
        await advance('2m')
        await assert.rejects(here!.get('k', { pin }), { code: 'PIN_MISMATCH' })
      },
      { r: 1, w: 1 }
    ))

  it('finds nothing if there is no object', () =>
    within(async ([here]) => {
      assert.equal((await here!.get('k', { pin: hashOf(COUNTER) })).found, false)
    }))

  it('needs a complete hash', () =>
    within(async ([here]) => {
      for (const pin of ['', 'abc', hashOf(COUNTER).toUpperCase()])
        await assert.rejects(here!.get('k', { pin }), { code: 'REQUEST_INVALID' })
    }))
})

describe('a pinned put', () => {
  it('updates only an object with the expected code', () =>
    within(async ([here, there]) => {
      await here!.put('k', { code: OPEN })
      const update = { value: { source: 'mine' }, update: true }
      await assert.rejects(there!.put('k', { ...update, pin: hashOf(COUNTER) }), {
        code: 'PIN_MISMATCH'
      })
      assert.deepEqual((await here!.get('k')).value, { source: 'public' })
      await there!.put('k', { ...update, pin: hashOf(OPEN) })
      assert.deepEqual((await here!.get('k')).value, { source: 'mine' })
    }))

  it('fails if there is no object', () =>
    within(async ([here]) => {
      await assert.rejects(here!.put('k', { value: 1, pin: hashOf(COUNTER) }), {
        code: 'PIN_MISMATCH'
      })
      assert.equal((await here!.get('k')).found, false)
    }))
})

describe('what handlers log', () => {
  it('is read from the nodes that ran them, in order of time, with their failures', async () => {
    await using network = await createTestNetwork({ nodes: 4 })
    const [here, there] = network.nodes
    const code = `export default {
      onPut() { comet.log('made at', comet.getNodeID()) },
      onGet(caller) {
        comet.log('asked for', caller.payload)
        if (caller.payload === 'trouble') throw new Error('no')
        return 1
      }
    }`
    await here!.put('k', { code })
    await network.advance('1s')
    const { coordinator } = await there!.get('k', { payload: 'tea' })
    await network.advance('1s')
    await assert.rejects(there!.get('k', { payload: 'trouble' }), { code: 'HANDLER_THREW' })
    const said = network
      .logs('k')
      .map(({ node, event, text, failed }) => [node, event, text.slice(0, 28), failed])
    assert.deepEqual(said, [
      [coordinator, 'put', `made at ${coordinator}`, undefined],
      [coordinator, 'get', 'asked for tea', undefined],
      [coordinator, 'get', 'asked for trouble', undefined],
      [coordinator, 'get', 'HANDLER_THREW: onGet threw E', true]
    ])
    assert.deepEqual(network.logs('other'), [])
  })
})

describe('the source of an object', () => {
  it('can be read while the state says that it is public', () =>
    within(async ([here, there]) => {
      await here!.put('k', { code: OPEN })
      const [{ hash, source } = { hash: '', source: '' }, ...others] = await there!.source('k')
      assert.deepEqual([hash, source, others], [hashOf(OPEN), OPEN, []])
      await here!.put('k', { value: { source: 'mine' }, update: true })
      await assert.rejects(there!.source('k'), { code: 'REFUSED' })
    }))

  it('cannot be read if the state does not say so', () =>
    within(async ([here, there]) => {
      await here!.put('k', { code: COUNTER })
      await assert.rejects(there!.source('k'), { code: 'REFUSED' })
    }))

  it('is empty for a missing object and for a plain value', () =>
    within(async ([here]) => {
      assert.deepEqual(await here!.source('k'), [])
      await here!.put('k', { value: { source: 'public' } })
      assert.deepEqual(await here!.source('k'), [])
    }))
})
