// Tests the password object in a simulated network: wrong guesses, and password changes during a
// partition.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { createTestNetwork } from 'halley-dht/testing'
import { codeOf } from '../support/local-network.ts'

const code = await readFile(new URL('./password.aso.js', import.meta.url), 'utf8')
const VALUE = { salt: '5f0c8a1e', password: 'correct horse', secret: 'the map' }

test('a wrong password takes the same number of instructions, however similar it is', async () => {
  await using network = await createTestNetwork()
  const [alice, bob] = network.nodes
  await alice!.put('safe', { code, value: VALUE })
  const guess = async (payload: string) => (await bob!.get('safe', { payload })).usage
  const far = await guess('xxxxxxx xxxxx')
  for (const near of ['correct xxxxx', 'correct hors.', 'x_rrect horse']) {
    assert.deepEqual(await guess(near), far, near)
  }
})

test('only the exact password opens the object', async () => {
  await using network = await createTestNetwork()
  const [alice, bob] = network.nodes
  assert.equal(
    await codeOf(alice!.put('open', { code, value: { secret: 'of nobody' } })),
    'REFUSED'
  )
  await alice!.put('safe', { code, value: VALUE })
  for (const payload of [
    '',
    'correct',
    'correct horse ',
    'correct horsecorrect horse',
    null,
    0,
    true,
    ['correct horse']
  ])
    assert.equal((await bob!.get('safe', { payload })).value, null)
  assert.equal((await bob!.get('safe', { payload: 'correct horse' })).value, 'the map')
})

test('after changes on both sides of a split the latest wins, and the old password is invalid', async () => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const [here, , , , , there] = network.nodes
  await here!.put('safe', { code, value: VALUE })
  // Raise this side's version counter, so that its versions sort after the other side's although
  // they are older.
  for (const secret of ['a', 'b'])
    await here!.put('safe', { value: { password: 'correct horse', secret }, update: true })
  await network.advance('1m')
  network.partition(network.nodes.slice(0, 3))
  await here!.put('safe', { value: { password: 'correct horse', next: 'earlier' }, update: true })
  await network.advance('1s')
  await there!.put('safe', {
    value: { password: 'correct horse', next: 'later', secret: 'the key' },
    update: true
  })
  network.heal()
  await network.advance('2m')
  for (const node of network.nodes) {
    const [old, earlier, later] = await Promise.all(
      ['correct horse', 'earlier', 'later'].map(
        async (payload) => (await node.get('safe', { payload })).value
      )
    )
    assert.deepEqual([old, earlier, later], [null, null, 'the key'])
  }
})
