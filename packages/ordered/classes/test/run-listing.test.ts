// A list asks the runs with a failed cleanup whether that failure is their own. These tests cover
// long pages, and runs that do not answer.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { HalleyError } from '@halley/local-client'
import { listRuns } from '../src/workflows/listing.ts'

type Reader = Parameters<typeof listRuns>[0]

/** The codes in a list, given those in the index. */
async function listed(codes: readonly (string | undefined)[], call: Reader['call']) {
  const items = codes.map((code, at) => ({ id: `${at}`, fields: { 'cleanupError.code': code } }))
  const reader = { query: async () => ({ items }), call } as unknown as Reader
  return (await listRuns(reader, 'flow')).runs.map(({ cleanupError }) => cleanupError)
}

test('each run of a long page has only its own failure', async () => {
  const own = Array.from({ length: 100 }, (_, at) => (at % 3 === 0 ? 'NO' : undefined))
  const status: Reader['call'] = async (_, id) => ({ value: { cleanupError: own[Number(id)] } })
  assert.deepEqual(await listed(Array(100).fill('NO'), status), own)
})

test('a run that gives no status is listed as the index has it, and a clean one is not asked', async () => {
  const failing = (code: HalleyError['code']) => () =>
    Promise.reject(new HalleyError(code, 'no status'))
  for (const code of ['RUN_UNKNOWN', 'RUN_FORBIDDEN', 'TIMEOUT', 'BUSY', 'STORAGE_FAILED'] as const)
    assert.deepEqual(await listed(['NO'], failing(code)), ['NO'])
  const bug = () => Promise.reject(new TypeError('a bug'))
  await assert.rejects(listed(['NO'], bug), TypeError)
  assert.deepEqual(await listed([undefined], bug), [undefined])
})
