// Tests the box office in a simulated network: a seat has one owner, whatever fails.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import type { Value } from 'halley-dht'
import { createTestNetwork, type TestNode } from 'halley-dht/testing'
import { compete, FAULTS, MOMENTS, membersOf } from '../faults.ts'

const code = await readFile(new URL('./seats.aso.js', import.meta.url), 'utf8')

type View = Readonly<Record<'held' | 'booked' | 'yours', readonly number[]>>

const ask = async (node: TestNode, user: string, value: Value) =>
  (await node.as(user).ordered.put('show', { value })).value
const view = async (node: TestNode, user: string, key = 'show') =>
  (await node.as(user).ordered.get<View>(key)).value!

for (const [name, fault] of Object.entries(FAULTS))
  test(`one of five users gets the seat while ${name}`, async () => {
    await using network = await createTestNetwork({ placement: 'ring' })
    const node = network.nodes[0]!
    for (const afterMs of MOMENTS) {
      const key = `show ${afterMs}`
      await node.ordered.put(key, { code })
      const answers = await compete(network, { key, fault, afterMs }, async (through, user, sent) => {
        return (await through.as(user).ordered.put(key, { value: { book: 7 }, ...sent })).value
      })
      assert.deepEqual(answers.toSorted(), ['booked', 'taken', 'taken', 'taken', 'taken'])
      assert.deepEqual((await view(node, `client ${answers.indexOf('booked')}`, key)).yours, [7])
    }
  })

test('a hold ends after five minutes, also at a new leader, and a booking does not', async () => {
  await using network = await createTestNetwork()
  await network.nodes[0]!.ordered.put('show', { code })
  const [leader, node] = (await membersOf(network, 'show')) as [TestNode, TestNode]
  for (const value of [{ hold: 1 }, { hold: 2 }, { book: 2 }]) await ask(node, 'ann', value)
  assert.equal(await ask(node, 'ann', { hold: 2 }), 'booked')
  leader.crash({ forGood: true })
  await network.advance('4m')
  assert.equal(await ask(node, 'ann', { hold: 1 }), 'held')
  assert.equal(await ask(node, 'ben', { hold: 1 }), 'taken')
  await network.advance('62s')
  assert.deepEqual(await view(node, 'ann'), { count: 100, held: [], booked: [2], yours: [2] })
  assert.deepEqual((await node.ordered.inspect('show')).versions[0]?.timers ?? [], [])
  assert.equal(await ask(node, 'ben', { hold: 1 }), 'held')
  assert.equal(await ask(node, 'ann', { book: 1 }), 'taken')
})

test('only its owner cancels a seat, and a late retry of a booking does not undo that', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [here, there] = network.nodes as [TestNode, TestNode]
  await here.ordered.put('show', { code })
  const book = (node: TestNode) =>
    node.as('ann').ordered.put('show', { value: { book: 7 }, idempotencyKey: 'booking' })
  await book(here)
  assert.equal(await ask(there, 'ben', { cancel: 7 }), 'taken')
  await assert.rejects(there.ordered.put('show', { value: { cancel: 7 } }), { code: 'REFUSED' })
  assert.equal(await ask(there, 'ann', { cancel: 7 }), 'free')
  await book(there)
  assert.deepEqual((await view(here, 'ann')).booked, [])
})

test('the largest show sells out, four seats to a user', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const node = network.nodes[0]!
  await assert.rejects(node.ordered.put('show', { code, value: { count: 201 } }), { code: 'REFUSED' })
  await node.ordered.put('show', { code, value: { count: 200 } })
  // As long as the public keys of real users.
  const userOf = (seat: number) => `${Math.ceil(seat / 4)}`.padEnd(43, 'x')
  for (let seat = 1; seat <= 200; seat++) {
    if (seat === 5) assert.equal(await ask(node, userOf(1), { hold: seat }), 'too many')
    assert.equal(await ask(node, userOf(seat), { hold: seat }), 'held')
    await network.advance('1s')
  }
  assert.equal((await view(node, 'ann')).held.length, 200)
  for (const book of [0, 201, 1.5, '7']) await assert.rejects(ask(node, 'ann', { book }), { code: 'REFUSED' })
})
