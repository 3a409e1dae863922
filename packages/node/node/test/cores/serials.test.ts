// Tests `Caller.serial`. If two coordinators write the same put, this number shows that their
// versions come from one request.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type Caller,
  type ClientRequest,
  decodeMessage,
  encodeMessage,
  encodeValue,
  type Message
} from '@halley/model'
import { actor } from '../../../../dht/model/test/words.ts'
import { NODE_DEFAULTS, Node } from '../../src/cores/index.ts'
import type { Input } from '../../src/cores/inputs.ts'

const BLIND: ClientRequest = { op: 'put', key: 'k', value: encodeValue(1) }
const PUT: ClientRequest = { ...BLIND, context: {} }

/** Starts node A. The function returns the serials that B and then C receive, as B is lost. */
function origin(boot: number) {
  const node = new Node({ self: 'A', actor: actor('a'), boot, secret: 'A', options: NODE_DEFAULTS })
  let requests = 0
  return (request: ClientRequest, caller: Caller = { id: 'A' }) => {
    const [key, first, second] = ['k', 'B', 'C'].map((name) => name + ++requests) as [
      string,
      string,
      string
    ]
    const inputs: Input[] = [
      { type: 'client.request', id: requests, request: { ...request, key }, caller },
      { type: 'placement.found', key, list: [first, second] },
      { type: 'peer.lost', peer: first }
    ]
    return inputs
      .flatMap((input) => node.step(input, 0))
      .flatMap((effect): Message[] => (effect.type === 'message.send' ? [effect.message] : []))
      .map((message) => decodeMessage(encodeMessage(message)))
      .flatMap((message) => (message.type === 'request' ? [message.caller.serial] : []))
  }
}

test('all coordinators of a put with a context get the same serial', () => {
  const [first, ...later] = origin(0)(PUT)
  assert.equal(typeof first, 'string')
  assert.deepEqual(later, [first])
})

test('no two puts have the same serial, even after a restart', () => {
  const [before, after] = [origin(0), origin(2 ** 52 - 2 ** 12)]
  const serials = [before(PUT), before(PUT), after(PUT), after(PUT)].map(([serial]) => serial)
  assert.equal(new Set(serials).size, 4)
})

test('a put without a context, or with an attempt, has none', () => {
  const serialsOf = origin(0)
  assert.deepEqual(serialsOf(BLIND), [undefined, undefined])
  assert.deepEqual(serialsOf(PUT, { id: 'A', attempt: { id: 'mine', scope: '' } }), [
    undefined,
    undefined
  ])
})
