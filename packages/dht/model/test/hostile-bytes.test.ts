// Bytes from damaged disks and from strangers: a decoder returns something of the right type, or
// throws its typed error, and nothing else.

import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import * as fc from 'fast-check'
import { nonEmpty } from '../../../../test/support/non-empty.ts'
import { ModelError } from '../src/errors.ts'
import { FRAME_BYTES, LARGE_RECORD_BYTES } from '../src/settings/limits.ts'
import { decodeValue, encodeValue, type Value } from '../src/values/value.ts'
import { decodeMessage, decodeRecord, encodeMessage, encodeRecord } from '../src/wire/codec.ts'
import { Reader } from '../src/wire/reader.ts'
import { MESSAGES } from './messages.ts'
import { record } from './words.ts'

interface Form {
  readonly name: string
  readonly code: string
  readonly decode: (bytes: Uint8Array) => unknown
  readonly encode: (thing: never) => Uint8Array
  readonly samples: readonly Uint8Array[]
}

const RECORD = encodeRecord(record('{a2 b1} a2=cart!get.update@500/5.3.3 b1=†'))

const FORMS: readonly Form[] = [
  {
    name: 'record',
    code: 'RECORD_INVALID',
    decode: decodeRecord,
    encode: encodeRecord,
    samples: [RECORD]
  },
  {
    name: 'message',
    code: 'MESSAGE_INVALID',
    decode: decodeMessage,
    encode: encodeMessage,
    samples: MESSAGES.map(([, message]) => encodeMessage(message))
  },
  {
    name: 'value',
    code: 'VALUE_INVALID',
    decode: (bytes) => decodeValue(bytes),
    encode: (value: Value) => encodeValue(value),
    samples: [
      encodeValue({
        list: [1, -1n, 2n ** 70n, 0.5, null, true],
        bytes: Uint8Array.of(1),
        text: 'ü'
      })
    ]
  }
]

/** The decoded value, or undefined if the decoder refuses the bytes with its own error code. */
function tried({ decode, code }: Form, bytes: Uint8Array): unknown {
  try {
    return decode(bytes)
  } catch (error) {
    assert.ok(
      error instanceof ModelError,
      `${error} for ${Buffer.from(bytes.slice(0, 50)).toString('hex')}`
    )
    assert.equal(error.code, code)
    return undefined
  }
}

/** Asserts that whatever the decoder accepts can be encoded again, and then decodes to the same. */
function survives(form: Form, bytes: Uint8Array): void {
  const thing = tried(form, bytes)
  if (thing === undefined) return
  assert.deepStrictEqual(form.decode(form.encode(thing as never)), thing)
}

/** Varints that exceed the length of every sample. */
const LARGE = ['ffff7f', 'ffffffffffffff0f', 'ffffffffffffffffff']

function replaced(sample: Uint8Array, from: number, to: number, digits: string): Uint8Array {
  return Buffer.concat([sample.subarray(0, from), hex(digits), sample.subarray(to)])
}

/** The positions at which the decoder reads a length or a count. */
function lengthsIn(t: TestContext, form: Form, sample: Uint8Array): number[] {
  const positions: number[] = []
  let outermost: Reader | undefined
  for (const name of ['bytes', 'view', 'cached', 'latin1', 'list'] as const) {
    const read = Reader.prototype[name] as (...args: unknown[]) => never
    t.mock.method(Reader.prototype, name, function (this: Reader, ...args: unknown[]) {
      // Tagged fields have readers of their own, whose positions are not those of the sample.
      outermost ??= this
      if (this === outermost) positions.push(this.at)
      return read.apply(this, args)
    })
  }
  form.decode(sample)
  t.mock.reset()
  return positions
}

for (const form of FORMS.filter(({ name }) => name !== 'value'))
  it(`hostile bytes as a ${form.name} are refused if they announce more than there is`, (t) => {
    const places = form.samples.flatMap((sample) =>
      lengthsIn(t, form, sample).map((at) => ({ sample, at }))
    )
    for (const { sample, at } of nonEmpty(places)) {
      const end = at + 1 + sample.subarray(at).findIndex((byte) => byte < 0x80)
      for (const length of LARGE)
        assert.equal(
          tried(form, replaced(sample, at, end, length)),
          undefined,
          `${length} at ${at}`
        )
    }
  })

for (const form of FORMS) {
  describe(`hostile bytes as a ${form.name}`, () => {
    it('are refused, or can be written again, if they are random', async () => {
      await fc.assert(
        fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => survives(form, bytes)),
        {
          seed: 51,
          numRuns: 600
        }
      )
    })

    it('are refused if they are cut off anywhere', () => {
      for (const sample of form.samples) {
        for (let length = 0; length < sample.length; length++) {
          assert.equal(
            tried(form, sample.subarray(0, length)),
            undefined,
            `${length} of ${sample.length} bytes`
          )
        }
      }
    })

    it('are refused with one byte more', () => {
      for (const sample of form.samples)
        assert.equal(tried(form, Uint8Array.of(...sample, 0)), undefined)
    })

    it('are refused, or can be written again, with any bit flipped', () => {
      for (const sample of form.samples) {
        for (let bit = 0; bit < 8 * sample.length; bit++) {
          const bytes = sample.slice()
          bytes[bit >> 3] = (bytes[bit >> 3] as number) ^ (1 << (bit & 7))
          survives(form, bytes)
        }
      }
    })

    it('are refused, or can be written again, with several bytes changed', async () => {
      const sample = fc.constantFrom(...form.samples)
      const changes = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 4 })
      await fc.assert(
        fc.property(sample, changes, (original, changed) => {
          const bytes = original.slice()
          for (const [at, byte] of changed) bytes[at % bytes.length] = byte
          survives(form, bytes)
        }),
        { seed: 52, numRuns: 600 }
      )
    })

    it('are refused, or can be written again, with a large number in place of any byte', () => {
      for (const sample of form.samples) {
        for (let at = 0; at < sample.length; at++) {
          for (const number of ['ff', 'ff7f', ...LARGE])
            survives(form, replaced(sample, at, at + 1, number))
        }
      }
    })
  })
}

describe('hostile bytes as a value', () => {
  const value = FORMS.at(-1) as Form

  it('are refused if they are nested thirty thousand levels deep', () => {
    for (const [opening, closing] of [
      ['81', '00'],
      ['9f', 'ff'],
      ['a16161', '00'],
      ['c2', '40']
    ] as const) {
      assert.equal(tried(value, hex(opening.repeat(30_000) + closing)), undefined)
    }
  })

  it('are refused if a length is wrong', () => {
    for (const major of ['5', '7', '9', 'b']) {
      for (const length of [
        'affffffff',
        'bffffffffffffffff',
        'b001fffffffffffff',
        '9ffff',
        'a7fffffff',
        'f'
      ])
        assert.equal(tried(value, hex(`${major}${length}00`)), undefined)
    }
  })

  it('are refused if they are well-formed but not a value', () => {
    // undefined, an unassigned simple value, and the end of a list that has not begun
    for (const other of ['f7', 'f0', 'ff']) assert.equal(tried(value, hex(other)), undefined, other)
  })

  it('are accepted if they are a value, however short or odd', () => {
    assert.deepEqual(
      ['00', '20', 'f5', 'f6', '60', '40', '80', 'a0', 'f97e00', 'fb7ff0000000000000'].map(
        (digits) => tried(value, hex(digits))
      ),
      [0, -1, true, null, '', new Uint8Array(), [], {}, Number.NaN, Number.POSITIVE_INFINITY]
    )
  })
})

function hex(text: string): Uint8Array {
  return Uint8Array.from(Buffer.from(text, 'hex'))
}

describe('hostile bytes: the size is checked before anything is decoded', () => {
  it('a record', () => {
    assert.throws(() => decodeRecord(new Uint8Array(LARGE_RECORD_BYTES + 1)), {
      message: /takes \d+ bytes; at most \d+/
    })
  })

  it('a message', () => {
    assert.throws(() => decodeMessage(new Uint8Array(FRAME_BYTES + 1)), {
      message: /takes \d+ bytes; at most \d+/
    })
  })
})
