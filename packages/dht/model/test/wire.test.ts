// Numbers, texts and bytes as they are written and read, and the exact bytes of some messages, as
// packages/dht/model/wire.md shows them.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import type { Message } from '../src/peers/message.ts'
import { CODE_BYTES, VALUE_BYTES } from '../src/settings/limits.ts'
import { decodeMessage, decodeRecord, encodeMessage, encodeRecord } from '../src/wire/codec.ts'
import { Reader } from '../src/wire/reader.ts'
import { Writer } from '../src/wire/writer.ts'
import { dot, record, vector } from './words.ts'

describe('parts', () => {
  it('integers have seven bits in each byte', () => {
    const sizes = [
      0,
      127,
      128,
      2 ** 14 - 1,
      2 ** 14,
      2 ** 31,
      2 ** 32,
      2 ** 49 - 1,
      2 ** 49,
      2 ** 53 - 1
    ]
    const to = new Writer()
    for (const number of sizes) to.varint(number)
    const bytes = to.copied()
    assert.equal(bytes.length, 1 + 1 + 2 + 2 + 3 + 5 + 5 + 7 + 8 + 8)
    const from = new Reader(bytes)
    for (const number of sizes) assert.equal(from.varint('it'), number)
    from.end()
  })

  it('everything is read as it was written', async () => {
    const text = fc.string({ unit: 'grapheme', maxLength: 150 })
    const parts = fc.array(
      fc.oneof(
        fc.maxSafeInteger().map((number) => Math.abs(number)),
        text,
        fc.uint8Array({ maxLength: 200 })
      ),
      { maxLength: 30 }
    )
    await fc.assert(
      fc.property(parts, (list) => {
        const to = new Writer()
        for (const part of list) {
          if (typeof part === 'number') to.varint(part)
          else if (typeof part === 'string') to.text(part)
          else to.bytes(part)
        }
        const from = new Reader(to.shared())
        for (const part of list) {
          if (typeof part === 'number') assert.equal(from.varint('it'), part)
          else if (typeof part === 'string') assert.equal(from.utf8('it', 10_000), part)
          else assert.deepEqual(from.bytes('it', 200), part)
        }
        from.end()
      }),
      { seed: 61, numRuns: 300 }
    )
  })

  const table: [string, string, (from: Reader) => unknown][] = [
    ['a number in more bytes than it takes', '8000', (from) => from.varint('it')],
    ['a number above 2^53 - 1', '8080808080808010', (from) => from.varint('it')],
    ['a number of nine bytes', '808080808080808001', (from) => from.varint('it')],
    ['a number that ends early', '80', (from) => from.varint('it')],
    ['a number that is too small', '00', (from) => from.varint('it', 1)],
    ['a number that is too large', '05', (from) => from.varint('it', 0, 4)],
    ['text that ends early', '0261', (from) => from.text('it', 10)],
    ['text of too many characters', '03616263', (from) => from.text('it', 2)],
    ['text of too many bytes', '02c3bc', (from) => from.utf8('it', 1)],
    ['bytes that end early', '0261', (from) => from.bytes('it', 10)],
    ['an actor that ends early', '61616161616161', (from) => from.actor()],
    ['half a float', '3ff0', (from) => from.float32()],
    ['a place behind the last', '02', (from) => from.oneOf('it', ['a', 'b'])],
    ['a flag that nobody knows', '02', (from) => from.flags('it', 1)],
    ['a byte that is not there', '', (from) => from.byte()]
  ]
  for (const [what, bytes, read] of table)
    it(`${what} is refused`, () => assert.throws(() => read(new Reader(hex(bytes))), /it |flags/))

  it('cached texts and actors are never confused with others', () => {
    const texts = Array.from(
      { length: 20_000 },
      (_, at) => `${at % 7 === 0 ? 'ü' : ''}${at.toString(36)}`
    )
    const actors = Array.from({ length: 5_000 }, (_, at) =>
      (at * 2 ** 20).toString(16).padStart(16, '0')
    )
    const to = new Writer()
    for (const text of [...texts, ...texts.toReversed()]) to.text(text)
    for (const actor of [...actors, ...actors.toReversed()]) to.hex(actor, 16)
    const from = new Reader(to.shared())
    for (const text of [...texts, ...texts.toReversed()]) assert.equal(from.text('it', 10), text)
    for (const actor of [...actors, ...actors.toReversed()]) assert.equal(from.actor(), actor)
  })

  it('bytes that are not UTF-8 are never taken for a cached text', () => {
    const from = new Reader(hex('02c3bc02c328016101ff03efbfbd'))
    const found = Array.from({ length: 5 }, () => from.text('it', 10))
    assert.deepEqual(found, ['ü', '\ufffd(', 'a', '\ufffd', '\ufffd'])
  })
})

// A slab is a large buffer into which the encoder writes one message after another.
describe('messages in one slab', () => {
  it('do not change each other, whatever their lengths are', async () => {
    const lengths = fc.array(fc.oneof(fc.nat(300), fc.nat(100_000)), {
      minLength: 20,
      maxLength: 60
    })
    await fc.assert(
      fc.property(lengths, (all) => {
        const messages = all.map((length, id): Message => {
          const data = new Uint8Array(length).fill(id)
          return { type: 'reply', id, key: 'k', capability: 'c', data }
        })
        const bytes = messages.map((message) => encodeMessage(message))
        assert.deepEqual(bytes.map(decodeMessage), messages)
      }),
      { seed: 63, numRuns: 20 }
    )
  })

  it('have room for the largest put with a condition', () => {
    const value = new Uint8Array(VALUE_BYTES)
    const request = { op: 'put', key: 'k', code: 'x'.repeat(CODE_BYTES), value } as const
    const message: Message = {
      ...{ type: 'request', id: 1, caller: { id: 'A' } },
      request: { ...request, conditions: { noneMatch: '*' } }
    }
    assert.deepEqual(decodeMessage(encodeMessage(message)), message)
  })

  it('share no memory with what was decoded from them', () => {
    const message: Message = {
      type: 'reply',
      id: 1,
      key: 'k',
      capability: 'c',
      data: new Uint8Array(100)
    }
    const bytes = encodeMessage(message)
    const found = decodeMessage(bytes)
    bytes.fill(9)
    assert.deepEqual(found, message)
  })

  it('can be decoded from the middle of a larger buffer', () => {
    const coordinates = { vector: [12.5, -3, 0.015625], height: 7, error: 0.125 }
    const pong = { type: 'pong', id: 1, coordinates } as const
    const within = Buffer.concat([Buffer.alloc(7), encodeMessage(pong)])
    assert.deepEqual(decodeMessage(within.subarray(7)), pong)
  })
})

const A = 'aa'.repeat(8)
const B = 'bb'.repeat(8)
const value = Uint8Array.of(0x61, 0x78)

describe('golden bytes', () => {
  const table: [string, Message, string][] = [
    ['stored', { type: 'stored', id: 300 }, '09 ac02'],
    ['read', { type: 'read', id: 1, key: 'k' }, '06 01 00 01 6b'],
    ['same', { type: 'same', id: 1 }, '25 01'],
    [
      'read of a key in two bytes',
      { type: 'read', id: 1, key: 'ü', background: true },
      '06 01 01 02 c3bc'
    ],
    [
      'get',
      { type: 'request', id: 2, request: { op: 'get', key: 'k' }, caller: { id: 'A' } },
      '01 02 00 01 6b 00 00 01 41'
    ],
    [
      'put',
      {
        ...{ type: 'request', id: 2, caller: { id: 'A', depth: 1 } },
        request: { op: 'put', key: 'k', value, context: vector('a2'), update: true }
      },
      `01 02 01 01 6b 8c 02 6178 01 ${A} 02 08 01 41 01`
    ],
    // A release without conditions reads this as a put that is pinned to code which no object has,
    // and so refuses it.
    [
      'delete on a condition',
      {
        ...{ type: 'request', id: 2, caller: { id: 'A' } },
        request: {
          op: 'delete',
          key: 'k',
          context: vector('a1'),
          conditions: { match: [vector('a2')] }
        }
      },
      `01 02 42 01 6b 02 01 ${A} 01 03 0c 01 01 01 ${A} 02 00 00 01 41`
    ],
    [
      'response',
      {
        type: 'response',
        id: 2,
        response: {
          ...{ ok: true, op: 'get', coordinator: 'A', context: vector('a2') },
          usage: { instructions: 16, steps: 900, memory: 0 },
          replies: [{ value, dot: dot('a2') }]
        }
      },
      `02 02 01 01 41 01 ${A} 02 10 8407 00 01 00 ${A} 02 02 6178`
    ],
    [
      'failure',
      {
        type: 'failed',
        id: 2,
        failure: { code: 'BUSY', message: '', details: { need: 2, why: 'x' } }
      },
      '0a 02 04 42555359 00 03 04 6e656564 01 4000000000000000 03 776879 00 01 78'
    ],
    [
      'write',
      { type: 'write', id: 1, key: 'k', hint: 'C', record: { context: {}, siblings: [] } },
      '08 01 02 01 6b 01 43 00 00'
    ]
  ]
  for (const [what, message, bytes] of table)
    it(what, () =>
      assert.equal(Buffer.from(encodeMessage(message)).toString('hex'), bytes.replaceAll(' ', ''))
    )

  it('record', () => {
    const found = record('{a2@7 b1} b1=† a2=x!get@500/5.3.3#7')
    const bytes = [
      `02 ${A} 02 07 ${B} 01 00`,
      `02 01 00 ${B} 01 ${'00'.repeat(8)} 00 00`,
      `00 15 ${A} 02 ${'77'.repeat(8)} 00 02 6178`,
      '00 06 2f2f20676574 01 05 6f6e476574 050303 f403'
    ]
    assert.equal(
      Buffer.from(encodeRecord(found)).toString('hex'),
      bytes.join('').replaceAll(' ', '')
    )
    assert.deepEqual(decodeRecord(encodeRecord(found)), found)
  })
})

function hex(text: string): Uint8Array {
  return Uint8Array.from(Buffer.from(text, 'hex'))
}
