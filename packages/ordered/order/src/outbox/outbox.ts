// The transactional outbox of a Raft group (docs/build/outbox.md). It delivers the sends of the
// group's objects, for one term of its leader. A send is a message to another object, or a webhook
// to a destination that the operator has configured. Each step of a send is an entry of the log,
// and the next step begins only when that is committed. So nothing of a discarded run leaves the
// node, and any later leader can continue.
//
//   the sender's event
//    └──► waits ──► delivered: inbox.ts, or HTTP ──► answered ──► the sender's onAnswer ──► removed
//           ▲             │ fails                      ▲                │ fails
//           └── backoff ──┘                            └──── backoff ───┘
//
// A send or an onAnswer that fails for good is kept as a dead letter, which an operator can resend.
// Its sender is told of a failure only once.
//
// The HTTP request of a workflow's `fetch` is handled like a webhook, but is repeated only if no
// response came. The parts of a streamed response go to onAnswer from memory. The entry of the
// first part records the error BROKEN_OFF as the answer, and the last part replaces that. So a
// later leader, or an import, neither repeats the request nor leaves its reader waiting.
//
// The messages of this group for one receiver form a lane, which is a FIFO queue (lanes.ts). They
// are delivered in the order of the log, a batch at a time, and a batch always begins with the
// oldest message that has no committed answer. inbox.ts depends on that.
//
// An `Entry` is a send that waits (pending.ts), not an entry of the log. Its `serial` orders it
// among the group's sends. Its envelope has its metadata:
//   born        the id of the sender's incarnation, so that a later object with the same key does
//               not get the answer
//   allowance   how many further sends it may cause, which ends loops. The receiver of a message is
//               `lent` a part, and onAnswer gets what is left

import { Deadlines, LruMap, type Millis } from '@halley/basics'
import {
  bareKey,
  classOfSender,
  decodeValue,
  EXCHANGE_BYTES,
  encodeValue,
  type Failure,
  type Key,
  ModelError,
  mayUse,
  orderedKey,
  PLAIN_VALUE_BYTES,
  REQUEST_TIMEOUT_MS,
  type ResponsePart,
  RUN_CALL,
  requestContentOf,
  SEND_ALLOWANCE,
  SEND_BYTES,
  type Send,
  type SendError,
  type Sending,
  type WebhookContent
} from '@halley/model'
import type { Change } from '../disk/journal.ts'
import { Damaged, unlessDamaged } from '../disk/layout.ts'
import { groupOf } from '../groups/group-of.ts'
import type { FieldsOf } from '../questions.ts'
import type { EntrySize } from '../raft/entry-size.ts'
import { DeadLetters, KEPT_AT_ONCE } from './dead-letters.ts'
import { Exchange } from './exchange.ts'
import {
  type Answer,
  type DeadLetter,
  type Delivered,
  LETTERS,
  type Letter,
  lent,
  OUTBOX_KEYS,
  PAGE_BYTES,
  type SavedSend,
  sendError
} from './format.ts'
import { Lanes, type Serve } from './lanes.ts'
import { errorOf, isTransientFailure, type OutboxParts } from './parts.ts'
import { type Entry, Pending, removal, senderOf } from './pending.ts'
import {
  attemptsAt,
  BACKOFF,
  isTransient,
  jitteredBackoffMs,
  judge,
  REQUEST_PAUSE_MS
} from './retries.ts'
import { route } from './routing.ts'
import type { WebhookResult } from './transport.ts'

type Done = Parameters<Serve<Entry>>[1]

/** How many deliveries a group has in flight to each other group, and how many runs of onAnswer. */
const SLOTS = 16

/**
 * How many webhooks a group has in flight to one destination for prompt senders, and as many for
 * slow ones. One sender gets at most half.
 */
const WEBHOOK_SLOTS = 32

/**
 * How many requests of workflows a group has in flight to one origin. They may take minutes. One
 * run gets at most half.
 */
const REQUEST_SLOTS = 256

/**
 * A webhook that takes longer than this marks its sender as slow for that destination, until one of
 * its webhooks takes less. Slow senders have a pool of their own, so senders whose webhooks hang
 * compete only with each other.
 */
const PROMPT_MS = 1_000
/** A webhook that turns out slow gives up its slot and "lingers", if fewer than this many do. */
const LINGERING = 128

/**
 * A 409 usually means that an earlier attempt is still running at the destination. If the 409s last
 * longer than this, they are a real conflict.
 */
const OVERLAP_MS = 3_600_000

/** Requests with these methods have no effect that could be in doubt. */
const SAFE_METHODS = ['GET', 'HEAD', 'OPTIONS']

/**
 * The HTTP client gets this long to report a response whose body was still arriving when the time
 * was up.
 */
const GRACE_MS = 100

/** How many sends one entry of the log cancels. */
const CANCELLED = 200

/**
 * At most what storing or removing a send takes in an entry, besides its addresses, content and
 * context.
 */
const SEND_OVERHEAD: EntrySize = { changes: 4, bytes: 192 }

export class Outbox {
  readonly pending: Pending
  readonly dead: DeadLetters
  readonly #parts: OutboxParts
  /**
   * The pools of lanes, by name. Each receiving group and each destination has its own, so that one
   * that is down holds up no other. One more pool runs the answers.
   */
  readonly #pools = new Map<string, Lanes<Entry>>()
  readonly #timers = new Deadlines<() => void>()
  /** Committed messages without a committed answer, the oldest first. */
  readonly #unanswered = new Set<Entry>()
  /** The senders that count as slow for a destination, by `paceOf`. */
  readonly #slow = new LruMap<string, true>(40_000)
  /** The number of slow webhooks in flight that have given up their slots. */
  #lingering = 0
  /** Set once this member has found its copy damaged, and is leaving the group to another. */
  #isRetiring = false

  constructor(parts: OutboxParts) {
    this.#parts = parts
    this.pending = new Pending(parts)
    this.dead = new DeadLetters(parts)
    const inherited = [...this.pending.entries]
    for (const entry of inherited) entry.isInherited = true
    // Nothing is sent before this term's first commit, because the log may end with entries of
    // earlier terms that are not committed yet.
    this.#afterCommit(() => {
      for (const { serial, damage } of this.pending.damaged) {
        if (!this.#isLost(damage)) return
        parts.counts.add('sendsFailed')
        parts.store.append([...removal(serial), [OUTBOX_KEYS.id + serial, null]])
      }
      for (const entry of inherited) this.#enqueue(entry)
    })
  }

  /** When `tick` is due. */
  get deadline(): Millis {
    if (this.#isRetiring) return Number.POSITIVE_INFINITY
    for (const pool of this.#pools.values()) if (pool.isDue) return this.#parts.now()
    return this.#timers.next()?.at ?? Number.POSITIVE_INFINITY
  }

  tick(): void {
    for (const task of this.#timers.due(this.#parts.now())) task()
    for (const pool of this.#pools.values()) if (!this.#isRetiring) pool.run()
  }

  /** Stores the sends of an event. `committed` has to be called when its entry is committed. */
  add(key: Key, born: string, sending: Sending): { changes: Change[]; committed(): void } {
    const aborted = sending.sends.flatMap((send) =>
      send.isAbort ? this.#abort(key, born, send) : []
    )
    const sends = sending.sends.filter(({ isAbort }) => !isAbort)
    const { entries, changes } = this.pending.add(key, born, { ...sending, sends })
    const committed = (): void => {
      for (const entry of entries) this.#enqueue(entry)
      this.#parts.touched()
    }
    return { changes: [...aborted, ...changes], committed }
  }

  /** At most what `add` puts into an entry. */
  sizeOf(key: Key, born: string, { sends }: Sending): EntrySize {
    const waiting = sends.some(({ isAbort }) => isAbort) ? [...this.pending.sentBy(key, born)] : []
    const aborted = waiting.filter(({ envelope }) => envelope.kind === 'request').length
    let bytes = (aborted + sends.length) * SEND_OVERHEAD.bytes
    for (const { to, method, content, context } of sends)
      bytes += Buffer.byteLength(key + to + method) + content.length + (context?.length ?? 0)
    return { changes: (aborted + sends.length) * SEND_OVERHEAD.changes, bytes }
  }

  /** The term is over. The next leader repeats the requests that have no response yet. */
  close(): void {
    for (const { attempt } of this.pending.entries) attempt?.close()
  }

  /** Takes over sends from an export, except those that wait here already. @throws Damaged */
  restore(sends: readonly SavedSend[]): Failure | undefined {
    const { store } = this.#parts
    if (this.pending.isOverfull) return OVERFULL
    const borns = this.#bornsOf(sends)
    const known = this.pending.idsFrom(sends)
    const added = sends.flatMap((send, at) =>
      known.has(send.id)
        ? []
        : this.pending.restore(send, borns[at] as string, this.pending.nextSerial(at))
    )
    store.append(added.flatMap(({ changes }) => changes))
    this.#enqueueAfterCommit(added.map(({ entry }) => entry))
    return undefined
  }

  /**
   * Takes over dead letters from an export, except those that are kept here already.
   * @throws Damaged
   */
  restoreDead(letters: readonly DeadLetter[]): void {
    const { store } = this.#parts
    for (let at = 0; at < letters.length; at += KEPT_AT_ONCE) {
      const part = letters.slice(at, at + KEPT_AT_ONCE)
      const borns = this.#bornsOf(part)
      const changes = part.flatMap((letter, position) => {
        const envelope = { ...letter.envelope, born: borns[position] as string }
        const kept = { ...letter, envelope, failedAt: Math.min(letter.failedAt, store.time) }
        return this.dead.has(letter.id)
          ? []
          : this.dead.keep(this.pending.nextSerial(position), kept)
      })
      store.append(changes)
    }
  }

  /**
   * The `born` of each sender. Call this before taking serial numbers, because loading an expired
   * sender appends an entry.
   */
  #bornsOf(sends: readonly SavedSend[]): string[] {
    return sends.map(
      ({ envelope }) => this.#parts.store.load(orderedKey(envelope.from))?.born ?? ''
    )
  }

  /**
   * Puts dead letters back into the outbox, and returns how many. Each gets a new serial number, so
   * a repeated query finds none of them. A letter stays dead while its failure still waits for
   * onAnswer, because onAnswer must not hear of a success before the failure.
   * @throws Damaged
   */
  revive({ serials, withNewIds }: FieldsOf<'revive'>): number | Failure {
    const { pending, dead } = this
    const { store } = this.#parts
    if (pending.isOverfull) return OVERFULL
    const found = [...new Set(serials)].flatMap((serial) => {
      const letter = this.#read(() => dead.read(serial))
      return letter === undefined ? [] : { ...letter, serial }
    })
    if (this.#isRetiring) return RETIRING
    const waiting = pending.idsFrom(found)
    const letters = found.filter(({ id }) => !waiting.has(id))
    const entries: Entry[] = []
    const changes: Change[] = []
    let bytes = 0
    for (const [position, letter] of letters.entries()) {
      const serial = this.pending.nextSerial(position)
      const isRenamed =
        withNewIds && letter.envelope.kind === 'webhook' && letter.answer === undefined
      const id = isRenamed ? pending.newId(serial) : letter.id
      const envelope = { ...letter.envelope, sentAt: store.time, attempts: 0, error: undefined }
      const added = pending.restore({ ...letter, envelope, id }, envelope.born, serial)
      entries.push(added.entry)
      changes.push(
        ...dead.remove(letter.serial),
        ...pending.forgetFailure(letter.serial),
        ...added.changes
      )
      bytes += envelope.bytes
      if (bytes < PAGE_BYTES && letter !== letters.at(-1)) continue
      store.append(changes.splice(0))
      bytes = 0
    }
    this.#enqueueAfterCommit(entries)
    return entries.length
  }

  /** Removes dead letters, and returns how many. */
  discard(serials: readonly string[]): number {
    const removals = serials
      .map((serial) => [serial, this.dead.remove(serial)] as const)
      .filter(([, changes]) => changes.length > 0)
    if (removals.length > 0)
      this.#parts.store.append(
        removals.flatMap(([serial, changes]) => [...changes, ...this.pending.forgetFailure(serial)])
      )
    return removals.length
  }

  /**
   * An import has replaced the object, and brings the sends that it had at the time of the export.
   * So its present sends are cancelled.
   */
  replaced(key: Key): void {
    const entries = this.pending.of(key)
    // Their sender is gone, so they need no onAnswer. A send that stayed in the outbox for its
    // answer would keep out the imported send with the same id.
    for (const entry of entries) entry.envelope = { ...entry.envelope, wantsAnswer: false }
    this.cancel(entries, 'an import has replaced its sender')
    this.dead.forget(bareKey(key))
  }

  /**
   * The sends that an operator's `cancel` applies to. A send with an answer is cancelled only if
   * its onAnswer has failed. The query may be retried, so it never matches the SEND_CANCELLED
   * answers that it has caused itself. @throws Damaged
   */
  cancellable({ key, id, withMessages }: FieldsOf<'cancel'>): Entry[] {
    const { pending } = this
    return pending.of(key).filter((entry) => {
      const { kind, isAnswered, attempts } = entry.envelope
      if (id !== undefined && pending.idOf(entry) !== id) return false
      if (isAnswered)
        return attempts > 0 && pending.answerOf(entry).error?.code !== 'SEND_CANCELLED'
      return kind !== 'message' || withMessages
    })
  }

  /**
   * Cancels these sends. The sender's onAnswer is told of each, unless the send has its answer
   * already, or its failure was reported before.
   */
  cancel(entries: readonly Entry[], why: string): void {
    const answer = { error: sendError('SEND_CANCELLED', why) }
    for (let at = 0; at < entries.length; at += CANCELLED) {
      const answered: Entry[] = []
      const changes = entries.slice(at, at + CANCELLED).flatMap((entry) => {
        const { wantsAnswer, isAnswered, allowance } = entry.envelope
        const failure = this.#giveUp(entry, answer.error)
        this.#unanswered.delete(entry)
        if (isAnswered || !wantsAnswer || this.pending.isResent(entry))
          return [...failure, ...this.pending.remove(entry)]
        const detached = this.pending.detach(entry)
        answered.push(detached)
        return [
          ...failure,
          ...this.pending.answer(detached, answer, allowance - lent(entry.envelope))
        ]
      })
      this.#parts.store.append(changes)
      this.#enqueueAfterCommit(answered)
    }
  }

  /** The object has new code, so the answers on which its onAnswer has failed are retried now. */
  upgraded(key: Key, born: string): void {
    for (const entry of this.pending.sentBy(key, born)) entry.retry?.()
  }

  #enqueueAfterCommit(entries: readonly Entry[]): void {
    this.#afterCommit(() => {
      for (const entry of entries) this.#enqueue(entry)
    })
  }

  /** Puts a send into the lane for its next step: onAnswer, a request, a webhook or a delivery. */
  #enqueue(entry: Entry): void {
    const { kind, to, from, isAnswered } = entry.envelope
    if (entry.isRemoved) return
    if (isAnswered || entry.part !== undefined)
      this.#pool('answers', this.#runAnswer).add(from, entry)
    else if (kind === 'request') {
      // Code can name any number of URL origins, so all that belong to no destination share one
      // pool.
      const urls = [...(this.#parts.options.destinationUrls?.values() ?? [])]
      const origin = urls.some((url) => url.startsWith(`${to}/`)) ? to : ''
      const pool = this.#pool(`requests ${origin}`, this.#request, REQUEST_SLOTS)
      pool.add(entry.serial, entry, senderOf(entry.envelope))
    }
    // Each webhook has a lane of its own, so one that keeps failing holds up no other.
    else if (kind === 'webhook') {
      const isSlow = this.#slow.get(paceOf(entry)) === true
      const post: Serve<Entry> = (lane, done) => this.#post(lane, done, isSlow)
      const pool = this.#pool(`${isSlow ? 'slow' : 'prompt'} ${to}`, post, WEBHOOK_SLOTS)
      pool.add(entry.serial, entry, senderOf(entry.envelope))
    } else {
      this.#unanswered.add(entry)
      this.#pool(`group ${groupOf(orderedKey(to), this.#parts.groups)}`, this.#deliver).add(
        to,
        entry
      )
    }
  }

  #pool(name: string, serve: Serve<Entry>, slots = SLOTS): Lanes<Entry> {
    const serveWaiting: Serve<Entry> = (lane, done) => {
      while (first(lane)?.isRemoved) lane.delete(first(lane))
      if (lane.size === 0) done(0)
      else serve(lane, done)
    }
    return this.#pools.getOrInsertComputed(name, () => new Lanes(slots, this.#later, serveWaiting))
  }

  // ── messages ──

  /**
   * Sends the first messages of a lane to their receiver's group as one batch, and records the
   * answers or a failed attempt.
   */
  readonly #deliver: Serve<Entry> = (lane, done) => {
    const { transport, group } = this.#parts
    const [entries, letters]: [Entry[], Letter[]] = [[], []]
    let bytes = 0
    for (const entry of lane) {
      if (entry.isRemoved) continue
      const args = this.#read(() => this.pending.contentOf(entry))?.content
      if (args === undefined && letters.length === 0)
        return this.#settle(lane, [[entry, LOST]], done)
      if (args === undefined) break
      const { from, isInstance, method } = entry.envelope
      entries.push(entry)
      letters.push({
        serial: entry.serial,
        from,
        isInstance,
        method,
        allowance: lent(entry.envelope),
        args
      })
      bytes += args.length
      if (letters.length === LETTERS || bytes >= SEND_BYTES) break
    }
    const key = orderedKey(first(lane).envelope.to)
    // The `floor` tells the receiving group that all older messages of this group have their
    // answers, so it may drop its records of them.
    transport.deliver(
      { key, group, floor: first(this.#unanswered).serial, letters },
      this.#whileLeading((result: Delivered | Failure) => {
        // During a pause the answers are ignored, and are fetched again afterwards. The receiver's
        // group may have marked its consistent snapshot before it ran the messages, and this
        // group's snapshot must not have answers to them.
        if (this.#parts.isPaused() || first(lane).isRemoved) return done(0)
        const { answers, obstacle } =
          'code' in result ? { answers: [], obstacle: errorOf(result) } : result
        const settled = answers
          .slice(0, entries.length)
          .map((answer, at) => [entries[at] as Entry, answer] as const)
        if (settled.length > 0) this.#settle(lane, settled, done)
        else done(this.#failed(first(lane), obstacle ?? NO_ANSWER, 'short'))
      })
    )
  }

  // ── webhooks ──

  /**
   * Makes one attempt at the first webhook of a lane, and then records its answer or schedules a
   * retry. `free` releases the lane's slot.
   */
  #post(lane: Set<Entry>, free: Done, isSlow: boolean): void {
    const { transport, options, counts } = this.#parts
    const entry = first(lane)
    // The webhook leaves its lane now, because its next attempt may belong to the other pool
    // (prompt or slow).
    lane.delete(entry)
    if (!isSlow && this.#slow.get(paceOf(entry))) {
      this.#enqueue(entry)
      return free(0)
    }
    let isLingering = false
    const done = (): void => (isLingering ? void this.#lingering-- : free(0))
    const { from, isInstance, to: destination, method, maxAttempts } = entry.envelope
    const request = this.#read(
      () => decoded(this.pending.contentOf(entry).content) as WebhookContent
    )
    if (request === undefined) return this.#settle(lane, [[entry, LOST]], done)
    const ended = (result: WebhookResult): void => {
      if (entry.isRemoved) return done()
      const isRecentConflict = this.#noteConflict(
        entry,
        'status' in result ? result.status : undefined
      )
      const { answer, retryInMs } = judge(result, isRepetition(entry) && isRecentConflict)
      const isLast = !isRecentConflict && attemptNumber(entry) >= maxAttempts
      if (retryInMs === undefined || isLast) return this.#settle(lane, [[entry, answer]], done)
      const pauseMs = Math.max(retryInMs, this.#failed(entry, answer.error as SendError, 'long'))
      // The slot stays taken for a moment. A destination that is down then gets few attempts,
      // however many webhooks wait for it.
      this.#later(BACKOFF.long.firstMs, done)
      this.#later(pauseMs, () => this.#enqueue(entry))
    }
    const sender = classOfSender(from, isInstance)
    // The destination is checked again, since the leader that accepted the webhook may have had
    // other destinations.
    if (!mayUse(options.destinations, destination, sender)) {
      this.#parts.refused('DESTINATION_UNKNOWN')
      return ended({
        problem: `the node that leads the object's group has no destination ${destination} for it`
      })
    }
    counts.add('webhookAttempts')
    const timeoutMs = options.destinationTimeouts?.get(destination) ?? options.webhookTimeoutMs
    const abandon = transport.post(
      { ...request, id: this.pending.idOf(entry), from, sender, destination, method, timeoutMs },
      this.#whileLeading((result) => {
        cancel()
        stopWatching()
        if (this.#parts.now() < promptUntil) this.#slow.delete(paceOf(entry))
        ended(result)
      })
    )
    // If no response has come by `promptUntil`, the sender counts as slow. A webhook of the prompt
    // pool then gives up its slot, and lingers.
    const promptUntil = this.#parts.now() + Math.min(PROMPT_MS, timeoutMs / 2)
    const stopWatching = this.#later(promptUntil - this.#parts.now(), () => {
      this.#slow.set(paceOf(entry), true)
      if (isSlow || this.#lingering >= LINGERING) return
      isLingering = true
      this.#lingering++
      free(0)
    })
    const cancel = this.#later(timeoutMs + GRACE_MS, () => {
      abandon()
      ended({ problem: `the destination gave no answer within ${timeoutMs} ms` })
    })
  }

  // ── requests ──

  /**
   * Makes one attempt at a workflow's request (exchange.ts). Its slot stays taken until the
   * response has ended.
   */
  readonly #request: Serve<Entry> = (lane, free) => {
    const { transport, options, counts, touched } = this.#parts
    const entry = first(lane)
    lane.delete(entry)
    const { from, isInstance, to, method } = entry.envelope
    const content = this.#read(() =>
      requestContentOf(decoded(this.pending.contentOf(entry).content))
    )
    if (content === undefined) return this.#settle(lane, [[entry, LOST]], free)
    const sender = classOfSender(from, isInstance)
    const found =
      sender && route(content.url, options.destinationUrls, options.destinations, sender)
    if (!found && this.#parts.refused('DESTINATION_UNKNOWN')) {
      // The request is left to the next leader, and tried again here if the handover fails.
      this.#later(BACKOFF.long.firstMs, () => this.#enqueue(entry))
      return free(0)
    }
    // An earlier attempt may have taken effect, or may still do so, until a response says what has
    // become of it.
    let isInDoubt = isRepetition(entry) && !SAFE_METHODS.includes(method)
    if (!found) {
      const answer = answerOf({ error: noDestination(to, sender), ...(isInDoubt && { isInDoubt }) })
      return this.#settle(lane, [[entry, answer]], free)
    }
    counts.add('fetchAttempts')
    const close = (): void => {
      exchange.close()
      entry.attempt = entry.part = undefined
      free(0)
    }
    const end = (answer: Answer): void => {
      close()
      this.#settle(lane, [[entry, answer]], () => undefined)
    }
    const retry = (error: SendError): void => {
      close()
      this.#later(Math.min(this.#failed(entry, error, 'long'), REQUEST_PAUSE_MS), () =>
        this.#enqueue(entry)
      )
    }
    const exchange = new Exchange({
      request: {
        ...content,
        ...found,
        id: content.key ?? this.pending.idOf(entry),
        from,
        sender,
        method
      },
      timeoutMs: options.destinationTimeouts?.get(found.destination) ?? REQUEST_TIMEOUT_MS,
      transport,
      later: this.#later,
      touched,
      accepts: ({ status }) => {
        // Any status other than a 409 or a transient one ends the doubt. A recent 409 while in
        // doubt may mean that the earlier attempt is still running, so the request is repeated.
        isInDoubt &&= status === 409 || isTransient(status)
        if (!isInDoubt || !this.#noteConflict(entry, status)) return true
        retry(STILL_RUNNING)
        return false
      },
      deliver: (given) => {
        const part = isInDoubt ? { ...given, isInDoubt } : given
        isInDoubt = false
        if (!part.more) return end(answerOf(part))
        entry.part = part
        this.#enqueue(entry)
      },
      unanswered: (error) =>
        attemptNumber(entry) < attemptsAt(error) ? retry(error) : end({ error })
    })
    entry.attempt = { close, resume: () => exchange.resume() }
  }

  /**
   * Removes the requests that a workflow has aborted: those with the same context, or all if the
   * abort has none.
   */
  #abort(key: Key, born: string, { context }: Send): Change[] {
    const isMeant = (entry: Entry): boolean => {
      if (entry.envelope.kind !== 'request') return false
      const own = context && this.#read(() => this.pending.contentOf(entry))?.context
      return context === undefined || (own !== undefined && Buffer.compare(own, context) === 0)
    }
    return [...this.pending.sentBy(key, born)]
      .filter(isMeant)
      .flatMap((entry) => this.pending.remove(entry))
  }

  // ── answers ──

  /**
   * Records the answers to the first sends of a lane. The lane continues when they are committed.
   */
  #settle(lane: Set<Entry>, settled: readonly (readonly [Entry, Answer])[], done: Done): void {
    if (this.#isRetiring) return
    const { store, counts } = this.#parts
    const changes = settled.flatMap(([entry, answer]) => {
      if (entry.isRemoved) return []
      const { wantsAnswer, allowance } = entry.envelope
      const { error } = answer
      // A workflow handles the failure of its request, so no operator has to.
      const isKept = entry.envelope.kind !== 'request'
      // If a method that a workflow has called throws, that is the call's result, and not a failed
      // send.
      const failure =
        error === undefined || entry.envelope.method.startsWith(RUN_CALL)
          ? []
          : [...this.#giveUp(entry, error), ...(isKept ? this.#keep(entry, error) : [])]
      // The sender of a resent send has been told of its failure already, so only a success is news
      // to it.
      const isNews = wantsAnswer && (error === undefined || !this.pending.isResent(entry))
      // A receiver that has sent something has used up the part of the allowance that it was lent.
      const left = answer.hasSent ? allowance - lent(entry.envelope) : allowance
      return [
        ...failure,
        ...(isNews ? this.pending.answer(entry, answer, left) : this.pending.remove(entry))
      ]
    })
    store.append(changes)
    // A request's onAnswer need not wait for the commit, because its entry follows this one in the
    // log.
    if (settled.every(([{ envelope }]) => envelope.kind === 'request')) {
      for (const [entry] of settled) this.#enqueue(entry)
      return done(0)
    }
    this.#afterCommit(() => {
      for (const [entry, answer] of settled) {
        const { kind } = entry.envelope
        if (answer.error === undefined)
          counts.add(kind === 'message' ? 'messagesDelivered' : 'webhooksDelivered')
        lane.delete(entry)
        this.#unanswered.delete(entry)
        this.#enqueue(entry)
      }
      done(0)
    })
  }

  /**
   * Runs the sender's onAnswer for the first send of a lane, with its answer or with one `part` of
   * a streamed response. `conclude` adds changes to the event's log entry, and is skipped if the
   * event is discarded. `ended` always follows.
   *
   *   success                   the send is removed. After a part it stays, and the stream
   *                             continues
   *   discarded, or transient   the lane pauses, and then runs it again
   *   other failure             it leaves the lane, and returns after a backoff. A stream is
   *                             closed, and its answer is BROKEN_OFF
   *   last failure              it becomes a dead letter
   */
  readonly #runAnswer: Serve<Entry> = (lane, done) => {
    const { self, store, begin, now } = this.#parts
    const entry = first(lane)
    const { kind, from, born, isAnswered } = entry.envelope
    const { part } = entry
    const attempts = part === undefined ? entry.envelope.attempts : 0
    // A workflow's request gets a fresh allowance of sends, because the limit on its journal
    // already ends its loops.
    const allowance = kind === 'request' ? SEND_ALLOWANCE : entry.envelope.allowance
    const key = orderedKey(from)
    const remove = (error?: SendError): Change[] => {
      lane.delete(entry)
      if (entry.isRemoved) return []
      const failure =
        error === undefined ? [] : [...this.#giveUp(entry, error), ...this.#keep(entry, error)]
      return [...failure, ...this.pending.remove(entry)]
    }
    const found = this.#read(() => ({ sender: store.load(key), argument: this.#argumentOf(entry) }))
    if (this.#isRetiring) return
    // No onAnswer can run if the sender is gone, or if a record is damaged (`found` is undefined).
    // Only the damage counts as a failure.
    if (found?.sender?.born !== born) {
      store.append(remove(found === undefined ? LOST.error : undefined))
      return done(0)
    }
    let failure: Failure | undefined
    /** Whether onAnswer needs no further attempt. */
    let isOver = false
    entry.triedSince ??= now()
    // For the first FREE_RETRY_MS, a transient failure does not count as an attempt. After that it
    // counts like any other, as when a handler always runs out of time.
    const isRetryFree = attempts === 0 && now() - entry.triedSince < FREE_RETRY_MS
    begin({
      request: {
        op: 'get',
        key,
        mail: { event: 'answer', argument: found.argument, allowance, born }
      },
      caller: { id: self },
      conclude: (response) => {
        failure = response.ok ? undefined : response.failure
        // SENDS_EXCEEDED is not retried, because a retry would have the same allowance.
        const isLast = failure?.code === 'SENDS_EXCEEDED' || attempts + 1 >= ANSWER_ATTEMPTS
        isOver = failure === undefined || isLast
        const hasFailedForGood = isLast && failure !== undefined
        if (part === undefined || entry.isRemoved || hasFailedForGood)
          return isOver ? remove(failure && answerError(failure)) : []
        // A part of a stream is retried only after a transient failure, because a stream cannot
        // wait for a deploy that fixes the handler.
        if (failure !== undefined && isRetryFree && isTransientFailure(failure)) return []
        if (failure !== undefined) entry.attempt?.close()
        return isAnswered ? [] : this.pending.answer(entry, BROKEN_OFF, allowance)
      },
      ended: () => {
        if (isOver && part !== undefined) {
          lane.delete(entry)
          entry.part = entry.triedSince = undefined
          entry.attempt?.resume()
        }
        if (isOver || entry.isRemoved) return done(0)
        if (failure === undefined || (isRetryFree && isTransientFailure(failure)))
          return done(ANSWER_PAUSE_MS)
        // The answer leaves its lane during the backoff, so the sender's later answers do not wait
        // for it. A deploy, which may fix the handler, ends the backoff (`upgraded`).
        lane.delete(entry)
        const retry = (): void => {
          cancel()
          entry.retry = undefined
          this.#enqueue(entry)
        }
        const cancel = this.#later(this.#failed(entry, answerError(failure), 'long'), retry)
        entry.retry = retry
        done(0)
      }
    })
  }

  /** The argument of onAnswer. @throws Damaged */
  #argumentOf(entry: Entry): Uint8Array {
    const { kind, to, method } = entry.envelope
    const { content, context } = this.pending.contentOf(entry)
    if (kind === 'request') {
      const stored = entry.part === undefined ? this.pending.answerOf(entry) : undefined
      const part = entry.part ?? {
        ...(decoded(stored?.value) as ResponsePart),
        error: stored?.error
      }
      return encodeValue(
        { ...part, kind, to, method, context: decoded(context) },
        'the response',
        EXCHANGE_BYTES
      )
    }
    const { status, value, error, missingBody } = this.pending.answerOf(entry)
    const [sent, own, got] = [content, context, value].map(decoded)
    const parts =
      kind === 'message'
        ? { args: sent, value: got }
        : { path: (sent as WebhookContent).path, status, body: got }
    const answer = {
      kind,
      id: this.pending.idOf(entry),
      to,
      method,
      ...parts,
      context: own,
      ...(this.pending.isResent(entry) && { resent: true }),
      ...(error && { error }),
      ...(missingBody && { missingBody })
    }
    return encodeValue(answer, 'the answer', PLAIN_VALUE_BYTES)
  }

  // ── failures ──

  /**
   * Records the status of an attempt. Returns whether it is a 409 that an earlier attempt may
   * explain.
   */
  #noteConflict(entry: Entry, status: number | undefined): boolean {
    const now = this.#parts.now()
    entry.conflictSince = status === 409 ? (entry.conflictSince ?? now) : undefined
    const isRecent = entry.conflictSince !== undefined && now - entry.conflictSince < OVERLAP_MS
    if (isRecent) entry.conflicts = (entry.conflicts ?? 0) + 1
    return isRecent
  }

  /** Records a failed attempt, and returns the pause before the next one. */
  #failed(entry: Entry, error: SendError, backoff: keyof typeof BACKOFF): Millis {
    const attempts = entry.envelope.attempts + 1
    this.#parts.counts.add('sendRetries')
    this.#parts.store.append(this.pending.update(entry, { attempts, error }))
    return jitteredBackoffMs(backoff, attempts, entry.serial)
  }

  /** Counts, reports and records that a send, or its onAnswer, has failed for good. */
  #giveUp(entry: Entry, error: SendError): Change[] {
    const { transport, counts } = this.#parts
    const { kind, from, to, method } = entry.envelope
    counts.add('sendsFailed')
    transport.report(orderedKey(from), {
      ...error,
      message: `the ${kind} ${method} to ${to} failed: ${error.message}`
    })
    return this.pending.fail(entry, error)
  }

  /** Keeps a send, or its answer, as a dead letter. One that is damaged cannot be kept. */
  #keep(entry: Entry, error: SendError): Change[] {
    const { pending, dead } = this
    const { isAnswered, attempts } = entry.envelope
    const name = pending.nameOf(entry)
    if (dead.has(name.id)) return isAnswered ? dead.untell(name.id) : []
    const body = unlessDamaged(() => ({
      ...pending.contentOf(entry),
      answer: isAnswered ? pending.answerOf(entry) : undefined
    }))
    if (body === undefined) return []
    const envelope = { ...entry.envelope, attempts: attempts + 1, error }
    const failedAt = this.#parts.store.time
    return dead.keep(entry.serial, {
      ...name,
      ...(!isAnswered && { wasTold: true }),
      ...body,
      envelope,
      failedAt
    })
  }

  /** Runs a read of a send's records. Returns undefined if they are damaged. */
  #read<T>(read: () => T): T | undefined {
    try {
      return read()
    } catch (error) {
      if (error instanceof Damaged) this.#isLost(error)
      // A faulty leader may have replicated content that is no value.
      else if (!(error instanceof ModelError)) throw error
      return undefined
    }
  }

  /** Whether no member has the damaged record intact. If one may, this leader begins to retire. */
  #isLost({ isLocal }: Damaged): boolean {
    this.#isRetiring ||= isLocal && this.#parts.damaged()
    return !this.#isRetiring
  }

  // ── time ──

  readonly #later = (ms: Millis, task: () => void): (() => void) =>
    this.#timers.set(this.#parts.now() + ms, 'outbox', task)

  #afterCommit(task: () => void): void {
    this.#parts.leader.afterCommit(this.#whileLeading(task))
  }

  #whileLeading<Args extends unknown[]>(task: (...args: Args) => void): (...args: Args) => void {
    return (...args) => {
      if (this.#parts.isOver()) return
      task(...args)
      this.#parts.touched()
    }
  }
}

/** How often an onAnswer that keeps failing is run. With the backoff, that takes three days. */
const ANSWER_ATTEMPTS = 440

/**
 * The pause before onAnswer is retried after a transient failure, such as an exhausted budget or a
 * busy node.
 */
const ANSWER_PAUSE_MS = 250

/**
 * How long such retries last in all, before the sender's later answers may overtake. A budget is
 * renewed every minute.
 */
const FREE_RETRY_MS = 120_000

const OVERFULL: Failure = {
  code: 'OUTBOX_FULL',
  message: 'too many messages and webhooks wait in this group'
}

const RETIRING: Failure = {
  code: 'NO_MAJORITY',
  message: 'the group is changing its leader; try again'
}

const LOST = {
  error: sendError(
    'STORAGE_FAILED',
    'it is damaged on the disk, and no other member of its group has a copy'
  )
}

const BROKEN_OFF = {
  error: sendError(
    'FETCH_FAILED',
    'the response broke off, because the run has moved to another node or was stopped'
  )
}

function noDestination(origin: string, sender: string | undefined): SendError {
  const message = `no destination at ${origin} takes this URL from ${sender ?? 'objects without a class'}; the operator names destinations with --webhooks`
  return sendError('DESTINATION_UNKNOWN', message)
}

const STILL_RUNNING = sendError(
  'FETCH_FAILED',
  'the destination answered 409; an earlier attempt may still be running'
)

const NO_ANSWER = sendError('TIMEOUT', "the receiver's leader gave no answer")

/** The key in `#slow`: the webhook's destination and sender. */
function paceOf({ envelope }: Entry): string {
  return `${envelope.to} ${senderOf(envelope)}`
}

/** Unlike `errorOf`, this keeps the name of the handler in the message. */
function answerError({ code, message }: Failure): SendError {
  return sendError(code, message)
}

function decoded(value: Uint8Array | undefined): unknown {
  return value && decodeValue(value, 'a part of the answer', EXCHANGE_BYTES)
}

function first(entries: ReadonlySet<Entry>): Entry {
  return entries.values().next().value as Entry
}

function isRepetition({ envelope, isInherited }: Entry): boolean {
  return envelope.attempts > 0 || isInherited === true
}

/**
 * The number of the current attempt, from 1. Attempts that met a 409 are not counted, because they
 * only waited for an earlier attempt, which may yet succeed.
 */
function attemptNumber({ envelope, conflicts = 0 }: Entry): number {
  return envelope.attempts + 1 - conflicts
}

/** The last part of a response, as it is stored. */
function answerOf({ error, ...value }: ResponsePart): Answer {
  return { value: encodeValue(value, 'the response', EXCHANGE_BYTES), error }
}
