// Messages as bytes: what is written is read back, and no bytes make the reader throw.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import type { GroupMessage } from '../src/group-messages.ts'
import { decodePacket, encodePackets } from '../src/wire/group-messages.ts'
import { busyCluster, membersOf, oddly, typeOf } from './odd-messages.ts'
import { plainMessage } from './plain-entries.ts'

const cluster = busyCluster()
const { groupSet } = cluster
const byType = [...Map.groupBy(cluster.sent, ({ message }) => typeOf(message)).values()]
const prng = createPrng('notes')
const anyNote = (): GroupMessage => prng.pick(prng.pick(byType)).message
const bytesOf = (message: GroupMessage): Uint8Array =>
  encodePackets({ groupSet, messages: [message] })[0] as Uint8Array
/** Without the fields that are undefined. */
const plain = (value: unknown): unknown =>
  JSON.parse(
    JSON.stringify(value, (_, field) => (field?.type === 'Buffer' ? { ...field.data } : field))
  )

test('the samples have every type of message', () => {
  const raft = 'append appended campaign installed mismatch snapshot vote voted'
  const others =
    'announce announced confirm confirmed connections deliver delivered dismiss find found heard index indexed invite joined list listen page presence recover request response vacant watch'
  const types = new Set(cluster.sent.map(({ message }) => typeOf(message)))
  assert.deepEqual(
    `${raft} ${others}`.split(' ').filter((type) => !types.has(type)),
    []
  )
})

test('a message with any values is read as it was written, or refused', () => {
  const members = membersOf(cluster)
  let read = 0
  for (let run = 0; run < 3_000; run++) {
    const message = oddly(anyNote(), prng, members)
    const packet = decodePacket(bytesOf(message))
    if (packet === undefined) continue
    read++
    assert.deepEqual(
      plain({ ...packet, messages: packet.messages.map(plainMessage) }),
      plain({ groupSet, messages: [message] })
    )
  }
  assert.ok(read > 2_700, `only ${read} were read`)
})

test('many messages are split into packets, and keep their order', () => {
  const messages = Array.from({ length: 2_000 }, anyNote)
  const packets = encodePackets({ groupSet, messages })
  assert.ok(packets.length > 1)
  assert.deepEqual(
    plain(packets.flatMap((bytes) => decodePacket(bytes)?.messages.map(plainMessage))),
    plain(messages)
  )
})

test('a text that is no UTF-8 is refused if it could not be passed on', () => {
  const query = {
    kind: 'list',
    prefix: 'x'.repeat(1_024),
    after: '',
    limit: 1,
    withRecords: false
  } as const
  const bytes = Buffer.from(bytesOf({ type: 'ask', group: 0, epoch: 0, origin: 'c', id: 1, query }))
  assert.ok(decodePacket(bytes))
  // It would be read as U+FFFD, which takes three bytes.
  bytes[bytes.indexOf('xxxx')] = 0xff
  assert.equal(decodePacket(bytes), undefined)
})

test('damaged and random bytes are refused, or read as messages that can be passed on', () => {
  let read = 0
  for (let run = 0; run < 20_000; run++) {
    const whole = Uint8Array.from(bytesOf(anyNote()))
    const bytes = prng.chance(0.2) ? whole.subarray(0, prng.below(whole.length)) : whole
    for (let left = prng.pick([1, 1, 3, 100]); left > 0; left--)
      bytes[prng.below(bytes.length)] = prng.pick([0, 1, 0x7f, 0x80, 0xff, prng.below(256)])
    const packet = decodePacket(bytes)
    if (packet === undefined || packet.messages.length === 0) continue
    read++
    assert.deepEqual(decodePacket(encodePackets(packet)[0] as Uint8Array), packet)
  }
  assert.ok(read > 1_000, `only ${read} were read`)
})
