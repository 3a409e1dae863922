// The records of a Raft group's outbox and inbox, and their bytes. They are part of the group's replicated state (objects/format.ts). A send
// is a message to another object, or a webhook. Its envelope is its metadata, and its serial number orders it among the group's sends. Each
// key begins with a letter:
//
//   q serial          a send that waits: its envelope
//   b serial          its content and context;  `b serial a`: its answer, until onAnswer has run
//   f serial          the envelope of a send that has failed for good
//   n serial          the id of a webhook, or of a send that was imported or resent
//   d serial          a dead letter: its id, its envelope and when it failed;  `k serial`: its content, context and answer
//   m group key       the answers to the latest messages from that group to this object
//   j group           the floor (low-water mark) of that group: it has recorded the answers to all its messages below this serial number
//   M group key, J group   the same in a cluster with more than 256 groups, where a group's number takes two bytes
import {
  type EncodedValue,
  EXCHANGE_BYTES,
  type Key,
  METHOD_CHARACTERS,
  type Millis,
  type Reader,
  readKey,
  SEND_ALLOWANCE,
  SEND_BYTES,
  SEND_KINDS,
  type Send,
  type SendError,
  type Writer
} from '@halley/model'
import { format } from '../disk/layout.ts'
import { readBoolean, readOptional, writeList, writeOptional } from '../wire/raft.ts'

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

/** Numbers the sends of a group: the index of their log entry and their position in it, in hex. Serial numbers compare as text. */
export type Serial = string

const SERIAL_DIGITS = 14

export function serialOf(index: number, position: number): Serial {
  return index.toString(16).padStart(SERIAL_DIGITS - 2, '0') + position.toString(16).padStart(2, '0')
}

/** What the leader keeps in memory of a send. */
export interface Envelope extends Pick<Send, 'kind' | 'to' | 'method'> {
  /** The sender's key as clients see it, and its incarnation. A later object with that key gets no answer. */
  readonly from: string
  readonly born: string
  readonly isInstance: boolean
  /** The sender has an onAnswer. */
  readonly wantsAnswer: boolean
  /** How many further sends this one may cause. The limit ends chains of messages that would never stop. */
  readonly allowance: number
  readonly sentAt: Millis
  /** The size of its content and context. */
  readonly bytes: number
  readonly maxAttempts: number
  readonly attempts: number
  /** It has been delivered or given up, and only the sender's onAnswer is left. */
  readonly isAnswered: boolean
  readonly error: SendError | undefined
}

/** The part of a message's allowance that its receiver gets. The sender's onAnswer gets the rest, or all if the receiver sends nothing. */
export function lent({ allowance, wantsAnswer }: Envelope): number {
  return wantsAnswer ? Math.floor(allowance / 2) : allowance
}

export function answerKey(serial: Serial): string {
  return `${OUTBOX_KEYS.content}${serial}a`
}

/** A message on its way to the receiver's group. */
export interface Letter extends Pick<Envelope, 'from' | 'isInstance' | 'method' | 'allowance'> {
  readonly serial: Serial
  readonly args: EncodedValue
}

export interface Answer {
  /** The HTTP status of a webhook's response. */
  readonly status?: number | undefined
  /** What the method returned, the body of a webhook's response, or the head and the body of a request's. */
  readonly value?: EncodedValue | undefined
  readonly error?: SendError | undefined
  /** The receiver has sent something itself, and so has used the allowance of the message. */
  readonly hasSent?: boolean
}

/** The oldest messages that wait in one group for one object. */
export interface Delivery {
  readonly key: Key
  /** The group of the senders, and its floor. */
  readonly group: number
  readonly floor: Serial
  readonly letters: readonly Letter[]
}

export interface Delivered {
  /** The answers to the letters, in order. There may be fewer answers than letters. */
  readonly answers: readonly Answer[]
  /** Why the next letter has to wait. */
  readonly obstacle?: SendError | undefined
}

/** A send with all that it needs to continue in another cluster. */
export interface SavedSend {
  readonly id: string
  /** Its `born` has no meaning in another cluster. If the sender is gone, `wantsAnswer` is false. */
  readonly envelope: Envelope
  readonly content: EncodedValue
  readonly context?: EncodedValue | undefined
  readonly answer?: Answer | undefined
}

/** A send that has failed for good, and can be resent. With an answer, it is the sender's onAnswer that has failed. */
export interface DeadLetter extends SavedSend {
  readonly failedAt: Millis
}

export interface DeadLettersPage {
  /** In the order in which they were sent. */
  readonly letters: readonly (DeadLetter & { readonly serial: Serial })[]
  /** Present if more follow: the serial number of the last one. */
  readonly next?: Serial | undefined
}

const ID_CHARACTERS = 64

/** Ends the stored id of a send whose sender has been told that it failed. An envelope has no room for a flag that earlier releases read. */
const HEARD = '+'

export function heardId(id: string): string {
  return plainId(id).slice(0, ID_CHARACTERS - HEARD.length) + HEARD
}

export function isHeard(id: string): boolean {
  return id.endsWith(HEARD)
}

/** The id as objects, destinations and operators see it. */
export function plainId(id: string): string {
  return isHeard(id) ? id.slice(0, -HEARD.length) : id
}

export interface SendsPage {
  /** In the order in which they were sent. */
  readonly sends: readonly (SavedSend & { readonly serial: Serial })[]
  /** How many were left out, because they are damaged. */
  readonly damaged: number
  /** Whether objects of the group have received messages. */
  readonly hasReceived: boolean
  /** Present if more follow: the serial number of the last one. */
  readonly next?: Serial | undefined
}

/** The most sends on a page, and in an import. Their position in an entry is one byte of their serial number. */
export const PAGE_SENDS = 256

/** A page ends when its sends have this many bytes. */
export const PAGE_BYTES = 512 * 1024

/** What a group remembers of the messages from one group to one of its objects. */
export interface Recorded {
  readonly received: Received
  /** The senders' floor. */
  readonly floor: Serial
}

/** The sends that wait in a group. */
export interface Backlog {
  readonly sends: number
  /** The key of the object whose send has waited longest, and for how long. */
  readonly oldest: string
  readonly oldestMs: Millis
}

/** Sends that a summary shows of each list. */
export const SHOWN = 20

/** The most messages in one delivery. */
export const LETTERS = 32

const CODE_CHARACTERS = 64
const ERROR_CHARACTERS = 500

/** The error, short enough to be stored. */
export function sendError(code: string, message: string): SendError {
  return { code: code.slice(0, CODE_CHARACTERS), message: message.slice(0, ERROR_CHARACTERS).toWellFormed() }
}

export function writeError(to: Writer, { code, message }: SendError): void {
  to.text(code)
  to.text(message)
}

export function readError(from: Reader): SendError {
  return { code: from.text('the code', CODE_CHARACTERS), message: from.text('the error', ERROR_CHARACTERS) }
}

function writeSerial(to: Writer, serial: Serial): void {
  to.hex(serial, SERIAL_DIGITS)
}

function readSerial(from: Reader): Serial {
  return from.hex(SERIAL_DIGITS / 2)
}

export function writeAddress(to: Writer, send: Pick<Send, 'kind' | 'to' | 'method'>): void {
  to.byte(SEND_KINDS.indexOf(send.kind))
  to.text(send.to)
  to.text(send.method)
}

export function readAddress(from: Reader): Pick<Send, 'kind' | 'to' | 'method'> {
  return { kind: from.oneOf('the kind', SEND_KINDS), to: readKey(from), method: readMethod(from) }
}

function readMethod(from: Reader): string {
  return from.text('the method', METHOD_CHARACTERS)
}

function writeBytes(to: Writer, bytes: Uint8Array): void {
  to.bytes(bytes)
}

function readBytes(from: Reader): Uint8Array {
  return from.bytes('the content', EXCHANGE_BYTES)
}

export function writeLetter(to: Writer, { serial, from, isInstance, method, allowance, args }: Letter): void {
  writeSerial(to, serial)
  to.text(from)
  to.byte(Number(isInstance))
  to.text(method)
  to.varint(allowance)
  to.bytes(args)
}

export function readLetter(from: Reader): Letter {
  return {
    serial: readSerial(from),
    from: readKey(from),
    isInstance: readBoolean(from, 'instance'),
    method: readMethod(from),
    allowance: from.varint('the allowance', 0, SEND_ALLOWANCE),
    args: from.bytes('the content', 2 * SEND_BYTES)
  }
}

function writeAnswer(to: Writer, { status, value, error, hasSent = false }: Answer): void {
  writeOptional(to, status, (_, number) => to.varint(number))
  writeOptional(to, value, writeBytes)
  writeOptional(to, error, writeError)
  to.byte(Number(hasSent))
}

function readAnswer(from: Reader): Answer {
  return {
    status: readOptional(from, () => from.varint('the status')),
    value: readOptional(from, readBytes),
    error: readOptional(from, readError),
    hasSent: readBoolean(from, 'sent')
  }
}

export const ENVELOPE = format<Envelope>(
  (to, envelope) => {
    const { allowance, sentAt, bytes, maxAttempts, attempts } = envelope
    writeAddress(to, envelope)
    to.text(envelope.from)
    to.text(envelope.born)
    for (const flag of [envelope.isInstance, envelope.wantsAnswer, envelope.isAnswered]) to.byte(Number(flag))
    for (const number of [allowance, sentAt, bytes, maxAttempts, attempts]) to.varint(number)
    writeOptional(to, envelope.error, writeError)
  },
  (from) => ({
    ...readAddress(from),
    from: readKey(from),
    born: from.text('the incarnation', 16),
    isInstance: readBoolean(from, 'instance'),
    wantsAnswer: readBoolean(from, 'wants an answer'),
    isAnswered: readBoolean(from, 'answered'),
    allowance: from.varint('the allowance', 0, SEND_ALLOWANCE),
    sentAt: from.varint('sentAt'),
    bytes: from.varint('the bytes', 0, 2 * EXCHANGE_BYTES),
    maxAttempts: from.varint('the most attempts'),
    attempts: from.varint('the attempts', 0, 2 ** 40),
    error: readOptional(from, readError)
  })
)

export const CONTENT = format<Pick<Send, 'content' | 'context'>>(
  (to, { content, context }) => {
    to.bytes(content)
    writeOptional(to, context, writeBytes)
  },
  (from) => ({ content: readBytes(from), context: readOptional(from, readBytes) })
)

export const ANSWER = format(writeAnswer, readAnswer)

export const ID = format<string>(
  (to, id) => to.text(id),
  (from) => from.text('the id', ID_CHARACTERS)
)

export const DEAD_HEAD = format<Pick<DeadLetter, 'id' | 'envelope' | 'failedAt'>>(
  (to, { id, envelope, failedAt }) => {
    ID.write(to, id)
    ENVELOPE.write(to, envelope)
    to.varint(failedAt)
  },
  (from) => ({ id: ID.read(from), envelope: ENVELOPE.read(from), failedAt: from.varint('failedAt') })
)

export const DEAD_BODY = format<Pick<DeadLetter, 'content' | 'context' | 'answer'>>(
  (to, letter) => {
    CONTENT.write(to, letter)
    writeOptional(to, letter.answer, ANSWER.write)
  },
  (from) => ({ ...CONTENT.read(from), answer: readOptional(from, ANSWER.read) })
)

export const FLOOR = format(writeSerial, readSerial)

/** In the order of their serial numbers. */
export type Received = readonly (readonly [Serial, Answer])[]

export const RECEIVED = format<Received>(
  (to, received) =>
    writeList(to, received, (_, [serial, answer]) => {
      writeSerial(to, serial)
      writeAnswer(to, answer)
    }),
  (from) => from.list('answers', LETTERS, () => [readSerial(from), readAnswer(from)] as const)
)
