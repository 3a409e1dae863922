// What the gateway tells load balancers and monitors: readiness, `Retry-After`, and the metrics of
// requests and connections.
import assert from 'node:assert/strict'
import test from 'node:test'
import { HalleyError } from 'halley'
import { served } from './served.ts'

test('a load balancer is told whether the node is ready, and why not', async (t) => {
  const { node, ask } = await served(t)
  assert.deepEqual((await ask('GET', '/healthz')).json, { status: 'ok', id: 'nodeA' })
  const ready = await ask('GET', '/readyz')
  assert.deepEqual([ready.status, ready.json], [200, { ready: true, reasons: [] }])
  node.preparing = () => ({ ready: false, reasons: ['the disk refuses writes'] })
  const { status, json, headers } = await ask('GET', '/readyz')
  assert.deepEqual([status, json], [503, { ready: false, reasons: ['the disk refuses writes'] }])
  assert.equal(headers['retry-after'], '1')
  assert.equal((await ask('HEAD', '/readyz')).status, 503)
  assert.equal((await ask('GET', '/healthz')).status, 200, 'the process lives')
})

test('an answer says when to try again, where waiting helps', async (t) => {
  const { node, ask } = await served(t)
  for (const [code, retryAfter, details] of [
    ['BUSY', '1', {}],
    ['WRITE_QUORUM_UNMET', '1', {}],
    ['BUDGET_EXCEEDED', '31', { retryAfterMs: 30_001 }],
    ['TIMEOUT', undefined, {}],
    ['REFUSED', undefined, {}]
  ] as const) {
    node.getting = async () => {
      throw new HalleyError(code, 'no', details)
    }
    assert.equal((await ask('GET', '/v1/objects/k')).headers['retry-after'], retryAfter, code)
  }
})

test('metrics show which part of requests is slow, which errors there were, and how many connections are open', async (t) => {
  const { ask } = await served(t)
  await ask('GET', '/nowhere')
  const { text } = await ask('GET', '/metrics')
  const disk = 'part="disk",operation="commit"'
  assert.ok(text.includes('\n# TYPE halley_part_duration_seconds histogram\n'))
  for (const [le, count] of [
    ['0.0005', 0],
    ['0.001', 2],
    ['10', 2],
    ['+Inf', 3]
  ])
    assert.ok(
      text.includes(`\nhalley_part_duration_seconds_bucket{le="${le}",${disk}} ${count}\n`),
      String(le)
    )
  assert.ok(text.includes(`\nhalley_part_duration_seconds_sum{${disk}} 0.25\n`))
  assert.ok(text.includes(`\nhalley_part_duration_seconds_count{${disk}} 3\n`))
  assert.match(text, /^halley_http_errors_total\{code="ROUTE_UNKNOWN"\} 1$/m)
  assert.match(text, /^halley_http_connections 1$/m)
  assert.match(text, /^halley_objects_short 15$/m)
  assert.match(text, /^halley_database_bytes 70000$/m)
  assert.match(text, /^halley_disk_free_bytes 1000000$/m)
})
