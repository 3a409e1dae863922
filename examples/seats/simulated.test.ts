// Tests the box office in a simulated network: a seat has one holder, whatever fails.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HalleyError } from 'halley-dht'
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestNode } from 'halley-dht/testing'
import { forReleaseIf } from '../../test/support/release.ts'
import { compete, FAULTS, MOMENTS, membersOf } from '../test/faults.ts'
import type Seats from './seats.ts'

const code = await readObject(new URL('./seats.ts', import.meta.url))

const seats = (node: TestNode, user: string, id = 'show', options = {}) =>
  node.as(user).object<Seats>('seats', id, options)
const TAKEN = { code: 'SEAT_TAKEN' }

for (const [name, fault] of Object.entries(FAULTS))
  test(
    forReleaseIf(name !== 'the leader is cut off', `one of five users gets the seat while ${name}`),
    async () => {
      await using network = await createTestNetwork({ placement: 'ring' })
      const node = network.nodes[0]!
      await node.classes.deploy('seats', { code })
      for (const afterMs of MOMENTS) {
        const id = `show ${afterMs}`
        const booked = await compete(
          network,
          { key: `seats/${id}`, fault, afterMs },
          (through, user, sent) =>
            seats(through, user, id, sent)
              .book(7)
              .then(
                () => true,
                (error: HalleyError) => (error.code === TAKEN.code ? false : Promise.reject(error))
              )
        )
        assert.equal(booked.filter(Boolean).length, 1)
        assert.deepEqual(
          (await seats(node, `client ${booked.indexOf(true)}`, id).plan()).yours,
          [7]
        )
      }
    }
  )

test('a hold ends after five minutes, also at a new leader, and a booking does not', async () => {
  await using network = await createTestNetwork()
  const first = network.nodes[0]!
  await first.classes.deploy('seats', { code })
  await seats(first, 'ann').hold(1)
  const [leader, node] = (await membersOf(network, 'seats/show')) as [TestNode, TestNode]
  const [ann, ben] = [seats(node, 'ann'), seats(node, 'ben')]
  for (const method of [ann.hold, ann.book, ann.hold]) await method(2)
  leader.crash({ forGood: true })
  await network.advance('4m')
  await ann.hold(1)
  await assert.rejects(ben.hold(1), TAKEN)
  await network.advance('62s')
  assert.deepEqual(await ann.plan(), { held: [], booked: [2], yours: [2] })
  assert.deepEqual((await node.ordered.inspect('seats/show')).versions[0]?.timers ?? [], [])
  await ben.hold(1)
  await assert.rejects(ann.book(1), TAKEN)
})

test('only its owner cancels a seat, and a late retry of a booking does not undo that', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [here, there] = network.nodes as [TestNode, TestNode]
  await here.classes.deploy('seats', { code })
  const book = (node: TestNode) => seats(node, 'ann', 'show', { idempotencyKey: 'booking' }).book(7)
  await book(here)
  await assert.rejects(seats(there, 'ben').cancel(7), TAKEN)
  await assert.rejects(there.object<Seats>('seats', 'show').cancel(7), { code: 'USER_MISSING' })
  await assert.rejects(there.ordered.delete('seats/show'), { code: 'REFUSED' })
  await seats(there, 'ann').cancel(7)
  await book(there)
  assert.deepEqual((await seats(here, 'ann').plan()).booked, [])
})

test('a show sells out, four seats to a user', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const node = network.nodes[0]!
  await node.classes.deploy('seats', { code })
  // A little longer than the public keys of real users.
  const buyerOf = (seat: number) => seats(node, `${Math.ceil(seat / 4)}`.padEnd(44, 'x'))
  for (let seat = 1; seat <= 200; seat++) {
    if (seat === 5) await assert.rejects(buyerOf(1).hold(seat), { code: 'TOO_MANY_SEATS' })
    await buyerOf(seat).hold(seat)
    await network.advance('1s')
  }
  const ann = seats(node, 'ann')
  assert.equal((await ann.plan()).held.length, 200)
  for (const seat of [0, 201, 1.5]) await assert.rejects(ann.book(seat), { code: 'SEAT_UNKNOWN' })
})
