// The declarations of messages and records must keep the bytes of release 0.3.0, which has written
// folders. Each line of released-bytes.jsonl has a value, and the bytes that the hand-written code
// of that release made of it.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import {
  ENTRY,
  type Format,
  GROUP_SET,
  LOG_START,
  MEMBER,
  PLEDGE,
  VOTE
} from '../../src/disk/layout.ts'
import type { GroupMessage } from '../../src/group-messages.ts'
import { HEAD, INDEX_TOTALS } from '../../src/indexes/format.ts'
import {
  ANSWER,
  BYTES,
  CLOCKS,
  CODE,
  OBJECT,
  PAGE,
  RECEIPT,
  RECEIPT_BYTES,
  TOTALS
} from '../../src/objects/format.ts'
import {
  CONTENT,
  DEAD_BODY,
  DEAD_HEAD,
  ENVELOPE,
  NAME,
  RECEIVED,
  ANSWER as SEND_ANSWER,
  SERIAL
} from '../../src/outbox/format.ts'
import { PREFIXES, QUESTIONS } from '../../src/questions.ts'
import { decodePacket, encodePackets } from '../../src/wire/group-messages.ts'

const RECORDS: Record<string, Record<string, Format<unknown>>> = {
  disk: { ENTRY, GROUP_SET, LOG_START, MEMBER, PLEDGE, VOTE },
  indexes: { HEAD, INDEX_TOTALS },
  objects: { ANSWER, BYTES, CLOCKS, CODE, OBJECT, PAGE, RECEIPT, RECEIPT_BYTES, TOTALS },
  outbox: { ANSWER: SEND_ANSWER, CONTENT, DEAD_BODY, DEAD_HEAD, ENVELOPE, NAME, RECEIVED, SERIAL }
}

const MESSAGE: Format<GroupMessage | undefined> = {
  encode: (message) =>
    encodePackets({ groupSet: undefined, messages: [message as GroupMessage] })[0] as Uint8Array,
  decode: (bytes) => decodePacket(bytes as Uint8Array)?.messages[0]
}

const toHex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

/** As the file has it: bytes are `{ hex }`, and no field is undefined. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return { hex: toHex(value) }
  if (Array.isArray(value)) return value.map(plain)
  if (typeof value !== 'object' || value === null) return value
  const fields = Object.entries(value).filter(([, field]) => field !== undefined)
  return Object.fromEntries(fields.map(([name, field]) => [name, plain(field)]))
}

/** A flag of a put's response that is now ignored, and so not written again. */
const UNUSED = 'codeKept'

const samples = readFileSync(new URL('released-bytes.jsonl', import.meta.url), 'utf8')
  .trim()
  .split('\n')
  .map((line) => {
    const { name, hex, value } = JSON.parse(line, (field, given) =>
      field === UNUSED ? undefined : given
    ) as { name: string; hex: string; value: unknown }
    const [folder = '', record = ''] = name.split(' ')
    const format: Format<unknown> = RECORDS[folder]?.[record] ?? MESSAGE
    return { name, bytes: Buffer.from(hex, 'hex'), value, format, hasUnused: line.includes(UNUSED) }
  })

test('the bytes of 0.3.0 are read as the same values, and written as the same bytes', () => {
  for (const { name, bytes, value, format, hasUnused } of samples) {
    const read = format.decode(bytes)
    assert.deepEqual(plain(read), value, name)
    if (!hasUnused) assert.equal(toHex(format.encode(read)), toHex(bytes), name)
  }
})

test('a message or a record that is cut short, or has a byte too many, is refused', () => {
  for (const { name, bytes, format } of samples)
    for (const damaged of [bytes.subarray(0, -1), Buffer.concat([bytes, Buffer.of(0)])]) {
      if (format === MESSAGE) assert.equal(decodePacket(damaged), undefined, name)
      else assert.throws(() => format.decode(damaged), /damaged/, name)
    }
})

test('no two questions have the same tag', () => {
  const tags = [...Object.values(QUESTIONS).map(({ tag }) => tag), ...Object.values(PREFIXES)]
  assert.equal(new Set(tags).size, tags.length)
})
