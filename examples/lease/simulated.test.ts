// Tests the lease in a simulated network: it has one holder whatever fails, and each new holder
// gets a larger token.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import type { Value } from 'halley-dht'
import { createTestNetwork, type TestNode, type TestObjects } from 'halley-dht/testing'
import { compete, FAULTS, MOMENTS, membersOf } from '../test/faults.ts'

const code = await readFile(new URL('./lease.aso.js', import.meta.url), 'utf8')

type Answer = { readonly holder: string | null; readonly token?: number; readonly until?: number }
type Client = { readonly ordered: TestObjects }

async function ask({ ordered }: Client, payload: Value, key = 'lease', sent = {}): Promise<Answer> {
  return (await ordered.get(key, { payload, ...sent })).value as Answer
}

const claim = (client: Client, who: string, key?: string, sent?: object) =>
  ask(client, { who, forMs: 60_000 }, key, sent)

for (const [name, fault] of Object.entries(FAULTS))
  test(`one of five clients gets the lease while ${name}, and the next one a larger token`, async () => {
    await using network = await createTestNetwork()
    const node = network.nodes[0]!
    for (const afterMs of MOMENTS) {
      const key = `lease ${afterMs}`
      await node.ordered.put(key, { code })
      const answers = await compete(network, { key, fault, afterMs }, (through, who, sent) =>
        claim(through, who, key, sent)
      )
      assert.deepEqual(
        answers.flatMap(({ token }) => token ?? []),
        [1]
      )
      assert.equal(new Set(answers.map(({ holder }) => holder)).size, 1)
      await network.advance('61s')
      assert.equal((await claim(node, 'another', key)).token, 2)
    }
  })

test('a holder that is cut off cannot renew the lease, and finds it taken afterwards', async () => {
  await using network = await createTestNetwork()
  await network.nodes[0]!.ordered.put('lease', { code })
  const [leader, follower] = (await membersOf(network, 'lease')) as [TestNode, TestNode]
  await claim(leader, 'ann')
  network.partition([leader])
  await assert.rejects(claim(leader, 'ann'), { code: 'NO_MAJORITY' })
  assert.equal((await claim(follower, 'ben')).holder, 'ann')
  await network.advance('1m')
  assert.equal((await claim(follower, 'ben')).token, 2)
  network.heal()
  const { holder, token } = await claim(leader, 'ann')
  assert.deepEqual([holder, token], ['ben', undefined])
})

test('only the holder can release the lease, which is then free at once', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  await node.ordered.put('lease', { code })
  const { token } = await claim(node.as('ann'), 'ann')
  for (const other of [node, node.as('ben')])
    assert.deepEqual(Object.keys(await ask(other, { who: 'ann', release: token! })), [
      'holder',
      'until'
    ])
  assert.equal((await ask(node.as('ann'), { who: 'ann', release: token! })).holder, null)
  assert.equal((await claim(node, 'ben')).holder, 'ben')
})

test('a client without a name gets no lease, since others without one would share it', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  await node.ordered.put('lease', { code })
  await assert.rejects(ask(node, { forMs: 1_000 }), /say who asks/)
  assert.equal((await ask(node.as('ann'), { forMs: 1_000 })).holder, 'ann')
})
