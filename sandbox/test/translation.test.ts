// The one-pass translators between CBOR and QuickJS's format, against the general codecs.
import assert from 'node:assert/strict'
import { after, describe, it } from 'node:test'
import { createPrng, type Prng } from '@halley/basics'
import { decodeValue, encodeValue } from '@halley/model'
import { createSandbox, type Value } from '../src/index.ts'
import { TranslationCache } from '../src/translation/cache.ts'
import { fromCbor } from '../src/translation/from-cbor.ts'
import { toCbor } from '../src/translation/to-cbor.ts'
import { ValueReader } from '../src/values/decode.ts'
import { encodeParts } from '../src/values/encode.ts'
import { departures } from './stored.ts'
import { event, object } from './support.ts'

const MAX_BYTES = 1_000_000

const hex = (bytes: Uint8Array | undefined) => bytes && Buffer.from(bytes).toString('hex')
const cborOf = (value: unknown) => encodeValue(value, 'the state', MAX_BYTES)
const messageOf = (value: unknown) =>
  encodeParts([{ name: 'the state', value, maxBytes: MAX_BYTES }])

const NAMES = [
  'a',
  'b',
  'id',
  '',
  '0',
  '7',
  '12',
  '007',
  '-1',
  '1073741823',
  '4294967295',
  'é',
  '名',
  'n'.repeat(30)
]
const UNITS = ['a', 'a', ' ', '\0', 'é', 'ÿ', 'Ā', '\ufeff', '😀']

function numberOf(prng: Prng): number {
  const sign = prng.pick([1, -1])
  // At the edges of the sizes of integers, and of the three kinds of float.
  if (prng.chance(0.4)) return sign * (2 ** prng.below(53) + prng.pick([-1, 0, 1])) + 0
  if (prng.chance(0.5))
    return sign * (1 + prng.below(2 ** prng.pick([0, 10, 11, 12, 24]))) * 2 ** (prng.below(60) - 40)
  return sign * (prng.next() + 0.1) * 10 ** (prng.below(60) - 30)
}

function textOf(prng: Prng): string {
  const units = UNITS.slice(0, 1 + prng.below(UNITS.length))
  return Array.from({ length: prng.pick([0, 1, 5, 23, 24, 70, 256]) }, () => prng.pick(units)).join(
    ''
  )
}

function drawnValue(prng: Prng, depth: number): Value {
  const items = () =>
    Array.from({ length: prng.pick([0, 1, 3, 3, 25]) }, () => drawnValue(prng, depth + 1))
  return prng.pick<() => Value>([
    () => prng.pick([null, true, false]),
    () => numberOf(prng) || 0,
    () => numberOf(prng) || 0,
    () => textOf(prng),
    () => prng.pick([1n, -1n]) * (2n ** BigInt(prng.below(80)) + BigInt(prng.below(3) - 1)),
    () => Uint8Array.from({ length: prng.pick([0, 3, 60]) }, () => prng.below(256)),
    () => new Date(Math.trunc(numberOf(prng)) % 8.64e15),
    ...(depth < 3 ? [items, () => stateOf(prng, depth + 1)] : []),
    ...(depth < 2
      ? [
          () => new Set(items()),
          () => new Map(items().map((key) => [key, drawnValue(prng, depth + 1)]))
        ]
      : [])
  ])()
}

function stateOf(prng: Prng, depth = 0): Value {
  const name = () => (prng.chance(0.7) ? prng.pick(NAMES) : `k${prng.below(99)}`)
  const length = prng.pick([0, 1, 4, 4, 30])
  return Object.fromEntries(Array.from({ length }, () => [name(), drawnValue(prng, depth + 1)]))
}

/** A copy with one byte drawn anew, and now and then cut short. */
function damaged(prng: Prng, bytes: Uint8Array): Uint8Array {
  const copy = Uint8Array.from(
    prng.chance(0.1) ? bytes.subarray(0, prng.below(bytes.length)) : bytes
  )
  const at = prng.below(copy.length)
  copy[at] = prng.pick([prng.below(256), prng.below(20), copy[at]! ^ 1, copy[at]! + 1])
  return copy
}

describe('the translators', () => {
  it('write the bytes of the general codecs', () => {
    for (let seed = 0; seed < 150; seed++) {
      const state = stateOf(createPrng(`state ${seed}`))
      const [cbor, message] = [cborOf(state), messageOf(state)]
      assert.equal(hex(fromCbor(cbor)), hex(message), `seed ${seed}`)
      const translated = toCbor(message, cbor.length)
      assert.deepEqual(
        [hex(translated?.cbor), hex(translated?.message)],
        [hex(cbor), hex(message)],
        `seed ${seed}`
      )
      assert.equal(toCbor(message, cbor.length - 1), undefined, `seed ${seed}`)
    }
  })

  it('accept damaged bytes only if the general codecs read the same', () => {
    let accepted = 0
    for (let seed = 0; seed < 300; seed++) {
      const prng = createPrng(`damage ${seed}`)
      const state = stateOf(prng, 1)
      const [intactCbor, intactMessage] = [cborOf(state), messageOf(state)]
      for (let round = 0; round < 5; round++) {
        const [cbor, message] = [damaged(prng, intactCbor), damaged(prng, intactMessage)]
        const read = fromCbor(cbor)
        if (read !== undefined)
          assert.equal(hex(read), hex(messageOf(decodeValue(cbor))), `seed ${seed}`)
        // QuickJS never writes a key twice in one object or collection, so `toCbor` does not look
        // for that.
        const written = toCbor(message, MAX_BYTES)?.cbor
        if (written === undefined || fromCbor(written) === undefined) continue
        assert.equal(hex(written), hex(cborOf(new ValueReader(message).next('it'))), `seed ${seed}`)
        accepted++
      }
    }
    assert.ok(accepted > 150)
  })

  it('refuse a name that the message does not list, as the general decoder does', () => {
    const message = Buffer.from('0500090108010201', 'hex')
    assert.equal(toCbor(message, MAX_BYTES), undefined)
    assert.throws(() => new ValueReader(message).next('it'), { name: 'ValueError' })
  })

  // Each is a state as CBOR, in hex.
  const unusual = {
    'a name twice': 'a2616101616102',
    'a name twice, around an object that has it too': 'a26161a1616101616102',
    'indices out of order': 'a2613101613002',
    'an index after a name': 'a2616101613002',
    'the name __proto__': 'a1695f5f70726f746f5f5f01',
    'a text that is not UTF-8': 'a1616161ff',
    'a Set that has one number in two forms': 'a16161d901028201f93c00',
    'a Map that repeats a key': 'a16161d90103a2616101616102',
    'an invalid Date': 'a16161c11b0010000000000000',
    NaN: 'a16161f97e00',
    undefined: 'a16161f7',
    'an integer that is not safe': 'a161611b0020000000000001',
    'an array of 65 levels': `a16161${'81'.repeat(64)}00`,
    'more items than bytes': 'a161619affffffff',
    'bytes after its end': 'a000',
    'no object': '80'
  }
  for (const [what, bytes] of Object.entries(unusual))
    it(`leave a state with ${what} to the general codecs`, () =>
      assert.equal(fromCbor(Buffer.from(bytes, 'hex')), undefined))
})

describe('a batch comes to the same as single invocations', async () => {
  const sandbox = await createSandbox({ workers: 0 })
  after(() => sandbox.close())

  const bodies = {
    'shared parts, which the next event gets as copies':
      'this.same = this.a === this.b; this.a = this.b = [{ n: 1 }]',
    'shared parts within shared parts':
      'const b = new Uint8Array(2), a = [b, {}]; this.all = [a, a[1], [a, b], a]',
    'parts that expand exponentially':
      'let a = []; for (let i = 0; i < 60; i++) a = [a, a]; this.a = a',
    'a cycle': 'this.a = [this]',
    'undefined properties':
      'this.keys = Object.keys(this); for (let i = 0; i < 30; i++) this["u" + i] = undefined',
    'undefined items': 'this.a = [undefined]',
    'only another form of the same number': 'this.n = 0.5 + this.n - 0.5; this.u = undefined',
    'indices in any order':
      'this.ids = { z: 1, 9: 2, 2000000000: 3, 1: { 5: 1, 4: undefined, 3: 1 } }; this[3] = 1',
    'an index that QuickJS keeps as a name': 'this.ids = { z: 1, 3000000000: 2 }',
    'negative zero and the lowest integer':
      'this.was = Object.is(this.z, -0); this.z = -0; this.low = 1 << 31',
    'a wide text without wide characters': 'this.t = "Āab".slice(1); this["Āk".slice(1)] = "é😀"',
    'half a surrogate pair': 'this.t = "😀".slice(1)',
    'a part of a buffer':
      'this.size = this.b?.buffer.byteLength; this.b = new Uint8Array([1, 2, 3]).subarray(1, 2)',
    'two arrays of one buffer': 'this.a = new Uint8Array([1, 2]); this.b = this.a.subarray(1)',
    'big integers':
      'this.all = [0n, -1n, 127n, 128n, -128n, -129n, 2n ** 31n, -(2n ** 64n), 2n ** 8190n]',
    'a big integer that is too large': 'this.a = 2n ** 8191n',
    'the name __proto__': 'this.a = JSON.parse(\'{"__proto__": 1}\')',
    'dates, maps and sets':
      'const d = new Date(); this.a = [d, d, new Date(-1), new Map([[d, new Set([-0, d, {}, {}])]])]',
    'an invalid Date': 'this.a = new Date(NaN)',
    'a Map that holds undefined, or itself':
      'const m = new Map(); this.a = m.set(1, this.a ? m : undefined)',
    NaN: 'this.a = [NaN]',
    'the deepest nesting': 'let a = 0; for (let i = 0; i < 63; i++) a = [a]; this.a = a',
    'deeper nesting': 'let a = 0; for (let i = 0; i < 64; i++) a = [a]; this.a = a',
    'a state that grows too large': 'this.t = (this.t ?? "") + "x".repeat(60000)',
    'a read of a state': 'return this'
  }
  for (const [what, body] of Object.entries(bodies))
    it(`with ${what}`, async () => {
      const invocation = { code: object('onGet ()', body), state: { n: 1 }, event: event('get') }
      assert.deepEqual(await departures(sandbox, invocation), [])
    })

  it('with events for which the code has no handler', async () => {
    for (const type of ['get', 'put', 'update', 'load', 'timer'] as const)
      for (const state of [undefined, { b: 2 }, 'no object']) {
        const invocation = {
          code: 'export default { a: 1 }',
          state,
          event: event(type, { incoming: 5 })
        }
        assert.deepEqual(await departures(sandbox, invocation), [])
      }
  })

  it('with drawn states that a handler rebuilds backwards', async () => {
    const code = `const back = (v) => v?.constructor === Object ? Object.fromEntries(Object.entries(v).reverse().map(([k, item]) => [k, back(item)])) : v
      export default { onGet () { this.state = back(this.state) } }`
    for (let seed = 0; seed < 15; seed++) {
      const state = { state: stateOf(createPrng(`handler ${seed}`)) }
      assert.deepEqual(
        await departures(sandbox, { code, state, event: event('get') }),
        [],
        `seed ${seed}`
      )
    }
  })
})

describe('the cache of translations', () => {
  const stateOf = (letter: string) => ({ text: letter.repeat(1_000) })

  it('serves equal bytes only, also if the caller has reused its buffer', () => {
    const cache = new TranslationCache()
    const cbor = cborOf(stateOf('a'))
    cache.messageOf('list', cbor)
    assert.equal(cache.messageOf('list', cbor.slice()), cache.messageOf('list', cbor))
    cbor.set(cborOf(stateOf('b')))
    assert.equal(hex(cache.messageOf('list', cbor)), hex(messageOf(stateOf('b'))))
  })

  it('translates a reply once while its bytes and its limit stay the same', () => {
    const cache = new TranslationCache()
    const replyIn = (message: Uint8Array, maxBytes = MAX_BYTES) =>
      cache.replyOf('list', message, new ValueReader(message).position, maxBytes)
    const message = messageOf(stateOf('a'))
    const [cbor, end] = replyIn(message)!
    const expected = structuredClone(end)
    for (let position = end, turn = 0; turn < 2; turn++) {
      position.starts.push(1)
      const again = replyIn(message.slice())!
      position = again[1]
      assert.equal(again[0], cbor)
      assert.deepEqual(position, expected)
    }
    assert.equal(replyIn(message, cbor.length - 1), undefined)
    message.set(messageOf(stateOf('b')))
    assert.equal(hex(replyIn(message)?.[0]), hex(cborOf(stateOf('b'))))
  })

  it('drops the least recently used state when it is full', () => {
    const cache = new TranslationCache(6_000)
    const cbor = cborOf(stateOf('a'))
    const keptFor = (key: string) => cache.messageOf(key, cbor) && cache.messageOf(key, cbor)
    const [first, , third] = ['a', 'b', 'c'].map(keptFor)
    assert.equal(keptFor('c'), third)
    assert.notEqual(keptFor('a'), first)
  })
})
