// The wire formats of messages and webhooks, as parts of the questions to a leader and of their results (../questions.ts).
import { type OutboxSummary, SEND_ALLOWANCE, SEND_BYTES } from '@halley/model'
import { GROUP } from '../disk/layout.ts'
import {
  BOOLEAN,
  bytes,
  type Codec,
  KEY,
  list,
  mapped,
  merged,
  ORDERED_KEY,
  optional,
  orUndefined,
  struct,
  whole
} from '../wire/codec.ts'
import {
  ADDRESS,
  ANSWER,
  type Backlog,
  DEAD_BODY,
  DEAD_HEAD,
  type DeadLetter,
  type DeadLettersPage,
  type Delivered,
  type Delivery,
  ENVELOPE,
  ERROR,
  LETTERS,
  type Letter,
  METHOD,
  NAME,
  PAGE_SENDS,
  RECEIVED,
  type Recorded,
  type SavedSend,
  SEND_ID,
  SERIAL,
  type SendsPage,
  SHOWN
} from './format.ts'

const LETTER: Codec<Letter> = struct({
  serial: SERIAL,
  from: KEY,
  isInstance: BOOLEAN,
  method: METHOD,
  allowance: whole(0, SEND_ALLOWANCE),
  args: bytes(2 * SEND_BYTES)
})

export const DELIVERY: Codec<Delivery> = struct({
  key: ORDERED_KEY,
  group: GROUP,
  floor: SERIAL,
  letters: list(LETTER, LETTERS)
})

export const DELIVERED: Codec<Delivered> = struct({
  answers: list(ANSWER, LETTERS),
  obstacle: optional(ERROR)
})

export const SAVED_SEND: Codec<SavedSend> = merged(NAME, struct({ envelope: ENVELOPE, ...DEAD_BODY.fields }))

export const DEAD_LETTER: Codec<DeadLetter> = merged(DEAD_HEAD, DEAD_BODY)

export const SENDS_PAGE: Codec<SendsPage> = struct({
  sends: list(merged(struct({ serial: SERIAL }), SAVED_SEND), PAGE_SENDS),
  damaged: whole(),
  hasReceived: BOOLEAN,
  next: optional(SERIAL)
})

export const DEAD_LETTERS_PAGE: Codec<DeadLettersPage> = struct({
  letters: list(merged(struct({ serial: SERIAL }), DEAD_LETTER), PAGE_SENDS),
  next: optional(SERIAL)
})

export const RECORDED: Codec<Recorded> = struct({
  received: RECEIVED,
  floor: mapped(
    orUndefined(SERIAL),
    (floor: string) => floor || undefined,
    (floor) => floor ?? ''
  )
})

export const BACKLOG: Codec<Backlog> = struct({ sends: whole(), oldest: KEY, oldestMs: whole() })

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
