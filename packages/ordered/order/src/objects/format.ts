// The keys and value formats of a group's replicated state. Raft knows only keys and values; the
// leader gives them this meaning. The messages and webhooks of objects have further keys
// (outbox/format.ts), and so do indexes (indexes/format.ts). A life is one object from its creation
// to its deletion, named by the id `born`.
//
//   c                     the group's clocks (group-clock.ts)
//   e                     how far an import has raised the revisions (revisions.ts)
//   h id                  how many objects have a code (sources.ts)
//   i id                  that code
//   o key                 an object: the id of its code, and a record with one version, without the
//                         code
//   w time key            the object has to be woken then: a timer is due, or its lifetime ends
//   r generation name     the receipt of a request (receipts.ts)
//   r generation name slot   a page of a session's answers (sessions.ts)
//   t                     bytes that the receipts take, if they are many (receipt-room.ts)
//   u node                bytes of the objects that are charged to a node (a version's `owner`)
//   u                     bytes of all objects
//   x life name           an attachment of an object, such as a row (attached.ts)
//   x life \0 table       the totals of a table
//   g life                the attachments of this life are garbage
//   R key                 the object may have connections (rooms/rooms.ts)
//   T sender/receiver     how many messages instances of one class have taken from another
//                         (outbox/traffic.ts)
//   p cut                 the step and the lease of the consistent snapshot with the id `cut`
//                         (consistent-snapshots.ts)
//   v cut key             the value that the key had in that snapshot
import {
  bareKey,
  CAPABILITY_CHARACTERS,
  type ClientResponse,
  type Code,
  type Key,
  LARGE_RECORD_BYTES,
  readCode,
  readRecord,
  readResponse,
  type Sibling,
  sha256,
  textKey,
  WireError,
  writeCode,
  writeResponse,
  writeSoleVersion
} from '@halley/model'
import { Damaged, type Format, isLocalDamage, stored } from '../disk/layout.ts'
import {
  type Codec,
  list,
  orUndefined,
  pair,
  SHA_256,
  struct,
  type TypeOf,
  text,
  view,
  whole
} from '../wire/codec.ts'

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
  traffic: 'T',
  saved: 'v'
} as const

export function roomKey(key: Key): string {
  return KEYS.room + textKey(bareKey(key))
}

/** Begins the key of an object that no client can name or list (imports.ts). */
export const HIDDEN = '\0'

/** The value of a key that needs none. */
export const MARK = new Uint8Array([1])

/**
 * A stored age or number of bytes above this counts as damaged, so that adding to it cannot
 * overflow.
 */
export const HIGHEST_SUM = 2 ** 47

const SUM = whole(0, HIGHEST_SUM)

export const CLOCKS = stored(struct({ time: whole(), age: SUM }))

const CODE_ID = orUndefined(SHA_256)

/**
 * A stored object: the id of its code, then a record with one version, without the code. Every call
 * reads and writes an object, so this codec is written by hand.
 */
export const OBJECT = stored<
  Codec<{ readonly codeId: string | undefined; readonly version: Sibling }>
>({
  write(to, { codeId, version }) {
    CODE_ID.write(to, codeId)
    writeSoleVersion(to, version)
  },
  read(from) {
    const codeId = CODE_ID.read(from, 'codeId')
    const [version] = readRecord(from).siblings
    if (version === undefined) throw new WireError('the record is empty')
    return { codeId, version }
  }
})

export const CODE = stored<Codec<Code>>({ write: writeCode, read: (from) => readCode(from) })

/** The version that is stored under `KEYS.object`, with its code. @throws Damaged */
export function readVersion(codes: { read(id: string): Code }, bytes: Uint8Array): Sibling {
  const { codeId, version } = OBJECT.decode(bytes)
  return codeId === undefined ? version : { ...version, code: codes.read(codeId) }
}

export const BYTES = stored(SUM)

/**
 * Decodes a counter in the format `BYTES`. A missing or damaged one counts as 0, which only makes a
 * limit more generous.
 */
export function countOf(bytes: Uint8Array | undefined): number {
  return BYTES.tryDecode(bytes) ?? 0
}

export const TOTALS = stored(struct({ count: SUM, bytes: SUM }))

/**
 * An attachment is stored with a zero byte in front, so that even an empty value can be told from a
 * damaged one, which reads as no bytes.
 */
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

export const RECEIPT_BYTES = stored(struct({ generation: SUM, current: SUM, previous: SUM }))

/** The name of a request or a session, as a part of a key. */
export function hashedName(name: string): string {
  return Buffer.from(sha256(name), 'hex').toString('latin1', 0, 16)
}

const RESPONSE: Codec<ClientResponse> = { write: writeResponse, read: readResponse }

export const ANSWER = stored(
  struct({
    response: RESPONSE,
    /** For a get that waits for a later reply: the capability that the object has kept. */
    capability: orUndefined(text(CAPABILITY_CHARACTERS))
  })
)

export type Answer = TypeOf<typeof ANSWER>

export const RECEIPT = stored(
  struct({
    /** A hash of the request, to notice another one with the same id. */
    digest: SHA_256,
    ...ANSWER.fields
  })
)

/**
 * A page of a session (sessions.ts): encoded answers with their request numbers, and the mark,
 * below which numbers are refused.
 */
export const PAGE = stored(
  struct({
    mark: whole(),
    answers: list(pair(whole(), view(LARGE_RECORD_BYTES)), LARGE_RECORD_BYTES)
  })
)
