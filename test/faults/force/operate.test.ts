// Tests `npm run force -- operate` (operate.ts).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Answer, Call } from './history.ts'
import { rowOf } from './operate.ts'
import type { Episode } from './round.ts'

test('a row counts what failed from the beginning of a fault until the cluster was healthy', () => {
  const episodes: Episode[] = [
    { fault: 'restart', what: '', out: ['n0'], from: 1_000, endedAt: 1_500, to: 4_000 },
    { fault: 'restart', what: '', out: ['n1'], from: 5_000, endedAt: 6_000, to: 7_000 }
  ]
  const calls = [
    get(0, 'n0', 500),
    get(1, 'n0', 1_100),
    get(2, 'n1', 1_200, { ok: false, code: 'BUSY' }),
    get(3, 'n1', 1_300, { ok: false, code: 'CONFLICT' }),
    get(4, 'n2', 4_500),
    get(5, 'n2', 6_500, { ok: true, shown: [] })
  ]
  const lost = { check: 'kept', key: 'set-1', message: 'c0.1 is lost' }
  const other = { check: 'agreed', key: 'set-1', message: 'the nodes differ' }
  const history = { calls, lastLook: [], calm: [], damaged: false }
  assert.deepEqual(rowOf({ history, episodes, violations: [other] }, [lost, other]), {
    fault: 'restart',
    requests: 4,
    failed: 2,
    failedAtReachable: 1,
    failures: { 'no answer': 1, BUSY: 1 },
    writesLost: 1,
    secondsUntilHealthy: 2.5,
    violations: [lost, other]
  })
})

function get(id: number, node: string, startedAt: number, answer?: Answer): Call {
  const call = {
    id,
    client: 'c0',
    node,
    op: 'get',
    key: 'set-1',
    startedAt,
    endedAt: startedAt + 10
  } as const
  return answer === undefined ? call : { ...call, answer }
}
