// The arithmetic of the suite `storm`, which must hide neither failures nor lost writes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Canaries } from '../src/storm/canaries.ts'
import type { Outcome } from '../src/storm/clients.ts'
import { divide } from '../src/storm/cores.ts'
import { type EventResult, recoveryAfter } from '../src/storm/events.ts'
import { FULL, SHORT, turnsOf } from '../src/storm/plan.ts'
import { figuresOf, type Second } from '../src/storm/seconds.ts'
import { WORKLOADS } from '../src/storm/workloads.ts'
import { bench, merge, show } from '../src/suites/storm.ts'

function second(timely: number, late: number, ...failures: string[]): Second {
  const latenciesMs = [...Array(timely).fill(300), ...Array(late).fill(301)]
  return { sent: timely + late + failures.length, latenciesMs, failures }
}

test('a failure counts as slower than any success', () => {
  assert.deepEqual(figuresOf([second(500, 0, 'BUSY'), second(480, 17, 'BUSY', 'gave up')]), {
    requests: 1_000,
    timelyPercent: 98,
    p99Ms: 301,
    p999Ms: 'failed',
    failures: { BUSY: 2, 'gave up': 1 }
  })
})

test('a cluster has recovered where five healthy seconds begin', async () => {
  const recovery = (isBad: (at: number) => boolean) => {
    const seconds = Array.from({ length: 60 }, (_, at) =>
      isBad(at) ? second(98, 2) : second(99, 1)
    )
    return recoveryAfter(10, { between: async (start, end) => seconds.slice(start, end) }, FULL)
  }
  assert.equal(await recovery((at) => at < 10), 0)
  assert.equal(await recovery((at) => at === 10 || at === 15), 6)
  assert.equal(await recovery((at) => at % 5 === 0), 'unrecovered')
})

test('the audit reads the acknowledged writes, and tells lost from unreadable', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const kept: Outcome = { kind: 'answered', body: WORKLOADS.values.stored }
  const busy: Outcome = { kind: 'failed', code: 'BUSY' }
  const writes = [kept, busy, kept, kept, kept]
  const reads: Outcome[] = [
    kept,
    busy,
    { kind: 'answered', body: '{}' },
    { kind: 'failed', code: 'NOT_FOUND' }
  ]
  using canaries = new Canaries(
    { ask: async ({ method }) => (method === 'GET' ? reads : writes).shift()! },
    WORKLOADS.values
  )
  t.mock.timers.tick(2_500)
  assert.deepEqual(await canaries.audit(0), { acknowledged: 4, lost: 2, unreadable: 1 })
})

test('new rows join the saved ones of the same plan, and each shows when it was measured', () => {
  const row = (day: string) => ({ at: `${day}T10:00`, isPinned: true, peaks: [], events: [] })
  const saved = { plan: FULL, rows: { ring20: row('2027-01-02'), values5: row('2027-01-02') } }
  const rows = { values5: row('2027-01-03') }
  assert.match(
    show(merge(saved, { plan: FULL, rows })),
    /values5.*the run failed.*2027-01-03 10:00 \|\n\| ring20.*2027-01-02/
  )
  assert.deepEqual(merge(saved, { plan: SHORT, rows }).rows, rows)
})

test('the clusters take turns in each round of each event, and a node joins only once', () => {
  const turns = turnsOf(['values5', 'etcd5'], 2).map(({ name, event }) => `${name} ${event}`)
  const twice = (event: string) =>
    Array(2)
      .fill([`values5 ${event}`, `etcd5 ${event}`])
      .flat()
  assert.deepEqual(turns, [...['pause', 'surge', 'restart'].flatMap(twice), 'values5 join'])
})

test('each event has a line of its own, with the median and the range of its rounds', () => {
  const round = (
    event: EventResult['event'],
    timely: number,
    recoverySeconds: EventResult['recoverySeconds']
  ) => ({
    event,
    recoverySeconds,
    ...figuresOf([second(timely, 100 - timely)]),
    largestMb: 1,
    trace: ''
  })
  const events = [
    round('pause', 90, 2),
    round('pause', 60, 'unrecovered'),
    round('pause', 100, 0),
    round('restart', 10, 7)
  ]
  const values5 = { at: '2027-01-02T10:00', isPinned: true, peaks: [], events }
  const shown = show({ plan: FULL, rows: { values5 } })
  assert.match(shown, /values5: pause +\| +90 \(60–100\) \| +2 \/ over 30 \/ 0 \|/)
  assert.match(shown, /values5: restart +\| +10 \| +7 \|/)
})

test('an unknown row is refused before any is measured', async () => {
  await assert.rejects(bench('values5,rink20'), /is not a list of rows.*ring20/)
})

test('nodes and clients get two of the allowed cores, if there are two', () => {
  assert.deepEqual(divide('2-3,8'), { all: '2-3,8', nodes: '2', clients: '3' })
  assert.equal(divide('12'), undefined)
})
