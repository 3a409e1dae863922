// An object sets its timers according to its state. These tests check the timers after that state
// was changed on both sides of a partition, and merged.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { send, twoSides } from '../../support/two-sides.ts'

const UNION = `for (const { state } of all) for (const job in state.done) this.done[job] = Math.max(this.done[job] ?? 0, state.done[job])`

/**
 * A queue sets its timer `flush` for the first job only. A get answers with `done`, which has for
 * each job or other timer how often it has run: 0 for a job that waits, and 9 for a cancelled one.
 */
const queue = ({
  timer = "{ after: '1m' }",
  inMerge = '',
  inTimer = '',
  isMerged = true
} = {}) => `export default {
  done: {},
  waiting() { return Object.keys(this.done).filter((job) => this.done[job] === 0) },
  onPut() { comet.clearTimer('tick') },
  onUpdate({ add, cancel, set = {} }) {
    if (add && this.waiting().length === 0) comet.setTimer('flush', ${timer})
    if (add) this.done[add] = 0
    if (cancel) this.done[cancel] = 9
    if (cancel && this.waiting().length === 0) comet.clearTimer('flush')
    for (const name in set) comet.setTimer(name, set[name])
  },
  onTimer({ name }) {
    ${inTimer}
    if (name !== 'flush') return void (this.done[name] = (this.done[name] ?? 0) + 1)
    if (this.waiting().length === 0) comet.clearTimer('flush')
    for (const job of this.waiting()) this.done[job]++
  },
  ${isMerged ? `onMerge(all) { ${UNION}; ${inMerge} },` : ''}
  onGet() { return this.done }
}`

type Sides = Awaited<ReturnType<typeof twoSides>>

const timersOf = async ({ right }: Sides) =>
  (await right.inspect('k')).versions.flatMap(({ timers = [] }) => timers)

describe('onMerge', () => {
  /** One side cancels the only job, and the other adds one. */
  async function crossed(inMerge: string) {
    const k = await twoSides(queue({ timer: "{ after: '10m' }", inMerge }))
    await send(k.left, { add: 'a' })
    await k.split()
    await send(k.left, { cancel: 'a' })
    await send(k.right, { add: 'b' })
    return k
  }

  test('that says nothing leaves a cleared timer cleared', async () => {
    await using k = await crossed('')
    await k.heal()
    assert.deepEqual([await k.answers(), await timersOf(k)], [[{ a: 9, b: 0 }], []])
  })

  test('sets a timer that one side has cleared, for exactly its time', async () => {
    await using k = await crossed(
      `comet.setTimer('flush', { at: new Date(all[0].writtenAt + 300_000) })`
    )
    const { writtenAt } = (await k.left.inspect('k')).versions[0]!
    await k.heal()
    assert.ok(Math.abs((await timersOf(k))[0]!.due - writtenAt - 300_000) < 1_000)
    await k.network.advance('5m')
    assert.deepEqual(await k.answers(), [{ a: 9, b: 1 }])
  })

  test('sets a timer for a time that has passed, which runs at once', async () => {
    await using k = await crossed(
      `comet.setTimer('flush', { at: 0 }); comet.setTimer('beat', { at: 0, every: '1000d' })`
    )
    await k.heal()
    assert.deepEqual(await k.answers(), [{ a: 9, b: 1, beat: 1 }])
  })

  test('does not make all homes tick at once with a time that has passed', async () => {
    const inMerge = `if (this.waiting().length > 0) comet.setTimer('flush', { at: 0 })`
    await using k = await twoSides(
      queue({ timer: "{ after: '1h' }", inMerge, inTimer: 'comet.log(name)' }),
      {
        nodes: 3,
        n: 3
      }
    )
    await k.split()
    await send(k.left, { add: 'a' })
    await send(k.right, { add: 'b' })
    await k.heal()
    assert.deepEqual([await k.answers(), k.network.logs('k').length], [[{ a: 1, b: 1 }], 1])
  })

  test('clears a timer that a side has set', async () => {
    await using k = await crossed(`comet.clearTimer('late')`)
    await send(k.right, { set: { late: { after: '5m' }, kept: { after: '5m' } } })
    await k.heal()
    await k.network.advance('6m')
    assert.deepEqual(await k.answers(), [{ a: 9, b: 0, kept: 1 }])
  })

  for (const options of [`{ after: '1m' }`, `{ every: '1m' }`])
    test(`fails with ${options}, because it has no clock`, async () => {
      await using k = await crossed(`comet.setTimer('flush', ${options})`)
      await k.heal()
      assert.equal((await k.answers()).length, 2)
      assert.match(
        JSON.stringify(k.network.logs('k')),
        /setTimer\(\) without \{ at \} is not available in onMerge/
      )
    })

  for (const options of [`{ after: '1m' }`, '{ at: Date.now() + 60_000 }'])
    test(`keeps a timer if it clears it, and catches the error of setting it to ${options}`, async () => {
      const inMerge = `try { comet.clearTimer('late'); comet.setTimer('late', ${options}) } catch {}`
      await using k = await crossed(inMerge)
      await send(k.right, { set: { late: { after: '5m' } } })
      await k.heal()
      await k.network.advance('6m')
      assert.deepEqual(await k.answers(), [{ a: 9, b: 0, late: 1 }])
    })

  test('leaves a timer that one side can later move, like any other', async () => {
    await using k = await crossed(`comet.setTimer('flush', { at: all[0].writtenAt + 600_000 })`)
    await k.heal()
    await k.split()
    await send(k.left, { set: { flush: { after: '2h' } } })
    await send(k.right, { add: 'c' })
    await k.heal()
    await k.network.advance('15m')
    assert.deepEqual(await k.answers(), [{ a: 9, b: 0, c: 0 }])
  })

  test('keeps its timer against a third side that has only postponed it', async () => {
    const inMerge = `comet.setTimer('flush', { at: all[0].writtenAt + 600_000 })`
    await using k = await twoSides(queue({ timer: "{ after: '1h' }", inMerge }), { nodes: 3, n: 3 })
    const third = k.network.nodes[2]!
    await send(k.left, { add: 'a' })
    await send(k.left, { cancel: 'x' })
    await k.network.advance('1s')
    for (const node of [k.left, k.right]) k.network.partition([node])
    await k.network.advance('20s')
    await send(k.left, { add: 'b' })
    await send(k.right, { add: 'c' })
    await send(third, { set: { flush: { after: '2h' } } })
    k.network.heal()
    k.network.partition([third])
    await k.network.advance('1m')
    await k.heal()
    await k.network.advance('10m')
    assert.deepEqual(await k.answers(), [{ a: 1, b: 1, c: 1, x: 9 }])
  })
})

describe('a timer that has run only on the other side', () => {
  /** The left side adds the job `b`, and is down while the other runs the timer for `a`. */
  async function missed(code: string, first: object = { add: 'a' }) {
    const k = await twoSides(code)
    await send(k.left, first)
    await k.split()
    await send(k.left, { add: 'b' })
    return k
  }

  test('runs again, and does the work of both sides once', async () => {
    await using k = await missed(queue())
    await k.returnAfter('5m')
    assert.deepEqual(await k.answers(), [{ a: 1, b: 1 }])
  })

  for (const [merging, merge] of [
    ['with', {}],
    ['without', { isMerged: false }]
  ] as const)
    test(`runs again even if that side has set and run it once more, ${merging} an onMerge`, async () => {
      await using k = await missed(queue(merge))
      k.left.crash()
      await k.network.advance('2m')
      await send(k.right, { add: 'c' })
      await k.returnAfter('5m')
      const jobs = (await k.answers()).flatMap((done) => Object.entries(done as object))
      assert.deepEqual([...new Set(jobs.map(String))].sort(), ['a,1', 'b,1', 'c,1'])
    })

  test('runs at one home only, however long ago it was due', async () => {
    await using k = await twoSides(queue({ inTimer: 'comet.log(this.waiting())' }), {
      nodes: 3,
      n: 3
    })
    await send(k.left, { add: 'a' })
    await k.split()
    await send(k.left, { add: 'b' })
    await k.returnAfter('5m')
    assert.deepEqual(
      k.network.logs('k').map(({ text }) => text),
      ['a', 'b']
    )
  })

  test('runs again for a change of a crdt field', async () => {
    const code = `export default {
      jobs: crdt.set(),
      done: crdt.set(),
      onPut() { comet.setTimer('work', { after: '1m' }) },
      onUpdate({ add }) { this.jobs.add(add) },
      onTimer() { for (const job of this.jobs) this.done.add(job) },
      onGet() { return [...this.done].sort() }
    }`
    await using k = await missed(code)
    await k.returnAfter('5m')
    assert.deepEqual(await k.answers(), [['a', 'b']])
  })

  /** A queue whose timer `flush` is due only after a day, and so does not fire in a test. */
  const slow = (inTimer = '', inMerge = '') => queue({ timer: `{ after: '1d' }`, inTimer, inMerge })
  const ONCE = { once: { after: '1m' } }
  const ONCE_AND_LATE = { ...ONCE, late: { after: '3m' } }
  const inOnce = (action: string) => `if (name === 'once') ${action}`

  for (const [what, code, set, runs] of [
    ['runs again even if it only counts', slow(), ONCE, { once: 2 }],
    [
      'runs again if its tick has changed nothing',
      slow(`if (this.done.b === undefined) return`),
      ONCE,
      { once: 1 }
    ],
    [
      'runs again if its tick has set it for later',
      slow(inOnce(`comet.setTimer('once', { after: '1h' })`)),
      ONCE,
      { once: 2 }
    ],
    ['does not run again if it repeats', slow(), { beat: { every: '4m' } }, { beat: 1 }],
    ['stays cleared if onMerge clears it', slow('', `comet.clearTimer('once')`), ONCE, { once: 1 }],
    ['stays cleared if its tick has cleared it', slow('comet.clearTimer(name)'), ONCE, { once: 1 }],
    [
      'stays cleared if it repeats, and its tick has cleared it',
      slow('comet.clearTimer(name)'),
      { beat: { every: '1m' } },
      { beat: 1 }
    ],
    [
      'leaves a timer cleared that its tick has cleared',
      slow(inOnce(`comet.clearTimer('late'), comet.clearTimer('once')`)),
      ONCE_AND_LATE,
      { once: 1 }
    ],
    [
      'leaves a timer postponed that its tick has postponed',
      slow(inOnce(`comet.setTimer('late', { after: '1h' }), comet.clearTimer('once')`)),
      ONCE_AND_LATE,
      { once: 1 }
    ]
  ] as const)
    test(what, async () => {
      await using k = await missed(code, { set })
      await k.returnAfter('5m')
      assert.deepEqual(await k.answers(), [{ b: 0, ...runs }])
    })

  test('does not run again if the other side has left the state alone', async () => {
    await using k = await twoSides(slow())
    await send(k.left, { set: ONCE })
    await k.split()
    await send(k.left, { set: { other: { after: '1h' } } })
    await k.returnAfter('5m')
    assert.deepEqual(await k.answers(), [{ once: 1 }])
  })

  test('does not run again if only a tick has changed the state on the other side', async () => {
    const code = slow(`if (name === 'early' && comet.getNodeID() !== 'n0') return`)
    await using k = await twoSides(code)
    await send(k.left, { set: { early: { after: '1m' }, once: { after: '3m' } } })
    await k.split()
    await k.network.advance('1m')
    await k.returnAfter('5m')
    assert.deepEqual(await k.answers(), [{ early: 1, once: 1 }])
  })

  test('is due when the sides meet, while the other timers keep their times', async () => {
    await using k = await missed(slow('comet.log(arguments[0].due)'), { set: ONCE })
    const [flush] = (await k.left.inspect('k')).versions[0]!.timers!.filter(
      ({ name }) => name === 'flush'
    )
    const downAt = k.network.time
    await k.returnAfter('5m')
    assert.ok(Number(k.network.logs('k').at(-1)!.text) > downAt + 300_000)
    assert.deepEqual(await timersOf(k), [flush])
  })
})

for (const [what, setters, options] of [
  ['both sides have', 'n0 n1', ''],
  ['repeats', 'n0', `every: '1h'`],
  ['runs at each replica', 'n0', `on: 'replica'`]
] as const)
  test(`a merge does not delay an overdue timer that ${what}`, async () => {
    const inTimer = `const { due } = arguments[0]
      if (name === 'late') return comet.log(due)
      if ('${setters}'.includes(comet.getNodeID())) comet.setTimer('late', { at: due + 300_000, ${options} })`
    await using k = await twoSides(queue({ timer: `{ after: '1d' }`, inTimer }))
    await send(k.left, { set: { first: { at: k.network.time + 60_000 } } })
    await k.split()
    await send(k.left, { add: 'a' })
    await send(k.right, { add: 'b' })
    await k.network.advance('2m')
    const late = (await k.left.inspect('k')).versions[0]!.timers!.find(
      ({ name }) => name === 'late'
    )!
    await k.meet()
    for (const node of k.network.nodes) node.crash()
    await k.network.advance('5m')
    for (const node of k.network.nodes) node.restart()
    await k.network.advance('1m')
    assert.equal(Number(k.network.logs('k')[0]!.text), late.due)
  })

test('a one-shot timer that has run on both sides does not run again', async () => {
  await using k = await twoSides(queue({ timer: `{ after: '1d' }` }))
  await send(k.left, { set: { once: { after: '1m' } } })
  await k.split()
  await send(k.left, { add: 'a' })
  await send(k.right, { add: 'b' })
  await k.network.advance('2m')
  await k.heal()
  assert.deepEqual(await k.answers(), [{ a: 0, b: 0, once: 1 }])
})
