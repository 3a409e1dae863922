// Tests the rate limit on log lines about the faults of peers.

import assert from 'node:assert/strict'
import { it } from 'node:test'
import { faultLog } from '../../src/health/peer-faults.ts'

it('a flood of faults makes one line in ten seconds, which counts the others', () => {
  const lines: string[] = []
  let now = 0
  const log = faultLog(
    ({ message, cause }) => lines.push(`${message}: ${cause}`),
    () => now
  )
  const about = { code: 'PROTOCOL_VIOLATED', peer: 'P', details: { protocol: '/p' } } as const
  for (; now <= 10_000; now += 10) log(Object.assign(new Error('bad'), about))
  assert.deepEqual(lines, [
    'closed the connection to P: /p: bad',
    'closed the connection to P (and 999 more since the last such line): /p: bad'
  ])
})
