// Timers that follow from an object's state, when that state is merged.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { send, twoSides } from './two-sides.ts'

const UNION = `for (const { state } of all) for (const job in state.done) this.done[job] = Math.max(this.done[job] ?? 0, state.done[job])`

/** A queue sets its timer for the first job only. `done` counts how often each job has run. */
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
    await using k = await crossed(`comet.setTimer('flush', { at: new Date(all[0].writtenAt + 300_000) })`)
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
    await using k = await twoSides(queue({ timer: "{ after: '1h' }", inMerge, inTimer: 'comet.log(name)' }), {
      nodes: 3,
      n: 3
    })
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

  for (const timer of [`{ after: '1m' }`, `{ every: '1m' }`])
    test(`does the work of both sides once (${timer})`, async () => {
      await using k = await missed(queue({ timer }))
      await k.returnAfter('5m')
      assert.deepEqual(await k.answers(), [{ a: 1, b: 1 }])
    })

  for (const [merging, merge] of [
    ['with', {}],
    ['without', { isMerged: false }]
  ] as const)
    test(`does it even if that side has set and run the timer again, ${merging} an onMerge`, async () => {
      await using k = await missed(queue(merge))
      k.left.crash()
      await k.network.advance('2m')
      await send(k.right, { add: 'c' })
      await k.returnAfter('5m')
      const jobs = (await k.answers()).flatMap((done) => Object.entries(done as object))
      assert.deepEqual([...new Set(jobs.map(String))].sort(), ['a,1', 'b,1', 'c,1'])
    })

  test('runs at one home only, however long ago it was due', async () => {
    await using k = await twoSides(queue({ inTimer: 'comet.log(this.waiting())' }), { nodes: 3, n: 3 })
    await send(k.left, { add: 'a' })
    await k.split()
    await send(k.left, { add: 'b' })
    await k.returnAfter('5m')
    assert.deepEqual(
      k.network.logs('k').map(({ text }) => text),
      ['a', 'b']
    )
  })

  const slow = (more: object) => queue({ timer: `{ after: '1h' }`, ...more })
  const ONCE = { set: { once: { after: '1m' } } }

  for (const [what, inTimer] of [
    ['counts', ''],
    ['draws an id', `if (name === 'once') this.done[Math.random()] = 7`],
    [
      'calls other nodes',
      `if (name === 'once') return comet.lookup().then(() => void (this.done.once = 1 + (this.done.once ?? 0)))`
    ]
  ])
    test(`does not run again if it only ${what}, as it has on its own side`, async () => {
      await using k = await missed(slow({ inTimer }), ONCE)
      await k.returnAfter('5m')
      const [done] = (await k.answers()) as Record<string, number>[]
      assert.deepEqual([done!.b, done!.once], [0, 1])
      assert.ok(Object.keys(done!).length <= 3)
    })

  for (const [what, action, answers] of [
    ['delete the object', 'comet.deleteSelf()', []],
    ['set another timer', `comet.setTimer('flush', { after: '1s' })`, [{ b: 1 }]],
    ['call other nodes', 'return comet.lookup().then(() => void this.done.b++)', [{ b: 1 }]]
  ] as const)
    test(`runs again if the other side's change makes it ${what}`, async () => {
      await using k = await missed(
        slow({ inTimer: `if (name === 'once') { if (this.done.b === 0) ${action}; return }` }),
        ONCE
      )
      await k.returnAfter('5m')
      assert.deepEqual(await k.answers(), answers)
    })

  for (const [what, action, isRepeated] of [
    ['charge a fee', 'this.done.fee = (this.done.fee ?? 0) + 1', false],
    ['set another timer', `comet.setTimer('fee', { after: '1s' })`, false],
    ['note the time', 'this.ranAt = Date.now(); this.ranOn = new Date()', true],
    ['set its own timer', `comet.setTimer('once', { after: '1h' })`, true]
  ] as const)
    test(`${isRepeated ? 'does' : 'leaves'} the other side's work if it would also ${what} again`, async () => {
      const inTimer = `if (name === 'once') { ${action}; if (this.done.b === 0) this.done.b++; return }`
      await using k = await missed(slow({ inTimer }), ONCE)
      await k.returnAfter('5m')
      assert.deepEqual(await k.answers(), [isRepeated ? { b: 1 } : { b: 0, fee: 1 }])
    })

  test('does the work that the other side has added to a crdt field', async () => {
    await using k = await missed(`export default {
      jobs: crdt.set(),
      done: crdt.set(),
      onPut() { comet.setTimer('work', { after: '1m' }) },
      last: '',
      onUpdate({ add }) { this.jobs.add(add); this.last = add },
      onMerge(all) { this.last = all.map(({ state }) => state.last).sort().at(-1) },
      onTimer() { for (const job of this.jobs) this.done.add(job) },
      onGet() { return [...this.done].sort() }
    }`)
    await k.returnAfter('5m')
    assert.deepEqual(await k.answers(), [['a', 'b']])
  })

  const FIRST_RESULT = 'all.map(({ state }) => state.result).find(Boolean) ?? 0'
  const HIGHEST_RESULT = 'Math.max(...all.map(({ state }) => state.result))'

  for (const [what, onTimer, merged, result] of [
    ['name another winner', 'this.result = this.items.at(-1)', FIRST_RESULT, 'a'],
    [
      'name another winner, whom the other order keeps',
      'this.result = this.items.at(-1)',
      FIRST_RESULT.replace('find', 'findLast'),
      'a'
    ],
    [
      'only move its time stamp',
      'if (this.items.at(-1) !== "a") this.result = Date.now(); else this.result = 1',
      FIRST_RESULT,
      1
    ],
    ['write another invoice', 'this.result = this.items.length', FIRST_RESULT, 1],
    [
      'charge a fee that it could not before',
      'if (this.items.length > this.result) this.result++',
      HIGHEST_RESULT,
      1
    ],
    [
      'delete what neither side alone would',
      'this.result = 1; if (this.items[1]) comet.deleteSelf()',
      HIGHEST_RESULT,
      1
    ],
    [
      'move a cursor, which it would have on both sides',
      'this.result = this.items.at(-1).charCodeAt(0)',
      HIGHEST_RESULT,
      98
    ]
  ] as const)
    test(`has the result ${result} if it would ${what}`, async () => {
      await using k = await twoSides(`export default {
        items: [],
        result: 0,
        onPut() { comet.setTimer('close', { after: '1m' }) },
        onUpdate({ add }) { this.items.push(add) },
        onTimer() { ${onTimer} },
        onMerge(all) { this.items = [...new Set(all.flatMap(({ state }) => state.items))].sort(); this.result = ${merged} }
      }`)
      await k.split()
      await send(k.right, { add: 'a' })
      await send(k.left, { add: 'b' })
      await k.returnAfter('5m')
      assert.deepEqual(await k.answers(), [{ items: ['a', 'b'], result }])
    })

  const twoJobs = (onTimer: string) => `export default {
    done: {},
    first: null,
    onPut() { comet.setTimer('work', { after: '1m' }) },
    onUpdate({ add }) { this.done[add] = 0 },
    onTimer() { const waiting = Object.keys(this.done).filter((job) => !this.done[job]).sort(); ${onTimer} },
    onMerge(all) { ${UNION}; this.first = all.map(({ state }) => state.first).find(Boolean) ?? null },
    onGet() { return Object.keys(this.done).filter((job) => !this.done[job]) }
  }`
  const ALL_JOBS = 'for (const job of waiting) this.done[job] = 1'

  for (const [what, onTimer, waiting] of [
    [
      'overturn a result that onMerge keeps',
      `${ALL_JOBS}; this.first = Object.keys(this.done).sort().at(-1)`,
      ['b']
    ],
    ['note the time, which onMerge ignores', `${ALL_JOBS}; if (waiting[0]) this.first = Date.now()`, []],
    [
      'do only one job at a time',
      `if (waiting[0]) this.done[waiting[0]] = 1; if (waiting[1]) comet.setTimer('work', { after: '1s' })`,
      []
    ]
  ] as const)
    test(`${waiting.length > 0 ? 'leaves' : 'does'} the other side's job if it would ${what}`, async () => {
      await using k = await missed(twoJobs(onTimer))
      await k.returnAfter('5m')
      assert.deepEqual(await k.answers(), [waiting])
    })

  test('does not run again if its ticks go on, or if onMerge decides about it, and its trials leave no trace', async () => {
    const inTimer = `comet.log(name); if (this.done.b === 0 && name !== 'count') this.done.seen = 1`
    const set = { beat: { every: '4m' }, once: { after: '1m' }, count: { after: '1m' } }
    await using k = await missed(slow({ inTimer, inMerge: `comet.clearTimer('once')` }), { set })
    await k.returnAfter('5m')
    assert.deepEqual(await k.answers(), [{ b: 0, beat: 1, count: 1, once: 1 }])
    assert.deepEqual(
      k.network
        .logs('k')
        .map(({ text }) => text)
        .sort(),
      ['beat', 'count', 'once']
    )
  })

  test('keeps nothing that a trial has put into `local`', async () => {
    const inTimer = 'local.ticks = (local.ticks ?? 0) + 1'
    await using k = await missed(slow({ inTimer }), ONCE)
    await k.returnAfter('5m')
    const ticks = k.network
      .replicas('k')
      .flatMap(({ local }) => (local as { ticks?: number } | undefined)?.ticks ?? [])
    assert.deepEqual(ticks, [1])
  })

  test('does not run again if neither side has changed the state', async () => {
    await using k = await twoSides(queue({ inTimer: 'return comet.log(name)' }))
    await send(k.left, { set: { once: { after: '1m' } } })
    await k.split()
    await send(k.left, { set: { left: { after: '1h' } } })
    await send(k.right, { set: { right: { after: '1h' } } })
    await k.returnAfter('5m')
    assert.equal(k.network.logs('k').filter(({ text }) => text === 'once').length, 1)
  })

  test('runs again if its tick has changed nothing, and its side has only set another timer', async () => {
    const inTimer = `if (name === 'close' && this.done.b === undefined) return`
    await using k = await missed(queue({ timer: `{ after: '1h' }`, inTimer }), {
      set: { close: { after: '1m' } }
    })
    await send(k.right, { set: { other: { after: '1h' } } })
    await k.returnAfter('5m')
    assert.deepEqual(await k.answers(), [{ b: 0, close: 1 }])
  })
})
