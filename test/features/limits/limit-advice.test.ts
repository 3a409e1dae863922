// Each test reaches a limit, and then does what its error advises. ../conflicts/repair.test.ts does
// that for the siblings of objects with code.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Value } from '@halley/model'
import { createOperatorKey, type HalleyError } from 'halley'
import {
  createTestNetwork,
  type TestNetworkOptions,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'
import { startFlow } from '../workflows/network.ts'

async function begin(options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({ nodes: 1, n: 1, story: false, ...options })
  const node = network.nodes[0] as TestNode
  const deploy = async (members: string, base = '') =>
    node.classes.deploy('shop', {
      code: await classCode(`import { comet, indexes, Room } from 'halley-dht/object'
        export default class Shop ${base} { ${members} }`)
    })
  const call = async (method: string, ...args: Value[]) =>
    (await node.classes.call('shop', 'one', method, args)).value
  return { network, node, deploy, call, [Symbol.asyncDispose]: network.close }
}

/** Repeats a request until it fails, which it must do with this code. */
async function reach(
  code: string,
  request: (at: number) => Promise<unknown>
): Promise<HalleyError> {
  for (let at = 0; at < 2_000; at++) {
    const error = await request(at).then(
      () => undefined,
      (error: HalleyError) => error
    )
    if (error === undefined) continue
    assert.equal(error.code, code, error.message)
    return error
  }
  return assert.fail(`no ${code}`)
}

for (const bytes of [1, 1_000_000])
  test(`SIBLINGS_FULL with values of ${bytes} bytes: put with the context of a get`, async () => {
    await using all = await begin()
    const { context: ofNothing } = await all.node.get('k')
    const put = (at: number, context = ofNothing) =>
      all.node.put('k', { value: new Uint8Array(bytes).fill(at), context })
    assert.match((await reach('SIBLINGS_FULL', put)).message, /put with the context/)
    await put(99, (await all.node.get('k')).context)
    assert.equal((await all.node.get('k')).siblings, undefined)
  })

test('more siblings than a record holds: put with the context of a get', async () => {
  await using all = await begin({ nodes: 5, n: 5, r: 1, w: 1 })
  const { network, node } = all
  const { context: ofNothing } = await node.get('k')
  await node.set('k', [])
  await network.advance('5s')
  for (const one of network.nodes) network.partition([one])
  await network.advance('20s')
  for (const one of network.nodes)
    await reach('SIBLINGS_FULL', (at) =>
      one.put('k', { value: [`${one.id} ${at}`], context: ofNothing })
    )
  network.heal()
  await network.advance('1m')
  // A record takes the remaining versions only after the first round has made room.
  for (const _ of [1, 2]) {
    const read = await node.get('k')
    const items = (read.siblings ?? [read]).flatMap(({ value }) => value as string[])
    await node.put('k', { value: [...new Set(items)], context: read.context })
    await network.advance('5m')
  }
  const { value, siblings } = await node.get('k')
  // Each of the five nodes has taken 15 puts, which with the first value make the limit of 16.
  assert.deepEqual([siblings, (value as string[]).length], [undefined, 5 * 15])
})

for (const [code, work] of [
  ['INSTRUCTIONS_EXCEEDED', 'for (;;);'],
  ['MEMORY_EXCEEDED', "const all = []; for (;;) all.push('x'.repeat(5000) + all.length)"],
  ['STEPS_EXCEEDED', "/(a+)+$/.test('a'.repeat(40) + 'b')"],
  ['STACK_EXCEEDED', 'const deeper = () => deeper() + 1; deeper()'],
  ['TIMER_INVALID', "for (let at = 0; at < 17; at++) comet.setTimer('t' + at, { after: '1h' })"]
] as const)
  test(`${code} in onUpdate: the owner deploys a handler that does less`, async () => {
    await using all = await begin({ open: true })
    const object = (body: string) =>
      `export default { count: 0, onTimer() {}, onUpdate() { ${body}; this.count++ } }`
    await all.node.put('k', { code: object(work) })
    await assert.rejects(all.node.put('k', { value: 1, update: true }), { code })
    await all.node.deploy('k', { code: object('') })
    await all.node.put('k', { value: 1, update: true })
    assert.deepEqual((await all.node.get('k')).value, { count: 1 })
  })

test('BUDGET_EXCEEDED: wait as long as it says, or replace the code through any node with the key', async () => {
  await using all = await begin({ open: true, nodes: 2 })
  const { network, node } = all
  const other = network.nodes[1] as TestNode
  const asOwner = { owned: true, ownerKey: createOperatorKey().privateKey }
  const object = (body: string) =>
    `export default { onDelete: () => false, onUpdate(text) { ${body} } }`
  await node.put('k', { code: object('this.text = text'), ...asOwner })
  const overspend = () =>
    reach('BUDGET_EXCEEDED', async (at) => {
      await network.advance(20)
      await other.put('k', { value: `${at % 10}`.repeat(90_000), update: true })
    })
  const { details } = await overspend()
  await network.advance(details.retryAfterMs as number)
  await other.put('k', { value: '', update: true })
  await overspend()
  await other.deploy('k', { code: object("this.text = 'cheap'"), ...asOwner })
  await network.advance('5s')
  await other.put('k', { value: '', update: true })
  assert.deepEqual((await node.get('k')).value, { text: 'cheap' })
})

test('STATE_TOO_LARGE: a full instance moves what grows into rows', async () => {
  await using all = await begin()
  await all.deploy(`notes = []
    add(bytes) { this.notes.push('x'.repeat(bytes)) }
    count() { return this.notes.length }`)
  for (const bytes of [60_000, 4_000, 200, 10, 1])
    await reach('STATE_TOO_LARGE', () => all.call('add', bytes))
  const count = await all.call('count')
  await all.deploy(`notes = []
    next = 0
    onUpgrade() { this.move() }
    move() { for (const note of this.notes.splice(0, 10)) this.add(note.length); return this.notes.length }
    add(bytes) { comet.rows.put(String(this.next++), 'x'.repeat(bytes)) }
    count() { return comet.rows.count() }`)
  while ((await all.call('move')) !== 0);
  await all.call('add', 60_000)
  assert.equal(await all.call('count'), (count as number) + 1)
})

test('STATE_TOO_LARGE: a full object gets code that shrinks it', async () => {
  await using all = await begin({ open: true })
  const object = (more: string) =>
    `export default { text: '', onGet() { return this.text.length }, ${more} }`
  await all.node.put('k', { code: object("onUpdate(bytes) { this.text += 'x'.repeat(bytes) }") })
  for (const value of [10_000, 500, 20, 1])
    await reach('STATE_TOO_LARGE', () => all.node.put('k', { value, update: true }))
  await all.node.deploy('k', {
    code: object("cleared: 0, onUpgrade(previous) { Object.assign(this, previous, { text: '' }) }")
  })
  assert.equal((await all.node.get('k')).value, 0)
})

test('ROWS_EXCEEDED and ROW_TOO_LARGE: work a page at a time, and split the value', async () => {
  await using all = await begin()
  await all.deploy(`put(from, to, bytes) { for (let at = from; at < to; at++) comet.rows.put('' + at, 'x'.repeat(bytes)) }
    remove(pages) {
      for (let page = 0; page < pages; page++) for (const { key } of comet.rows.list({ limit: 1000 })) comet.rows.delete(key)
      return comet.rows.count()
    }`)
  await assert.rejects(all.call('put', 0, 1, 70_000), { code: 'ROW_TOO_LARGE' })
  await all.call('put', 0, 2, 35_000)
  await assert.rejects(all.call('put', 0, 1_100, 1), { code: 'ROWS_EXCEEDED' })
  for (const from of [0, 550]) await all.call('put', from, from + 550, 1)
  await assert.rejects(all.call('remove', 2), { code: 'ROWS_EXCEEDED' })
  assert.deepEqual([await all.call('remove', 1), await all.call('remove', 1)], [100, 0])
})

test('ACTIONS_EXCEEDED: spread them over several events', async () => {
  await using all = await begin()
  await all.deploy(`static senders = { add: ['shop'] }
    count = 0
    add() { this.count++ }
    send(times) { for (let at = 0; at < times; at++) comet.send('shop/one').add(); return this.count }`)
  await assert.rejects(all.call('send', 65), { code: 'ACTIONS_EXCEEDED' })
  for (const times of [64, 1]) await all.call('send', times)
  await all.network.until(async () => (await all.call('send', 0)) === 65, '1m')
})

test('ROOM_FULL: raise maxConnections', async () => {
  await using all = await begin()
  const join = () => all.node.room('shop', 'one').ready
  await all.deploy('static roomOptions = { maxConnections: 1 }', 'extends Room')
  await join()
  await assert.rejects(join(), { code: 'ROOM_FULL' })
  await all.deploy('static roomOptions = { maxConnections: 2 }', 'extends Room')
  await join()
})

test('TOO_MANY_INSTANCES: wait, or create them with the scope write', async () => {
  await using all = await begin()
  await all.deploy('count = 0; add() { this.count++ }')
  const create = (id: unknown, isVisitor = true) =>
    all.node.classes.call('shop', `${id}`, 'add', [], { isVisitor, address: '192.0.2.7' })
  const { details } = await reach('TOO_MANY_INSTANCES', (at) => create(at))
  await create('with a token', false)
  await all.network.advance(details.retryAfterMs as number)
  await create('later')
})

test('SIGNALS_FULL: send it again when the run has caught up', async (t) => {
  const { network, run } = await startFlow(
    t,
    `await comet.sleep('1h'); while (await comet.receive('note') !== 'last'); return 'done'`
  )
  await run.start(null)
  await reach('SIGNALS_FULL', () => run.signal('note', 'x'.repeat(60_000)))
  await network.advance('61m')
  await run.signal('note', 'last')
  assert.equal(await run.result(), 'done')
})

test('STEPS_PENDING: begin the steps in portions [release]', async (t) => {
  const { node } = await startFlow(
    t,
    `for (const size of input) await Promise.all(Array.from({ length: size }, () => comet.sleep('1s'))); return 'done'`
  )
  await assert.rejects(node.workflow('flow', 'at once').run([5_001]), { code: 'STEPS_PENDING' })
  assert.equal(await node.workflow('flow', 'in portions').run([2_501, 2_500]), 'done')
})

for (const [code, work, limits] of [
  ['INSTRUCTIONS_EXCEEDED', 'for (let at = 0; at < 50_000; at++);', { instructions: 2_000_000 }],
  [
    'MEMORY_EXCEEDED',
    'Array.from({ length: 50 }, (_, at) => new Uint8Array(10_000 + at))',
    { memoryBytes: 2_000_000 }
  ],
  ['STATE_TOO_LARGE', 'this.parts.push(new Uint8Array(60_000))', { stateBytes: 200_000 }]
] as const)
  test(`${code}: an operator raises that one limit`, async () => {
    const run = async (options: TestNetworkOptions) => {
      await using all = await begin({ open: true, ...options })
      await all.node.put('k', { code: `export default { parts: [], onUpdate() { ${work} } }` })
      for (const value of [1, 2, 3]) await all.node.put('k', { value, update: true })
    }
    await assert.rejects(run({}), { code })
    await run({ limits })
  })

test('SENDS_EXCEEDED: a long chain of messages continues in a timer', async () => {
  await using all = await begin()
  await all.deploy(`static senders = { step: ['shop'] }
    steps = 0
    errors = []
    begin(pauseEvery) { this.steps = 0; this.pauseEvery = pauseEvery; this.onTimer() }
    onTimer() { comet.send('shop/one').step() }
    step() {
      if (++this.steps === 30) return
      if (this.steps % this.pauseEvery === 0) comet.setTimer('continue', { after: '1s' })
      else this.onTimer()
    }
    onAnswer({ error }) { if (error) this.errors.push(error.code) }
    outcome() { return [this.steps === 30, this.errors.splice(0)] }`)
  const outcomeOf = async (pauseEvery: number) => {
    await all.call('begin', pauseEvery)
    await all.network.advance('1m')
    return all.call('outcome')
  }
  assert.deepEqual(await outcomeOf(100), [false, ['SENDS_EXCEEDED']])
  assert.deepEqual(await outcomeOf(10), [true, []])
})

test('SCAN_EXCEEDED: put the field of the filter into the key of an index', async () => {
  await using all = await begin()
  const { classes } = all.node
  const deploy = (index: string) =>
    all.deploy(`owner = ''
      marks = []
      static indexes = indexes({ marked: ${index} })
      set(owner) { this.owner = owner; this.marks = Array.from({ length: 1000 }, (_, at) => at) }`)
  await deploy("{ key: ['marks'], with: ['owner'] }")
  // 11,000 entries, and a filter may scan 10,000.
  for (let at = 0; at < 11; at++) await classes.call('shop', `${at}`, 'set', [`owner-${at}`])
  const owner = 'owner-3'
  await assert.rejects(classes.count('shop', 'marked', { filter: { owner } }), {
    code: 'SCAN_EXCEEDED'
  })
  await deploy("{ key: ['owner', 'marks'] }")
  await all.network.advance('30s')
  assert.equal(await classes.count('shop', 'marked', { where: { owner } }), 1_000)
})

test('JOURNAL_FULL: a long loop restarts [release]', async (t) => {
  const servers = { 'https://api.test': () => new Response(new Uint8Array(2 ** 20)) }
  const body = `for (let at = 0; at < 35; at++) await (await fetch('https://api.test')).arrayBuffer()
    return input === 'second' ? 'done' : comet.restart('second')`
  const { run } = await startFlow(t, body, { servers, cacheLoss: 0 })
  assert.equal(await run.run('first'), 'done')
})
