// Runs the messages that other groups deliver to the objects of this one, each exactly once and in
// order.
//
// The entry with a message's changes also records its answer, under the receiver and the senders'
// group. That group delivers its messages for one receiver in order, and begins each batch with the
// oldest one whose answer it lacks (outbox.ts). So:
//
// - A message with a recorded answer gets that answer again, however late it is repeated.
// - The answers from before a batch are no longer needed, and are dropped.
// - A message that is older than the recorded ones has run before. Only a deposed leader still
//   sends it.
//
// No record expires by time. Each delivery carries the floor of the senders' group: the serial
// number below which that group has all its answers. A record that lies below the floor is removed,
// and the floor is stored instead.
//
// A letter is one message of a delivery. An obstacle is a transient failure: it is not recorded, it
// ends the batch, and the senders' group tries again. `transport.findClass` gives the version that
// the receiver should run. If it is also given a letter, it answers that call of a query function
// instead.
import {
  bareKey,
  classOfSender,
  decodeBoxed,
  encodeValue,
  type Failure,
  type InstanceTerms,
  isClassName,
  type Key,
  ModelError,
  OUTCOME_UNKNOWN,
  PLAIN_VALUE_BYTES,
  RUN_CALL,
  RUN_QUERY,
  SEND_BYTES,
  textKey,
  under
} from '@halley/model'
import type { Change } from '../disk/journal.ts'
import { Damaged, unlessDamaged } from '../disk/layout.ts'
import type { Readable } from '../objects/view.ts'
import {
  type Answer,
  type Delivered,
  type Delivery,
  type Letter,
  OUTBOX_KEYS,
  RECEIVED,
  type Received,
  type Recorded,
  SERIAL,
  type Serial,
  sendError
} from './format.ts'
import { errorOf, isTransientFailure, type OutboxParts } from './parts.ts'
import { counted } from './traffic.ts'
import type { ClassResult } from './transport.ts'

/**
 * What a receiver's group has recorded of the messages from the group `senders`. @throws Damaged
 */
export function recordedIn(view: Readable, key: Key, senders: number, groups: number): Recorded {
  const bytes = view.read(recordKey(key, senders, groups))
  return {
    received: bytes === undefined ? [] : RECEIVED.decode(bytes),
    floor: floorIn(view, senders, groups)
  }
}

/**
 * The recorded answer to a message, FORGOTTEN if it was dropped, or undefined if it has not run.
 */
export function answerTo(serial: Serial, { received, floor }: Recorded): Answer | undefined {
  const isOld = serial < floor || received.some(([other]) => other > serial)
  return received.find(([other]) => other === serial)?.[1] ?? (isOld ? FORGOTTEN : undefined)
}

/** A delivery in progress. */
interface Batch extends Delivery {
  /** The key of its record. */
  readonly name: string
  readonly answers: Answer[]
  readonly done: (obstacle?: Failure) => void
  /** What is known of the receiver's class. */
  found?: ClassResult
}

/**
 * After every `SWEEP_EVERY` deliveries from a group, four times as many of its records are checked
 * for removal. That keeps up, since a delivery adds at most one record.
 */
const SWEEP_EVERY = 8

export class Inbox {
  readonly #parts: OutboxParts
  /** For each record with a delivery in progress, the retries of that delivery that wait for it. */
  readonly #running = new Map<string, (() => void)[]>()
  readonly #sweeps = new Map<number, { deliveries: number; after: string | undefined }>()

  constructor(parts: OutboxParts) {
    this.#parts = parts
  }

  /**
   * Runs a delivery's messages, and replies with their answers.
   * @param reply the caller must hold the reply back until all entries so far are committed
   */
  receive(delivery: Delivery, reply: (delivered: Delivered) => void): void {
    const name = recordKey(delivery.key, delivery.group, this.#parts.groups)
    const waiting = this.#running.get(name)
    if (waiting !== undefined) {
      if (waiting.length >= WAITING) reply({ answers: [], obstacle: REPEATED })
      else waiting.push(() => this.receive(delivery, reply))
      return
    }
    const repetitions: (() => void)[] = []
    this.#running.set(name, repetitions)
    const answers: Answer[] = []
    const done = (obstacle?: Failure): void => {
      this.#running.delete(name)
      this.#sweep(delivery)
      reply({ answers, obstacle: obstacle && errorOf(obstacle) })
      for (const repeat of repetitions) repeat()
    }
    this.#continue({ ...delivery, name, answers, done })
  }

  /** Collects the recorded answers up to the first message that has not run, and runs that one. */
  #continue(batch: Batch): void {
    const { letters, answers, done } = batch
    const { store, groups } = this.#parts
    let known: Recorded
    try {
      known = recordedIn(store.view, batch.key, batch.group, groups)
    } catch (error) {
      if (!(error instanceof Damaged)) throw error
      if (error.isLocal && this.#parts.damaged()) return done(RETIRING)
      // No member has the record, so any of these messages may have run.
      known = { received: letters.map(({ serial }) => [serial, FORGOTTEN]), floor: batch.floor }
      store.append([
        [batch.name, RECEIVED.encode(known.received)],
        [keyOf('floor', batch.group, groups), SERIAL.encode(known.floor)]
      ])
    }
    for (const letter of letters.slice(answers.length)) {
      // The answers travel back in one message, so the batch ends once they are large. The senders'
      // group delivers the remaining letters again.
      if (answers.reduce((sum, { value }) => sum + (value?.length ?? 0), 0) >= SEND_BYTES) break
      const answer = answerTo(letter.serial, known) ?? this.#sharedAnswer(batch, letter, known)
      if (answer === undefined) return this.#run(batch, letter, known.received)
      answers.push(answer)
    }
    done()
  }

  /**
   * With more than 256 groups, looks for the answer in a record that is stored in the narrow form,
   * whose key has only one byte of the group's number. Two groups may share such a record. So it
   * answers the messages that it lists, but says nothing about any other.
   */
  #sharedAnswer(
    { key, group }: Batch,
    { serial }: Letter,
    { received, floor }: Recorded
  ): Answer | undefined {
    const { store, groups } = this.#parts
    if (groups <= NARROW_GROUPS || received.length > 0 || floor !== '') return undefined
    const shared = unlessDamaged(() =>
      recordedIn(store.view, key, group % NARROW_GROUPS, NARROW_GROUPS)
    )
    return shared?.received.find(([one]) => one === serial)?.[1]
  }

  /**
   * Runs one message: looks up the receiver's class, begins the event, and records its answer in
   * the event's log entry.
   */
  #run(batch: Batch, letter: Letter, received: Received): void {
    const { transport, begin, store, self, isOver } = this.#parts
    const { key, name, letters, answers, found } = batch
    const [className, id] = bareKey(key).split('/', 2)
    if (letter.isInstance && letter.method.startsWith(RUN_QUERY)) return this.#query(batch, letter)
    if (found === undefined && id !== undefined && isClassName(className))
      return transport.findClass(key, (result) => {
        if (isOver()) return
        batch.found = result
        this.#continue(batch)
      })
    const record = (answer: Answer): Change[] => {
      answers.push(answer)
      // Only the answers to this batch's letters stay in the record (see the header).
      const kept = received.filter(([serial]) => letters.some((one) => one.serial === serial))
      return [[name, RECEIVED.encode([...kept, [letter.serial, answer]])]]
    }
    // A key that looks like an instance's may belong to a plain object, so the event runs even if
    // no class was found. `noClass` is the error only if there is no such object either.
    const [instance, noClass] = split(found)
    if (noClass !== undefined && isTransientFailure(noClass)) return batch.done(noClass)
    const argument = noClass?.code === 'OUTBOX_UNSUPPORTED' ? noClass : argumentOf(letter)
    if ('code' in argument) {
      store.append(record({ error: errorOf(argument) }))
      return this.#continue(batch)
    }
    // `conclude` adds an answer unless the failure is transient. It is not called if the event is
    // discarded, which leaves RETIRING as the obstacle.
    const before = answers.length
    let obstacle: Failure = RETIRING
    begin({
      request: {
        op: 'get',
        key,
        mail: { event: 'message', argument, allowance: letter.allowance },
        ...instance
      },
      caller: { id: self, object: letter.from },
      conclude: (response, hasSent, hasChanged) => {
        if (response.ok) {
          const value = response.op === 'get' ? response.replies[0]?.value : undefined
          // A workflow's reads travel as messages too, but do not count as traffic between classes
          // (traffic.ts).
          const isRead = letter.method.startsWith(RUN_CALL) && !hasSent && !hasChanged
          const count =
            instance.instance && !isRead ? counted(store.view, letter, className as string) : []
          return [...record({ value, hasSent }), ...count]
        }
        obstacle = response.failure
        if (isTransientFailure(obstacle)) return []
        const error = errorOf(obstacle.code === 'NOT_FOUND' ? (noClass ?? obstacle) : obstacle)
        return record({
          error,
          value: letter.method.startsWith(RUN_CALL) ? placeOf(obstacle) : undefined
        })
      },
      ended: () => (answers.length > before ? this.#continue(batch) : batch.done(obstacle))
    })
  }

  /** A query changes nothing, so its answer needs no record: a repetition runs it again. */
  #query(batch: Batch, letter: Letter): void {
    const { transport, isOver } = this.#parts
    const done = (result: ClassResult): void => {
      if (isOver()) return
      if (!('answer' in result)) return batch.done('code' in result ? result : RETIRING)
      const { value, error } = result.answer
      batch.answers.push(error ? { error: errorOf(error), value: placeOf(error) } : { value })
      this.#continue(batch)
    }
    transport.findClass(batch.key, done, letter)
  }

  /** Removes some records of messages from the delivering group that lie below its floor. */
  #sweep({ group, floor }: Delivery): void {
    const { store, groups } = this.#parts
    const sweep = this.#sweeps.get(group) ?? { deliveries: 0, after: undefined }
    this.#sweeps.set(group, sweep)
    if (++sweep.deliveries % SWEEP_EVERY !== 0) return
    const span = under(keyOf('inbox', group, groups))
    const pairs = store.view.scan({ ...span, after: sweep.after ?? span.after })
    const changes: Change[] = []
    let left = 4 * SWEEP_EVERY
    sweep.after = undefined
    for (const [name, bytes] of pairs) {
      if (RECEIVED.tryDecode(bytes)?.every(([serial]) => serial < floor)) changes.push([name, null])
      if (--left > 0) continue
      sweep.after = name
      break
    }
    if (changes.length === 0) return
    if (floor > (unlessDamaged(() => floorIn(store.view, group, groups)) ?? ''))
      changes.push([keyOf('floor', group, groups), SERIAL.encode(floor)])
    store.append(changes)
  }
}

/** The most retries of a delivery that may wait for it. */
const WAITING = 4

const REPEATED = sendError('BUSY', 'an earlier attempt is still running')

const RETIRING: Failure = {
  code: 'NO_MAJORITY',
  message: "the receiver's group is changing its leader"
}

/**
 * Stands in for an answer that is no longer recorded. A current leader asks for such an answer only
 * after a forced recovery, or after damage at all members.
 */
const FORGOTTEN: Answer = {
  error: sendError(
    OUTCOME_UNKNOWN.code,
    'the message may have been delivered, but its answer was lost with the data of a group'
  )
}

/** Up to this many groups, the number of one is a single byte of a key. */
const NARROW_GROUPS = 256

function keyOf(table: 'inbox' | 'floor', group: number, groups: number): string {
  if (groups <= NARROW_GROUPS) return OUTBOX_KEYS[table] + String.fromCharCode(group)
  return (
    OUTBOX_KEYS[table === 'inbox' ? 'wideInbox' : 'wideFloor'] +
    String.fromCharCode(group >> 8, group & 255)
  )
}

function recordKey(key: Key, senders: number, groups: number): string {
  return keyOf('inbox', senders, groups) + textKey(bareKey(key))
}

/** @throws Damaged */
function floorIn(view: Readable, group: number, groups: number): Serial {
  const bytes = view.read(keyOf('floor', group, groups))
  return bytes === undefined ? '' : SERIAL.decode(bytes)
}

/** Splits the result of a class lookup into the request's `instance` field, and its failure. */
function split(
  found: ClassResult | undefined
): [instance: { instance?: InstanceTerms }, noClass?: Failure] {
  if (found === undefined || 'answer' in found) return [{}]
  return 'code' in found ? [{}, found] : [{ instance: { ...found, mode: 'call' } }]
}

/** The argument of onMessage. */
function argumentOf({ from, isInstance, method, args }: Letter): Uint8Array | Failure {
  try {
    const message = {
      from,
      class: classOfSender(from, isInstance),
      method,
      args: decodeBoxed(args)
    }
    return encodeValue(message, 'the message', PLAIN_VALUE_BYTES)
  } catch (error) {
    if (!(error instanceof ModelError)) throw error
    return { code: error.code, message: error.message }
  }
}

/**
 * Where the author's code has failed, such as `account.ts:4:20`, for the workflow that has called
 * it.
 */
function placeOf({ details: { file, line, column } = {} }: Failure): Answer['value'] {
  return file === undefined
    ? undefined
    : encodeValue(`${file}:${line}:${column}`.slice(-200).toWellFormed())
}
