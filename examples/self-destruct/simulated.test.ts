// Tests the message in a simulated network: when it is deleted, also after a crash.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { createTestNetwork } from 'halley-dht/testing'

const code = await readFile(new URL('./self-destruct.aso.js', import.meta.url), 'utf8')

test('the first read starts the countdown, and a crash of its node does not stop it', async () => {
  await using network = await createTestNetwork({ story: false })
  const first = network.nodes[0]!
  await first.put('message', { code, value: { text: 'Noon.' } })
  await network.advance('1h')
  const { value, coordinator } = await first.get('message')
  assert.equal(value, 'Noon. You are reader 1.')
  const other = network.nodes.find(({ id }) => id !== coordinator)!
  assert.equal((await other.get('message')).value, 'Noon. You are reader 2.')
  network.nodes.find(({ id }) => id === coordinator)!.crash()
  await network.advance('30s')
  assert.equal((await other.get('message')).found, false)
})

test('a stranger can neither read the message unnoticed, nor change or delete it', async () => {
  await using network = await createTestNetwork({ open: true, story: false })
  const [author, stranger] = [network.nodes[0]!, network.nodes[1]!]
  await author.put('message', { code })
  const other = 'export default {}'
  for (const attempt of [
    () => stranger.deploy('message', { code: other, dryRun: true }),
    () => stranger.put('message', { code: other }),
    () => stranger.put('message', { value: { text: 'A fake.' }, update: true }),
    () => stranger.delete('message')
  ])
    await assert.rejects(attempt, { code: 'REFUSED' })
  assert.equal((await stranger.watch('message').next()).value?.error?.code, 'METHOD_WRITES')
  assert.equal((await author.get('message')).value, 'Burn after reading. You are reader 1.')
})

test('a message that nobody reads is gone after a day', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1, r: 1, w: 1, story: false })
  const node = network.nodes[0]!
  for (const key of ['early', 'late']) await node.put(key, { code })
  await network.advance('23h')
  assert.equal((await node.get('early')).found, true)
  await network.advance('2h')
  assert.equal((await node.get('late')).found, false)
})
