// Mistakes in the options of a test network, a client and a write, as a program without types makes them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createClient } from '@halley/client'
import { createTestNetwork } from '../src/index.ts'

test('a test network and a client start in spite of a mistake, and name it', async (t) => {
  const warn = t.mock.method(console, 'warn', () => {})
  const webhooks = { mail: { clases: ['order'], receive() {} } }
  await using network = await createTestNetwork({
    nodes: 3,
    los: 0.5,
    cacheLoss: Number.NaN,
    webhooks
  } as never)
  assert.equal(network.nodes.length, 3)
  createClient({ tokn: 'hidden' } as never).close()
  assert.deepEqual(
    warn.mock.calls.map(({ arguments: [line] }) => line),
    [
      'halley: createTestNetwork has no option "los", and ignores it; the nearest one is "loss"',
      'halley: createTestNetwork: cacheLoss is NaN; it must be from 0 to 1',
      'halley: the destination mail has no option "clases", so all classes may use it; write "classes"',
      'halley: createClient has no option "tokn", and ignores it; the nearest one is "token"'
    ]
  )
})

test('a write with a misspelt condition warns that it runs without it', async (t) => {
  const warn = t.mock.method(console, 'warn', () => {})
  await using network = await createTestNetwork({ nodes: 3 })
  await network.nodes[0]!.set('colour', 'red', { ifAbsnet: true } as never)
  const client = createClient()
  t.after(() => client.close())
  await assert.rejects(client.delete('colour', { ifMtch: 'old', signal: AbortSignal.abort() } as never), {
    name: 'AbortError'
  })
  assert.match(
    warn.mock.calls.map((call) => call.arguments).join(),
    /"ifAbsnet".*"ifAbsent".*"ifMtch".*"ifMatch"/
  )
})
