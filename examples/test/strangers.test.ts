// Tests the limits that docs/build/objects/guarding.md describes: what a stranger can do where no
// copy of an object can be reached.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { PutOptions } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestNetworkOptions } from 'halley-dht/testing'

const password = await readObject(new URL('../password/password.aso.js', import.meta.url))
const accessLog = await readObject(new URL('../access-log/access-log.aso.js', import.meta.url))
const oneTime = await readObject(new URL('../one-time/one-time.aso.js', import.meta.url))
const SAFE = { code: password, value: { password: 'sesame', secret: 'the map' } }
const OPEN = { open: true }

/** Puts an object, and cuts a stranger off from its homes. */
async function splitAfter(t: TestContext, object: PutOptions, options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({ nodes: 6, ...options })
  t.after(() => network.close())
  const { nodes, advance } = network
  await nodes[0]!.put('k', object)
  await advance('2m') // by then only the homes have copies
  const homes = (await nodes[0]!.inspect('k')).replicas.flatMap(({ node, role }) =>
    role === 'home' ? [{ id: node }] : []
  )
  network.partition(homes)
  await advance('30s')
  const stranger = nodes.findLast(({ id }) => !homes.some((home) => home.id === id))!
  /** Ends the split, and returns the answers of all versions to the maker. */
  const answersTo = async (payload: string) => {
    network.heal()
    await advance('2m')
    const result = await nodes[0]!.get('k', { payload })
    return (result.siblings ?? [result]).map(({ value }) => value).sort()
  }
  return { maker: nodes[0]!, stranger, answersTo }
}

test('a stranger’s password object stays beside the real one, and can block its updates', async (t) => {
  const { maker, stranger, answersTo } = await splitAfter(t, SAFE)
  await stranger.put('k', { code: password, value: { password: 'mine', secret: 'a fake' } })
  assert.deepEqual(await answersTo('sesame'), [null, 'the map'])
  assert.deepEqual(await answersTo('mine'), ['a fake', null])
  await assert.rejects(
    maker.put('k', { value: { password: 'sesame', secret: 'new' }, update: true }),
    {
      code: 'CONFLICT'
    }
  )
})

test('a stranger’s access log is not merged with the real one, even with a forged owner', async (t) => {
  const { maker, stranger, answersTo } = await splitAfter(t, {
    code: accessLog,
    value: { value: 'real' }
  })
  await stranger.put('k', { code: accessLog, value: { value: 'a fake', owner: maker.id } })
  assert.deepEqual(await answersTo(''), ['a fake', 'real'])
})

test('on an open network, a stranger’s code beside an object does not see its local', async (t) => {
  const { stranger, answersTo } = await splitAfter(
    t,
    { code: accessLog, value: { value: 'real' } },
    OPEN
  )
  await stranger.put('k', {
    code: 'export default { onGet() { return local.log?.[0].who ?? "nobody" } }'
  })
  await answersTo('')
  assert.deepEqual(await answersTo(''), ['nobody', 'real'])
})

test('on an open network, of two versions with different code, a get uses up both', async (t) => {
  const { stranger, answersTo } = await splitAfter(
    t,
    { code: oneTime, value: { value: 'once' } },
    OPEN
  )
  await stranger.put('k', { code: `${oneTime}// other`, value: { value: 'once' } })
  assert.deepEqual(await answersTo(''), ['once', 'once'])
  assert.deepEqual(await answersTo(''), [null, null])
})

test('with strict, a stranger can make no second version', async (t) => {
  const { stranger, answersTo } = await splitAfter(t, SAFE, { placement: 'ring', strict: true })
  await assert.rejects(stranger.put('k', { value: 'a fake' }), { code: 'READ_QUORUM_UNMET' })
  assert.deepEqual(await answersTo('sesame'), ['the map'])
})
