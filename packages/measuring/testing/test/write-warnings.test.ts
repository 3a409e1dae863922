// Tests the warnings about what a put or a deploy does to a single object. Similar but correct code gets none.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createOperatorKey, type Value, type WriteResult } from 'halley'
import { classCode } from '../../../../test/support/class-code.ts'
import { createTestNetwork } from '../src/index.ts'

const objectWith = (members: string) => `export default { ${members} }`
const textOf = ({ warnings = [] }: WriteResult) => warnings.map(({ message }) => message).join('\n')

/** A visitor coordinates nothing, so each warning reaches it in a message. */
async function start(t: TestContext) {
  const printed = t.mock.method(console, 'warn', () => {}).mock
  const network = await createTestNetwork({ nodes: 3 })
  t.after(() => network[Symbol.asyncDispose]())
  return { network, node: await network.join({ visitor: true }), printed }
}

const BOX = { holder: 'ann', letters: ['hello'], spam: [] }
const ALL = '"holder", "letters"'
const EMPTY = `holder: '', letters: []`

const UPGRADES: readonly (readonly [state: Value, members: string, dropped?: string])[] = [
  [BOX, `${EMPTY}, onTimer() {}, onUpgrade() { comet.setTimer('sweep', { every: '5m' }) }`, ALL],
  [BOX, 'onUpgrade() { this.version = 2 }', ALL],
  [BOX, 'onUpgrade: () => ({ version: 2 })', ALL],
  [BOX, 'onUpgrade(previous) { comet.log(previous) }', ALL],
  [BOX, `${EMPTY}, onUpgrade({ holder }) { this.holder = holder }`, '"letters"'],
  [{ left: 5, most: 5 }, 'left: 9, most: 5, onUpgrade(previous, caller) {}', '"left"'],
  [
    { a: new Set([1]), b: { n: 1 }, c: 1 },
    'a: new Set(), b: {}, onUpgrade({ c }) { this.c = c }',
    '"a", "b"'
  ],
  [BOX, EMPTY],
  [BOX, `${EMPTY}, onUpgrade(previous) { Object.assign(this, previous) }`],
  [BOX, 'onUpgrade: ({ letters, ...others }) => others'],
  [BOX, 'count: 0, onUpgrade(previous) { this.count = previous.letters.length }'],
  [BOX, 'onUpgrade: (old) => ({ ...old, letters: [], archive: old.letters })'],
  [{ version: 1, items: [] }, 'version: 2, onUpgrade(previous) { this.items = previous.items }']
]

test('a deploy and its dry run name the properties that onUpgrade drops', async (t) => {
  const { node } = await start(t)
  for (const [at, [value, members, dropped]] of UPGRADES.entries()) {
    await node.put(`k${at}`, { code: objectWith(''), value })
    const code = objectWith(members)
    const rehearsed = textOf(await node.deploy(`k${at}`, { code, dryRun: true }))
    assert.equal(
      rehearsed.split(', because')[0],
      dropped ? `onUpgrade drops the state in ${dropped}` : '',
      members
    )
    assert.equal(textOf(await node.deploy(`k${at}`, { code })), rehearsed, members)
  }
})

test('that holds for plain values, and a response has room for only some names', async (t) => {
  const { node, printed } = await start(t)
  const code = objectWith('onUpgrade() {}')
  const many = Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`${at}`.padEnd(99, 'x'), 1]))
  for (const [key, value] of Object.entries({ lost: 'text', kept: 'text', empty: {}, many }))
    await node.set(key, value)
  assert.match(textOf(await node.deploy('lost', { code })), /^onUpgrade drops the state,/)
  assert.equal(textOf(await node.deploy('kept', { code: objectWith('onUpgrade: (text) => ({ text })') })), '')
  assert.equal(textOf(await node.deploy('empty', { code })), '')
  assert.equal(textOf(await node.deploy('many', { code })).match(/"\w{64}"/g)?.length, 16)
  assert.match(printed.calls.at(-1)?.arguments[0], /^halley: onUpgrade drops the state/)
})

test('a put that replaces an object runs no onUpgrade, and is not warned of it', async (t) => {
  const { node } = await start(t)
  const { context } = await node.put('k', { code: objectWith(''), value: BOX })
  assert.equal(textOf(await node.put('k', { code: objectWith('onUpgrade() {}'), context })), '')
})

test('a fix names the timers that stay dropped', async (t) => {
  const { network, node } = await start(t)
  const code = objectWith(`
    onPut() {
      comet.setTimer('end', { after: '1s' })
      comet.setTimer('probe', { after: '1s', on: 'replica' })
      comet.setTimer('sweep', { every: '1m' })
      comet.setTimer('pulse', { every: '1m', on: 'replica' })
    },
    onTimer() { throw new Error('faulty') }`)
  await node.put('k', { code })
  await network.advance('2m')
  const rehearse = async (members: string) =>
    textOf(await node.deploy('k', { code: objectWith(members), dryRun: true }))
  const setting = (names: string) =>
    `onTimer() {}, onUpgrade() { for (const name of ${names}) comet.setTimer(name, { after: '1s' }) }`
  assert.match(await rehearse(setting(`['probe']`)), /stays dropped.* set "end" again/)
  assert.equal(await rehearse(setting(`['end', 'probe']`)), '')
  assert.equal(await rehearse(''), '')
  assert.match(
    textOf(await node.deploy('k', { code: objectWith('onTimer() {}') })),
    /set "end", "probe" again/
  )
})

test('an owner is warned whenever its code has no onDelete', async (t) => {
  const { network } = await start(t)
  const ownerKey = createOperatorKey().privateKey
  const open = { code: objectWith('onUpdate({ n }) { this.n = n }'), owned: true, ownerKey }
  const guarded = { ...open, code: objectWith('onDelete: () => false') }
  for (const node of network.nodes.slice(0, 2))
    for (const store of [node, node.ordered]) {
      assert.match(textOf(await store.put(node.id, open)), /anybody can delete it/)
      assert.equal(textOf(await store.put(node.id, { value: { n: 1 } })), '')
      assert.equal(textOf(await store.deploy(node.id, guarded)), '')
      assert.match(textOf(await store.deploy(node.id, open)), /anybody can delete it/)
    }
})

test('a counter is warned of only where its siblings would stay', async (t) => {
  const node = (await start(t)).network.nodes[0]!
  const code = objectWith('n: 0, onGet({ watching }) { return watching ? null : ++this.n }')
  assert.match(textOf(await node.put('a', { code })), /SIBLINGS_FULL/)
  assert.equal(textOf(await node.put('b', { code, ttl: '1h' })), '')
  assert.match(textOf(await node.deploy('a', { code })), /SIBLINGS_FULL/)
  assert.match(textOf(await node.deploy('absent', { code, dryRun: true })), /SIBLINGS_FULL/)
  assert.equal(textOf(await node.deploy('b', { code })), '')
  for (const store of [node.ordered, node.as('ann').ordered]) {
    assert.equal(textOf(await store.deploy('c', { code, dryRun: true })), '')
    assert.match(textOf(await store.put('d', { code: objectWith('onGet: () => self.n') })), /write `this`/)
  }
})

test('neither a class nor a change of the owner drops the state', async (t) => {
  const { node } = await start(t)
  const code = objectWith('onUpgrade() {}, onDelete: () => false')
  await node.put('k', { code, value: BOX })
  assert.equal(
    textOf(await node.deploy('k', { code, adopt: true, ownerKey: createOperatorKey().privateKey })),
    ''
  )
  const clearing = await classCode('export default class { letters = []; onUpgrade() { this.letters = [] } }')
  await node.put('c', { code, value: BOX })
  assert.equal(textOf(await node.deploy('c', { code: clearing })), '')
})

test('a put and a deploy warn of a faulty onMerge, unless the object is ordered', async (t) => {
  const { network } = await start(t)
  const node = network.nodes[0]!
  const code = objectWith(`onUpdate() { comet.clearTimer('a') }, onMerge() { this.at = Date.now() }`)
  const both = /^the object clears a timer, .*\nonMerge calls Date\.now\(\)[^\n]*$/
  const written = await node.put('a', { code, ttl: '1h' })
  assert.match(textOf(written), both)
  assert.deepEqual(Object.keys(written.warnings?.[0] ?? {}), ['message', 'line', 'column'])
  assert.match(textOf(await node.deploy('a', { code: `${code}\n` })), both)
  assert.equal(textOf(await node.ordered.put('a', { code })), '')
  const cart = await classCode('export default class Cart { at = 0; onMerge() { this.at = Date.now() } }')
  const { warnings } = await node.classes.deploy('cart', { code: cart })
  assert.match(String(warnings), /^onMerge calls Date\.now\(\)/)
})
