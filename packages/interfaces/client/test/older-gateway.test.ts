// An older gateway does not say whether siblings conflict. The client must then assume that they
// do, so that reading `value` throws CONFLICT.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Reply, RequestOptions, Transport } from '../src/connection.ts'
import { KeySpace } from '../src/key-space.ts'

const siblings = [1, 2].map((value) => ({ value, version: `a:${value}` }))

/** A key space whose fake gateway gives this reply to every get and watch. */
function objectsAt(reply: Reply): KeySpace {
  const ask = async (_: unknown, { onPart, signal }: RequestOptions) => {
    onPart?.(reply)
    if (onPart) await new Promise((resolve) => signal?.addEventListener('abort', resolve))
    return reply
  }
  return new KeySpace({
    connection: { ask } as Transport,
    user: undefined,
    cluster: undefined,
    isOrdered: false,
    timeoutMs: 10_000
  })
}

test('its siblings count as a conflict in a get', async () => {
  const headers = { 'halley-context': 'c' }
  const result = await objectsAt({ status: 300, headers, body: { siblings, context: 'c' } }).get(
    'k'
  )
  assert.deepEqual(result, { found: true, siblings, context: 'c', isConflict: true })
  assert.throws(() => result.value, { code: 'CONFLICT', details: { context: 'c' } })
})

test('and in a watch, although that names a value', async (t) => {
  const body = { found: true, value: 2, version: 'a:2', siblings, context: 'c' }
  const states = objectsAt({ status: 200, body }).watch('k')
  t.after(() => states.return?.())
  const { value: state } = await states.next()
  assert.deepEqual(state?.siblings, siblings)
  assert.throws(() => state?.value, { code: 'CONFLICT' })
})
