// What a coordinator answers to the node that has handed a request over.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OLDEST_PEER } from '@halley/membership'
import { type ClientResponse, EMPTY_RECORD, encodeValue } from '@halley/model'
import { record } from '../../../../dht/model/test/words.ts'
import type { Input } from '../../src/cores/inputs.ts'
import { Node } from '../../src/cores/node.ts'
import { NODE_DEFAULTS } from '../../src/cores/options.ts'

const PLACE = { vector: [0, 0, 0], height: 1, error: 1 }

test('a node with a wrong clock answers CLOCK_OFF', () => {
  const node = new Node({
    ...{ self: 'A', actor: 'a'.repeat(16), boot: 4_096, secret: 'A' },
    options: { ...NODE_DEFAULTS, quorum: { n: 1, r: 1, w: 1 } }
  })
  let now = 1_000
  let code: string | undefined
  // Its peers' clocks are an hour ahead, and it is a home of every key.
  const feed = (input: Input): void => {
    for (const effect of node.step(input, now)) {
      if (effect.type === 'placement.find')
        feed({ type: 'placement.found', key: effect.key, list: ['A'] })
      if (effect.type === 'storage.load')
        feed({
          type: 'storage.loaded',
          key: effect.key,
          copy: { record: EMPTY_RECORD, local: null }
        })
      if (effect.type !== 'message.send') continue
      const { to, message } = effect
      if (message.type === 'ping') {
        const pong = {
          type: 'pong',
          id: message.id,
          coordinates: PLACE,
          wall: now + 3_600_000
        } as const
        feed({ type: 'message.received', from: to, message: pong })
      }
      if (message.type === 'response' && !message.response.ok) code = message.response.failure.code
    }
  }
  for (const peer of ['B', 'C', 'D']) feed({ type: 'peer.connected', peer, version: OLDEST_PEER })
  for (
    ;
    node.clockAhead(now, now) === 0;
    now = node.deadline()?.at ?? assert.fail('nobody is asked for the time')
  )
    feed({ type: 'time.reached' })

  const request = { op: 'put', key: 'k', value: encodeValue('y'), expiresAt: now + 60_000 } as const
  feed({
    type: 'message.received',
    from: 'B',
    message: { type: 'request', id: 1, request, caller: { id: 'B' } }
  })
  assert.equal(code, 'CLOCK_OFF')
})

test('a put is answered with the versions that are there', () => {
  const node = new Node({
    ...{ self: 'A', actor: 'a'.repeat(16), boot: 4_096, secret: 'A' },
    options: { ...NODE_DEFAULTS, quorum: { n: 1, r: 1, w: 1 } }
  })
  let response: ClientResponse | undefined
  const feed = (input: Input): void => {
    for (const effect of node.step(input, 1_000)) {
      if (effect.type === 'placement.find')
        feed({ type: 'placement.found', key: effect.key, list: ['A'] })
      if (effect.type === 'storage.load')
        feed({
          type: 'storage.loaded',
          key: effect.key,
          copy: { record: record('{b1} b1=x'), local: null }
        })
      if (effect.type === 'storage.store') feed({ type: 'storage.written', id: effect.id })
      if (effect.type === 'message.send' && effect.message.type === 'response')
        response = effect.message.response
    }
  }
  const request = { op: 'put', key: 'k', value: encodeValue('y'), context: {} } as const
  feed({
    type: 'message.received',
    from: 'B',
    message: { type: 'request', id: 1, request, caller: { id: 'B' } }
  })
  assert(response?.ok && response.op === 'put')
  assert.equal(response.concurrent?.length, 2)
})
