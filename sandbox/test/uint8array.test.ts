// The methods of Uint8Array for base64 and hex. Node.js is the reference.
import assert from 'node:assert/strict'
import { after, it } from 'node:test'
import * as fc from 'fast-check'
import { createSandbox, type Value } from '../src/index.ts'
import { globalsFor } from '../src/web/globals.ts'
import { code, event, get, object, reply } from './support.ts'

const sandbox = await createSandbox({
  workers: 0,
  limits: {
    instructions: 10_000_000,
    steps: 100_000_000,
    memoryBytes: 8_000_000,
    stateBytes: 1_000_000
  }
})
after(() => sandbox.close())

/** Asserts that the function, given as text, does the same with each list of arguments in both. */
async function compare(task: string, inputs: readonly Value[]): Promise<void> {
  const body = `return caller.payload.map((input) => {
    const into = new Uint8Array(32).fill(7)
    let result
    try { result = (${task})(into, ...input) } catch (error) { result = error.name }
    return JSON.stringify([input, result, into.join()])
  })`
  const caller = { id: 'a', payload: [...inputs] }
  const found = (await reply(sandbox, body, { event: event('get', { caller }) })) as string[]
  const expected: string[] = new Function('caller', body)(caller)
  for (const [at, line] of expected.entries()) assert.equal(found[at], line, task)
}

const sample = (numRuns: number, ...parts: fc.Arbitrary<Value>[]) =>
  fc.sample(fc.tuple(...parts), { seed: 26, numRuns })
const textOf = (...units: string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 7 })
const alphabet = fc.constantFrom('base64', 'base64url')
const room = fc.nat(10)

it('bytes are encoded as in Node.js', async () =>
  compare(
    `(_, bytes, from, alphabet, omitPadding) => {
      const view = Uint8Array.from(bytes).subarray(from)
      return [view.toBase64({ alphabet, omitPadding }), view.toHex()]
    }`,
    await sample(200, fc.array(fc.nat(255)), fc.nat(2), alphabet, fc.boolean())
  ))

it('base64 is decoded as in Node.js', async () => {
  const start = textOf('A', 'Q', 'z', 'QUJD', 'Zm9v', '9w', ' ', '\n\t', '+/', '-_')
  const end = fc.oneof(
    textOf('='),
    fc.constantFrom('', '=', '==', ' = = '),
    textOf('=', 'A', ' ', '\v', 'é', '!')
  )
  const text = fc.tuple(start, end).map((parts) => parts.join(''))
  const lastChunkHandling = fc.constantFrom('loose', 'strict', 'stop-before-partial')
  const inputs = await sample(
    1_500,
    text,
    fc.record({ alphabet, lastChunkHandling }, { noNullPrototype: true }),
    room
  )
  await compare('(_, text, options) => Uint8Array.fromBase64(text, options).join()', inputs)
  await compare('(into, text, options) => into.setFromBase64(text, options)', inputs)
  // Node.js departs from the standard if a target is too small for an invalid text (see the next
  // test).
  const valid = fc
    .uint8Array({ maxLength: 12 })
    .map((bytes) => bytes.toBase64({ omitPadding: bytes[0]! > 127 }))
  await compare(
    '(into, text, room) => into.subarray(1, 1 + room).setFromBase64(text)',
    await sample(300, valid, room)
  )
})

it('decoding stops once the target is full, as in the standard, although Node.js reads on', async () => {
  const body = `return ['QUJD', 'QUJD=', 'QUJD ', 'QUJD!', 'QUJDQUJD'].map((text) => new Uint8Array(3).setFromBase64(text))`
  assert.deepEqual(await reply(sandbox, body), Array(5).fill({ read: 4, written: 3 }))
  assert.deepEqual(await reply(sandbox, "return new Uint8Array().setFromBase64(' !')"), {
    read: 0,
    written: 0
  })
})

it('hex is decoded as in Node.js', async () => {
  const inputs = await sample(400, textOf('00', 'fF', 'a9', '7E', '1', 'c', 'g0', ' ', 'é'), room)
  await compare('(_, text) => Uint8Array.fromHex(text).join()', inputs)
  await compare('(into, text, room) => into.subarray(1, 1 + room).setFromHex(text)', inputs)
})

it('odd arguments are treated as in Node.js', async () => {
  for (const expression of [
    'into.toHex.call(new Int8Array(1))',
    'into.toBase64.call({ [Symbol.toStringTag]: "Uint8Array" })',
    'into.setFromHex.call([0], "00")',
    'Uint8Array.fromHex(Object("00"))',
    'Uint8Array.fromBase64("AA\\ud800")',
    'Uint8Array.fromBase64("AA", null)',
    'Uint8Array.fromBase64("AA", { lastChunkHandling: Object("loose") })',
    'into.toBase64({ alphabet: null })',
    'into.toBase64({ get alphabet() { into[0] = 1 }, omitPadding: "yes" })',
    '((gone) => gone.toBase64({ get alphabet() { gone.buffer.transfer() } }))(new Uint8Array(1))',
    '((gone) => (gone.buffer.transfer(), gone.toHex()))(new Uint8Array(1))',
    '((gone) => (gone.buffer.transfer(), gone.setFromHex("")))(new Uint8Array(1))',
    '(class extends Uint8Array {}).fromHex("00").constructor === Uint8Array',
    'Uint8Array.fromBase64("AAAA  ").buffer.byteLength',
    '[into.toBase64, into.setFromBase64, Uint8Array.fromBase64].map(({ name, length }) => name + length)',
    '[Object.keys(Uint8Array), Object.keys(Uint8Array.prototype), "toHex" in new Int8Array()]'
  ])
    await compare(`(into) => ${expression}`, [[]])
})

it('each byte costs steps, and the result costs memory', async () => {
  for (const call of [
    'bytes.toHex()',
    'bytes.toBase64()',
    'Uint8Array.fromHex(text)',
    'bytes.setFromBase64(text)'
  ]) {
    const body = (size: number, used: string) =>
      `const bytes = new Uint8Array(${size}), text = 'A'.repeat(${size}), { toHex } = bytes; ${used}`
    const stepsOf = async (size: number) =>
      (await get(sandbox, body(size, call))).usage.steps -
      (await get(sandbox, body(size, ''))).usage.steps
    assert.ok((await stepsOf(11_000)) - (await stepsOf(1_000)) >= 4 * 10_000, call)
    const limits = { steps: 2_000_000 }
    assert.equal(await code(sandbox, body(1_000, `for (;;) ${call}`), { limits }), 'STEPS_EXCEEDED')
  }
  const limits = { memoryBytes: 100_000 }
  assert.equal(await code(sandbox, 'new Uint8Array(40_000).toHex()', { limits }), 'MEMORY_EXCEEDED')
})

it('other code pays nothing for them, and a stored bundle keeps its meaning', async () => {
  assert.deepEqual(globalsFor(object('onGet()', 'return new Uint8Array(1)')).installers, [])
  const typeIn = (head: string) =>
    reply(sandbox, '', { code: object('onGet()', 'return typeof Uint8Array.fromHex', head) })
  assert.equal(await typeIn('// halley bundle'), 'undefined')
  assert.equal(await typeIn('// halley bundle\n// halley globals: uint8array'), 'function')
})
