// A gateway that starts without a quorum applies the policy in its data folder, but never a part of
// it.
import assert from 'node:assert/strict'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { createTestNetwork } from '@halley/testing'
import { HalleyError } from 'halley'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { until } from '../../../../test/support/wait.ts'
import { BittorrentCounts } from '../src/counts.ts'
import { NEVER } from '../src/ledger/table.ts'
import { keyBytes } from '../src/policy/keys.ts'
import { Policy } from '../src/policy/policy.ts'
import type { ListNode } from '../src/policy/shared-list.ts'

/** Has no copies, and reaches nobody. */
const CUT_OFF = {
  get: () => Promise.reject(new HalleyError('OWN_COPY_UNAVAILABLE', 'planted')),
  watch: () => [{ error: new HalleyError('READ_QUORUM_UNMET', 'planted') }]
} as unknown as ListNode

test('lists and keys apply after a start without a quorum, unless a shard is missing', async (t) => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const folder = temporaryFolder(t)
  const start = (node: ListNode) => {
    const policy = new Policy(node, {
      now: () => network.time,
      counts: new BittorrentCounts(),
      folder,
      onChange: () => {}
    })
    t.after(() => policy.stop())
    return policy
  }
  const hashes = [1, 2, 3].map((byte) => Buffer.alloc(20, byte))
  const before = start(network.nodes[0]!)
  await before.lists.allow.change(hashes[0]!, NEVER)
  await before.lists.allow.replace(Buffer.concat(hashes.slice(1)))
  await before.lists.deny.change(hashes[1]!, NEVER)
  await before.lists.keys.change(Buffer.concat(['ann', 'eve'].map(keyBytes)), NEVER)
  await before.changeKey('eve', 0)
  await before.set({ allowedOnly: true })
  await before.stop()

  const after = start(CUT_OFF)
  await until(() => after.loading() === undefined, 'the saved policy')
  assert.deepEqual(
    hashes.map((hash) => after.admits(hash)),
    [false, false, true]
  )
  assert.deepEqual(
    ['ann', 'eve', 'bob'].map((key) => after.stateOf(key)),
    ['valid', 'revoked', 'unknown']
  )
  await after.stop()

  await rm(join(folder, 'tracker-lists', 'deny-7'))
  const damaged = start(CUT_OFF)
  await until(() => damaged.lists.allow.count() === 2, 'the whole lists')
  await Promise.all(Object.values(damaged.lists).map((list) => list.restore()))
  assert.ok(damaged.loading() !== undefined)
  await damaged.stop()
})
