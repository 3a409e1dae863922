// The suite `duel`: its input, its arithmetic, and that a wrong answer is never counted as work
// done.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { planOf } from '../src/duel/plan.ts'
import { Traffic } from '../src/duel/traffic.ts'
import { workloadsOf } from '../src/storm/workloads.ts'
import { bench, show } from '../src/suites/duel.ts'

test('by default, four rows compare this checkout with the last commit', () => {
  const { sides, rows } = planOf('', false)
  assert.deepEqual(sides, ['HEAD', '.'])
  assert.deepEqual(
    rows.map(({ workload, settings }) => `${workload} ${settings.rate}`),
    ['values 0', 'objects 0', 'class 0', 'values 150']
  )
})

test('the input names sides, rows and settings in any order', () => {
  const { sides, rows } = planOf('writes = 0.5, etcd,paced,rate=40,', false)
  assert.deepEqual(sides, ['etcd', '.'])
  assert.deepEqual(
    rows.map(({ settings: { writes, rate, keys } }) => [writes, rate, keys]),
    [[0.5, 40, 10_000]]
  )
  assert.deepEqual(planOf('a,b,c', false).sides, ['a', 'b', 'c'])
})

test('a wrong setting is refused with its cause', () => {
  assert.throws(
    () => planOf('size=3', false),
    /no setting size\. The settings are nodes, keys, bytes/
  )
  assert.throws(() => planOf('writes=20', false), /writes is a number from 0 to 1/)
  for (const word of ['keys=', 'keys=0', 'keys=1.5', 'keys=10k'])
    assert.throws(() => planOf(word, false), /keys is a whole number of at least 1/)
})

test('a drift that slows both sides alike changes neither the gain nor its interval', () => {
  const line = (side: string, cpuSeconds: readonly number[]) => ({
    side,
    windows: cpuSeconds.map((seconds) => ({ answered: 1_000, cpuSeconds: seconds })),
    residentMb: 100,
    failures: {}
  })
  const lines = [
    line('before', [1, 4, 1]),
    line('steady', [0.5, 2, 0.5]),
    line('erratic', [2, 0.5, 0.5])
  ]
  const shown = show([{ ...planOf('values', false).rows[0]!, lines }])
  assert.match(shown, /steady .*\| +2\.00 ±0\.00 \|/)
  assert.match(shown, /erratic .*\| +2\.00 ±[1-9]/)
})

test('only right answers count', async (t) => {
  const answers = [
    [429, '{"error":{"code":"BUSY"}}'],
    [200, '{"value":"xx"}'],
    [200, '{"value":"xxx"}']
  ] as const
  let asked = 0
  const server = createServer((_, response) => {
    const [status, body] = answers[asked++] ?? [500, '']
    response.writeHead(status).end(body)
  }).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const { settings } = planOf('writes=0,clients=1', true).rows[0]!
  const traffic = new Traffic([url], workloadsOf(3).values, settings)
  await traffic.runUntil(1).finally(() => traffic.stop())
  assert.deepEqual([traffic.answered, traffic.failures], [1, { BUSY: 1, 'wrong value': 1 }])
})

test('both sides are loaded and measured [release]', {
  skip: process.platform !== 'linux'
}, async () => {
  const root = `${import.meta.dirname}/../..`
  const result = await bench(`${root},${root},objects,paced`, true)
  const lines = result.flatMap((row) => row.lines)
  assert.equal(lines.length, 4)
  for (const { windows } of lines)
    assert.ok(windows.some(({ answered, cpuSeconds }) => answered * cpuSeconds > 0))
})
