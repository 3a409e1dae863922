// `comet.rows` in each kind of thread, on rows that a Map keeps.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createSandbox, type Invocation, type Rows, type Value } from '../src/index.ts'
import { ROW_LIMITS } from '../src/limits.ts'
import { code, comparable, event, get, object, reply } from './support.ts'

const [inThread, inWorker, attempting] = await Promise.all([
  createSandbox({ workers: 0 }),
  createSandbox({ workers: 1 }),
  createSandbox({ workers: 1, attempts: true })
])
after(() => Promise.all([inThread, inWorker, attempting].map((sandbox) => sandbox.close())))

/**
 * A store of rows in a Map, in which each run starts from `initial`. `latest` has the rows of the
 * last run. Ranges are prefixes.
 */
function stored(initial: Iterable<readonly [string, Value]> = []) {
  const kept = { latest: new Map(initial), runs: 0 }
  const rows = (): Rows => {
    const map = new Map(initial)
    Object.assign(kept, { latest: map, runs: kept.runs + 1 })
    const within = (prefix = '') => [...map.keys()].filter((key) => key.startsWith(prefix)).sort()
    return {
      get: (key) =>
        key === 'forbidden'
          ? { code: 'ROWS_EXCEEDED', message: 'too much' }
          : { value: map.get(key) },
      list: ({ prefix }, limit) => ({
        value: within(prefix)
          .slice(0, limit)
          .map((key) => ({ key, value: map.get(key)! }))
      }),
      count: ({ prefix }) => ({ value: within(prefix).length }),
      set: (key, value) => void (value === undefined ? map.delete(key) : map.set(key, value))
    }
  }
  return Object.assign(kept, { rows })
}

const cards = (count: number) =>
  Array.from(
    { length: count },
    (_, at) => [`card/${1_000 + at}`, { title: `card ${at}`, tags: ['a', 'b'] }] as const
  )

const MIXED = `const cards = comet.rows.within('card/')
  const card = cards.get('1000')
  cards.put('0', card)
  card.title = 'changed after the put'
  cards.delete('1001')
  const seen = [cards.list({ limit: 2 }), cards.count(), cards.get('1001') === undefined, comet.rows.get('none') ?? 0]
  comet.rows.put('last', [new Uint8Array([1]), 2n, null])
  return seen`

test('a handler reads its own writes, with the same outcome and counts in every thread', async () => {
  const outcomes: string[] = []
  for (const run of [
    inThread.invoke.bind(inThread),
    inWorker.invoke.bind(inWorker),
    attempting.attempt.bind(attempting)
  ]) {
    const kept = stored(cards(3))
    const outcome = await run({
      code: object('onGet ()', MIXED),
      event: event('get'),
      rows: kept.rows
    })
    assert.ok(outcome?.ok)
    const first = { title: 'card 0', tags: ['a', 'b'] }
    assert.deepEqual(outcome.reply, [
      [
        { key: '0', value: first },
        { key: '1000', value: first }
      ],
      3,
      true,
      0
    ])
    assert.equal(outcome.repeatable, false)
    assert.deepEqual([...kept.latest.keys()].sort(), ['card/0', 'card/1000', 'card/1002', 'last'])
    assert.deepEqual(kept.latest.get('last'), [new Uint8Array([1]), 2n, null])
    outcomes.push(comparable(outcome))
  }
  assert.equal(new Set(outcomes).size, 1)
})

test('a run that begins again does not see the writes of the attempt', async () => {
  const kept = stored([['n', 0], ...cards(200)])
  const body = `comet.rows.put('n', comet.rows.get('n') + 1); comet.rows.list({ limit: 200 }); return comet.rows.get('n')`
  const invocation: Invocation = {
    code: object('onGet ()', body),
    event: event('get'),
    rows: kept.rows
  }
  assert.equal(attempting.attempt(invocation), undefined)
  const outcome = await attempting.invoke(invocation)
  assert.deepEqual([outcome.ok && outcome.reply, kept.runs], [1, 2])
})

test('handlers that queue in one worker each read their own rows', async () => {
  const replies = Array.from({ length: 300 }, (_, at) =>
    at % 3 === 0
      ? reply(inWorker, `return ${at % 2}`).then(() => at)
      : reply(inWorker, `return comet.rows.get('n') + comet.rows.count() - 1`, {
          rows: stored([['n', at]]).rows
        })
  )
  assert.deepEqual(await Promise.all(replies), [...replies.keys()])
})

test('what is read does not count as the memory of the handler, and what it builds still does', async () => {
  const { rows } = stored([['large', 'x'.repeat(65_000)], ...cards(1_000)])
  const reading = `const all = comet.rows.list({ limit: 1000 }); const large = [1, 2, 3].map(() => comet.rows.get('large'))`
  assert.equal(
    await reply(inWorker, `${reading}; return all.length + large.length`, { rows }),
    1_003
  )
  const filling = `comet.rows.get('card/1000'); const all = []; for (;;) all.push('x'.repeat(5000) + all.length)`
  const outcome = await get(inWorker, filling, { rows })
  assert.deepEqual(!outcome.ok && [outcome.error.code, outcome.error.allowed], [
    'MEMORY_EXCEEDED',
    100_000
  ])
  assert.equal(await code(inThread, `for (;;) comet.rows.get('none')`, { rows }), 'STEPS_EXCEEDED')
})

test('rows that do not fit into the heap end the run, which reports the work of decoding them', async () => {
  const { rows } = stored(
    Array.from({ length: 4 }, (_, at) => [`${at}`, Array.from({ length: 60_000 }, () => [])])
  )
  const outcome = await get(inThread, 'try { comet.rows.list() } catch {}', { rows })
  assert.equal(!outcome.ok && outcome.error.code, 'MEMORY_EXCEEDED')
  const { steps, loading = 0 } = outcome.usage
  assert.ok(steps > 0 && steps < 10_000 && loading > 1_000_000, JSON.stringify(outcome.usage))
  assert.equal(await reply(inThread, 'return comet.rows.get("0").length', { rows }), 60_000)
})

test('the default limits of an event allow the most rows, and the most bytes', async () => {
  for (const [count, value] of [
    [ROW_LIMITS.writtenRows, `{ title: 'card ' + at, done: false, note: 'x'.repeat(100) }`],
    [16, 'large']
  ] as const) {
    const kept = stored()
    await reply(
      inWorker,
      `const large = 'x'.repeat(65_000); for (let at = 0; at < ${count}; at++) comet.rows.put('k' + at, ${value})`,
      {
        rows: kept.rows
      }
    )
    assert.equal(kept.latest.size, count)
  }
})

for (const [call, expected, message] of [
  [`get(7)`, 'ARGUMENT_INVALID', /pad numbers/],
  [`put('é'.repeat(513), 1)`, 'ARGUMENT_INVALID', /1,026 bytes; at most 1,024/],
  [`put('a')`, 'ARGUMENT_INVALID', /needs a value/],
  [`put('\\ud800', 1)`, 'VALUE_INVALID', /the key.*surrogate/],
  [`put('a', { when: new Date(NaN) })`, 'VALUE_INVALID', /the row\.when/],
  [`put('a', { run() {} })`, 'VALUE_INVALID', /the row\.run is a function/],
  [`put('a', 'x'.repeat(65_536))`, 'ROW_TOO_LARGE', /65,536 bytes/],
  [
    `put('a', Array(40).fill(0).reduce((half) => [half, half], 0))`,
    'ROW_TOO_LARGE',
    /65,536 bytes/
  ],
  [`list('card/')`, 'ARGUMENT_INVALID', /has to be an object/],
  [`list({ startAfter: 'a' })`, 'ARGUMENT_INVALID', /no option startAfter/],
  [`list({ limit: 1.5 })`, 'ARGUMENT_INVALID', /whole number/],
  [`list({ limit: 1001 })`, 'ROWS_EXCEEDED', /at most 1,000 rows/],
  [`list({ revers: true })`, 'ARGUMENT_INVALID', /the nearest one is reverse/],
  [`get('forbidden')`, 'ROWS_EXCEEDED', /too much/],
  [
    `count(); for (let at = 0; at <= 1000; at++) comet.rows.delete('a')`,
    'ROWS_EXCEEDED',
    /1,000 rows/
  ],
  [
    `count(); for (const large of Array(17).fill('x'.repeat(65_000))) comet.rows.put('a', large)`,
    'ROWS_EXCEEDED',
    /1,048,576 bytes/
  ]
] as const)
  test(`comet.rows.${call} throws ${expected}, which the handler can catch`, async () => {
    const body = `try { comet.rows.${call} } catch ({ code, message }) { return [code, message] }`
    const [thrown, text] = (await reply(inThread, body, { rows: stored().rows })) as string[]
    assert.equal(thrown, expected, text)
    assert.match(text!, message)
  })

test('a loop over missing rows ends at the limit of calls, even if it catches errors', async () => {
  let reads = 0
  const rows = () => ({ ...stored().rows(), get: () => ({ value: void reads++ }) })
  const body = `for (;;) try { comet.rows.get('none') } catch {}`
  const limits = { instructions: 200_000_000, steps: 420_000_000 }
  assert.equal(await code(inThread, body, { rows, limits }), 'ROWS_EXCEEDED')
  // This is `ROW_LIMITS.calls` (../src/limits.ts).
  assert.equal(reads, 40_000)
})

test('there are no rows without a store, in onMerge, or while the module loads', async () => {
  const without = await get(inThread, `comet.rows.get('a')`)
  assert.equal(!without.ok && without.error.thrown, 'ROWS_UNAVAILABLE')
  const { rows } = stored()
  const merging = await inThread.invoke({
    code: object('onMerge ()', `comet.rows.get('a')`),
    event: event('merge', { siblings: [] }),
    rows
  })
  assert.equal(!merging.ok && merging.error.thrown, 'IMPURE')
  const loading = await inThread.invoke({
    code: object('onGet ()', '', `comet.rows.put('a', 1)`),
    event: event('get'),
    rows
  })
  assert.match(loading.ok ? '' : loading.error.message, /while the module loads/)
})

test('a store that throws ends the run, whatever the handler catches, and the worker continues', async () => {
  const rows = (): Rows => assert.fail('the disk is gone')
  for (const call of [`get('a')`, `put('a', 1)`])
    assert.equal(
      await code(inWorker, `try { comet.rows.${call} } catch {}`, { rows }),
      'SANDBOX_FAULT'
    )
  assert.equal(await reply(inWorker, 'return 1'), 1)
})
