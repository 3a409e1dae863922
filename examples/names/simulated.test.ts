// Tests the registry on a simulated open network: leases, transfers, a fix of the code, and strangers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createOperatorKey } from 'halley-dht'
import { createUser, type User } from 'halley-dht/client'
import { createTestNetwork, type TestNode } from 'halley-dht/testing'
import { type Change, change, FAULTY, FIXED, fix, register, resolve } from './registry.ts'

const registrar = createOperatorKey()
const ownedBy = registrar.publicKey
const ann = await createUser()
const ben = await createUser()
const cleo = await createUser()

const ask = (node: TestNode, user: User, value: Change) => change(node, ownedBy, 'tea', user, value)

test('only the holder changes a name, and a fix reaches readers after the first node has gone', async () => {
  await using network = await createTestNetwork({ open: true })
  const [node, first] = [network.nodes[0]!, await network.join({ visitor: true })]
  await register(first, registrar, 'tea', ann.id, FAULTY)
  await assert.rejects(register(node, registrar, 'tea', ben.id), { code: 'PRECONDITION_FAILED' })
  await ask(first, ann, { address: 'ann.example' })
  await ask(first, ann, { to: ben.id })
  await assert.rejects(ask(first, ann, { to: ann.id }), { code: 'REFUSED' })
  await assert.rejects(ask(first, ben, { to: '' }), { code: 'REFUSED' })
  await assert.rejects(first.delete('name/tea', { user: ann }), { code: 'REFUSED' })
  await assert.rejects(first.delete('name/tea', { actAs: { user: ben.id } }), { code: 'REQUEST_INVALID' })
  await assert.rejects(first.deploy('name/tea', { code: FIXED }), { code: 'NOT_OWNER' })
  assert.equal((await resolve(node, ownedBy, 'tea'))?.address, 'ann.example')

  await first.stop()
  await fix(await network.join({ visitor: true }), registrar, 'tea')
  await ask(node, ben, { to: cleo.id })
  const name = await resolve(node, ownedBy, 'tea')
  assert.deepEqual([name?.holder, name?.address], [cleo.id, null])
})

test('a lease ends unless it is renewed, and readers never get the stranger who takes the name then', async () => {
  await using network = await createTestNetwork({ open: true, nodes: 3 })
  const node = network.nodes[0]!
  await register(node, registrar, 'tea', ann.id, FIXED.replace('30 * 24 * 3_600_000', '60_000'))
  await network.advance('40s')
  await ask(node, ann, { renew: true })
  await network.advance('40s')
  assert.equal((await resolve(node, ownedBy, 'tea'))?.holder, ann.id)
  await network.advance('30s')
  assert.equal(await resolve(node, ownedBy, 'tea'), undefined)
  await assert.rejects(fix(node, registrar, 'tea'), { code: 'NOT_FOUND' })

  await node.put('name/tea', { code: FIXED, value: { holder: 'eve' } })
  await assert.rejects(resolve(node, ownedBy, 'tea'), { code: 'OWNER_MISMATCH' })
  await assert.rejects(fix(node, registrar, 'tea'), { code: 'NOT_OWNER' })
})
