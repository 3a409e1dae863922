// Tests the paging of `node.ordered.failed.list` across Raft groups.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Ask } from '@halley/backups'
import { MAX_GROUPS } from '@halley/node/cores'
import { failedSends } from '../src/api/failed-sends.ts'

test('the pages of failed sends reach the last of the most groups that a cluster can have', async () => {
  const ask = async ({ group }: { group: number }) => ({
    letters: [{ id: `send-${group}`, envelope: {} }]
  })
  const failed = failedSends(ask as unknown as Ask, async () => MAX_GROUPS)
  const ids: string[] = []
  let next: string | undefined
  do {
    const page = await failed.list({ next })
    ids.push(...page.sends.map(({ id }) => id))
    next = page.next
  } while (next !== undefined)
  assert.deepEqual(
    ids,
    Array.from({ length: MAX_GROUPS }, (_, group) => `send-${group}`)
  )
})
