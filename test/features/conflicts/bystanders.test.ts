// Events that only stand by must not change how an object's versions are merged: ticks of its
// timers on the other side of a partition, a rival object under the same key that has lost to it,
// and refused requests.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'
import { LATEST } from '../../support/two-sides.ts'

/** An object with a text, whose timer runs `onTimer` every 10 seconds. */
const ticking = (onTimer: string, more = '', answer = 'this.text'): string => `export default {
  text: 'old', ticks: 0,
  onPut() { comet.setTimer('look', { every: '10s' }) },
  onGet() { return ${answer} },
  onUpdate(text) { this.text = text },
  onTimer() { ${onTimer} },
  ${more}
}`

/** Bodies of `onTimer`. Only `counting` changes the state. */
const TICKS = {
  idle: '',
  failing: 'throw new Error("no")',
  rearming: 'comet.setTimer("look", { after: "10s" }); local.ticked = true',
  counting: 'this.ticks++'
}

const answerOf = async (node: TestNode, key: string): Promise<unknown> =>
  (await node.get(key))?.value ?? 'not found'

/**
 * Three nodes that hold everything, of which the last is cut off while `meanwhile` runs. Each side
 * ticks before and after that.
 */
async function apart(network: TestNetwork, meanwhile: () => Promise<unknown>): Promise<void> {
  await network.advance('1s')
  network.partition(network.nodes.slice(-1))
  await network.advance('15s')
  await meanwhile()
  await network.advance('30s')
  network.heal()
  await network.advance('1m')
}

/** With R=1 and W=1, a node that is cut off keeps serving. */
const LONE = { nodes: 3, r: 1, w: 1 }

for (const [what, options] of Object.entries({
  'a ring': { placement: 'ring' },
  'an open network': { open: true }
} as const))
  test(`on ${what}, ticks across a partition undo no update, deploy or deletion`, async () => {
    await using network = await createTestNetwork({ ...LONE, ...options })
    const [author] = network.nodes as [TestNode]
    // Each change, under the answer that the object must give afterwards.
    const changes = {
      new: (key: string) => author.put(key, { value: 'new', update: true }),
      fixed: (key: string, tick: string) =>
        author.deploy(key, { code: ticking(tick, '', '"fixed"') }),
      'not found': (key: string) => author.delete(key),
      again: (key: string, tick: string) =>
        author
          .delete(key)
          .then(() => author.put(key, { code: ticking(tick), value: { text: 'again' } }))
    }
    const cases = Object.entries(TICKS).flatMap(([name, tick]) =>
      Object.entries(changes).map(([answer, change]) => ({
        key: `${name} ${answer}`,
        tick,
        answer,
        change
      }))
    )
    await Promise.all(cases.map(({ key, tick }) => author.put(key, { code: ticking(tick) })))
    await apart(network, () => Promise.all(cases.map(({ key, tick, change }) => change(key, tick))))
    for (const { key, answer } of cases) {
      // Without an onMerge, the state that ticks have changed conflicts with the update.
      const { siblings } = await network.nodes[2]!.get(key)
      assert.equal(siblings?.at(-1)?.value ?? (await answerOf(network.nodes[2]!, key)), answer, key)
      for (const { versions } of network.replicas(key))
        assert.equal(versions.length, key === 'counting new' ? 2 : 1, key)
    }
  })

test('a merge gets the state that ticks have changed, but not their timers, and nothing of idle ticks', async () => {
  await using network = await createTestNetwork(LONE)
  const [author] = network.nodes as [TestNode]
  const lease = (tick: string): string => `export default {
    text: 'old', ticks: 0, merged: [],
    onPut() { comet.setTimer('look', { every: '10s' }); comet.setTimer('end', { after: '90s' }) },
    onUpdate(text) { this.text = text; comet.setTimer('end', { after: '1h' }) },
    onTimer({ name }) { if (name === 'end') comet.deleteSelf(); else { ${tick} } },
    onMerge(siblings) { this.merged = siblings.map(({ state }) => state.text) }
  }`
  const keys = ['idle', 'counting'] as const
  for (const key of keys) await author.put(key, { code: lease(TICKS[key]) })
  await apart(network, () =>
    Promise.all(keys.map((key) => author.put(key, { value: 'new', update: true })))
  )
  const states = await Promise.all(
    keys.map(async (key) => (await answerOf(author, key)) as { text: string; merged: string[] })
  )
  assert.deepEqual(
    states.map(({ text, merged }) => [text, merged]),
    [
      ['new', []],
      ['new', ['old', 'new']]
    ]
  )
})

test('ticks and their upgrades bring no deleted instance back, and do not make an earlier write the latest', async () => {
  await using network = await createTestNetwork(LONE)
  const [here, , there] = network.nodes as [TestNode, TestNode, TestNode]
  const code = (version: number) =>
    classCode(`export default class Note {
    ${LATEST}
    text = ''
    write(text) { this.text = text; comet.setTimer('look', { every: '10s' }) }
    read() { return this.text + ${version} }
    ticks = 0
    onTimer() { if (this.text === 'counted') this.ticks++ }
  }`)
  const noteAt = (node: TestNode, id: string) =>
    node.object<{ write(text: string): void; read(): string }>('notes', id)
  await here.classes.deploy('notes', { code: await code(1) })
  for (const id of ['deleted', 'written']) await noteAt(here, id).write('old')
  await noteAt(here, 'counted').write('counted')
  await apart(network, async () => {
    await noteAt(here, 'counted').write('new')
    await here.delete('notes/deleted')
    await noteAt(here, 'written').write('new')
    await here.classes.deploy('notes', { code: await code(2) })
  })
  const texts = ['deleted', 'written', 'counted'].map((id) => noteAt(there, id).read())
  // Each answer is the text and the code's version. The deleted instance has no text.
  assert.deepEqual(await Promise.all(texts), ['2', 'new2', 'new2'])
})

test('a context stays current while ticks change nothing', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [node] = network.nodes as [TestNode]
  const code = (tick: string): string =>
    `export default {
      ticks: 0,
      onPut() { comet.setTimer('look', { every: '1s' }) },
      onTimer() { ${tick} },
      onUpdate(text) { this.text = text },
      onGet() { return this.text }
    }`
  /** Creates the object, and returns its context after three seconds of ticks. */
  const stale = async (key: string, tick = '') => {
    const { context } = await node.put(key, { code: code(tick) })
    await network.advance('3s')
    return context
  }
  await node.put('matched', { value: 'new', update: true, ifMatch: await stale('matched') })
  await node.put('replaced', { value: 'new', update: true, context: await stale('replaced') })
  await node.put('counted', {
    value: 'new',
    update: true,
    context: await stale('counted', TICKS.counting)
  })
  await node.delete('deleted', { context: await stale('deleted') })
  for (const key of ['matched', 'replaced', 'counted']) {
    const { value, siblings } = (await node.get(key))!
    assert.deepEqual([value, siblings], ['new', undefined], key)
  }
  assert.equal(await answerOf(node, 'deleted'), 'not found')
  const context = await stale('changed', TICKS.counting)
  await assert.rejects(node.put('changed', { value: 'new', update: true, ifMatch: context }), {
    code: 'PRECONDITION_FAILED'
  })
  await assert.rejects(node.delete('changed', { context }), { code: 'CONFLICT' })
})

test('an outranked rival gives a merge only its state, and is marked', async () => {
  await using network = await createTestNetwork({ nodes: 4, open: true })
  const code = `export default {
    owner: '', lease: '1h', seen: [],
    onPut({ user }) { this.owner = user; comet.setTimer('end', { after: this.lease }) },
    onUpdate() { return null },
    onTimer() { comet.deleteSelf() },
    onMerge(siblings) { this.seen = siblings.map(({ state, rival }) => [state.owner, rival === true]) }
  }`
  await network.advance('5s')
  await network.nodes[0]!.as('ann').put('name', { code, ttl: '2h' })
  await network.until(() => network.replicas('name').length === 3, '3m')
  const [before] = network.replicas('name')[0]!.versions
  const stranger = network.nodes.find(({ id }) =>
    network.replicas('name').every(({ node }) => node !== id)
  )!
  network.partition([stranger])
  await network.advance('20s')
  await stranger.as('ben').put('name', { code, value: { lease: '5m' }, r: 1, w: 1 })
  network.heal()
  await network.advance('2m')
  const { state, timers, expiresAt } = network.replicas<{ seen: unknown }>('name')[0]!.versions[0]!
  assert.deepEqual(state?.seen, [
    ['ben', true],
    ['ann', false]
  ])
  assert.deepEqual([timers, expiresAt], [before?.timers, before?.expiresAt])
})

test('refused puts use up the budget of their sender, not that of the object', async () => {
  await using network = await createTestNetwork({ nodes: 3, open: true, story: false })
  const [first, second] = network.nodes as [TestNode, TestNode]
  const code = `export default {
    text: '',
    onUpdate(text, { user }) {
      for (let work = 0; work < 9000; work++);
      if (user === 'ann') this.text = text; else return null
    }
  }`
  await first.put('note', { code })
  const send = (user: string) => second.as(user).put('note', { value: user, update: true })
  const refused = () => send('ben').catch((error) => error)
  let failure = await refused()
  // Each home has its own budget, and coordinates once that of the home before it is used up.
  for (let left = 5_000; left > 0 && failure.code === 'REFUSED'; left--) failure = await refused()
  assert.deepEqual([failure.code, failure.details.payer], ['BUDGET_EXCEEDED', 'sender'])
  await send('ann')
})

test('what one client of a node wastes does not lock out the others', async () => {
  await using network = await createTestNetwork({ nodes: 2, n: 1, r: 1, w: 1, story: false })
  const [gateway, author] = network.nodes as [TestNode, TestNode]
  const code = `export default {
    n: 0,
    onUpdate(value) { if (value === 'waste') comet.answer('x'.repeat(90000)); else this.n++ }
  }`
  // Each coordinator has budgets of its own.
  let count = 0
  const create = async (owner: TestNode): Promise<string> => {
    const key = `key ${count++}`
    return (await owner.put(key, { code })).coordinator === gateway.id ? key : create(owner)
  }
  /** Returns how many puts it took to use up a budget. */
  const waste = async (key: string): Promise<number> => {
    let puts = 0
    const putting = async () => {
      for (; puts < 1_000; puts++)
        await gateway.put(key, { value: 'waste', address: '192.0.2.1', update: true })
    }
    await assert.rejects(putting, { code: 'BUDGET_EXCEEDED' })
    return puts
  }
  const [own, costly] = [await create(gateway), await create(author)]
  await waste(costly)
  await gateway.put(costly, { value: 'count', address: '192.0.2.2', update: true })
  // A new key allows no put once the budget of the whole node is used up.
  while ((await waste(await create(author))) > 0) assert.ok(count < 100)
  await gateway.put(own, { value: 'count', address: '192.0.2.2', update: true })
})

test('a tick does not make an earlier write seem the latest, but is itself later than another tick', async () => {
  await using network = await createTestNetwork(LONE)
  const [near, , far] = network.nodes as [TestNode, TestNode, TestNode]
  const code = `export default {
    text: 'old', tickedAt: 0,
    onPut() { comet.setTimer('look', { every: '10s' }) },
    onUpdate(text) { this.text = text; if (text === 'later') comet.clearTimer('look') },
    onTimer() { this.tickedAt = Date.now(); this.by = comet.getNodeID() },
    onMerge(siblings) {
      const latest = siblings.reduce((a, b) => (b.writtenAt >= a.writtenAt ? b : a)).state
      return { ...latest, lags: siblings.map(({ state, writtenAt }) => writtenAt - state.tickedAt) }
    }
  }`
  for (const key of ['written', 'ticked']) await near.put(key, { code })
  await apart(network, async () => {
    await far.put('written', { value: 'earlier', update: true })
    await network.advance('1s')
    await near.put('written', { value: 'later', update: true })
  })
  assert.partialDeepStrictEqual(await answerOf(near, 'written'), { text: 'later' })
  assert.partialDeepStrictEqual(await answerOf(near, 'ticked'), { lags: [0, 0] })
})
