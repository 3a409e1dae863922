// Tests `States`, the async iterator of a watch. A page may loop over one for days.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { States } from '../src/states.ts'

test('a consumer can wait for any number of states', async () => {
  const states = new States<number>(() => {})
  for (let count = 0; count < 20_000; count++) {
    const next = states.next()
    states.show(count)
    assert.equal((await next).value, count)
  }
})

test('calls of next that wait together each get a state, or the end', async () => {
  const states = new States<string>(() => {})
  const [first, second] = [states.next(), states.next()]
  states.show('a')
  assert.deepEqual(await first, { value: 'a' })
  states.end()
  assert.deepEqual(await second, { done: true, value: undefined })
})
