// Tests the probing of a disk that has refused writes, and the warning about lost objects.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Timings } from '@halley/local-client'
import { createMemoryStorage } from '@halley/storage'
import { DiskHealth } from '../../src/health/disk-health.ts'
import { Health } from '../../src/health/health.ts'

test('a disk that failed is tried every five seconds, until it takes writes again', async () => {
  const storage = createMemoryStorage()
  const disk = new DiskHealth(undefined, new Timings())
  const watched = disk.watched(storage)
  const change = { space: 'record', key: new Uint8Array(1), value: new Uint8Array(1) } as const
  storage.faults.failCommit(1, 'WRITE_FAILED')
  storage.faults.failCommit(2, 'WRITE_FAILED')
  await assert.rejects(watched.write([change]), { code: 'WRITE_FAILED' })
  assert.match(disk.refusal?.message ?? '', /told to fail/)
  await disk.tryAgain(10_000)
  assert.equal(disk.refusal?.code, 'WRITE_FAILED', 'the disk still fails')
  await disk.tryAgain(14_999)
  assert.equal(storage.faults.commits, 2, 'it is too early to try again')
  await disk.tryAgain(15_000)
  assert.equal(disk.refusal, undefined)
  await watched.write([change])
})

test('an object whose only copy was damaged stays in the warnings', () => {
  const health = new Health(new DiskHealth(undefined, new Timings()), () => {})
  assert.deepEqual(health.warnings, [])
  for (const key of ['a', 'b', 'b', 'c', 'd'])
    health.log({ level: 'error', event: 'object-lost', message: '', details: { key } })
  assert.deepEqual(health.warnings, [
    'since the start, the disk has damaged the only copy of "a", "b", "c" and 1 more'
  ])
})
