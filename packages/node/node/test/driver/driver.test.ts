// Tests the driver with real cores and a real sandbox. The network and the storage are in memory.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { type Coordinate, distance, keyBytes } from '@halley/model'
import { createSandbox, type Sandbox } from '@halley/sandbox'
import { createCluster } from '../../../../../test/support/memory-cluster.ts'
import { until } from '../../../../../test/support/wait.ts'
import type { NodeCount } from '../../src/cores/index.ts'
import { diskSources } from '../../src/driver/disk/sources.ts'

const GREETING = `export default {
  value: 'Hello world!',
  onGet (caller) {
    local.gets = (local.gets ?? 0) + 1
    return { value: this.value, gets: local.gets, to: caller.id }
  }
}`

let sandbox: Sandbox

before(async () => {
  sandbox = await createSandbox({ workers: 1 })
})

after(() => sandbox.close())

test('an object put through one node answers through every other', async () => {
  await using cluster = createCluster(5, sandbox)
  await cluster.member(0).client.put('greeting', { code: GREETING })
  for (let at = 0; at < 5; at++) {
    const { value } = await cluster.member(at).client.get('greeting')
    assert.deepEqual(value, { value: 'Hello world!', gets: at + 1, to: `node-${at}` })
  }
})

test('what was acknowledged is there after every node was killed at once', async () => {
  await using cluster = createCluster(3, sandbox)
  for (let at = 0; at < 20; at++)
    await cluster.member(at % 3).client.put(`key-${at}`, { value: at })
  for (let at = 0; at < 3; at++) cluster.kill(at)
  for (let at = 0; at < 3; at++) cluster.restart(at)
  for (let at = 0; at < 20; at++)
    assert.equal((await cluster.member(0).client.get(`key-${at}`)).value, at)
})

test('copies for a node that is down are listed by home, and counted until it has them', async () => {
  await using cluster = createCluster(3, sandbox, { handoffRetryMs: 50 })
  const nodes = () => [0, 1].map((at) => cluster.member(at).node)
  const hinted = () => nodes().flatMap(({ copies }) => copies.hints.kept)
  const counted = (name: NodeCount) => nodes().reduce((sum, { counts }) => sum + counts[name], 0)
  cluster.kill(2)
  for (let at = 0; at < 5; at++) await cluster.member(0).client.put(`key-${at}`, { value: at })
  await until(() => hinted().reduce((sum, { copies }) => sum + copies, 0) === 5)
  assert.deepEqual(new Set(hinted().map(({ home }) => home)), new Set(['node-2']))
  for (const { up, oldestMs } of hinted()) assert.ok(!up && oldestMs >= 0)
  cluster.restart(2)
  await until(() => hinted().length === 0)
  assert.deepEqual([counted('hintsKept'), counted('hintsDelivered')], [5, 5])
  assert.ok(counted('suspicions') > 0 && counted('recoveries') > 0)
  assert.equal(cluster.member(2).storage.count('record'), 5)
})

test('a damaged copy that nobody reads is found, and the log names its object', async () => {
  await using cluster = createCluster(3, sandbox, {
    quorum: { n: 3, r: 1, w: 3 },
    checkEveryMs: 50
  })
  await cluster.member(0).client.put('quiet', { value: 'x' })
  const { storage, logged } = cluster.member(2)
  assert.ok(storage.faults.flipBit('record', keyBytes('quiet')))
  await until(() => logged.length > 0 && storage.count('record') === 0)
  assert.deepEqual(
    logged.map(({ event, details }) => [event, details]),
    [['copy-damaged', { key: 'quiet' }]]
  )
})

test('a sweep lets the event loop run between the pages of the index', async (t) => {
  await using cluster = createCluster(1, sandbox, {
    quorum: { n: 1, r: 1, w: 1 },
    reclaimEveryMs: 20
  })
  const { client, storage, meetNeighbours } = cluster.member(0)
  // The sweep looks for these values when they would have expired, and finds nothing to write.
  for (let at = 0; at < 600; at += 100) {
    const keys = Array.from({ length: 100 }, (_, more) => `key-${at + more}`)
    await Promise.all(keys.map((key) => client.set(key, 1, { ttl: '2m' })))
    await Promise.all(keys.map((key) => client.set(key, 2)))
  }
  // The clock says that ten minutes have passed, and each cell of a page seems to take a
  // millisecond.
  const [wall, now, scan] = [
    Date.now,
    performance.now.bind(performance),
    storage.scan.bind(storage)
  ]
  let cells = 0
  let inThisIteration = 0
  let most = 0
  t.mock.method(Date, 'now', () => wall() + 600_000)
  t.mock.method(performance, 'now', () => now() + cells)
  t.mock.method(storage, 'scan', (...[table, span]: Parameters<typeof scan>) => {
    if (table === 'index') {
      cells++
      if (inThisIteration++ === 0) setImmediate(() => (inThisIteration = 0))
      most = Math.max(most, inThisIteration)
    }
    return scan(table, span)
  })
  meetNeighbours()
  await until(() => cells >= 512)
  // One page has 128 cells (LISTED_CELLS in replication's ending/sweep.ts).
  assert.equal(most, 128)
})

test('a failed assertion is logged and counted, and the node keeps running', async () => {
  await using cluster = createCluster(1, sandbox, { quorum: { n: 1, r: 1, w: 1 } })
  const { client, driver, logged, node, id } = cluster.member(0)
  // Only a faulty driver gives two requests the same number. The second is refused at once, so the
  // answer to the first is one too many.
  const input = { type: 'client.request', id: 1_000, request: { op: 'get', key: 'k' } } as const
  driver.feed({ ...input, caller: { id } })
  driver.feed({ ...input, caller: { id, proof: 'none' } })
  await until(() => logged.length > 0)
  assert.deepEqual(
    logged.map(({ level, event }) => [level, event]),
    [['error', 'invariant-broken']]
  )
  await client.put('k', { value: 1 })
  assert.equal(node.counts.invariantsBroken, 1)
})

test('an object whose only copy is damaged is reported as lost', async () => {
  await using cluster = createCluster(1, sandbox, {
    quorum: { n: 1, r: 1, w: 1 },
    checkEveryMs: 50
  })
  await cluster.member(0).client.put('alone', { value: 'x', n: 1 })
  const { storage, logged } = cluster.member(0)
  assert.ok(storage.faults.flipBit('record', keyBytes('alone')))
  await until(() => logged.length > 0)
  assert.deepEqual(
    logged.map(({ event, details }) => [event, details]),
    [['object-lost', { key: 'alone' }]]
  )
})

test('a put whose client has gone is not made by a node that was paused', async (t) => {
  await using cluster = createCluster(1, sandbox, { quorum: { n: 1, r: 1, w: 1 } })
  const { client, node } = cluster.member(0)
  const code = 'export default { colour: "red", onUpdate (incoming) { return incoming } }'
  const { context } = await client.put('key', { code, n: 1 })
  const real = performance.now.bind(performance)
  let stoodMs = 0
  t.mock.method(performance, 'now', () => real() + stoodMs)
  const gone = new AbortController()
  // While the handler runs, the process is paused.
  const put = client.put('key', {
    value: { colour: 'blue' },
    update: true,
    context,
    signal: gone.signal
  })
  stoodMs = 1_000
  gone.abort()
  await assert.rejects(put, { code: 'TIMEOUT' })
  await until(() => node.load.turns === 0)
  assert.equal(node.counts.abandoned, 1)
  assert.deepEqual((await client.get('key')).value, { colour: 'red' })
})

test('a handler that overruns fails typed, leaves the object as it was, and the node serves on', async () => {
  await using cluster = createCluster(3, sandbox)
  const { client } = cluster.member(0)
  const code =
    'export default { n: 1, onGet (caller) { if (caller.payload) { this.n = 2; for (;;); } return this.n } }'
  await client.put('trap', { code })
  await assert.rejects(client.get('trap', { payload: true }), { code: 'INSTRUCTIONS_EXCEEDED' })
  assert.equal((await client.get('trap')).value, 1)
})

test('concurrent puts are siblings, and a put with their context supersedes both', async () => {
  await using cluster = createCluster(3, sandbox)
  const { client } = cluster.member(1)
  const { context } = await client.get('cart')
  await client.put('cart', { value: ['milk'], context })
  await client.put('cart', { value: ['eggs'], context })
  const both = await client.get('cart')
  assert.deepEqual(
    both.siblings?.map(({ value }) => value),
    [['milk'], ['eggs']]
  )
  await client.put('cart', { value: ['milk', 'eggs'], context: both.context })
  const one = await client.get('cart')
  assert.deepEqual([one.value, one.siblings], [['milk', 'eggs'], undefined])
})

test('what a request may not contain is refused with a code', async () => {
  await using cluster = createCluster(3, sandbox)
  const { client } = cluster.member(0)
  await assert.rejects(client.put('', { value: 1 }), { code: 'KEY_INVALID' })
  await assert.rejects(client.put('k', {}), { code: 'REQUEST_INVALID' })
  await assert.rejects(client.put('k', { code: 'export default {', value: {} }), {
    code: 'CODE_INVALID'
  })
  await assert.rejects(client.put('k', { code: 'export default "\ud800"' }), {
    code: 'CODE_INVALID'
  })
  await assert.rejects(client.put('k', { code: 'export default {}', value: 5 }), {
    code: 'REQUEST_INVALID'
  })
  await assert.rejects(client.put('k', { value: 'x'.repeat(1_100_000) }), {
    code: 'VALUE_TOO_LARGE'
  })
  await assert.rejects(client.put('k', { value: 1, context: 'rubbish' }), {
    code: 'CONTEXT_INVALID'
  })
  await assert.rejects(client.put('k', { value: 1, n: 2, w: 3 }), { code: 'QUORUM_INVALID' })
  await assert.rejects(client.put('k', { value: 1, ttl: 'soon' }), { code: 'DURATION_INVALID' })
  assert.equal((await client.get('k')).found, false)
})

test('concurrent versions merge; a merge that fails leaves them apart, and is counted', async () => {
  await using cluster = createCluster(3, sandbox)
  const { client } = cluster.member(0)
  const merging = (body: string) => `export default { items: [], onMerge (siblings) { ${body} } }`
  const union = merging('return { items: siblings.flatMap(({ state }) => state.items).sort() }')
  const failing = merging('throw new Error("no idea")')
  for (const [key, code] of [
    ['union', union],
    ['failing', failing]
  ] as const)
    await client.restore(
      key,
      ['milk', 'eggs'].map((item) => ({ code, handlers: ['onMerge'], value: { items: [item] } }))
    )

  assert.deepEqual((await client.get('union')).value, { items: ['eggs', 'milk'] })
  const { siblings = [] } = await client.get('failing')
  assert.equal(siblings.length, 2)
  const failures = [0, 1, 2].map((at) => cluster.member(at).counters.all().failedMerges)
  assert.equal(
    failures.reduce((sum, count) => sum + count, 0),
    1
  )
})

test('objects that read coordinates get the caller’s and the node’s, through any node', async () => {
  await using cluster = createCluster(3, sandbox, { coordinatesEveryMs: 50 })
  const places = () => [0, 1, 2].map((at) => cluster.member(at).node.peers.coordinates.own)
  await until(() => places().every((place) => place !== undefined))
  const handlers = {
    asking: 'return [caller.id, caller.coordinates, comet.coordinates()]',
    computing: 'const name = "coordi" + "nates"; return [caller.id, caller[name], comet[name]()]',
    silent: 'return caller // coordinates\n'
  }
  for (const [key, body] of Object.entries(handlers))
    await cluster
      .member(0)
      .client.put(key, { code: `export default { onGet (caller) { ${body} } }` })
  for (let at = 0; at < 3; at++) {
    const { client, id } = cluster.member(at)
    for (const key of ['asking', 'computing']) {
      const told = (await client.get(key)).value as unknown as [string, Coordinate, Coordinate]
      assert.equal(told[0], id)
      assert.ok(distance(told[1], told[2]) >= 0)
    }
    assert.deepEqual((await client.get('silent')).value, { id })
  }
})

test('gets go to the coordinator where the handler uses `local`, and only there, whatever words its code has', async () => {
  await using cluster = createCluster(3, sandbox)
  const handlers = {
    counting: 'return local.gets = (local.gets ?? 0) + 1',
    computing: 'const own = globalThis["lo" + "cal"]; return own.gets = (own.gets ?? 0) + 1',
    silent: 'return 1 // local, locale\n'
  }
  const found: Record<string, unknown> = {}
  for (const [key, body] of Object.entries(handlers)) {
    await cluster.member(0).client.put(key, { code: `export default { onGet () { ${body} } }` })
    const gets = []
    for (let at = 0; at < 3; at++) gets.push(await cluster.member(at).client.get(key))
    found[key] = [
      gets.map(({ value }) => value),
      new Set(gets.map(({ coordinator }) => coordinator)).size
    ]
  }
  assert.deepEqual(found, {
    counting: [[1, 2, 3], 1],
    computing: [[1, 2, 3], 1],
    silent: [[1, 1, 1], 3]
  })
})

test('an object that asks for coordinates before there are any gets undefined', async () => {
  await using cluster = createCluster(3, sandbox)
  const code =
    'export default { onGet (caller) { return [caller.coordinates ?? 0, comet.coordinates() ?? 0] } }'
  await cluster.member(0).client.put('k', { code })
  assert.deepEqual((await cluster.member(0).client.get('k')).value, [0, 0])
})

test('a failed check of the sources at the start is printed, and the node serves', async (t) => {
  await using cluster = createCluster(1, sandbox, { quorum: { n: 1, r: 1, w: 1 } })
  const printed = t.mock.method(console, 'error', () => {})
  const sources = Object.getPrototypeOf(diskSources(cluster.member(0).storage))
  t.mock.method(sources, 'checkAll', () => Promise.reject(new Error('unreadable')))
  cluster.kill(0)
  cluster.restart(0)
  await cluster.member(0).client.put('k', { value: 1 })
  assert.match(String(printed.mock.calls[0]?.arguments), /unreadable/)
})
