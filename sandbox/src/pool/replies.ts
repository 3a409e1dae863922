// Encodes the results of handler runs into a worker's ring buffer (ring.ts), and decodes them in
// the caller's thread. There is one record for each job, in the order of the jobs. The counterpart
// of jobs.ts.
// A job runs one or more events of an object. An event's `frame` is its results in the
// interpreter's encoding (../machine/frame.ts), and `stored` is its changed state in CBOR, if the
// request has asked for that. The other fields are those of `MachineReply` and `Usage`.
import type { CacheRequest, KeptHeap } from '../cache/kept-heap.ts'
import type { Decision, InvocationError, MachineReply, Usage } from '../machine/outcome.ts'
import type { RowExchange } from '../rows.ts'
import { INLINE_BYTES, RingReader, RingWriter } from './ring.ts'

/**
 * The indices of a record's numbers. `count`: the events that ran; 0 if the worker returned the job
 * unrun. `parcel`: whether there is a ReplyParcel.
 */
const RECORD = { count: 0, parcel: 1 } as const

/** A record's bytes begin with these numbers for each event. The frames and states follow. */
const REPLY = {
  verdict: 0,
  changes: 1,
  instructions: 2,
  steps: 3,
  memory: 4,
  microseconds: 5,
  frameBytes: 6,
  storedBytes: 7,
  extra: 8,
  loading: 9
} as const
const NUMBERS = Object.keys(REPLY).length

/** A reply's verdict: a decision's index in DECISIONS, or this. */
const FAILED = -1

const DECISIONS: readonly (Decision | 'wait')[] = ['keep', 'refuse', 'wait']

/** Flags of a reply: what changed, and what the run has depended on. */
const CHANGED = { state: 1, local: 2, repeatable: 4, clock: 8, ignoresCaller: 16 } as const

/** The length of a frame or a state that is not there. */
const ABSENT = -1

/** The part of a reply that is sent through the message port instead of the ring. */
interface ReplyParcel {
  /** By the index of the event. */
  readonly errors: (InvocationError | undefined)[]
  readonly rows: (RowExchange | undefined)[]
  readonly handlers?: readonly string[] | undefined
  /** A job with a cache has only one event. */
  readonly cache?: MachineReply['cache']
  /** The kept heap (../cache/) that came with the job, if the job has not changed it. */
  readonly unchanged: KeptHeap | undefined
  /** The record's bytes, if they are too large for the ring. */
  readonly bytes?: Uint8Array | undefined
}

export class ReplySender extends RingWriter<ReplyParcel> {
  /**
   * @param withHandlers whether to include the code's handler names, which the caller's thread does
   *   not have yet
   * @returns whether the names were included. They are not if every event has failed
   */
  send(first: MachineReply, withHandlers: boolean, unchanged?: KeptHeap): boolean {
    const replies = [first, ...(first.following ?? [])]
    let at = 8 * NUMBERS * replies.length
    const length = replies.reduce((sum, reply) => sum + bytesOf(reply), at)
    const own =
      length > INLINE_BYTES ? new Uint8Array(Buffer.allocUnsafeSlow(length).buffer) : undefined
    const bytes = own ?? this.bytes.subarray(this.bytesAt)
    const numbers = new Float64Array(bytes.buffer, bytes.byteOffset, NUMBERS * replies.length)
    for (const [index, reply] of replies.entries()) {
      writeNumbers(numbers, NUMBERS * index, reply)
      if (!reply.ok) continue
      if (reply.frame) bytes.set(reply.frame, at)
      if (reply.stored) bytes.set(reply.stored, at + (reply.frame?.length ?? 0))
      at += bytesOf(reply)
    }
    const handlers = withHandlers ? replies.find((reply) => reply.ok)?.handlers : undefined
    const hasParcel =
      own !== undefined ||
      handlers !== undefined ||
      unchanged !== undefined ||
      replies.some((reply) => !reply.ok || reply.rows || reply.cache)
    if (hasParcel) {
      const errors = replies.map((reply) => (reply.ok ? undefined : reply.error))
      const rows = replies.map((reply) => (reply.ok ? reply.rows : undefined))
      const moved = [own, first.cache?.heap, unchanged].flatMap((bytes) => bytes?.buffer ?? [])
      this.post({ errors, rows, handlers, cache: first.cache, unchanged, bytes: own }, moved)
    }
    this.#finish(replies.length, hasParcel)
    return handlers !== undefined
  }

  /** Returns a job without running it. */
  notRun(unchanged?: KeptHeap): void {
    if (unchanged !== undefined) this.post({ errors: [], rows: [], unchanged }, [unchanged.buffer])
    this.#finish(0, unchanged !== undefined)
  }

  #finish(count: number, hasParcel: boolean): void {
    const { at, numbers } = this
    numbers[at + RECORD.count] = count
    numbers[at + RECORD.parcel] = hasParcel ? 1 : 0
    this.publish()
  }
}

function bytesOf(reply: MachineReply): number {
  return reply.ok ? (reply.frame?.length ?? 0) + (reply.stored?.length ?? 0) : 0
}

function writeNumbers(numbers: Float64Array, at: number, reply: MachineReply): void {
  const { instructions, steps, memory, microseconds, extra = 0, loading = 0 } = reply.usage
  numbers[at + REPLY.instructions] = instructions
  numbers[at + REPLY.steps] = steps
  numbers[at + REPLY.memory] = memory
  numbers[at + REPLY.microseconds] = microseconds
  numbers[at + REPLY.extra] = extra
  numbers[at + REPLY.loading] = loading
  numbers[at + REPLY.verdict] = reply.ok ? DECISIONS.indexOf(reply.decision) : FAILED
  if (!reply.ok) return
  numbers[at + REPLY.changes] =
    (reply.stateChanged ? CHANGED.state : 0) |
    (reply.localChanged ? CHANGED.local : 0) |
    (reply.repeatable ? CHANGED.repeatable : 0) |
    (reply.ignoresCaller ? CHANGED.ignoresCaller : 0) |
    (reply.hasReadClock ? CHANGED.clock : 0)
  numbers[at + REPLY.frameBytes] = reply.frame?.length ?? ABSENT
  numbers[at + REPLY.storedBytes] = reply.stored?.length ?? ABSENT
}

function usageIn(numbers: Float64Array, at: number): Usage {
  const extra = numbers[at + REPLY.extra]!
  const loading = numbers[at + REPLY.loading]!
  const usage = {
    instructions: numbers[at + REPLY.instructions]!,
    steps: numbers[at + REPLY.steps]!,
    memory: numbers[at + REPLY.memory]!,
    microseconds: numbers[at + REPLY.microseconds]!
  }
  if (extra === 0 && loading === 0) return usage
  return { ...usage, ...(extra === 0 ? {} : { extra }), ...(loading === 0 ? {} : { loading }) }
}

export class ReplyReceiver extends RingReader<ReplyParcel> {
  /**
   * Reads the next reply, which must be there; undefined for a job that was handed back. Its frame
   * is only valid until `done`.
   *
   * @param code the job's code; its handler names are stored there when the reply includes them
   * @param cache the `cache` of the job's request, which gets its heap back if the job has not
   *   changed it
   */
  read(code: { handlers: readonly string[] }, cache?: CacheRequest): MachineReply | undefined {
    const count = this.numbers[this.at + RECORD.count]!
    const parcel = this.numbers[this.at + RECORD.parcel] === 0 ? undefined : this.parcel()
    if (cache !== undefined) cache.heap = parcel?.unchanged
    if (count === 0) return undefined
    if (parcel?.handlers !== undefined) code.handlers = parcel.handlers
    const bytes = parcel?.bytes ?? this.bytes.subarray(this.bytesAt)
    const numbers = new Float64Array(bytes.buffer, bytes.byteOffset, NUMBERS * count)
    let end = numbers.byteLength
    const next = (length: number): Uint8Array | undefined => {
      if (length === ABSENT) return undefined
      end += length
      return bytes.subarray(end - length, end)
    }
    const replyOf = (index: number): MachineReply => {
      const at = NUMBERS * index
      const verdict = numbers[at + REPLY.verdict]!
      const usage = usageIn(numbers, at)
      if (verdict === FAILED) return { ok: false, error: parcel!.errors[index]!, usage }
      const changes = numbers[at + REPLY.changes]!
      return {
        ok: true,
        decision: DECISIONS[verdict]!,
        frame: next(numbers[at + REPLY.frameBytes]!),
        stored: next(numbers[at + REPLY.storedBytes]!)?.slice(),
        stateChanged: (changes & CHANGED.state) !== 0,
        localChanged: (changes & CHANGED.local) !== 0,
        repeatable: (changes & CHANGED.repeatable) !== 0,
        ignoresCaller: (changes & CHANGED.ignoresCaller) !== 0,
        hasReadClock: (changes & CHANGED.clock) !== 0,
        rows: parcel?.rows[index],
        handlers: code.handlers,
        usage
      }
    }
    const first = replyOf(0)
    if (count === 1) return parcel?.cache === undefined ? first : { ...first, cache: parcel.cache }
    return {
      ...first,
      following: Array.from({ length: count - 1 }, (_, index) => replyOf(index + 1))
    }
  }
}
