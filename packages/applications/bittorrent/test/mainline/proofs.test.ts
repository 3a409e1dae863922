// Tests that the Mainline node sends long answers only to addresses that have proved to be real.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  CHALLENGES,
  MAX_WAITING_PER_ADDRESS,
  MUTE_MS,
  PROOF_MS,
  PROVEN_MS
} from '../../src/mainline/limits.ts'
import { Proofs } from '../../src/mainline/proofs.ts'

/**
 * `deliver` hands over an answer of `length` bytes to a query of 100. Shortened, it has 90. `sent`
 * lists each packet's address and length, and `challenged` the addresses that were pinged.
 */
function setUp() {
  const sent: string[] = []
  const challenged: string[] = []
  const proofs = new Proofs({
    send: (packet, to) => void sent.push(`${to.ip} ${packet.length}`),
    challenge: ({ ip }) => void challenged.push(ip)
  })
  const deliver = (ip: string, length: number, now: number, readOnly = false) =>
    proofs.deliver(
      {
        to: { ip, port: 1 },
        bytes: 100,
        full: Buffer.alloc(length),
        readOnly,
        shorten: () => Buffer.alloc(90)
      },
      now
    )
  return { proofs, sent, challenged, deliver }
}

test('an answer that is not longer than its query is sent to any address', () => {
  const { sent, challenged, deliver } = setUp()
  deliver('1.1.1.1', 100, 0)
  assert.deepEqual([sent, challenged], [['1.1.1.1 100'], []])
})

test('a longer answer waits until the address is proven, which lasts for a while', () => {
  const { proofs, sent, challenged, deliver } = setUp()
  deliver('1.1.1.1', 500, 0)
  deliver('1.1.1.1', 600, 0)
  assert.deepEqual([sent, challenged], [[], ['1.1.1.1']])
  proofs.prove('1.1.1.1', 5)
  deliver('1.1.1.1', 700, 10)
  assert.deepEqual(sent, ['1.1.1.1 500', '1.1.1.1 600', '1.1.1.1 700'])
  deliver('1.1.1.1', 800, 5 + PROVEN_MS)
  assert.equal(sent.length, 3)
})

test('an address that is not proven in time gets a shortened answer, and for a minute at once', () => {
  const { proofs, sent, challenged, deliver } = setUp()
  deliver('1.1.1.1', 500, 0)
  proofs.expire(PROOF_MS - 1)
  assert.deepEqual(sent, [])
  proofs.expire(PROOF_MS)
  deliver('1.1.1.1', 500, PROOF_MS + 1)
  assert.deepEqual([sent, challenged.length], [['1.1.1.1 90', '1.1.1.1 90'], 1])
  deliver('1.1.1.1', 500, PROOF_MS + MUTE_MS)
  assert.deepEqual([sent.length, challenged.length], [2, 2])
})

test('a read-only client is not pinged', () => {
  const { sent, challenged, deliver } = setUp()
  deliver('1.1.1.1', 500, 0, true)
  assert.deepEqual([sent, challenged], [['1.1.1.1 90'], []])
})

test('the waiting answers per address and the pings per second are limited', () => {
  const { proofs, sent, challenged, deliver } = setUp()
  for (let count = 0; count < 2 * MAX_WAITING_PER_ADDRESS; count++) deliver('1.1.1.1', 500, 0)
  assert.equal(sent.length, MAX_WAITING_PER_ADDRESS)
  for (let count = 0; count < 2 * CHALLENGES.all; count++)
    deliver(`2.2.${count >> 8}.${count & 255}`, 500, 0)
  assert.equal(challenged.length, CHALLENGES.all)
  assert.equal(proofs.waiting, MAX_WAITING_PER_ADDRESS + CHALLENGES.all - 1)
  proofs.expire(PROOF_MS)
  assert.equal(proofs.waiting, 0)
})
