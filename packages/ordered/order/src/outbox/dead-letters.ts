// The dead-letter queue of a group: sends that have failed for good, with their content, until an
// operator resends or discards them or their time is over (docs/build/outbox.md). A send whose
// onAnswer has failed for good is kept with its answer.
//
// A letter is stored under its serial, the number of the send in its group, as two keys: a head
// with its id and its envelope (sender, receiver and so on), and a body with its content and its
// answer. `wasTold` in the head says that the sender has learnt of the failure, and is not told of
// it again. The leader keeps only an index in memory. If a method returns changes, the caller has
// to put them into the next entry of the log.
import type { Millis } from '@halley/basics'
import { under } from '@halley/model'
import type { Change } from '../disk/journal.ts'
import { unlessDamaged } from '../disk/layout.ts'
import type { Readable } from '../objects/view.ts'
import {
  DEAD_BODY,
  DEAD_HEAD,
  type DeadLetter,
  type DeadLettersPage,
  type Envelope,
  OUTBOX_KEYS,
  PAGE_BYTES,
  PAGE_SENDS,
  type Serial
} from './format.ts'
import type { OutboxParts } from './parts.ts'
import { withLivingSender } from './saved.ts'

const KEPT_MS = 7 * 86_400_000

/**
 * The limits for one group. Dead letters count as storage. `share` is the most that they may take
 * of the group's part of it, so that they never crowd out objects.
 */
const LIMITS = { letters: 10_000, bytes: 32 * 1024 * 1024, share: 0.1 }

/** Letters that one entry removes, and the least time between two searches for expired ones. */
const SWEEP = { letters: 1_000, everyMs: 60_000 }

/**
 * A workflow's request that fails is not kept as a dead letter, since the workflow gets the error.
 */
export type DeadKind = Exclude<Envelope['kind'], 'request'> | 'answer'

interface Indexed {
  readonly serial: Serial
  readonly id: string
  readonly from: string
  readonly kind: DeadKind
  /** The send's destination, or its kind if it is no webhook. */
  readonly queue: string
  readonly failedAt: Millis
  readonly bytes: number
}

export class DeadLetters {
  readonly counts: Record<DeadKind, number> = { webhook: 0, message: 0, answer: 0 }
  readonly #parts: OutboxParts
  readonly #byId = new Map<string, Indexed>()
  /** The letters of each `queue`, the oldest first. */
  readonly #queues = new Map<string, { readonly letters: Set<Indexed>; bytes: number }>()
  /**
   * The letters whose heads cannot be read. Nobody can list or resend them, so a sweep removes
   * them.
   */
  readonly #damaged: Serial[] = []
  #bytes = 0
  #sweepAt: Millis = 0

  constructor(parts: OutboxParts) {
    this.#parts = parts
    for (const [key, bytes] of parts.store.view.scan(under(OUTBOX_KEYS.deadHead))) {
      const serial = key.slice(OUTBOX_KEYS.deadHead.length)
      const head = DEAD_HEAD.tryDecode(bytes)
      if (head === undefined || this.has(head.id)) this.#damaged.push(serial)
      else this.#enter(serial, head)
    }
  }

  has(id: string): boolean {
    return this.#byId.has(id)
  }

  /** Undefined if it is not kept. @throws Damaged */
  read(serial: Serial): DeadLetter | undefined {
    const { view } = this.#parts.store
    const head = view.read(OUTBOX_KEYS.deadHead + serial)
    return (
      head && {
        ...DEAD_HEAD.decode(head),
        ...DEAD_BODY.decode(view.read(OUTBOX_KEYS.deadBody + serial))
      }
    )
  }

  /**
   * Stores a letter whose id is not stored yet. If that exceeds a limit, the largest queue loses
   * its oldest letter, so the failures of one destination cannot displace those of another.
   */
  keep(serial: Serial, letter: DeadLetter): Change[] {
    const { store, options, groups, counts } = this.#parts
    const body = DEAD_BODY.encode(letter)
    const head = { ...letter, envelope: { ...letter.envelope, bytes: body.length } }
    const changes: Change[] = [
      [OUTBOX_KEYS.deadHead + serial, DEAD_HEAD.encode(head)],
      [OUTBOX_KEYS.deadBody + serial, body]
    ]
    store.count(this.#enter(serial, head).bytes)
    const allowed = Math.min(LIMITS.bytes, (LIMITS.share * options.storageBytes) / groups)
    const isOverLimit = (): boolean => this.#byId.size > LIMITS.letters || this.#bytes > allowed
    // The evictions are bounded, because a log entry has limited room. If the limit was lowered,
    // later entries continue them.
    for (let left = EVICTIONS; left > 0 && isOverLimit(); left--) {
      const sizes = [...this.#queues.values()].map(({ letters, bytes }) => ({
        letters,
        size: this.#bytes > allowed ? bytes : letters.size
      }))
      const [oldest] = sizes.reduce((a, b) => (b.size > a.size ? b : a)).letters
      changes.push(...this.#remove(oldest as Indexed))
      counts.add('failedSendsDropped')
    }
    return changes
  }

  /**
   * Clears `wasTold`, because the onAnswer that was to report the failure has failed too. The
   * sender is then told the outcome of any resend.
   */
  untell(id: string): Change[] {
    const key = OUTBOX_KEYS.deadHead + this.#byId.get(id)?.serial
    const head = DEAD_HEAD.tryDecode(this.#parts.store.view.read(key))
    return head === undefined ? [] : [[key, DEAD_HEAD.encode({ ...head, wasTold: undefined })]]
  }

  /** Removes a letter. There are no changes if it is not kept. */
  remove(serial: Serial): Change[] {
    const head = DEAD_HEAD.tryDecode(this.#parts.store.view.read(OUTBOX_KEYS.deadHead + serial))
    const letter = head && this.#byId.get(head.id)
    return letter?.serial === serial ? this.#remove(letter) : []
  }

  /** Removes the letters of one sender, in log entries of their own. */
  forget(from: string): void {
    this.#removeAll((letter) => letter.from === from)
  }

  /** Removes the letters that are damaged or have expired. */
  sweep(): void {
    const { store } = this.#parts
    if (this.#damaged.length > 0)
      store.append(this.#damaged.splice(0, SWEEP.letters).flatMap(removal))
    if (this.#byId.size === 0 || store.time < this.#sweepAt) return
    this.#sweepAt = store.time + SWEEP.everyMs
    const before = store.time - KEPT_MS
    this.#removeAll(({ failedAt }) => failedAt <= before)
  }

  #removeAll(isMeant: (letter: Indexed) => boolean): void {
    const letters = [...this.#byId.values().filter(isMeant)]
    while (letters.length > 0)
      this.#parts.store.append(
        letters.splice(0, SWEEP.letters).flatMap((letter) => this.#remove(letter))
      )
  }

  #enter(serial: Serial, { id, envelope, failedAt }: ReturnType<typeof DEAD_HEAD.decode>): Indexed {
    const kind = envelope.isAnswered || envelope.kind === 'request' ? 'answer' : envelope.kind
    const queue = kind === 'webhook' ? `to ${envelope.to}` : kind
    const bytes = envelope.bytes + HEAD_BYTES
    const letter = { serial, id, from: envelope.from, kind, queue, failedAt, bytes } as const
    const own = this.#queues.getOrInsertComputed(queue, () => ({
      letters: new Set<Indexed>(),
      bytes: 0
    }))
    own.letters.add(letter)
    own.bytes += bytes
    this.#byId.set(letter.id, letter)
    this.#bytes += bytes
    this.counts[kind]++
    return letter
  }

  #remove(letter: Indexed): Change[] {
    const own = this.#queues.get(letter.queue)
    if (own?.letters.delete(letter)) own.bytes -= letter.bytes
    if (own?.letters.size === 0) this.#queues.delete(letter.queue)
    this.#byId.delete(letter.id)
    this.#bytes -= letter.bytes
    this.counts[letter.kind]--
    this.#parts.store.count(-letter.bytes)
    return removal(letter.serial)
  }
}

/** The bytes that a letter counts as, besides its body. */
const HEAD_BYTES = 256

/**
 * The most letters that are evicted for one new letter. An entry adds up to KEPT_AT_ONCE letters,
 * and may have 10,000 changes.
 */
const EVICTIONS = 64

/** The most letters that one log entry adds. */
export const KEPT_AT_ONCE = 32

function removal(serial: Serial): Change[] {
  return [OUTBOX_KEYS.deadHead, OUTBOX_KEYS.deadBody].map((prefix) => [prefix + serial, null])
}

/**
 * A page of the dead letters in a leader's state or on a disk. Without `withContent`, each letter
 * has empty content and no answer.
 */
export function pageOfDeadLetters(
  view: Readable,
  withContent: boolean,
  after: Serial = ''
): DeadLettersPage {
  const letters: DeadLettersPage['letters'][number][] = []
  let [seen, bytes, last] = [0, 0, after]
  const span = { ...under(OUTBOX_KEYS.deadHead), after: OUTBOX_KEYS.deadHead + after }
  for (const [key, value] of view.scan(span)) {
    if (seen++ === PAGE_SENDS || bytes >= PAGE_BYTES) return { letters, next: last }
    last = key.slice(OUTBOX_KEYS.deadHead.length)
    const letter = unlessDamaged(() => {
      const head = DEAD_HEAD.decode(value)
      if (!withContent) return { ...head, content: new Uint8Array(0) }
      bytes += head.envelope.bytes
      const body = DEAD_BODY.decode(view.read(OUTBOX_KEYS.deadBody + last))
      return { ...head, ...body, envelope: withLivingSender(view, head.envelope) }
    })
    if (letter !== undefined) letters.push({ ...letter, serial: last })
  }
  return { letters }
}
