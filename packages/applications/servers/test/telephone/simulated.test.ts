// Tests the location service in a simulated network: partitions, and the expiry of registrations.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from 'halley-dht/testing'
import { Users } from '../../src/telephone/users.ts'

const contact = (call: string, until = 3_600_000, sequence = 1) => ({
  uri: `sip:ann@${call}`,
  node: 'one',
  preference: 1,
  until,
  call,
  sequence
})

test('each side of a split network registers phones, and all are known after it', async () => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const all = network.nodes.map((node) => new Users(node))
  const [here, there] = [all[0]!, all[5]!]
  await here.change('ann', { contacts: { home: contact('home') } })
  await here.change('ann', { digest: 'secret', former: 'secret' })
  await network.advance('1m')
  network.partition(network.nodes.slice(0, 3))
  await here.change('ann', { contacts: { office: contact('office') } })
  await there.change('ann', { contacts: { car: contact('car') } })
  network.heal()
  await network.advance('2m')
  for (const users of all) {
    const user = await users.read('ann')
    assert.deepEqual(Object.keys(user!.contacts).sort(), ['car', 'home', 'office'])
    assert.equal(user!.digest, 'secret')
  }
})

test('a user whom two releases have created apart has the password and the phones of both', async () => {
  await using network = await createTestNetwork({ nodes: 2, n: 2, r: 1, w: 1 })
  const [here, there] = [network.nodes[0]!, network.nodes[1]!]
  network.partition([here])
  await network.advance('20s')
  await new Users(here).change('ann', { contacts: { home: contact('home') } })
  const value = { digest: 'secret', contacts: { car: contact('car') } }
  await there.put('telephone/ann', { code: 'export default {}', value })
  network.heal()
  await network.advance('2m')
  const { digest, contacts } = (await new Users(here).read('ann'))!
  assert.deepEqual([digest, Object.keys(contacts).sort()], ['secret', ['car', 'home']])
})

test('registrations end, and a late request changes nothing', async () => {
  await using network = await createTestNetwork()
  const users = new Users(network.nodes[0]!)
  await users.change('ann', {
    contacts: { home: contact('home', 60_000, 7), car: contact('car', 600_000) }
  })
  const late = await users.change('ann', { contacts: { home: contact('home', 0, 6) } })
  assert.deepEqual(Object.keys(late!), ['home', 'car'])
  await network.advance('2m')
  assert.deepEqual(Object.keys((await users.change('ann', { contacts: {} }))!), ['car'])
  await network.advance('20m')
  assert.equal(await users.read('ann'), undefined)
  assert.equal((await users.change('bob', { digest: 'new', former: 'old' })) !== undefined, true)
  assert.equal(await users.change('bob', { digest: 'guess', former: 'guess' }), undefined)
})

test('the record of a user who has only unregistered goes away', async () => {
  await using network = await createTestNetwork()
  const users = new Users(network.nodes[0]!)
  assert.deepEqual(await users.change('ann', { contacts: { home: contact('home', 0) } }), {})
  await network.advance('20m')
  assert.equal(await users.read('ann'), undefined)
})

test('a phone that keeps coming back at new ports pushes out its oldest registrations', async () => {
  await using network = await createTestNetwork()
  const users = new Users(network.nodes[0]!)
  for (let time = 0; time < 20; time++)
    await users.change('ann', { contacts: { [time]: contact(`${time}`, 600_000 + time) } })
  const contacts = Object.keys(
    (await users.change('ann', { contacts: { new: contact('new', 60_000) } }))!
  )
  assert.deepEqual([contacts.length, contacts[0], contacts.at(-1)], [20, '1', 'new'])
})
