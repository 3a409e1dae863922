// Tests the results and errors that a program gets if the replies of an object's versions conflict.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeValue, type GetResponse, NO_USAGE, type Reply, type Value } from '@halley/model'
import { dot } from '../../model/test/words.ts'
import { type Asked, Client } from '../src/client.ts'

function reply(value: Value, flags: Partial<Reply> = {}): Reply {
  return { value: encodeValue(value), dot: dot('a1'), ...flags }
}

function responseOf(replies: Reply[]): GetResponse {
  return { ok: true, op: 'get', coordinator: 'B', context: {}, usage: NO_USAGE, replies }
}

function clientOf(node: Asked): Client {
  return new Client(node, 'A', { n: 1, r: 1, w: 1 }, { add: () => {} })
}

/** A client whose coordinator answers each request with these replies. */
function answering(...replies: Reply[]): Client {
  return clientOf({ now: () => 0, request: async () => responseOf(replies) })
}

function call(client: Client) {
  const instance = { version: 1, hash: '', mode: 'call' } as const
  return client.call('note/a', { payload: encodeValue(['read']), instance })
}

test('a version that conflicts with one that cannot reply is a sibling', async () => {
  const result = await answering(reply(1, { isPartial: true })).get('k')
  assert.deepEqual(
    result.siblings?.map(({ value }) => value),
    [1]
  )
  assert.throws(() => result.value, { code: 'CONFLICT' })
})

test('a call that an older coordinator answers for each sibling fails, and may have taken effect', async () => {
  for (const replies of [
    [reply(1), reply(1)],
    [null, null].map((value) => reply(value, { silent: true }))
  ])
    await assert.rejects(call(answering(...replies)), ({ code, details }) => {
      assert.deepEqual([code, details.outcome], ['CONFLICT', 'unknown'])
      return true
    })
})

test('such a call succeeds if it returns nothing, or if the other versions yield', async () => {
  assert.equal((await call(answering(reply(null), reply(null)))).value, null)
  assert.equal((await call(answering(reply(1, { yields: true }), reply(2)))).value, 2)
})

test('a watch keeps a conflict beside an error, and beside the reads of a method', async () => {
  const got = responseOf([reply(1), reply(2)])
  const failed = { ok: false, failure: { code: 'TIMEOUT', message: 'late' } } as const
  const cursors = [{ ...got, reads: [] }, failed].map((response) => ({ response, context: {} }))
  const client = clientOf({
    now: () => 0,
    request: async () => got,
    next: async () => cursors.shift()
  })
  const changes = await Array.fromAsync(client.watch('k'))
  assert.deepEqual(
    changes.map(({ error }) => error?.code),
    [undefined, 'TIMEOUT']
  )
  for (const change of changes) assert.throws(() => change.value, { code: 'CONFLICT' })
})
