// Objects without code may have larger values than handlers can take. These are the limits of such
// records, and how their bytes are shared.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Message } from '../src/peers/message.ts'
import { recordOverflow, siblingBytes } from '../src/record/capacity.ts'
import { sha256 } from '../src/record/key.ts'
import { applyEdits, type Content, EMPTY_RECORD, type ObjectRecord } from '../src/record/record.ts'
import { NO_USAGE } from '../src/requests/response.ts'
import {
  LARGE_RECORD_BYTES,
  LARGE_SIBLINGS_BYTES,
  PLAIN_VALUE_BYTES,
  VALUE_BYTES
} from '../src/settings/limits.ts'
import { HIGHEST_OBJECT_LIMITS } from '../src/settings/object-limits.ts'
import {
  decodeMessage,
  decodeRecord,
  encodeMessage,
  encodeMessageInPieces,
  encodeRecord
} from '../src/wire/codec.ts'
import { restoreRequest } from '../src/wire/operations.ts'
import { actor, life } from './words.ts'

describe('values without code may be larger', () => {
  const plain = (bytes: number) => {
    return {
      kind: 'value',
      state: new Uint8Array(bytes).fill(7),
      born: life('0'),
      writtenAt: 0
    } as const
  }
  const holding = (...contents: readonly Content[]) =>
    applyEdits(
      EMPTY_RECORD,
      actor('a'),
      contents.map((content) => ({ supersedes: [], content }))
    )

  it('a record has one of the largest, and none larger', () => {
    const record = holding(plain(PLAIN_VALUE_BYTES))
    assert.equal(recordOverflow(record), undefined)
    assert.deepEqual(decodeRecord(encodeRecord(record)), record)
    assert.throws(() => decodeRecord(encodeRecord(holding(plain(PLAIN_VALUE_BYTES + 1)))), {
      code: 'RECORD_INVALID'
    })
  })

  it('a value beside code has the highest limit of handlers', () => {
    const code = { source: 'x', hash: sha256('x'), handlers: ['onGet'] }
    assert.doesNotThrow(() =>
      decodeRecord(encodeRecord(holding({ ...plain(HIGHEST_OBJECT_LIMITS.stateBytes), code })))
    )
    assert.throws(
      () =>
        decodeRecord(
          encodeRecord(holding({ ...plain(HIGHEST_OBJECT_LIMITS.stateBytes + 1), code }))
        ),
      {
        code: 'RECORD_INVALID'
      }
    )
  })

  it('a record has what both sides of a split network may accept, and fits into a frame', () => {
    const each = Math.floor(LARGE_SIBLINGS_BYTES / siblingBytes(plain(PLAIN_VALUE_BYTES)))
    assert.equal(each, 4)
    const eight = holding(...Array.from({ length: 2 * each }, () => plain(PLAIN_VALUE_BYTES)))
    assert.equal(recordOverflow(eight), undefined)
    const write = {
      type: 'write',
      id: 1,
      key: 'k'.repeat(1_024),
      record: eight,
      hint: 'x'.repeat(128)
    } as const
    assert.doesNotThrow(() => decodeMessage(encodeMessage(write)))
    const nine = holding(...Array.from({ length: 2 * each + 1 }, () => plain(PLAIN_VALUE_BYTES)))
    assert.match(recordOverflow(nine) ?? '', new RegExp(`at most ${LARGE_RECORD_BYTES} are kept`))
  })

  it('copies of one record share its bytes, and are read as if they did not', () => {
    const record = holding(plain(VALUE_BYTES + 1), plain(3))
    const copy = (id: number): Message => ({ type: 'write', id, key: 'k', record })
    const [to, by] = [copy(1), copy(2)]
    const pieces = [to, by].map((message) => encodeMessageInPieces(message))
    assert.equal(pieces[0]?.[1], pieces[1]?.[1])
    assert.equal(pieces[0]?.[1], encodeRecord(record))
    for (const [at, [head, rest]] of pieces.entries()) {
      const whole = Buffer.concat([head, rest as Uint8Array])
      assert.deepEqual(whole, Buffer.from(encodeMessage([to, by][at] as Message)))
      assert.deepEqual(decodeMessage(whole), [to, by][at])
    }
    assert.equal(
      encodeMessageInPieces({ ...to, record: holding(plain(1_000)) } as typeof to).length,
      1
    )
  })

  it('every message that can carry such a value is read back', () => {
    const large = holding(plain(VALUE_BYTES + 1))
    const [value, dot] = [new Uint8Array(VALUE_BYTES + 1), { actor: actor('a'), counter: 1 }]
    const answered = {
      ok: true,
      op: 'get',
      coordinator: 'A',
      context: {},
      usage: NO_USAGE
    } as const
    const messages = (value: Uint8Array, record: ObjectRecord): Message[] => [
      { type: 'write', id: 1, key: 'k', record },
      { type: 'record', id: 1, record },
      { type: 'request', id: 1, caller: { id: 'A' }, request: { op: 'put', key: 'k', value } },
      { type: 'request', id: 1, caller: { id: 'A' }, request: restoreRequest('k', record) },
      { type: 'response', id: 1, response: { ...answered, replies: [{ value, dot }] } }
    ]
    for (const message of messages(value, large))
      assert.doesNotThrow(() => decodeMessage(encodeMessage(message)))
  })
})
