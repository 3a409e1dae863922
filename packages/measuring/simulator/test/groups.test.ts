// Ordered objects scale with the cluster. Complete nodes, with all their cores, spread the Raft
// groups and their load, and then stop moving them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { forReleaseIf } from '../../../../test/support/release.ts'
import { measure } from '../src/measure/measure.ts'

for (const placement of ['xor', 'ring'])
  for (const sizes of [
    [3, 10],
    [10, 30]
  ])
    test(
      forReleaseIf(
        sizes.includes(30),
        `${placement}: the busiest node has less to do among ${sizes.toReversed().join(' than among ')}`
      ),
      () => {
        let before: Record<string, number> | undefined
        for (const nodes of sizes) {
          const settings = [
            `nodes=${nodes}`,
            `placement=${placement}`,
            'groups=96',
            'writes=600',
            'partitions=64'
          ]
          const found = measure('groups', settings) as Record<string, number>
          const what = JSON.stringify(found)
          assert.deepEqual([found.failed, found.smallestGroup], [0, 3], what)
          assert.ok(Math.max(found.mostLeads!, found.mostLeadsAfter!) <= found.allowedLeads!, what)
          for (const name of ['mostMemberships', 'writesOfTheBusiest'])
            assert.ok(found[name]! < 0.7 * (before?.[name] ?? Infinity), what)
          before = found
        }
      }
    )
