// Tests the estimate of how long connections have waited in the kernel's queue.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as endOfRound } from 'node:timers/promises'
import { KernelQueue } from '../src/kernel-queue.ts'

test('connections have waited only as long as one socket has had one in every round', async (t) => {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  const waitAfter = async (sockets: object[]): Promise<number> => {
    const queue = new KernelQueue(undefined)
    for (const socket of sockets) {
      queue.count(socket)
      now += 10
      await endOfRound()
    }
    return Math.round(queue.waitMs)
  }
  const first = {}
  const second = {}
  assert.equal(await waitAfter([first, first, first, first]), 40)
  assert.equal(await waitAfter([first, second, first, second]), 10)
})

test('a run may be a burst until it has had more entries than the kernel holds', () => {
  const queue = new KernelQueue(undefined, 'connections', 1_000)
  for (let count = 0; count < 1_000; count++) queue.count()
  assert.equal(queue.mayBeBurst, true)
  queue.count()
  assert.equal(queue.mayBeBurst, false)
})
