// Tests the registry on a simulated open network: leases, transfers, a fix of the code, strangers,
// and partitions.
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
  await assert.rejects(first.delete('name/tea', { actAs: { user: ben.id } }), {
    code: 'REQUEST_INVALID'
  })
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

const TEN_MINUTE_LEASE = FIXED.replace('30 * 24 * 3_600_000', '600_000')

const renew = { renew: true } as const
const address = 'ann.example'

/**
 * For each name: what ann asks on the first side, what she asks on the second side after that, and
 * the result.
 */
const CROSSINGS: Record<
  string,
  { first: Change[]; second: Change[]; holder: User; address: string | null }
> = {
  'renewed-then-moved': { first: [renew], second: [{ address }], holder: ann, address },
  'moved-then-renewed': { first: [{ address }], second: [renew], holder: ann, address },
  'renewed-twice': { first: [renew], second: [renew], holder: ann, address: null },
  'renewed-then-sold': { first: [renew], second: [{ to: ben.id }], holder: ben, address: null },
  'sold-then-moved': {
    first: [{ to: ben.id }],
    second: [renew, { address }],
    holder: ben,
    address: null
  },
  'sold-twice': {
    first: [renew, { to: ben.id }],
    second: [{ to: cleo.id }],
    holder: cleo,
    address: null
  }
}

test('a name that was renewed in a partition outlives its former lease, and keeps the change of the other side', async () => {
  // Each half has a quorum of every name.
  await using network = await createTestNetwork({ open: true, nodes: 4, n: 4, r: 2, w: 2 })
  const sides = { first: network.nodes[0]!, second: network.nodes[3]! }
  const names = Object.entries(CROSSINGS)
  for (const [name] of names) await register(sides.first, registrar, name, ann.id, TEN_MINUTE_LEASE)
  await network.advance('5m')

  network.partition(network.nodes.slice(0, 2))
  for (const side of ['first', 'second'] as const) {
    await network.advance('20s')
    for (const [name, crossing] of names)
      for (const value of crossing[side]) await change(sides[side], ownedBy, name, ann, value)
  }
  network.heal()
  await network.advance('7m')
  const { until } = (await resolve(sides.second, ownedBy, 'renewed-twice'))!

  for (const [name, expected] of names) {
    const found = await resolve(sides.second, ownedBy, name)
    assert.deepEqual(
      [name, found?.holder, found?.address],
      [name, expected.holder.id, expected.address]
    )
    if (name !== 'renewed-twice') await change(sides.first, ownedBy, name, expected.holder, renew)
  }
  // The earlier of the two renewals has run out by then.
  await network.advance(until - 5_000 - network.time)
  assert.notEqual(await resolve(sides.second, ownedBy, 'renewed-twice'), undefined)
})
