// Runs the lease on the catalog in seeded worlds (world.ts), as it is and with planted faults.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { test } from 'node:test'
import { Lease } from '@halley/class-model'
import { runCatalog } from './world.ts'

const seedsUpTo = (last: number): string[] =>
  Array.from({ length: last }, (_, at) => String(at + 1))

for (const [count, tag] of [
  [100, ''],
  [5_000, ' [release]']
] as const)
  test(`calls use every deploy that has returned, in ${count} worlds${tag}`, () => {
    const seen = new Set<string>()
    for (const seed of seedsUpTo(count)) {
      const result = runCatalog(seed, (init) => new Lease(init))
      assert.deepEqual(result.violations, [], `seed ${seed}`)
      for (const situation of result.seen.keys()) seen.add(situation)
    }
    for (const situation of [
      'a deploy returns',
      'a call is current',
      'the grace is over',
      'NO_MAJORITY'
    ])
      assert.ok(seen.has(situation), situation)
  })

const FAULTS: readonly (readonly [what: string, check: string, find: string, replace: string])[] = [
  [
    'lets a deploy return before the leases end',
    'current',
    'ms: LEASE_MS + DRIFT_MS',
    'ms: RENEW_MS'
  ],
  ['takes one announcement for all', 'current', 'peers.every(', 'peers.some('],
  ['reads only the monotonic clock', 'current', ' && wall < end.wall', ''],
  ['reads only the wall clock', 'current', 'steady < end.steady && ', ''],
  [
    'trusts a check of any age',
    'current',
    '|| this.#isCurrent(now)) this.#release',
    '|| !failed) this.#release'
  ],
  ['does without the catalog when it is cut off', 'current', 'failed?.reachesMost', 'failed'],
  [
    'does without the catalog after a pause',
    'current',
    ' && isBefore(now, this.#loss.end) &&',
    ' &&'
  ],
  [
    'lets a call overtake',
    'order',
    'isOrdered ? this.#checks > 0 : this.#grace !== undefined',
    'false'
  ],
  ['never stops renewing', 'idle', 'now.steady - this.#usedAt < IDLE_MS', 'true']
]

const SOURCE = readFileSync(
  new URL('../../../../ordered/class-model/src/lease.ts', import.meta.url),
  'utf8'
)

for (const [what, check, find, replace] of FAULTS)
  test(`a node that ${what} is caught`, async () => {
    assert.equal(SOURCE.split(find).length, 2, 'the text is in the source exactly once')
    const faulty = SOURCE.replace(find, replace).replace(
      '@halley/basics',
      import.meta.resolve('@halley/basics')
    )
    const planted: { Lease: typeof Lease } = await import(
      `data:text/javascript,${encodeURIComponent(stripTypeScriptTypes(faulty))}`
    )
    const isCaught = (seed: string): boolean =>
      runCatalog(seed, (init) => new planted.Lease(init)).violations.some((one) =>
        one.startsWith(check)
      )
    assert.ok(seedsUpTo(150).some(isCaught))
  })
