// Encodes jobs (handler runs) into a worker's ring buffer (ring.ts), and decodes them in the
// worker. Source code and sets of limits repeat, so each is sent once and then referred to by a
// number. The sending side decides which of them the worker keeps, so both sides always agree.
//
// A job's record has its numbers (JOB), and its frame: the encoded object and event. Further events
// of the object (`following`) are appended to the frame. `chain` is the id of a suspended handler,
// and `cache` has the heap that an object keeps between events. ../machine/outcome.ts has all
// fields.

import { LRUCache } from 'lru-cache'
import type { Limits } from '../limits.ts'
import { EVENT_TYPES } from '../machine/handlers.ts'
import type { FollowingEvent, MachineRequest, RequestType } from '../machine/outcome.ts'
import { INLINE_BYTES, type RingEnds, RingReader, RingWriter } from './ring.ts'

const REQUEST_TYPES: readonly RequestType[] = [...EVENT_TYPES, 'resume', 'drop']

/** The indices of a job's numbers in its record of the ring. */
const JOB = {
  code: 0,
  type: 1,
  limits: 2,
  time: 3,
  seed: 4,
  expected: 5,
  round: 6,
  frameBytes: 7,
  parcel: 8,
  chain: 9,
  hasRows: 10,
  isStored: 11,
  followingBytes: 12,
  boxesKeys: 13
} as const

/**
 * The part of a job that is sent through the message port instead of the ring (a "parcel",
 * ring.ts).
 */
interface JobParcel {
  /** The ids of sources and sets of limits that the worker can discard. */
  readonly forgotten: readonly number[]
  readonly code:
    | { readonly number: number; readonly hash: string; readonly source: string }
    | undefined
  readonly limits: { readonly number: number; readonly limits: Limits } | undefined
  /** The frame and the following events, if they are too large for the ring. */
  readonly frame: Uint8Array | undefined
  readonly cache: MachineRequest['cache']
}

/** The sender's record of one object's source code. */
export interface SentCode {
  readonly number: number
  /** The estimated duration of an invocation: an exponential moving average with weight 1/2. */
  microseconds: number
  /** Names of its handlers, once the worker has reported them. */
  handlers: readonly string[]
}

/** The estimate for code that has not run yet. */
const UNKNOWN_MICROSECONDS = 500

/**
 * Characters of source that a worker keeps, so that an evicted image can be rebuilt without
 * resending the source.
 */
const SOURCE_CHARACTERS = 16_777_216

/** The overhead of an entry, in characters. */
const ENTRY_CHARACTERS = 1024

/**
 * Sets of limits that a worker keeps. Without a cap, callers that create new limits for each call
 * would fill its memory.
 */
const KEPT_LIMITS = 64

export class JobSender extends RingWriter<JobParcel> {
  readonly #codes: LRUCache<string, SentCode>
  readonly #limits = new LRUCache<Limits, number>({
    max: KEPT_LIMITS,
    dispose: (number) => this.#forgotten.push(number)
  })
  #forgotten: number[] = []
  /** The next id for a source or a set of limits. No id is used twice with one worker. */
  #next = 1

  constructor(ends: RingEnds, sourceCharacters = SOURCE_CHARACTERS) {
    super(ends)
    this.#codes = new LRUCache({
      maxSize: sourceCharacters,
      dispose: ({ number }) => this.#forgotten.push(number)
    })
  }

  /** Whether the worker has this source code. */
  knows(hash: string): boolean {
    return this.#codes.has(hash)
  }

  /**
   * Sends a job.
   * @param round how many times the worker has returned its backlog to the queue (worker.ts)
   */
  send(request: MachineRequest, round: number): SentCode {
    const { hash, seed, time, type, limits, following = [], cache } = request
    const frame = following.length === 0 ? request.frame : withFollowing(request.frame, following)
    const known = this.#codes.get(hash)
    const code = known ?? this.#introduce(request)
    const knownLimits = this.#limits.get(limits)
    const limitsNumber = knownLimits ?? this.#next++
    if (knownLimits === undefined) this.#limits.set(limits, limitsNumber)
    const inline = frame.length <= INLINE_BYTES
    const hasParcel =
      !inline || known === undefined || knownLimits === undefined || cache !== undefined
    if (hasParcel) {
      const parcel = {
        forgotten: this.#forgotten.splice(0),
        code: known === undefined ? { number: code.number, hash, source: request.code } : undefined,
        limits: knownLimits === undefined ? { number: limitsNumber, limits } : undefined,
        frame: inline ? undefined : frame,
        cache
      }
      this.post(parcel, cache?.heap && [cache.heap.buffer])
    }
    // The heap was transferred, not copied. If the request runs again, it begins with a fresh one.
    if (cache !== undefined) cache.heap = undefined
    const { at, numbers } = this
    numbers[at + JOB.code] = code.number
    numbers[at + JOB.type] = REQUEST_TYPES.indexOf(type)
    numbers[at + JOB.limits] = limitsNumber
    numbers[at + JOB.time] = time
    this.integers[at + JOB.seed] = seed
    numbers[at + JOB.expected] = code.microseconds * (1 + following.length)
    numbers[at + JOB.round] = round
    numbers[at + JOB.frameBytes] = request.frame.length
    numbers[at + JOB.followingBytes] = frame.length - request.frame.length
    numbers[at + JOB.isStored] = request.isStored ? 1 : 0
    numbers[at + JOB.boxesKeys] = request.boxesKeys ? 1 : 0
    numbers[at + JOB.parcel] = hasParcel ? 1 : 0
    numbers[at + JOB.chain] = request.chain
    numbers[at + JOB.hasRows] = request.rows === undefined ? 0 : 1
    if (inline) this.bytes.set(frame, this.bytesAt)
    this.publish()
    this.wake()
    return code
  }

  /** Gives an id to code that the worker does not have yet. */
  #introduce({ hash, code: { length } }: MachineRequest): SentCode {
    const code = { number: this.#next++, microseconds: UNKNOWN_MICROSECONDS, handlers: [] }
    // The cache would refuse a larger entry, and the worker would never be told to forget it.
    this.#codes.set(hash, code, { size: Math.min(this.#codes.maxSize, length + ENTRY_CHARACTERS) })
    return code
  }
}

/**
 * A following event is written as its type, its time, its seed, the length of its frame, and that
 * frame.
 */
const EVENT = { type: 0, time: 1, seed: 9, frameBytes: 17, frame: 21 } as const

function withFollowing(first: Uint8Array, following: readonly FollowingEvent[]): Uint8Array {
  const bytes = new Uint8Array(
    following.reduce((sum, { frame }) => sum + EVENT.frame + frame.length, first.length)
  )
  const view = new DataView(bytes.buffer, bytes.byteOffset)
  bytes.set(first)
  let at = first.length
  for (const { type, time, seed, frame } of following) {
    view.setUint8(at + EVENT.type, REQUEST_TYPES.indexOf(type))
    view.setFloat64(at + EVENT.time, time)
    view.setBigUint64(at + EVENT.seed, seed)
    view.setUint32(at + EVENT.frameBytes, frame.length)
    bytes.set(frame, at + EVENT.frame)
    at += EVENT.frame + frame.length
  }
  return bytes
}

function followingIn(bytes: Uint8Array): FollowingEvent[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset)
  const following: FollowingEvent[] = []
  for (let at = 0; at < bytes.length;) {
    const end = at + EVENT.frame + view.getUint32(at + EVENT.frameBytes)
    following.push({
      type: REQUEST_TYPES[view.getUint8(at + EVENT.type)]!,
      time: view.getFloat64(at + EVENT.time),
      seed: view.getBigUint64(at + EVENT.seed),
      frame: bytes.subarray(at + EVENT.frame, end)
    })
    at = end
  }
  return following
}

/** The worker's record of one object's source code. */
export interface KeptCode {
  readonly hash: string
  readonly source: string
  /** Whether the code's handler names have been sent to the caller's thread. */
  hasSentHandlers: boolean
}

export interface ReceivedJob {
  readonly code: KeptCode
  /** Microseconds that it is expected to take. */
  readonly expected: number
  readonly round: number
  readonly hasRows: boolean
  /** The request's frame is valid only until `done`. */
  readonly request: MachineRequest
}

export class JobReceiver extends RingReader<JobParcel> {
  readonly #codes = new Map<number, KeptCode>()
  readonly #limits = new Map<number, Limits>()

  /** Reads the next job, which must be there. It stays in the ring until `done`. */
  read(): ReceivedJob {
    const { at, bytesAt, numbers } = this
    const parcel = numbers[at + JOB.parcel] === 0 ? undefined : this.parcel()
    if (parcel !== undefined) this.#keep(parcel)
    const code = this.#codes.get(numbers[at + JOB.code]!)!
    const [frameBytes, followingBytes] = [
      numbers[at + JOB.frameBytes]!,
      numbers[at + JOB.followingBytes]!
    ]
    const bytes =
      parcel?.frame ?? this.bytes.subarray(bytesAt, bytesAt + frameBytes + followingBytes)
    const request = {
      code: code.source,
      hash: code.hash,
      chain: numbers[at + JOB.chain]!,
      type: REQUEST_TYPES[numbers[at + JOB.type]!]!,
      frame: followingBytes === 0 ? bytes : bytes.subarray(0, frameBytes),
      cache: parcel?.cache,
      isStored: numbers[at + JOB.isStored] === 1,
      boxesKeys: numbers[at + JOB.boxesKeys] === 1,
      following: followingBytes === 0 ? undefined : followingIn(bytes.subarray(frameBytes)),
      time: numbers[at + JOB.time]!,
      seed: this.integers[at + JOB.seed]!,
      limits: this.#limits.get(numbers[at + JOB.limits]!)!
    }
    const hasRows = numbers[at + JOB.hasRows] === 1
    return {
      code,
      hasRows,
      expected: numbers[at + JOB.expected]!,
      round: numbers[at + JOB.round]!,
      request
    }
  }

  #keep({ forgotten, code, limits }: JobParcel): void {
    for (const number of forgotten) {
      this.#codes.delete(number)
      this.#limits.delete(number)
    }
    if (code !== undefined)
      this.#codes.set(code.number, { hash: code.hash, source: code.source, hasSentHandlers: false })
    if (limits !== undefined) this.#limits.set(limits.number, limits.limits)
  }
}
