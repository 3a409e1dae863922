// Which nodes `halley health` names as refusing writes, and when it predicts the end of a repair.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeMessage, encodeMessage, type Message } from '@halley/model'
import type { CopyCount } from '../../src/cores/index.ts'
import { Copies } from '../../src/health/copies.ts'
import { Refusals } from '../../src/health/refusals.ts'

const COMPARE: Message = { type: 'compare', id: 1, n: 3, regions: [], sums: new Uint8Array() }
const STORED: Message = { type: 'stored', id: 1 }
const HEALTHY = { refusal: undefined }
const FULL = { refusal: { code: 'DISK_FULL', message: 'no room' } }
const NAMED = [{ node: 'B', cause: 'its disk is full' }]
const [NOBODY, B] = [new Set<string>(), new Set(['B'])]

function refusal(code: string, reason = ''): Message {
  return { type: 'failed', id: 1, failure: { code, message: '', details: { reason } } }
}

test('a node with a full disk tells every node that counts, as long as it is full', () => {
  assert.equal(new Refusals(HEALTHY, () => 0).received('A', COMPARE), undefined)
  const notice = new Refusals(FULL, () => 0).received('A', COMPARE) as Message
  const refusals = new Refusals(HEALTHY, () => 10)
  refusals.received('B', decodeMessage(encodeMessage(notice)))
  assert.deepEqual(refusals.after(10, NOBODY), NAMED)
  assert.deepEqual(refusals.after(20, NOBODY), [])
})

test('a node without a notice is named from a refused write until it stores again or lacks nothing', () => {
  let now = 0
  const refusals = new Refusals(HEALTHY, () => now)
  refusals.received('B', refusal('STORAGE_FAILED', 'DISK_FULL'))
  refusals.received('B', STORED)
  assert.deepEqual(refusals.after(1, B), NAMED, 'a small write may still find room')
  now = 60_000
  refusals.received('B', STORED)
  assert.deepEqual(refusals.after(now, B), [])

  refusals.received('B', refusal('STORAGE_EXCEEDED'))
  assert.deepEqual(refusals.after(now, B), [{ node: 'B', cause: 'it has reached a storage limit' }])
  assert.deepEqual(refusals.after(now, NOBODY), [])
  for (const other of [
    refusal('BUSY'),
    refusal('STORAGE_FAILED', 'CORRUPT_VALUE'),
    refusal('constructor')
  ])
    refusals.received('B', other)
  assert.deepEqual(refusals.after(now, B), [])
})

test('no end is predicted for a repair that cannot finish', async () => {
  const predicts = async (refusals: Refusals, lacksHomes = false) => {
    let missing = 100
    const count = async (): Promise<CopyCount> => {
      return {
        objects: 100,
        short: [missing--],
        unknown: 0,
        cells: new Map(),
        lacking: B,
        lacksHomes
      }
    }
    const copies = new Copies({ count }, refusals)
    await copies.check()
    return 'repairedInMs' in (await copies.check())
  }
  const [calm, refused, full] = [HEALTHY, HEALTHY, FULL].map((disk) => new Refusals(disk, () => 0))
  refused!.received('B', refusal('STORAGE_FAILED', 'WRITE_FAILED'))
  const predicted = [predicts(calm!), predicts(calm!, true), predicts(refused!), predicts(full!)]
  assert.deepEqual(await Promise.all(predicted), [true, false, false, false])
})
