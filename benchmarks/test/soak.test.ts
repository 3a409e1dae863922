// How the suite `soak` shows old nodes beside new ones.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { show } from '../src/suites/soak.ts'

test('old nodes stand beside new ones', () => {
  const slice = {
    minute: 1,
    answered: 9,
    p50Ms: 4,
    p99Ms: 80,
    failures: {},
    heapMb: 46,
    residentMb: 500
  }
  const text = show({
    minutes: 5,
    perSecond: { passive: 100, active: 50 },
    slices: Array.from({ length: 6 }, () => ({ ...slice, anonymousMb: 400, openFiles: 34 })),
    beside: { old: { cpuMs: 0.3, plusMinus: { cpuMs: 0.1 } }, fresh: { cpuMs: 0.2 } }
  })
  assert.match(text, /took 0\.3 ± 0\.1 ms of CPU, and 0\.2 ms in a new network/)
})
