// Tests how the Mainline node answers gets and puts of items (BEP 44), with a store in memory.
import assert from 'node:assert/strict'
import { generateKeyPairSync, sign } from 'node:crypto'
import { test } from 'node:test'
import { type Encodable, encode } from '@halley/mainline'
import { targetOf } from '../../src/items/item.ts'
import { GETS, PUTS } from '../../src/mainline/limits.ts'
import { HASH, Wired } from './wired.ts'

const { privateKey, publicKey } = generateKeyPairSync('ed25519')
const k = publicKey.export({ format: 'der', type: 'spki' }).subarray(-32)

/** The arguments of a put of a signed item. */
function mutable(seq: number, v: Encodable, salt = '') {
  const salted = salt === '' ? '' : `4:salt${salt.length}:${salt}`
  const sig = sign(
    null,
    Buffer.concat([Buffer.from(`${salted}3:seqi${seq}e1:v`), encode(v)]),
    privateKey
  )
  return { k, ...(salt === '' ? {} : { salt }), seq, sig, v }
}

async function setUp() {
  const wired = new Wired()
  await wired.prove('127.0.0.1')
  const { r } = await wired.ask('get', { target: HASH })
  const put = (args: Readonly<Record<string, Encodable>>, ip?: string) =>
    wired.ask('put', { ...args, token: r.token }, ip)
  const get = (target: Uint8Array, more = {}) => wired.ask('get', { target, ...more })
  return { wired, put, get, token: r.token }
}

test('an immutable item of any type is found under the hash of its value', async () => {
  const { put, get } = await setUp()
  for (const v of ['text', 5, ['a', { b: 1 }], { __proto__x: 'y' }]) {
    assert.ok((await put({ v })).r)
    const { r } = await get(targetOf({ v: encode(v) }))
    assert.deepEqual(encode(r.v), encode(v))
    assert.deepEqual([r.k, r.seq, r.sig], [undefined, undefined, undefined])
  }
})

test('a mutable item comes with its key, sequence number and signature, or only the number if the client has it', async () => {
  const { put, get } = await setUp()
  assert.ok((await put(mutable(3, 'hello', 'salt'))).r)
  const target = targetOf({ k, v: Buffer.alloc(0), salt: Buffer.from('salt') })
  const { r } = await get(target, { seq: 2 })
  assert.deepEqual([r.seq, r.v, r.k], [3, Buffer.from('hello'), k])
  const known = await get(target, { seq: 3 })
  assert.deepEqual([known.r.seq, known.r.v, known.r.sig], [3, undefined, undefined])
  assert.equal((await get(HASH)).r.v, undefined)
})

test('each invalid put gets its own error code: 203, 205, 206, 207, 301 or 302', async () => {
  const { put, wired } = await setUp()
  const code = async (args: Readonly<Record<string, Encodable>>) => (await put(args)).e?.[0]
  // With its prefix "996:", this value has 1,000 bytes, the most that BEP 44 allows.
  assert.equal(await code({ v: 'x'.repeat(996) }), undefined)
  assert.equal(await code({ v: 'x'.repeat(997) }), 205)
  assert.equal(await code({ ...mutable(1, 'a'), v: 'b' }), 206)
  assert.equal(await code({ ...mutable(1, 'a'), k: Buffer.alloc(32, 0xff) }), 206)
  assert.equal(await code(mutable(1, 'a', 's'.repeat(65))), 207)
  for (const broken of [
    {},
    { ...mutable(1, 'a'), k: 'short' },
    { ...mutable(1, 'a'), sig: 1 },
    { ...mutable(1, 'a'), seq: 'x' },
    { ...mutable(1, 'a'), salt: 1 },
    { ...mutable(1, 'a'), cas: 'x' }
  ])
    assert.equal(await code(broken), 203)
  assert.equal(await code(mutable(5, 'a')), undefined)
  assert.equal(await code({ ...mutable(6, 'b'), cas: 4 }), 301)
  assert.equal(await code(mutable(4, 'b')), 302)
  assert.equal(await code({ ...mutable(6, 'b'), cas: 5 }), undefined)
  assert.equal((await wired.ask('put', { ...mutable(7, 'c'), token: 'made' })).e[0], 203)
})

test('a value that is not canonical bencode is refused with 203: it would be stored under another hash', async () => {
  const { wired, put, token } = await setUp()
  const sent = async (v: string) => {
    const args = `2:id20:${'a'.repeat(20)}5:token4:${token.toString('latin1')}1:v${v}`
    const packet = Buffer.from(`d1:ad${args}e1:q3:put1:t2:aa1:y1:qe`, 'latin1')
    return (await wired.receive(packet))[0]!.message
  }
  for (const v of [
    'd1:bi1e1:ai2ee',
    'ld1:bi1e1:ai2eee',
    'd1:ai1e1:ai2ee',
    'i03e',
    'i-0e',
    '03:abc'
  ])
    assert.equal((await sent(v)).e?.[0], 203, v)
  assert.ok((await sent('d1:ai2e1:bi1ee')).r)
  assert.ok((await put({ v: { b: 1, a: 2 } })).r)
})

test('a client that sends too many gets receives only nodes', async () => {
  const { put, wired } = await setUp()
  await put({ v: 'x' })
  const target = targetOf({ v: encode('x') })
  await wired.prove('8.8.8.8')
  const get = async () => (await wired.ask('get', { target }, '8.8.8.8')).r
  for (let count = 0; count < GETS.address * GETS.burst; count++) assert.ok((await get()).v)
  const { v, token } = await get()
  assert.deepEqual([v, token.length], [undefined, 4])
})

test('too many puts from one address are refused with 201', async () => {
  const { put } = await setUp()
  for (let count = 0; count < PUTS.address * PUTS.burst; count++)
    assert.equal((await put({ v: count }, '8.8.8.8')).e[0], 203)
  assert.equal((await put({ v: 'more' }, '8.8.8.8')).e[0], 201)
})
