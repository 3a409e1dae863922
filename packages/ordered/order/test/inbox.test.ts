// Deliveries that are repeated, late or damaged. In these nodes a message does nothing, and its
// answer counts the runs so far.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeValue, encodeValue, type Failure, orderedKey } from '@halley/model'
import { groupKeys } from '../src/disk/layout.ts'
import { type Delivered, OUTBOX_KEYS, serialOf } from '../src/outbox/format.ts'
import { Cluster, NODES } from './cluster.ts'
import { PUT } from './odd-messages.ts'

function start() {
  const cluster = new Cluster()
  cluster.request('b', PUT)
  cluster.pass(5_000)
  /** The answers to the messages with these numbers. The senders lack the answer to the first. */
  const deliver = (key: string, ...numbers: [number, ...number[]]): unknown[] => {
    const letters = numbers.map((number) => ({
      serial: serialOf(number, 0),
      ...{ from: 'sender', isInstance: false, method: 'count', allowance: 0, args: encodeValue([]) }
    }))
    const delivery = { key: orderedKey(key), group: 0, floor: serialOf(numbers[0], 0), letters }
    const result = cluster.answer<Delivered | Failure>('b', (core, done) =>
      core.transport.deliver(delivery, done)
    )
    return ('code' in result ? [] : result.answers).map(
      ({ value, error }) => error?.code ?? (value && decodeValue(value))
    )
  }
  const recordsAt = (node: string): string[] =>
    [...(cluster.disks.get(node)?.values.keys() ?? [])].filter((key) =>
      key.startsWith(groupKeys(0).state + OUTBOX_KEYS.inbox)
    )
  const restart = (): void => {
    cluster.pass(2_000)
    for (const node of NODES) cluster.start(node)
  }
  return { cluster, deliver, recordsAt, restart }
}

test('a repeated message gets its first answer, and one that the senders have settled does not run', () => {
  const { deliver, restart } = start()
  assert.deepEqual(deliver('k', 10, 11), [1, 2])
  restart()
  assert.deepEqual(deliver('k', 10, 11, 12), [1, 2, 3])
  assert.deepEqual(deliver('k', 12, 13), [3, 4])
  assert.deepEqual(deliver('k', 10, 11, 12), ['TIMEOUT', 'TIMEOUT', 3])
  assert.deepEqual(deliver('k', 13, 14), [4, 5])
})

test('the records of many receivers are swept, and their messages still do not run again', () => {
  const { deliver, recordsAt, restart } = start()
  for (let number = 1; number <= 100; number++)
    assert.deepEqual(deliver(`k${number}`, number), [number])
  restart()
  assert.ok(recordsAt('a').length <= 9, `${recordsAt('a').length} are left`)
  assert.deepEqual(
    [deliver('k1', 1), deliver('k100', 100), deliver('k1', 101)],
    [['TIMEOUT'], [100], [101]]
  )
})

for (const [damaged, answer] of [
  ['a', 1],
  ['abc', 'TIMEOUT']
] as const)
  test(`a message does not run again if its record is damaged at ${damaged}`, () => {
    const { cluster, deliver, recordsAt, restart } = start()
    assert.deepEqual(deliver('k', 10), [1])
    restart()
    for (const node of damaged)
      cluster.disks.get(node)?.values.set(recordsAt(node)[0] as string, new Uint8Array(0))
    let answers: unknown[] = []
    for (let left = 20; left > 0 && answers.length === 0; left--) {
      cluster.pass(2_000)
      answers = deliver('k', 10)
    }
    assert.deepEqual([answers, deliver('k', 11)], [[answer], [2]])
  })
