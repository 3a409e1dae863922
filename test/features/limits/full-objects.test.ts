// An object that has grown to the limit of its state keeps working.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from '@halley/aso'
import { encodeValue, VALUE_BYTES, VALUE_DEPTH } from '@halley/model'
import type { Value } from '@halley/sandbox'
import { encodedSize } from '@halley/sandbox/internal'
import * as fc from 'fast-check'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'

test('the sandbox measures a value as nodes store it', async () => {
  const halves = fc
    .tuple(fc.integer({ min: -4_096, max: 4_096 }), fc.integer({ min: -30, max: 20 }))
    .map(([digits, exponent]) => digits * 2 ** exponent)
  const finite = { noNaN: true, noDefaultInfinity: true }
  const number = fc
    .oneof(halves, fc.maxSafeInteger(), fc.float(finite), fc.double(finite))
    .map((value) => value + 0)
  const text = fc.string({ unit: 'binary', maxLength: 300, size: 'max' })
  const { value } = fc.letrec<{ value: Value }>((tie) => ({
    value: fc.oneof(
      { maxDepth: 2 },
      fc.oneof(number, text, fc.boolean(), fc.constant(null), fc.bigInt(), fc.uint8Array()),
      fc.array(tie('value'), { maxLength: 30 }),
      fc.dictionary(text, tie('value'))
    )
  }))
  await fc.assert(
    fc.property(
      fc.oneof(number, value),
      (drawn) => encodedSize(drawn) === encodeValue(drawn, 'it', 1e9).length
    ),
    { seed: 1, numRuns: 1_000 }
  )
})

const BOARD = `export default {
  cards: [],
  onUpdate({ add, remove }) {
    if (remove !== undefined) this.cards = this.cards.filter((card) => card.id !== remove)
    for (let n = 0; n < add; n++) this.cards.push({ id: this.cards.length, title: 'Write the release notes', at: Date.now() })
  },
  onGet() { return this.cards.map(({ id, title }) => ({ id, title })) },
  onMerge(siblings) { return siblings.reduce((a, b) => (a.state.cards.length < b.state.cards.length ? a : b)).state }
}`

test('an object grows to its limit, is refused more, and can then be read, shrunk, merged and given new code', async () => {
  await using network = await createTestNetwork({ nodes: 5, story: false })
  const [here] = network.nodes as [TestNode]
  const count = async () => ((await here.get('board')).value as unknown[]).length
  await here.put('board', { code: BOARD })
  for (const add of [500, 50, 5, 1]) {
    const grow = async () => {
      for (;;) await here.put('board', { value: { add }, update: true })
    }
    await assert.rejects(grow, {
      code: 'STATE_TOO_LARGE',
      message: /^the state takes \d+ bytes; at most 102400 are allowed/
    })
  }
  const { versions } = await here.inspect('board')
  assert.ok((versions[0]?.stateBytes ?? 0) > VALUE_BYTES - 50)
  const full = await count()

  await network.advance('1m')
  await here.put('board', { value: { remove: 0 }, update: true })
  assert.equal(await count(), full - 1)

  const holder = network.nodes.find(
    ({ id }) => id === network.replicas('board')[0]?.node
  ) as TestNode
  const others = network.nodes.filter((node) => node !== holder)
  const helper = others.find(({ id }) =>
    network.replicas('board').every(({ node }) => node !== id)
  ) as TestNode
  network.partition([holder, helper])
  await network.advance('30s')
  await holder.put('board', { value: { remove: 1 }, update: true })
  await (others.find((node) => node !== helper) as TestNode).put('board', {
    value: { remove: 2 },
    update: true
  })
  network.heal()
  await network.advance('1m')
  assert.equal(await count(), full - 2)

  await here.deploy('board', {
    code: 'export default { onUpgrade({ cards }) { this.cards = cards.slice(-50) }, onGet() { return this.cards } }'
  })
  assert.equal(await count(), 50)
})

test('a test network takes the limits of nodes', async () => {
  await using network = await createTestNetwork({
    limits: { stateBytes: 300_000, codeBytes: 100_000, memoryBytes: 1_000_000 }
  })
  const [here] = network.nodes as [TestNode]
  const code = "export default { onPut() { this.text = 'x'.repeat(200000) } } //".padEnd(
    100_000,
    '.'
  )
  await here.put('k', { code })
  assert.equal(((await here.get('k')).value as { text: string }).text.length, 200_000)
  await assert.rejects(here.put('other', { code: `${code}.` }), { code: 'CODE_TOO_LARGE' })
})

test('the deepest state is merged, and the deepest payload and result of a call reach the handler', async () => {
  const nested = (levels: number): Value => (levels === 0 ? 1 : [nested(levels - 1)])
  const code = `export default {
    onUpdate(side) { this.sides = [side] },
    async onGet({ payload }) {
      if (payload !== 'replica') return payload ?? this
      const other = (await comet.lookup()).find(({ id }) => id !== comet.getNodeID())
      const [{ value, error }] = await comet.get(comet.getASOKey(), [other])
      return error ?? value
    },
    onMerge(siblings) { this.sides = siblings.flatMap(({ state }) => state.sides).sort() }
  }`
  await using network = await createTestNetwork({ nodes: 3, r: 1, w: 1 })
  const [here, there] = network.nodes as [TestNode, TestNode]
  const deep = nested(VALUE_DEPTH - 1)
  await here.put('deep', { code, value: { deep } })
  await network.advance('1s')
  network.partition([here])
  await Promise.all([
    here.put('deep', { value: 'here', update: true }),
    there.put('deep', { value: 'there', update: true })
  ])
  network.heal()
  await network.advance('2m')

  const merged = { deep, sides: ['here', 'there'] }
  assert.deepEqual((await there.get('deep')).value, merged)
  assert.deepEqual((await there.get('deep', { payload: 'replica' })).value, merged)
  assert.deepEqual((await there.get('deep', { payload: [deep] })).value, [deep])
  await assert.rejects(there.get('deep', { payload: [[deep]] }), { code: 'VALUE_INVALID' })
})

test('single objects of both kinds use zod and nanoid, and may have 1 MiB of code', async () => {
  await using network = await createTestNetwork({ story: false })
  const [here, there] = network.nodes as [TestNode, TestNode]
  const code = await readObject(new URL('../classes/signup.aso.ts', import.meta.url))
  const largest = "export default { onGet() { return 'whole' } } //".padEnd(1024 * 1024, '.')
  for (const [writer, reader] of [
    [here, there],
    [here.ordered, there.ordered]
  ] as const) {
    await writer.put('signup', { code })
    await reader.put('signup', { value: { name: 'billie' }, update: true })
    await assert.rejects(reader.put('signup', { value: { name: 'b' }, update: true }), {
      code: 'HANDLER_THREW'
    })
    assert.match(
      JSON.stringify((await reader.get('signup')).value),
      /^{"users":{"[\w-]{21}":{"name":"billie"}}}$/
    )
    await writer.put('largest', { code: largest })
    // Loading it takes the node's share of the CPU for a moment.
    await network.advance('2s')
    assert.equal((await reader.get('largest')).value, 'whole')
    await assert.rejects(writer.put('larger', { code: `${largest}.` }), { code: 'CODE_TOO_LARGE' })
  }
})
