// The room for the subscriptions of other nodes is shared fairly.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Counts } from '@halley/basics'
import { EMPTY_RECORD } from '@halley/model'
import { REPLICATION_COUNTS } from '../src/counts.ts'
import type { Replica } from '../src/replica/replica.ts'
import { Subscribers } from '../src/watch/subscribers.ts'

const ROOM = 12

it('a node that has filled the room gives way to others, and cannot take it back', () => {
  const notified: string[] = []
  const subscribers = new Subscribers(
    {
      replica: { read: () => {} } as unknown as Replica,
      counts: new Counts(REPLICATION_COUNTS),
      now: () => 0,
      wall: () => 0,
      send: (to) => notified.push(to)
    },
    ROOM
  )
  const keys = Array.from({ length: 2 * ROOM }, (_, at) => `key ${at}`)
  /**
   * Each node asks to watch all keys. Returns a node's letter for each subscription that it holds.
   */
  const watchAll = (...nodes: readonly string[]): string => {
    for (const node of nodes)
      for (const key of keys) subscribers.watch(node, { type: 'watch', id: 1, key, forMs: 1_000 })
    for (const key of keys) subscribers.changed(key, EMPTY_RECORD, false)
    return notified.splice(0).sort().join('')
  }
  assert.equal(watchAll('A'), 'AAAAAAAAAAAA')
  assert.equal(watchAll('B', 'C', 'A'), 'AAAABBBBCCCC')
  subscribers.down('A')
  assert.equal(watchAll('B'), 'BBBBBBBBCCCC')
})
