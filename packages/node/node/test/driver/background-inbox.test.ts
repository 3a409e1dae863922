// Messages of background work reach the cores in slices, and the messages of requests overtake
// them.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { encodeMessage, type Message } from '@halley/model'
import { clusters } from '../../../../../test/support/memory-cluster.ts'
import { BackgroundInbox, isBackground, MAX_HELD_BYTES } from '../../src/driver/background-inbox.ts'

const start = clusters()

/** An inbox whose messages each seem to take a millisecond. */
function inboxOf(t: TestContext) {
  let now = Math.ceil(performance.now())
  t.mock.method(performance, 'now', () => now)
  const fed: number[] = []
  const inbox = new BackgroundInbox((input) => {
    fed.push(input.message.id)
    now++
  })
  t.after(() => inbox.stop())
  const add = (id: number, bytes = 0) =>
    inbox.add(
      { type: 'message.received', from: 'A', message: { type: 'read', id, key: 'k' } },
      bytes
    )
  return { fed, add }
}

test('a burst is fed in order, for 5 ms in each iteration of the event loop', async (t) => {
  const { fed, add } = inboxOf(t)
  const ids = Array.from({ length: 20 }, (_, id) => id)
  for (const id of ids) add(id)
  for (const count of [0, 5, 10, 15, 20]) {
    assert.deepEqual(fed, ids.slice(0, count))
    await setImmediate()
  }
})

test('a flood pushes the oldest messages out to the cores, so that it cannot fill the memory', (t) => {
  const { fed, add } = inboxOf(t)
  for (const id of [0, 1, 2, 3]) add(id, MAX_HELD_BYTES / 3)
  assert.deepEqual(fed, [0, 1])
})

test('an answer is held only if no request waits for it', () => {
  for (const type of ['record', 'stored'])
    assert.deepEqual(
      [true, false].map((isAwaited) => isBackground({ type } as Message, isAwaited)),
      [false, true]
    )
})

test('a request overtakes a message of repair, but the loss of its sender does not', (t) => {
  const { driver, node } = start(t, {}).member(0)
  const { mock } = t.mock.method(node, 'step')
  const seen = () =>
    mock.calls.map(({ arguments: [input] }) =>
      input.type === 'message.received' ? input.message.id : input.type
    )
  const receive = (message: Message) => driver.events.onFrame('node-1', encodeMessage(message))
  receive({ type: 'read', id: 1, key: 'k', background: true })
  driver.feed({ type: 'peer.lost', peer: 'node-2' })
  receive({ type: 'read', id: 2, key: 'k' })
  driver.feed({ type: 'peer.lost', peer: 'node-1' })
  const order = seen().filter((what) => typeof what === 'number' || what === 'peer.lost')
  assert.deepEqual(order, ['peer.lost', 2, 1, 'peer.lost'])
})
