// What the gateway does for the console. packages/tools/console tests the console itself, with real
// nodes.
import assert from 'node:assert/strict'
import test from 'node:test'
import { createNode } from 'halley'
import { LastHour } from '../src/monitoring/last-hour.ts'
import { FakeNode } from './fake-node.ts'
import { served } from './served.ts'

test('everybody may link to the console, but no foreign page may use the node', async (t) => {
  const { ask } = await served(t)
  const foreign = { 'sec-fetch-site': 'cross-site' }
  const followed = { ...foreign, 'sec-fetch-mode': 'navigate' }
  // The sources of a checkout have no built console.
  assert.match((await ask('GET', '/console', { headers: followed })).text, /not built/)
  assert.equal(
    (await ask('GET', '/console', { headers: foreign })).json.error.code,
    'ORIGIN_FOREIGN'
  )
  assert.equal(
    (await ask('GET', '/v1/keys', { headers: followed })).json.error.code,
    'ORIGIN_FOREIGN'
  )
  assert.equal((await ask('GET', '/console/')).headers.location, '../console')
})

test('an export is of all objects, or of one', async (t) => {
  const { ask } = await served(t)
  assert.deepEqual((await ask('GET', '/v1/export?key=colour')).json.objects, [])
  const { status, text } = await ask('GET', '/v1/export?key=colour&next=abc')
  assert.equal(status, 400)
  assert.match(text, /only one page/)
})

test('the last hour is kept in steps of ten seconds', () => {
  const node = new FakeNode()
  const hour = new LastHour(node, 0)
  for (let ms = 1; ms <= 100; ms++)
    hour.answered('/v1/objects/:key', ms > 98 ? 503 : 200, ms / 1_000)
  hour.answered('/v1/status', 200, 60)
  hour.take(10_000, 1_000_000)
  hour.take(20_000, 1_010_000)
  const { at, requests, failed, medianMs, slowMs, runs, memoryBytes } = hour.columns()
  assert.deepEqual(at, [1_000_000, 1_010_000])
  assert.deepEqual(requests, [10, 0])
  assert.deepEqual(failed, [0.2, 0])
  assert.deepEqual(runs, [0, 0])
  // A percentile is given as the upper bound of its histogram bucket, which is at most 25 % too
  // high.
  const [median = 0, slow = 0] = [medianMs?.[0], slowMs?.[0]] as number[]
  assert.ok(median >= 50 && median < 63, `${median}`)
  assert.ok(slow >= 99 && slow < 125, `${slow}`)
  assert.equal(medianMs?.[1], null)
  assert.ok(Number(memoryBytes?.[0]) > 1_000_000)

  for (let step = 3; step < 500; step++) hour.take(10_000 * step, 1_000_000 + 10_000 * step)
  assert.equal(hour.columns().at?.length, 360)
})

test('a node that stops before its gateway ends the sampling, and not the program', async (t) => {
  const node = await createNode({ listen: [], n: 1 })
  const hour = new LastHour(node)
  await node.stop()
  t.mock.timers.enable({ apis: ['setInterval'] })
  t.after(hour.begin())
  t.mock.timers.tick(10_000)
  assert.deepEqual(hour.columns().at, [])
})
