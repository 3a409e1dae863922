// The keys and value formats of a group's replicated state. Raft knows only keys and values; the leader gives them this meaning.
// The messages and webhooks of objects have further keys (outbox/format.ts), and so do indexes (indexes/format.ts).
//
//   c                     the group's clocks (store.ts)
//   e                     how far an import has raised the revisions (revisions.ts)
//   h id                  how many objects have a code (sources.ts)
//   i id                  that code
//   o key                 an object: the id of its code, and a record with one version, without the code
//   w time key            the object has to be woken then: a timer is due, or its lifetime ends
//   r generation name     the receipt of a request (receipts.ts)
//   r generation name slot   a page of a session's answers (sessions.ts)
//   t                     bytes that the receipts take, if they are many (receipt-room.ts)
//   u owner               bytes that the objects of an owner take;  `u` alone: those of all
//   x life name           an attachment of an object, such as a row (attached.ts);  `x life \0 table`: the totals of a table
//   g life                the attachments of this life are garbage
//   R key                 the object may have connections (rooms/rooms.ts)
//   p cut                 the step and the lease of the consistent snapshot with the id `cut` (consistent-snapshots.ts)
//   v cut key             the value that the key had in that snapshot
import {
  bareKey,
  CAPABILITY_CHARACTERS,
  type ClientResponse,
  type Code,
  type Key,
  LARGE_RECORD_BYTES,
  type Millis,
  readCode,
  readRecord,
  readResponse,
  type Sibling,
  sha256,
  type Totals,
  textKey,
  WireError,
  writeCode,
  writeRecord,
  writeResponse
} from '@halley/model'
import { Damaged, type Format, format, isLocalDamage } from '../disk/layout.ts'
import { readHash, writeHash } from '../wire/group-messages.ts'
import { readOptional, writeList, writeOptional } from '../wire/raft.ts'

export const KEYS = {
  clocks: 'c',
  anchor: 'e',
  object: 'o',
  code: 'i',
  uses: 'h',
  timer: 'w',
  receipt: 'r',
  receiptBytes: 't',
  usage: 'u',
  attached: 'x',
  garbage: 'g',
  cut: 'p',
  room: 'R',
  saved: 'v'
} as const

export function roomKey(key: Key): string {
  return KEYS.room + textKey(bareKey(key))
}

/** Begins the key of an object that no client can name or list (imports.ts). */
export const HIDDEN = '\0'

/** The value of a key that needs none. */
export const MARK = new Uint8Array([1])

/** A stored age or number of bytes above this counts as damaged, so that adding to it cannot overflow. */
export const HIGHEST_SUM = 2 ** 47

export const CLOCKS = format<{ readonly time: Millis; readonly age: Millis }>(
  (to, { time, age }) => {
    to.varint(time)
    to.varint(age)
  },
  (from) => ({ time: from.varint('the time'), age: from.varint('the age', 0, HIGHEST_SUM) })
)

export const OBJECT = format<{ readonly codeId: string | undefined; readonly version: Sibling }>(
  (to, { codeId, version }) => {
    writeOptional(to, codeId, writeHash)
    writeRecord(to, { context: { [version.dot.actor]: version.dot.counter }, siblings: [version] })
  },
  (from) => {
    const codeId = readOptional(from, readHash)
    const [version] = readRecord(from).siblings
    if (version === undefined) throw new WireError('the record is empty')
    return { codeId, version }
  }
)

export const CODE = format(writeCode, readCode)

/** The version that is stored under `KEYS.object`, with its code. @throws Damaged */
export function readVersion(codes: { read(id: string): Code }, bytes: Uint8Array): Sibling {
  const { codeId, version } = OBJECT.decode(bytes)
  return codeId === undefined ? version : { ...version, code: codes.read(codeId) }
}

export const BYTES = format<number>(
  (to, bytes) => to.varint(bytes),
  (from) => from.varint('the bytes', 0, HIGHEST_SUM)
)

export const TOTALS = format<Totals>(
  (to, { count, bytes }) => {
    to.varint(count)
    to.varint(bytes)
  },
  (from) => ({
    count: from.varint('the count', 0, HIGHEST_SUM),
    bytes: from.varint('the bytes', 0, HIGHEST_SUM)
  })
)

/** A byte in front tells any value from a damaged one. */
export const ATTACHMENT: Format<Uint8Array> = {
  encode(value) {
    const bytes = new Uint8Array(1 + value.length)
    bytes.set(value, 1)
    return bytes
  },
  decode(bytes) {
    if (bytes?.[0] !== 0) throw new Damaged('a stored row is damaged', isLocalDamage(bytes))
    return bytes.subarray(1)
  }
}

export const RECEIPT_BYTES = format<Readonly<Record<'generation' | 'current' | 'previous', number>>>(
  (to, { generation, current, previous }) => {
    for (const number of [generation, current, previous]) to.varint(number)
  },
  (from) => ({
    generation: from.varint('the generation', 0, HIGHEST_SUM),
    current: from.varint('bytes', 0, HIGHEST_SUM),
    previous: from.varint('bytes', 0, HIGHEST_SUM)
  })
)

/** The name of a request or a session, as a part of a key. */
export function hashedName(name: string): string {
  return Buffer.from(sha256(name), 'hex').toString('latin1', 0, 16)
}

export interface Answer {
  readonly response: ClientResponse
  /** For a get that waits for a later reply: the capability that the object has kept. */
  readonly capability: string | undefined
}

export const ANSWER = format<Answer>(
  (to, { response, capability }) => {
    writeResponse(to, response)
    writeOptional(to, capability, (_, text) => to.text(text))
  },
  (from) => ({
    response: readResponse(from),
    capability: readOptional(from, () => from.text('the capability', CAPABILITY_CHARACTERS))
  })
)

export interface Receipt extends Answer {
  /** Of the request, to notice another one with the same id. */
  readonly digest: string
}

export const RECEIPT = format<Receipt>(
  (to, receipt) => {
    writeHash(to, receipt.digest)
    ANSWER.write(to, receipt)
  },
  (from) => ({ digest: readHash(from), ...ANSWER.read(from) })
)

/** The mark of a session, and encoded answers with their numbers. */
export const PAGE = format<{
  readonly mark: number
  readonly answers: readonly (readonly [number: number, answer: Uint8Array])[]
}>(
  (to, { mark, answers }) => {
    to.varint(mark)
    writeList(to, answers, (_, [number, answer]) => {
      to.varint(number)
      to.bytes(answer)
    })
  },
  (from) => ({
    mark: from.varint('the mark'),
    answers: from.list('answers', LARGE_RECORD_BYTES, () => [
      from.varint('the number'),
      from.view('the answer', LARGE_RECORD_BYTES)
    ])
  })
)
