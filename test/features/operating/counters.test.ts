// Tests the table of a node's counters. Each counter is incremented somewhere in the source,
// belongs to one part of the node, and is reported from the node's start.
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'node:test'
import { Counters, countInvocation } from '@halley/local-client'
import { createSandbox } from '@halley/sandbox'
import { COUNTERS } from 'halley/internal'
import { createCluster } from '../../support/memory-cluster.ts'

const PACKAGES = join(import.meta.dirname, '../../../packages')

function sources(): string[] {
  return globSync('*/*/src/**/*.ts', { cwd: PACKAGES }).map((path) =>
    readFileSync(join(PACKAGES, path), 'utf8')
  )
}

test('every name is counted somewhere, but for those that only released versions count', () => {
  const all = sources().join('\n')
  const uncounted = Object.entries(COUNTERS).flatMap(([name, what]) =>
    all.includes(`'${name}'`) || what.startsWith('always 0: ') ? [] : name
  )
  assert.deepEqual(uncounted, [])
})

test('no two parts count under the same name', () => {
  // What the gateways count is no part of the node.
  const tables = sources().flatMap(
    (source) => source.match(/(?<!BITTORRENT|SHARE)_COUNTS = \{.*?^\}/gms) ?? []
  )
  const names = tables.flatMap((table) =>
    [...table.matchAll(/^ {2}([a-z]\w*):\s+['A-Z]/gm)].map(([, name]) => name as string)
  )
  assert.deepEqual([...names].sort(), Object.keys(COUNTERS).sort())
})

test('a node reports all of them from the start', async (t) => {
  const sandbox = await createSandbox({ workers: 1 })
  t.after(() => sandbox.close())
  await using cluster = createCluster(1, sandbox)
  const { node, counters } = cluster.member(0)
  const told = { ...counters.all(), ...node.counts }
  assert.deepEqual(Object.keys(told).sort(), Object.keys(COUNTERS).sort())
  for (const [name, count] of Object.entries(told)) assert.ok(Number.isInteger(count), name)
})

test('handlers that fail are counted by the limit that they met', () => {
  const counters = new Counters()
  countInvocation(counters, 'get', undefined)
  countInvocation(counters, 'get', 'INSTRUCTIONS_EXCEEDED')
  countInvocation(counters, 'merge', 'HANDLER_THREW')
  countInvocation(counters, 'put', 'constructor')
  const counted = Object.entries(counters.all()).filter(([, count]) => count > 0)
  assert.deepEqual(Object.fromEntries(counted), {
    invocations: 4,
    mergeInvocations: 1,
    failedInvocations: 3,
    failedMerges: 1,
    overInstructions: 1,
    threw: 1
  })
})
