// The mutation check: every fault in mutations/table.ts can be planted, and the simulator catches a
// sample of them. The release tier tries them all (mutations/main.ts).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WAYS } from '../src/cli/report.ts'
import { survivorsOf } from './mutations/search.ts'
import { BYSTANDERS, MERGES, MUTATIONS, OPEN_NETWORK } from './mutations/table.ts'

/** The faults that lie on only one of the routes ("ways") that a request can take. */
const SAMPLE = MUTATIONS.filter(({ way }) => way !== undefined)

test('each way of a request has a planted fault', () => {
  assert.deepEqual(
    WAYS.filter((way) => !SAMPLE.some((mutation) => mutation.way === way)),
    []
  )
})

test('the simulator catches the fault of each way, of each defence of an open network, of each bystander, and of each rule of merging', async (t) => {
  const survivors = await survivorsOf(
    [...SAMPLE, ...OPEN_NETWORK, ...BYSTANDERS, ...MERGES],
    (line) => t.diagnostic(line),
    300
  )
  assert.deepEqual(
    survivors.map(({ what }) => what),
    []
  )
})
