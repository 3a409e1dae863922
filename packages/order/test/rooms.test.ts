// What the core does about rooms without any class. packages/testing/test/rooms.test.ts has the rest.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeValue } from '@halley/model'
import { needsRooms } from '../src/rooms/messages.ts'
import { Cluster, NODES } from './cluster.ts'
import { PUT } from './odd-messages.ts'

test('a leader of an earlier version is sent nothing about rooms, because it would drop the whole packet', () => {
  const cluster = new Cluster()
  const written = cluster.request('b', PUT)
  assert.ok(written.ok)
  cluster.older.add(written.coordinator)
  const gateway = NODES.find((node) => node !== written.coordinator) as string
  const listen = { kind: 'listen', gateway, stream: '', page: 0 } as const
  const instance = { version: 1, hash: '0'.repeat(64), mode: 'call' } as const
  const call = { op: 'call', key: PUT.key, payload: encodeValue(['move']), instance } as const
  const caller = { id: gateway, connection: { id: 'i'.repeat(16), event: 'call' } } as const
  const answers = [
    cluster.answer(gateway, (core, done) => core.room(0, listen, done)),
    cluster.answer(gateway, (core, done) => core.request(call, caller, done))
  ]
  for (const answer of answers) assert.match(JSON.stringify(answer), /ROOMS_UNSUPPORTED/)
  assert.ok(!cluster.sent.some(({ message }) => message.type === 'ask' && needsRooms(message.query)))
})
