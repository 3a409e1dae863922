// The parts of group messages (../questions.ts) that concern messages and webhooks.
import type { OutboxSummary } from '@halley/model'
import { GROUP } from '../disk/layout.ts'
import {
  BOOLEAN,
  type Codec,
  KEY,
  list,
  mapped,
  merged,
  ORDERED_KEY,
  optional,
  orUndefined,
  struct,
  text,
  whole
} from '../wire/codec.ts'
import {
  ANSWER,
  type Backlog,
  CONTENT,
  DEAD_BODY,
  DEAD_HEAD,
  type DeadLetter,
  type DeadLettersPage,
  type Delivered,
  type Delivery,
  ENVELOPE,
  FLOOR,
  ID,
  LETTERS,
  PAGE_SENDS,
  RECEIVED,
  type Recorded,
  readAddress,
  readError,
  readLetter,
  type SavedSend,
  type SendsPage,
  SHOWN,
  writeAddress,
  writeError,
  writeLetter
} from './format.ts'

export const SERIAL = FLOOR
export const SEND_ID = ID
const ERROR = { write: writeError, read: readError }

export const DELIVERY: Codec<Delivery> = struct({
  key: ORDERED_KEY,
  group: GROUP,
  floor: SERIAL,
  letters: list({ write: writeLetter, read: readLetter }, LETTERS)
})

export const DELIVERED: Codec<Delivered> = struct({
  answers: list(ANSWER, LETTERS),
  obstacle: optional(ERROR)
})

export const SAVED_SEND: Codec<SavedSend> = merged(
  struct({ id: ID, envelope: ENVELOPE }),
  merged(CONTENT, struct({ answer: optional(ANSWER) }))
)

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
  merged(
    merged(struct({ id: text(64) }), { write: writeAddress, read: readAddress }),
    struct({ sentAt: whole(), attempts: whole(), isAnswered: BOOLEAN, error: optional(ERROR) })
  ),
  SHOWN
)

export const OUTBOX_SUMMARY: Codec<OutboxSummary> = struct({
  size: whole(),
  waiting: SUMMARIES,
  failed: SUMMARIES
})
