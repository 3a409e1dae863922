// The queue of a Raft group's outbox: the sends (messages and webhooks) that wait, and the latest
// that have failed. The leader keeps their metadata, the envelopes, in memory, and reads their
// content from the group's state when it is needed. `born` is the id of the sender's incarnation,
// which tells it from a later object with the same key. A send's `allowance` is how many further
// sends it may cause, which ends endless chains. A lane (lanes.ts) is a queue in which sends wait
// for their attempts.
//
// A method that returns changes has updated the memory already. The caller has to put those changes
// into the next entry of the log.

import type { Millis } from '@halley/basics'
import {
  bareKey,
  type Failure,
  type Key,
  type OutboxSummary,
  orderedKey,
  type ResponsePart,
  type SendError,
  type Sending,
  type SendSummary,
  under,
  WEBHOOK_ATTEMPTS
} from '@halley/model'
import type { Change } from '../disk/journal.ts'
import { Damaged } from '../disk/layout.ts'
import { groupOf } from '../groups/group-of.ts'
import {
  ANSWER,
  type Answer,
  answerKey,
  type Backlog,
  CONTENT,
  ENVELOPE,
  type Envelope,
  NAME,
  OUTBOX_KEYS,
  type SavedSend,
  type SendName,
  type Serial,
  SHOWN,
  serialOf
} from './format.ts'
import type { OutboxParts } from './parts.ts'
import { idFrom, nameOfSend } from './saved.ts'

/** A send that waits, as the leader holds it in memory. */
export interface Entry {
  readonly serial: Serial
  envelope: Envelope
  /**
   * The send no longer waits. Lanes drop it, and an attempt that is in flight has no effect on it.
   */
  isRemoved?: true
  /** When this leader first ran its onAnswer. */
  triedSince?: Millis | undefined
  /** Ends the pause after an onAnswer that has failed. */
  retry?: (() => void) | undefined
  /** An earlier leader, or another cluster, may have made an attempt that it did not record. */
  isInherited?: true
  /**
   * How many of its attempts under this leader met a 409, and so do not count against
   * `maxAttempts`.
   */
  conflicts?: number | undefined
  /** Since when its destination has answered nothing but 409 to this leader. */
  conflictSince?: Millis | undefined
  /** The attempt at a request that is in flight. */
  attempt?: { close(): void; resume(): void } | undefined
  /** The part of its stream that waits for onAnswer. It is not stored. */
  part?: ResponsePart | undefined
}

/** The sends of one sender, of one target, or of the whole group, and their total size. */
interface Box {
  readonly entries: Set<Entry>
  bytes: number
}

function emptyBox(): Box {
  return { entries: new Set(), bytes: 0 }
}

type Address = Pick<Envelope, 'kind' | 'to'>

/** The most sends that may wait. The envelopes of a full group take about 10 MB of memory. */
const LIMITS = {
  object: { sends: 2_000, bytes: 8 * 1024 * 1024 },
  group: { sends: 20_000, bytes: 64 * 1024 * 1024 }
}

/**
 * Events that handle a message or an answer may fill an outbox to this multiple of its limits. So
 * clients are refused first, and work in progress can finish.
 */
const HEADROOM = 2

/**
 * Clients may fill a group's outbox to this multiple of its limits, but only with sends to targets
 * that have less than PROMPT_SHARE of the limits waiting. So a destination or a group that is down,
 * and has filled the outbox, stops no sends to others.
 */
const RESERVE = 1.5
const PROMPT_SHARE = 0.05

/** Failed sends that a group remembers. */
const FAILURES_KEPT = 200

export class Pending {
  /** Envelopes that could not be read. */
  readonly damaged: { readonly serial: Serial; readonly damage: Damaged }[] = []
  readonly #parts: OutboxParts
  readonly #all = emptyBox()
  /** By `senderOf`. */
  readonly #bySender = new Map<string, Box>()
  /** By `#targetOf`. */
  readonly #byTarget = new Map<string, Box>()
  readonly #serials = new Set<Serial>()
  readonly #failed: Entry[]

  constructor(parts: OutboxParts) {
    this.#parts = parts
    for (const entry of this.#load(OUTBOX_KEYS.envelope)) this.#enter(entry)
    this.#failed = this.#load(OUTBOX_KEYS.failed)
  }

  /** The oldest first. */
  get entries(): ReadonlySet<Entry> {
    return this.#all.entries
  }

  /** Undefined if nothing waits. */
  get backlog(): Backlog | undefined {
    const [first] = this.entries
    if (first === undefined) return undefined
    const { from, sentAt } = first.envelope
    return {
      sends: this.entries.size,
      oldest: from,
      oldestMs: Math.max(0, this.#parts.store.time - sentAt)
    }
  }

  /** Whether HTTP requests of workflows are in flight. */
  get hasRequests(): boolean {
    return this.entries.values().some(({ attempt }) => attempt !== undefined)
  }

  /** The serial number of the send at this position in the next entry of the log. */
  nextSerial(position: number): Serial {
    return serialOf(this.#parts.log.last.index + 1, position)
  }

  idOf(entry: Entry): string {
    return this.nameOf(entry).id
  }

  nameOf({ serial }: Entry): SendName {
    return nameOfSend(this.#parts.store.view, this.#parts, serial)
  }

  /** Whether the send was resent after its sender was told that it had failed. */
  isResent(entry: Entry): boolean {
    return this.nameOf(entry).wasTold === true
  }

  /** The ids of all waiting sends whose senders are among the senders of `sends`. */
  idsFrom(sends: readonly SavedSend[]): Set<string> {
    const senders = new Set(sends.map(({ envelope }) => envelope.from))
    const waiting = this.entries.values().filter(({ envelope }) => senders.has(envelope.from))
    return new Set(waiting.map((entry) => this.idOf(entry)))
  }

  /**
   * A new id for a send, which is its Idempotency-Key. The serial number alone would not do: a
   * group that continues from a copy of its disk uses the same numbers again.
   */
  newId(serial: Serial): string {
    const { secret, actor, group, store } = this.#parts
    return idFrom(`${secret} ${actor} ${group} ${serial} ${store.time}`)
  }

  /** The waiting sends of a key, including those of deleted objects that had this key. */
  of(key: Key): Entry[] {
    const from = bareKey(key)
    return [...this.entries].filter(({ envelope }) => envelope.from === from)
  }

  sentBy(key: Key, born: string): Iterable<Entry> {
    return this.#bySender.get(senderOf({ from: bareKey(key), born }))?.entries ?? []
  }

  /**
   * Whether more sends wait than any group can have had when it was exported. An import is refused
   * then.
   */
  get isOverfull(): boolean {
    const { sends, bytes } = LIMITS.group
    return this.entries.size > HEADROOM * sends || this.#all.bytes > HEADROOM * bytes
  }

  /**
   * Why there is no room for the sends, if so. `born` is empty for an object that the event
   * creates.
   */
  roomFailure(
    key: Key,
    born: string,
    { sends }: Sending,
    isMessageOrAnswer: boolean
  ): Failure | undefined {
    if (sends.every(({ isAbort }) => isAbort)) return undefined
    const bytes = sends.reduce((sum, send) => sum + bytesOf(send), 0)
    const mayUseReserve = sends.every((send) => send.isAbort || this.#isPrompt(send))
    // Checks four limits: the number of sends and their bytes, for the sender and for the group.
    for (const [box, limit, factor, whose] of [
      [this.#bySender.get(senderOf({ from: bareKey(key), born })), LIMITS.object, 1, 'this object'],
      [this.#all, LIMITS.group, mayUseReserve ? RESERVE : 1, 'the objects of this group']
    ] as const)
      for (const [used, most, unit] of [
        [(box?.entries.size ?? 0) + sends.length, limit.sends, 'messages and webhooks'],
        [(box?.bytes ?? 0) + bytes, limit.bytes, 'bytes']
      ] as const) {
        const allowed = (isMessageOrAnswer ? HEADROOM : factor) * most
        if (used <= allowed) continue
        const message = `${whose} would have ${used} ${unit} waiting to be sent; ${allowed} are allowed. Nothing was changed`
        return { code: 'OUTBOX_FULL', message, details: { used, allowed } }
      }
    return undefined
  }

  /** Whether few sends wait for this send's target, so that it may use the RESERVE. */
  #isPrompt(send: Address): boolean {
    const box = this.#byTarget.get(this.#targetOf(send))
    const { sends, bytes } = LIMITS.group
    return (
      box === undefined ||
      (box.entries.size < PROMPT_SHARE * sends && box.bytes < PROMPT_SHARE * bytes)
    )
  }

  /** What has to be up for a send to proceed: the receiver's group, or the destination. */
  #targetOf({ kind, to }: Address): string {
    return kind === 'message'
      ? `group ${groupOf(orderedKey(to), this.#parts.groups)}`
      : `${kind} ${to}`
  }

  add(key: Key, born: string, sending: Sending): { entries: Entry[]; changes: Change[] } {
    const { sends, isInstance, wantsAnswers: wantsAnswer, allowance } = sending
    const shared = {
      from: bareKey(key),
      born,
      isInstance,
      wantsAnswer,
      allowance,
      sentAt: this.#parts.store.time
    }
    const changes: Change[] = []
    const entries = sends.map((send, position) => {
      const { kind, to, method, attempts: maxAttempts = WEBHOOK_ATTEMPTS } = send
      const envelope = {
        ...shared,
        kind,
        to,
        method,
        bytes: bytesOf(send),
        maxAttempts,
        ...UNTRIED
      }
      const entry = { serial: this.nextSerial(position), envelope }
      this.#enter(entry)
      changes.push(...this.update(entry, {}), [
        OUTBOX_KEYS.content + entry.serial,
        CONTENT.encode(send)
      ])
      if (kind !== 'message')
        changes.push([OUTBOX_KEYS.id + entry.serial, NAME.encode({ id: this.newId(entry.serial) })])
      return entry
    })
    return { entries, changes }
  }

  /**
   * Takes over a send from an export, or a dead letter.
   * @param born the life of the object that gets the send's answer
   */
  restore(send: SavedSend, born: string, serial: Serial): { entry: Entry; changes: Change[] } {
    const { envelope, answer } = send
    const entry = {
      serial,
      isInherited: true as const,
      envelope: { ...envelope, born, bytes: bytesOf(send), isAnswered: answer !== undefined }
    }
    this.#enter(entry)
    const changes: Change[] = [
      ...this.update(entry, {}),
      [OUTBOX_KEYS.content + serial, CONTENT.encode(send)],
      [OUTBOX_KEYS.id + serial, NAME.encode(send)]
    ]
    if (answer !== undefined) changes.push([answerKey(serial), ANSWER.encode(answer)])
    return { entry, changes }
  }

  /** The same send as a new entry, which is in no lane and has no attempt in flight. */
  detach(entry: Entry): Entry {
    const detached = { serial: entry.serial, envelope: entry.envelope }
    this.remove(entry)
    this.#enter(detached)
    return detached
  }

  update(entry: Entry, news: Partial<Envelope>): Change[] {
    entry.envelope = { ...entry.envelope, ...news }
    return [[OUTBOX_KEYS.envelope + entry.serial, ENVELOPE.encode(entry.envelope)]]
  }

  /** Keeps the answer for the sender's onAnswer. */
  answer(entry: Entry, answer: Answer, allowance: number): Change[] {
    return [
      ...this.update(entry, { ...UNTRIED, isAnswered: true, allowance }),
      [answerKey(entry.serial), ANSWER.encode(answer)]
    ]
  }

  remove(entry: Entry): Change[] {
    const [sender, { bytes }] = [senderOf(entry.envelope), entry.envelope]
    const own = this.#bySender.get(sender) as Box
    const target = this.#targetOf(entry.envelope)
    const alike = this.#byTarget.get(target) as Box
    for (const box of [own, alike, this.#all]) {
      box.entries.delete(entry)
      box.bytes -= bytes
    }
    if (own.entries.size === 0) this.#bySender.delete(sender)
    if (alike.entries.size === 0) this.#byTarget.delete(target)
    this.#serials.delete(entry.serial)
    entry.isRemoved = true
    entry.attempt?.close()
    // The id stays stored while the list of failures still shows the send.
    const isShown = this.#failed.some(({ serial }) => serial === entry.serial)
    return [...removal(entry.serial), ...(isShown ? [] : this.#withoutId(entry.serial))]
  }

  /** Remembers that the send, or its onAnswer, has failed for good. */
  fail({ serial, envelope }: Entry, error: SendError): Change[] {
    const earlier = this.#failed.findIndex((failed) => failed.serial === serial)
    if (earlier >= 0) this.#failed.splice(earlier, 1)
    const failed = { serial, envelope: { ...envelope, attempts: envelope.attempts + 1, error } }
    this.#failed.push(failed)
    const forgotten = this.#failed.splice(0, this.#failed.length - FAILURES_KEPT)
    return [
      [OUTBOX_KEYS.failed + serial, ENVELOPE.encode(failed.envelope)],
      ...forgotten.flatMap((entry) => this.#withoutFailure(entry.serial))
    ]
  }

  /** An operator has dealt with this failure. */
  forgetFailure(serial: Serial): Change[] {
    const at = this.#failed.findIndex((failed) => failed.serial === serial)
    if (at < 0) return []
    this.#failed.splice(at, 1)
    return this.#withoutFailure(serial)
  }

  /**
   * The changes that forget a failure. They remove the send's id too, unless the send still waits.
   */
  #withoutFailure(serial: Serial): Change[] {
    const isWaiting = this.#serials.has(serial)
    return [[OUTBOX_KEYS.failed + serial, null], ...(isWaiting ? [] : this.#withoutId(serial))]
  }

  #withoutId(serial: Serial): Change[] {
    const key = OUTBOX_KEYS.id + serial
    return this.#parts.store.view.read(key) === undefined ? [] : [[key, null]]
  }

  /** @throws Damaged */
  contentOf({ serial }: Entry): ReturnType<typeof CONTENT.decode> {
    return CONTENT.decode(this.#parts.store.view.read(OUTBOX_KEYS.content + serial))
  }

  /** @throws Damaged */
  answerOf({ serial }: Entry): Answer {
    return ANSWER.decode(this.#parts.store.view.read(answerKey(serial)))
  }

  /** Includes the sends of deleted objects with this key. Undefined if there is nothing to show. */
  summaryOf(key: Key): OutboxSummary | undefined {
    const from = bareKey(key)
    const waiting = this.of(key)
    const failed = this.#failed.filter(({ envelope }) => envelope.from === from).slice(-SHOWN)
    if (waiting.length + failed.length === 0) return undefined
    const summary = (entry: Entry): SendSummary => {
      const { kind, to, method, sentAt, attempts, isAnswered, error } = entry.envelope
      return {
        id: this.idOf(entry),
        kind,
        to,
        method,
        sentAt,
        attempts,
        isAnswered,
        ...(error && { error })
      }
    }
    return {
      size: waiting.length,
      waiting: waiting.slice(0, SHOWN).map(summary),
      failed: failed.map(summary)
    }
  }

  #enter(entry: Entry): void {
    const [sender, { bytes }] = [senderOf(entry.envelope), entry.envelope]
    const own = this.#bySender.getOrInsertComputed(sender, emptyBox)
    const alike = this.#byTarget.getOrInsertComputed(this.#targetOf(entry.envelope), emptyBox)
    this.#serials.add(entry.serial)
    for (const box of [own, alike, this.#all]) {
      box.entries.add(entry)
      box.bytes += bytes
    }
  }

  #load(prefix: string): Entry[] {
    const entries: Entry[] = []
    for (const [key, bytes] of this.#parts.store.view.scan(under(prefix))) {
      const serial = key.slice(prefix.length)
      try {
        entries.push({ serial, envelope: ENVELOPE.decode(bytes) })
      } catch (damage) {
        if (!(damage instanceof Damaged)) throw damage
        if (prefix === OUTBOX_KEYS.envelope) this.damaged.push({ serial, damage })
      }
    }
    return entries
  }
}

const UNTRIED = { attempts: 0, isAnswered: false, error: undefined }

/**
 * The key of a sender. It includes `born`, because sends outlive their sender: a later object with
 * the same key is another sender, with its own limits and turns.
 */
export function senderOf({ from, born }: Pick<Envelope, 'from' | 'born'>): string {
  return `${born} ${from}`
}

export function removal(serial: Serial): Change[] {
  const keys = [OUTBOX_KEYS.envelope + serial, OUTBOX_KEYS.content + serial, answerKey(serial)]
  return keys.map((key) => [key, null])
}

function bytesOf({ content, context }: Pick<SavedSend, 'content' | 'context'>): number {
  return content.length + (context?.length ?? 0)
}
