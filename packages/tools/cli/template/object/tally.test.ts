// The tally in a simulated network: whole nodes with the real sandbox, in simulated time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { createTestNetwork } from 'halley-dht/testing'

const code = await readObject(new URL('./tally.aso.ts', import.meta.url))

test('adds up what is put, through whichever node', async (t) => {
  const network = await createTestNetwork({ nodes: 5 })
  t.after(() => network.close())
  const [here, there] = network.nodes
  await here!.deploy('tally', { code })
  await here!.put('tally', { value: { add: 2 }, update: true })
  assert.equal((await there!.put('tally', { value: { add: 3 }, update: true })).value, 5)
  assert.deepEqual((await there!.get('tally')).value, { total: 5, gets: 1 })
  await assert.rejects(there!.put('tally', { value: 'three', update: true }), { code: 'REFUSED' })
})

test('gets new code from its maker, and from nobody else', async (t) => {
  const network = await createTestNetwork({ nodes: 5 })
  t.after(() => network.close())
  const [maker, other] = network.nodes
  await maker!.deploy('tally', { code })
  await other!.put('tally', { value: { add: 7 }, update: true })
  const newer = code.replace('total:', 'sum:')
  await assert.rejects(other!.deploy('tally', { code: newer }), { code: 'REFUSED' })
  await maker!.deploy('tally', { code: newer })
  assert.deepEqual((await other!.get('tally')).value, { sum: 7, gets: 1 })
})

test('loses nothing of what both sides of a split add', async (t) => {
  // One copy is enough to read and to write, so that each side continues alone.
  const network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  t.after(() => network.close())
  const [here, , , , , there] = network.nodes
  await here!.deploy('tally', { code })
  await network.advance('1m')

  network.partition(network.nodes.slice(0, 3))
  await Promise.all([
    here!.put('tally', { value: { add: 1 }, update: true }),
    there!.put('tally', { value: { add: 10 }, update: true })
  ])
  network.heal()
  await network.advance('2m')

  for (const { versions } of network.replicas('tally')) assert.equal(versions.length, 1)
  const { value } = await there!.get('tally')
  assert.equal((value as { total: number }).total, 11)
})
