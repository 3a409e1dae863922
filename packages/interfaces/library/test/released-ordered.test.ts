// `orderedObjects` still takes the three functions through which programs for 0.2.0 and 0.3.0 ask the leaders of groups.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { groupOf } from '@halley/cores'
import { NO_TOTALS, orderedKey } from '@halley/model'
import { Client, Logs, orderedObjects } from '../src/index.ts'

const GROUPS = 4

type Parts = Parameters<typeof orderedObjects>[0]

const PARTS: Parts = {
  clientWith: () => Object.create(Client.prototype),
  survey: async () => [],
  page: async (group) => ({
    objects: [{ key: `k${group}`, revision: 1, stateBytes: 1, writtenAt: 1 }],
    unread: []
  }),
  rows: async () => ({ revision: 7, totals: NO_TOTALS, rows: [], isLast: true }),
  logs: Object.create(Logs.prototype),
  importCatalog: () => assert.fail(),
  groups: () => GROUPS
}

test('each question reaches the function for its kind, with its group', async () => {
  const outbox: Parts['outbox'] = async (group) => ({ kind: 'count', count: 10 + group })
  const { api } = orderedObjects({ ...PARTS, outbox })
  assert.deepEqual(
    (await api.keys()).keys.map(({ key }) => key),
    ['k0', 'k1', 'k2', 'k3']
  )
  assert.equal((await api.rows('a')).revision, 7)
  for (const key of ['a', 'b', 'c'])
    assert.equal(await api.cancel(key), 10 + groupOf(orderedKey(key), GROUPS))
})

test('without the function for outboxes, their questions fail', async () => {
  await assert.rejects(orderedObjects(PARTS).api.cancel('a'), { code: 'OUTBOX_UNSUPPORTED' })
})
