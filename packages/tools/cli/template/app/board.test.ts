// The board in a simulated network: whole nodes with the real sandbox, in simulated time.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { createTestNetwork } from 'halley-dht/testing'
import type Board from './board.ts'

const code = await readObject(new URL('./board.ts', import.meta.url))

async function start(t: TestContext) {
  const network = await createTestNetwork({ nodes: 3 })
  t.after(() => network.close())
  const [here, there] = network.nodes
  await here!.classes.deploy('board', { code })
  return {
    ann: here!.as('ann').object<Board>('board', 'lobby'),
    ben: there!.as('ben').object<Board>('board', 'lobby'),
    anonymous: there!.object<Board>('board', 'lobby')
  }
}

test('users at different nodes see the same notes', async (t) => {
  const { ann, ben } = await start(t)
  const id = await ann.post('hello')
  assert.deepEqual(await ben.list(), [{ id, text: 'hello', isMine: false }])
})

test('only users post, and only its author removes a note', async (t) => {
  const { ann, ben, anonymous } = await start(t)
  await assert.rejects(anonymous.post('hello'), { code: 'ANONYMOUS' })
  const id = await ann.post('hello')
  await assert.rejects(ben.remove(id), { code: 'NOT_YOURS' })
  await ann.remove(id)
  assert.deepEqual(await ben.list(), [])
})
