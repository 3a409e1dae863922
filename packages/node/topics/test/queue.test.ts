// How announcements, renewals and withdrawals queue, retry and end.
// `world.outcome` (world.ts) returns how a call has ended, and after how many milliseconds.
import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import { fail, MINUTE, SECOND, World } from './world.ts'

/** A peer with `count` topics. `announced` counts the buckets that have a live announcement. */
async function start(count = 0) {
  const world = new World()
  const ann = await world.peer('ann')
  const topics = Array.from({ length: count }, (_, at) => `file ${at}`)
  const announceAll = () => Promise.all(topics.map((topic) => ann.announce(topic)))
  const announced = () =>
    [...world.buckets.values()].filter(({ entries }) => entries[0]?.body).length
  return { world, ann, announceAll, announced }
}

test('32 topics are in flight at a time, and a stop lasts while withdrawals succeed', async () => {
  const { world, ann, announceAll, announced } = await start(129)
  world.latencyMs = 3 * SECOND
  // 129 topics take five rounds of 3 s.
  assert.deepEqual(await world.outcome(announceAll()), ['done', 15 * SECOND])
  assert.deepEqual(
    [announced(), world.takePuts('ann').filter(({ at }) => at === world.now - 15 * SECOND).length],
    [129, 32]
  )
  assert.deepEqual(await world.outcome(ann.stop()), ['done', 15 * SECOND])
  assert.deepEqual([announced(), world.warnings], [0, []])
})

test('a call goes before the renewals that wait, and none of them undoes a withdrawal', async () => {
  const { world, ann, announceAll } = await start(100)
  await announceAll()
  world.latencyMs = 3 * SECOND
  world.takePuts('ann')
  await world.pass(5 * MINUTE + SECOND)
  assert.deepEqual(await world.outcome(ann.withdraw('file 99')), ['done', 5 * SECOND])
  await world.pass(MINUTE)
  assert.equal(world.takePuts('ann').length, 100)
  world.latencyMs = 0
  assert.deepEqual(await world.found('file 99'), [])
})

test('calls for one topic run one after the other', async () => {
  const { world, ann } = await start()
  world.latencyMs = 3 * SECOND
  const calls = Promise.all([ann.announce('chat'), ann.withdraw('chat'), ann.announce('chat')])
  assert.deepEqual(await world.outcome(calls), ['done', 9 * SECOND])
  world.latencyMs = 0
  await world.pass(16 * MINUTE)
  assert.deepEqual(await world.found(), ['ann'])
})

// The pause doubles from 250 ms to 4 s. A job is retried for 20 s, or 32 times under overload.
for (const [code, expectedMs] of [
  ['TIMEOUT', 23_750],
  ['BUSY', 115_750],
  ['BUDGET_EXCEEDED', 115_750],
  ['STORAGE_EXCEEDED', 0],
  ['STOPPING', 0]
] as const)
  test(`an announcement that meets ${code} fails after ${expectedMs} ms, and is not renewed`, async () => {
    const { world, ann } = await start()
    world.before = ({ op }) => op === 'put' && fail(code)
    assert.deepEqual(await world.outcome(ann.announce('chat')), [code, expectedMs])
    world.before = () => {}
    await world.pass(6 * MINUTE)
    assert.deepEqual(await world.found(), [])
  })

test('a call outlasts a short outage, but a bug is not retried', async () => {
  const { world, ann } = await start()
  for (const [call, expected] of [
    ['announce', ['ann']],
    ['withdraw', []]
  ] as const) {
    const end = world.now + 10 * SECOND
    world.before = () => world.now < end && fail('NO_REPLICA')
    assert.deepEqual(await world.outcome(ann[call]('chat')), ['done', 11_750])
    assert.deepEqual(await world.found(), expected)
  }
  world.before = () => assert.fail()
  assert.deepEqual(await world.outcome(ann.announce('chat')), ['AssertionError', 0])
})

test('a withdrawal that fails ends the renewals, and the stop repeats it', async () => {
  const { world, ann } = await start()
  await ann.announce('chat')
  world.before = () => fail('TIMEOUT')
  assert.equal((await world.outcome(ann.withdraw('chat')))[0], 'TIMEOUT')
  world.before = () => {}
  world.takePuts('ann')
  await world.pass(6 * MINUTE)
  assert.deepEqual([world.takePuts('ann'), await world.found()], [[], ['ann']])
  await ann.stop()
  assert.deepEqual(await world.found(), [])
})

test('a stop withdraws what may have been stored, until that has expired', async () => {
  for (const [code, waitMs, puts] of [
    ['TIMEOUT', 14 * MINUTE, 1],
    ['TIMEOUT', 16 * MINUTE, 0],
    ['REFUSED', 0, 0],
    ['BUSY', 0, 0]
  ] as const) {
    const { world, ann } = await start()
    world.after = ({ op }) => op === 'put' && fail(code)
    await world.outcome(ann.announce('chat'))
    world.after = () => {}
    await world.pass(waitMs)
    world.takePuts('ann')
    await ann.stop()
    assert.equal(world.takePuts('ann').length, puts, `${code}, ${waitMs} ms ago`)
  }
})

test('a stop refuses the announcements that wait, and withdraws those in flight', async () => {
  const { world, ann, announced } = await start()
  world.latencyMs = SECOND
  const calls = Promise.allSettled(
    Array.from({ length: 40 }, (_, at) => ann.announce(`file ${at}`))
  )
  await world.pass(1)
  assert.deepEqual(await world.outcome(ann.stop()), ['done', 2 * SECOND - 1])
  const codes = (await calls).flatMap((call) =>
    call.status === 'rejected' ? call.reason.code : []
  )
  assert.deepEqual([codes, world.buckets.size, announced()], [Array(8).fill('STOPPING'), 32, 0])
  for (const call of [ann.announce('chat'), ann.withdraw('chat')])
    await assert.rejects(call, { code: 'STOPPING' })
})

test('a stop sends no renewal that has waited', async () => {
  const { world, ann, announceAll } = await start(33)
  await announceAll()
  world.takePuts('ann')
  world.before = ({ value }) => world.sleep(value?.body ? 2 * SECOND : 0)
  await world.pass(5 * MINUTE + SECOND)
  await world.outcome(ann.stop())
  assert.equal(world.takePuts('ann').filter(({ value }) => value?.body).length, 32)
})

test('a stop waits for a withdrawal that was called before it', async () => {
  const { world, ann: before } = await start()
  await before.announce('chat')
  before.abandon()
  const ann = await world.peer('ann')
  world.latencyMs = SECOND
  assert.equal((await world.outcome(Promise.all([ann.withdraw('chat'), ann.stop()])))[0], 'done')
})

for (const [what, before, expectedMs, cause] of [
  ['fails', () => fail('NO_REPLICA'), 250, 'failed with NO_REPLICA'],
  ['is busy', () => fail('BUSY'), 5 * SECOND, 'this node has stopped before the topic answered'],
  [
    'is silent',
    () => new Promise(() => {}),
    5 * SECOND,
    'this node has stopped before the topic answered'
  ]
] as const)
  test(`if the network ${what}, a stop gives up after ${expectedMs} ms, and says so`, async () => {
    const { world, ann, announceAll } = await start(2)
    await announceAll()
    world.before = before
    assert.deepEqual(await world.outcome(ann.stop()), ['done', expectedMs])
    assert.deepEqual(world.warnings, [
      `2 of this node's announcements could not be withdrawn: ${cause}`
    ])
    world.takePuts('ann')
    await world.pass(6 * MINUTE)
    assert.deepEqual(world.takePuts('ann'), [])
  })

test('a crash ends the retries, and reports nothing', async () => {
  const { world, ann } = await start()
  await ann.announce('chat')
  world.before = () => fail('BUSY')
  await world.pass(5 * MINUTE + SECOND)
  ann.abandon()
  world.takePuts('ann')
  await world.pass(6 * MINUTE)
  assert.deepEqual([world.takePuts('ann'), world.warnings], [[], []])
})

test('a signal ends an announcement at once, and nothing is renewed or retried', async () => {
  const { world, ann } = await start()
  const [first, second] = [new AbortController(), new AbortController()]
  await ann.announce('other', { signal: first.signal })
  await world.pass(1)
  assert.equal(getEventListeners(first.signal, 'abort').length, 0)
  world.latencyMs = SECOND
  const calls = [
    ann.announce('chat', { signal: first.signal }),
    ann.announce('chat', { signal: second.signal })
  ]
  await world.pass(1)
  for (const [at, controller] of [first, second].entries()) {
    controller.abort()
    assert.deepEqual(await world.outcome(calls[at]!), ['AbortError', 0])
  }
  await world.pass(6 * MINUTE)
  assert.equal(
    world.takePuts('ann').filter(({ key }) => key === [...world.buckets.keys()][1]).length,
    1
  )
  assert.deepEqual(await world.outcome(ann.announce('chat', { signal: first.signal })), [
    'AbortError',
    0
  ])
})
