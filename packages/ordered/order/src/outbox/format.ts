// The records of a Raft group's outbox and inbox, as they are stored (objects/format.ts), and as
// they travel to and from a leader (../questions.ts). A send is a message to another object, or a
// webhook. Its envelope is its metadata, and its serial number orders it among the group's sends.
// Each key of the replicated state begins with a letter:
//
//   q serial          a send that waits: its envelope
//   b serial          its content and context;  `b serial a`: its answer, until onAnswer has run
//   f serial          the envelope of a send that has failed for good
//   n serial          the name of a webhook, or of a send that was imported or resent
//   d serial          a dead letter: its name, its envelope and when it failed
//   k serial          its content, context and answer
//   m group key       the answers to the latest messages from that group to this object
//   j group           the floor (low-water mark) of that group: it has recorded the answers to all
//                     its messages below this serial number
//   M group key, J group   the same in a cluster with more than 256 groups, where a group's number
//                          takes two bytes

import type { Millis } from '@halley/basics'
import {
  type EncodedValue,
  EXCHANGE_BYTES,
  type Extensible,
  fromLegacyAnswer,
  fromLegacySendId,
  METHOD_CHARACTERS,
  type MissingBody,
  type OutboxSummary,
  SEND_ALLOWANCE,
  SEND_BYTES,
  SEND_KINDS,
  type Send,
  type SendError,
  TaggedFields,
  WireError
} from '@halley/model'
import { GROUP, stored } from '../disk/layout.ts'
import {
  BOOLEAN,
  bytes,
  type Codec,
  hex,
  KEY,
  list,
  mapped,
  merged,
  ORDERED_KEY,
  oneOf,
  optional,
  orUndefined,
  PRESENCE,
  pair,
  struct,
  type TypeOf,
  text,
  whole
} from '../wire/codec.ts'

export const OUTBOX_KEYS = {
  envelope: 'q',
  content: 'b',
  failed: 'f',
  id: 'n',
  deadHead: 'd',
  deadBody: 'k',
  inbox: 'm',
  floor: 'j',
  wideInbox: 'M',
  wideFloor: 'J'
} as const

/**
 * Numbers the sends of a group: the index of their log entry and their position in it, in hex.
 * Serial numbers compare as text.
 */
export type Serial = string

const SERIAL_DIGITS = 14

export function serialOf(index: number, position: number): Serial {
  return (
    index.toString(16).padStart(SERIAL_DIGITS - 2, '0') + position.toString(16).padStart(2, '0')
  )
}

/** What the leader keeps in memory of a send. */
export interface Envelope extends Pick<Send, 'kind' | 'to' | 'method'>, Extensible {
  /**
   * The sender's key as clients see it, and its incarnation. A later object with that key gets no
   * answer.
   */
  readonly from: string
  readonly born: string
  readonly isInstance: boolean
  /** The sender has an onAnswer. */
  readonly wantsAnswer: boolean
  /**
   * How many further sends this one may cause. The limit ends chains of messages that would never
   * stop.
   */
  readonly allowance: number
  readonly sentAt: Millis
  /** The size of its content and context. */
  readonly bytes: number
  readonly maxAttempts: number
  readonly attempts: number
  /** The send has been delivered or given up, and only the sender's onAnswer is left. */
  readonly isAnswered: boolean
  readonly error: SendError | undefined
}

/**
 * The part of a message's allowance that its receiver gets. The sender's onAnswer gets the rest, or
 * all if the receiver sends nothing.
 */
export function lent({ allowance, wantsAnswer }: Envelope): number {
  return wantsAnswer ? Math.floor(allowance / 2) : allowance
}

export function answerKey(serial: Serial): string {
  return `${OUTBOX_KEYS.content}${serial}a`
}

export interface Answer extends Extensible {
  /** The HTTP status of a webhook's response. */
  readonly status?: number | undefined
  /**
   * What the method returned, the body of a webhook's response, or the head and the body of a
   * request's. If a workflow's call has failed: where.
   */
  readonly value?: EncodedValue | undefined
  readonly error?: SendError | undefined
  /** Why a webhook that has succeeded has no body. */
  readonly missingBody?: MissingBody | undefined
  /** The receiver has sent something itself, and so has used the allowance of the message. */
  readonly hasSent?: boolean
}

/** What stays with a send when it is resent, exported or kept as a dead letter. */
export interface SendName extends Extensible {
  readonly id: string
  /** The sender has been told that the send failed, and is not told so again. */
  readonly wasTold?: true | undefined
}

/**
 * The most sends on a page, and in an import. Their position in an entry is one byte of their
 * serial number.
 */
export const PAGE_SENDS = 256

/** A page ends when its sends have this many bytes. */
export const PAGE_BYTES = 512 * 1024

/** The most sends in each list of a summary: the waiting ones, and the failed ones. */
export const SHOWN = 20

/** The most messages in one delivery. */
export const LETTERS = 32

const CODE_CHARACTERS = 64
const ERROR_CHARACTERS = 500

/** The error, short enough to be stored. */
export function sendError(code: string, message: string): SendError {
  return {
    code: code.slice(0, CODE_CHARACTERS),
    message: message.slice(0, ERROR_CHARACTERS).toWellFormed()
  }
}

const ERROR: Codec<SendError> = struct({
  code: text(CODE_CHARACTERS),
  message: text(ERROR_CHARACTERS)
})

export const SERIAL = stored(hex(SERIAL_DIGITS))

const METHOD = text(METHOD_CHARACTERS)

const ADDRESS = struct({ kind: oneOf(SEND_KINDS), to: KEY, method: METHOD })

const BODY = bytes(EXCHANGE_BYTES)

export const CONTENT = stored(struct({ content: BODY, context: optional(BODY) }))

// ── formats with tagged fields. A new field is declared in its table ──

const NAME_FIELDS = new TaggedFields<SendName>({ wasTold: { tag: 1, codec: PRESENCE } })

const ENVELOPE_FIELDS = new TaggedFields<Envelope>({})

const ANSWER_FIELDS = new TaggedFields<Answer>({
  missingBody: { tag: 1, codec: oneOf(['too-large', 'cut-off']) }
})

export const SEND_ID = text(64)

/**
 * A send's name. Usually the bytes are just the id. If there are tagged fields, the bytes are a 0
 * (with which no id begins), the fields, and then the id.
 */
export const NAME = stored<Codec<SendName>>({
  write(to, name) {
    if (NAME_FIELDS.hasAny(name)) {
      to.byte(0)
      NAME_FIELDS.write(to, name)
    }
    to.text(name.id)
  },
  read(from) {
    const fields = { id: SEND_ID.read(from, 'id') }
    const hasFields = fields.id === ''
    if (hasFields) NAME_FIELDS.read(from, fields)
    const name = {
      ...fields,
      ...fromLegacySendId(hasFields ? SEND_ID.read(from, 'id') : fields.id)
    }
    if (name.id === '') throw new WireError('the id is empty')
    return name
  }
})

const FIXED_ENVELOPE = struct({
  ...ADDRESS.fields,
  from: KEY,
  born: text(16),
  isInstance: BOOLEAN,
  wantsAnswer: BOOLEAN,
  isAnswered: BOOLEAN,
  allowance: whole(0, SEND_ALLOWANCE),
  sentAt: whole(),
  bytes: whole(0, 2 * EXCHANGE_BYTES),
  maxAttempts: whole(),
  attempts: whole(0, 2 ** 40)
})

/** The flags of an envelope, and those of an answer. */
const [HAS_ERROR, HAS_SENT, HAS_FIELDS] = [1, 1, 2]

/** the fixed fields · flags (error, fields) · error · fields */
export const ENVELOPE = stored<Codec<Envelope>>({
  write(to, envelope) {
    const hasFields = ENVELOPE_FIELDS.hasAny(envelope)
    FIXED_ENVELOPE.write(to, envelope)
    to.byte((envelope.error ? HAS_ERROR : 0) | (hasFields ? HAS_FIELDS : 0))
    if (envelope.error) ERROR.write(to, envelope.error)
    if (hasFields) ENVELOPE_FIELDS.write(to, envelope)
  },
  read(from, name) {
    const fixed = FIXED_ENVELOPE.read(from, name)
    const flags = from.flags('the envelope', HAS_ERROR | HAS_FIELDS)
    const envelope = { ...fixed, error: flags & HAS_ERROR ? ERROR.read(from, 'error') : undefined }
    if (flags & HAS_FIELDS) ENVELOPE_FIELDS.read(from, envelope)
    return envelope
  }
})

const FIXED_ANSWER = struct({
  status: orUndefined(whole()),
  value: orUndefined(BODY),
  error: orUndefined(ERROR)
})

/** the fixed fields · flags (hasSent, fields) · fields */
export const ANSWER = stored<Codec<Answer>>({
  write(to, answer) {
    const { status, value, error, hasSent } = answer
    const hasFields = ANSWER_FIELDS.hasAny(answer)
    FIXED_ANSWER.write(to, { status, value, error })
    to.byte((hasSent ? HAS_SENT : 0) | (hasFields ? HAS_FIELDS : 0))
    if (hasFields) ANSWER_FIELDS.write(to, answer)
  },
  read(from, name) {
    const fixed = FIXED_ANSWER.read(from, name)
    const flags = from.flags('the answer', HAS_SENT | HAS_FIELDS)
    const answer = { ...fixed, hasSent: (flags & HAS_SENT) !== 0 }
    if (flags & HAS_FIELDS) ANSWER_FIELDS.read(from, answer)
    return fromLegacyAnswer(answer)
  }
})

// ── formats that contain the formats above ──

export const DEAD_HEAD = stored(merged(NAME, struct({ envelope: ENVELOPE, failedAt: whole() })))

export const DEAD_BODY = stored(struct({ ...CONTENT.fields, answer: optional(ANSWER) }))

/** In the order of their serial numbers. */
export type Received = readonly (readonly [Serial, Answer])[]

export const RECEIVED = stored(list(pair(SERIAL, ANSWER), LETTERS))

// ── parts of questions and their results ──

/** A message on its way to the receiver's group. */
const LETTER = struct({
  serial: SERIAL,
  from: KEY,
  isInstance: BOOLEAN,
  method: METHOD,
  allowance: whole(0, SEND_ALLOWANCE),
  args: bytes(2 * SEND_BYTES)
})

/** The oldest messages that wait in one group for one object. */
export const DELIVERY = struct({
  key: ORDERED_KEY,
  /**
   * The group of the senders, and its floor: the serial number below which it has recorded all
   * answers.
   */
  group: GROUP,
  floor: SERIAL,
  letters: list(LETTER, LETTERS)
})

export const DELIVERED = struct({
  /** The answers to the letters, in order. There may be fewer answers than letters. */
  answers: list(ANSWER, LETTERS),
  /** Why the next letter has to wait. */
  obstacle: optional(ERROR)
})

/**
 * A send with all that it needs to continue in another cluster. The envelope's `born` means nothing
 * there. If the sender is gone, `wantsAnswer` is false.
 */
export const SAVED_SEND = merged(NAME, struct({ envelope: ENVELOPE, ...DEAD_BODY.fields }))

/**
 * A send that has failed for good, and can be resent. With an answer, it is the sender's onAnswer
 * that has failed.
 */
export const DEAD_LETTER = merged(DEAD_HEAD, DEAD_BODY)

export const SENDS_PAGE = struct({
  /** In the order in which they were sent. */
  sends: list(merged(struct({ serial: SERIAL }), SAVED_SEND), PAGE_SENDS),
  /** How many were left out, because they are damaged. */
  damaged: whole(),
  /** Whether objects of the group have received messages. */
  hasReceived: BOOLEAN,
  /** Present if more follow: the serial number of the last one. */
  next: optional(SERIAL)
})

/** Its order and `next` are as in SENDS_PAGE. */
export const DEAD_LETTERS_PAGE = struct({
  letters: list(merged(struct({ serial: SERIAL }), DEAD_LETTER), PAGE_SENDS),
  next: optional(SERIAL)
})

/** What a group remembers of the messages from one group to one of its objects. */
export const RECORDED = struct({
  received: RECEIVED,
  /** The senders' floor. Empty if none is stored. */
  floor: mapped(
    orUndefined(SERIAL),
    (floor: Serial) => floor || undefined,
    (floor) => floor ?? ''
  )
})

/**
 * The sends that wait in a group. `oldest` is the key of the object whose send has waited longest,
 * and `oldestMs` says how long.
 */
export const BACKLOG = struct({
  /** How many messages and webhooks wait. */
  sends: whole(),
  /** The key of the object whose send has waited longest. */
  oldest: KEY,
  /** How long the oldest of them has waited, in milliseconds. */
  oldestMs: whole()
})

const SUMMARIES = list(
  struct({
    id: SEND_ID,
    ...ADDRESS.fields,
    sentAt: whole(),
    attempts: whole(),
    isAnswered: BOOLEAN,
    error: optional(ERROR)
  }),
  SHOWN
)

export const OUTBOX_SUMMARY: Codec<OutboxSummary> = struct({
  size: whole(),
  waiting: SUMMARIES,
  failed: SUMMARIES
})

export type Letter = TypeOf<typeof LETTER>
export type Delivery = TypeOf<typeof DELIVERY>
export type Delivered = TypeOf<typeof DELIVERED>
export type SavedSend = TypeOf<typeof SAVED_SEND>
export type DeadLetter = TypeOf<typeof DEAD_LETTER>
export type SendsPage = TypeOf<typeof SENDS_PAGE>
export type DeadLettersPage = TypeOf<typeof DEAD_LETTERS_PAGE>
export type Recorded = TypeOf<typeof RECORDED>
/** An interface, so that the library's reference shows it by its name. */
export interface Backlog extends TypeOf<typeof BACKLOG> {}
