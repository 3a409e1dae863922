// The policy in a simulated network: changes on both sides of a partition, and a gateway that
// starts where no copy can be reached.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createTestNetwork, type TestNetwork } from '@halley/testing'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { BittorrentCounts } from '../src/counts.ts'
import { NEVER } from '../src/ledger/table.ts'
import { keyBytes } from '../src/policy/keys.ts'
import { Policy } from '../src/policy/policy.ts'

function policyAt(t: TestContext, network: TestNetwork, at: number, folder?: string): Policy {
  const options = {
    now: () => network.time,
    counts: new BittorrentCounts(),
    folder,
    onChange: () => {}
  }
  const policy = new Policy(network.nodes[at]!, options)
  t.after(() => policy.stop())
  return policy
}

const hash = (at: number) => Buffer.from(at.toString(16).padStart(40, '0'), 'hex')
/** The info-hashes with the numbers from `from` up to `to`, exclusive, as one run of bytes. */
const hashes = (from: number, to: number) =>
  Buffer.concat(Array.from({ length: to - from }, (_, at) => hash(from + at)))

test('policy: changes on both sides of a partition are all kept, and keys expire', async (t) => {
  await using network = await createTestNetwork({ nodes: 6, story: false })
  const [a, b] = [policyAt(t, network, 0), policyAt(t, network, 5)]
  await a.lists.deny.replace(hashes(0, 100))
  // The small side could not confirm that a shard does not exist yet.
  await a.lists.keys.replace(Buffer.alloc(0))
  await network.advance('1s')
  network.partition(network.nodes.slice(0, 3))
  await network.advance('10s')
  await a.lists.deny.change(hashes(100, 200), NEVER)
  await b.lists.deny.change(hashes(200, 300), NEVER)
  // An entry that expires at the time 0 is removed. So 50 to 299 stay denied.
  await b.lists.deny.change(hashes(0, 50), 0)
  await a.lists.keys.change(keyBytes('short'), Math.ceil(network.time / 1_000) + 40)
  await b.lists.keys.change(keyBytes('long'), NEVER)
  await a.set({ private: true })
  await b.set({ joinDht: true, interval: 60 })
  network.heal()
  await network.advance('30s')
  for (const policy of [a, b]) {
    assert.deepEqual(
      [49, 50, 150, 299, 300].map((at) => policy.admits(hash(at))),
      [true, false, false, false, true]
    )
    assert.equal(policy.lists.deny.count(), 250)
    assert.deepEqual(policy.settings, {
      interval: 60,
      private: true,
      joinDht: false,
      allowedOnly: false,
      fullScrape: false
    })
    assert.deepEqual(
      ['short', 'long', 'lon', 'long\0'].map((key) => policy.stateOf(key)),
      ['valid', 'valid', 'unknown', 'unknown']
    )
  }
  assert.equal(a.secrets[0], b.secrets[0])
  await Promise.all([a.stop(), b.stop()])
  await network.advance('12s')
  assert.equal(a.stateOf('short'), 'expired')
})

test('policy: a private tracker stays private when it starts without any copy of its policy', async (t) => {
  const folder = temporaryFolder(t)
  await using first = await createTestNetwork({ nodes: 3 })
  const before = policyAt(t, first, 0, folder)
  await before.set({ private: true })
  await first.advance('1s')
  await before.stop()
  await using empty = await createTestNetwork({ nodes: 3 })
  const after = policyAt(t, empty, 0, folder)
  const loading = after.loading()
  assert.ok(loading !== undefined, 'nothing is served before the policy is read')
  await empty.advance('1s')
  await loading
  assert.deepEqual([after.settings.private, after.secrets[0]], [true, before.secrets[0]])
})
